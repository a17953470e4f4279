//! Answers the commands that only read. They wait until a quorum has confirmed that this replica leads.

use cell_core::Rejection;
use cell_core::messages::{History, HistoryPage};
use cell_types::ConversationId;
use std::sync::Arc;

use cell_backup::files::FileKey;
use cell_core::{Admission, State};
use cell_gateway::home::parse_cursor;
use cell_protocol::limits::{
    BLOCKS_PAGE_LEN, CONVERSATIONS_LIMIT_DEFAULT, CONVERSATIONS_LIMIT_MAX, HISTORY_LIMIT_DEFAULT, HISTORY_LIMIT_MAX,
    page_len,
};
use cell_protocol::{Answer, Command, ErrorCode, Failure};
use cell_raft::Unavailable;
use cell_raft::runtime::spawn;
use cell_types::{DeviceId, Timestamp, Useq, UserId};

use crate::chat::home::caller::{Caller, HISTORY_BYTES_MAX, PAGE_BYTES_MAX, Respond};
use crate::chat::home::convert;
use crate::chat::home::files::{Attachments, FindFile};
use crate::chat::home::leader::Leader;
use crate::chat::home::profiles::profiles;
use crate::chat::home::refusal::{banned, rejected, revoked, unavailable};
use crate::chat::home::reply_sink::wait_for_capacity;
use crate::chat::home::rooms::Rooms;
use crate::chat::home::scheduler::Scheduler;
use crate::chat::home::search::{SearchRequest, Searcher};

/// The outer error means that this replica is broken.
type Queried = Result<Result<Answer, Failure>, cell_core::Error>;
type Read = Box<dyn FnMut(&State) -> Queried + Send>;

pub(super) enum Query {
    Member(Command),
    Viewer(Command),
    /// Whether a token of this device and time is still valid.
    Admission(DeviceId, Timestamp),
}

pub(in crate::chat::home) struct Queries {
    pub(in crate::chat::home) leader: Arc<Leader>,
    pub(in crate::chat::home) scheduler: Arc<Scheduler>,
    pub(in crate::chat::home) rooms: Arc<Rooms>,
    pub(in crate::chat::home) searcher: Arc<Searcher>,
    pub(in crate::chat::home) attachments: Arc<Attachments>,
}

impl Queries {
    pub(super) fn answer(self: &Arc<Self>, caller: Caller, query: Query, respond: Respond) {
        match query {
            Query::Member(command) => self.query(caller, command, respond),
            Query::Viewer(command) => self.query_as_viewer(caller, command, respond),
            Query::Admission(device, issued_at) => self.check_admission(caller, device, issued_at, respond),
        }
    }

    fn download(self: &Arc<Self>, caller: Caller, key: FileKey, find: FindFile, respond: Respond) {
        match self.attachments.download(caller.user.clone(), key, find) {
            Ok(query) => self.read(caller, respond, Box::new(query)),
            Err(refusal) => respond(Err(refusal)),
        }
    }

    fn query(self: &Arc<Self>, caller: Caller, command: Command, respond: Respond) {
        match command {
            Command::Profiles { users } => self.read_profiles(caller, users, respond),
            Command::Search { conversation, filter, cursor, limit } => {
                self.searcher.search(caller, SearchRequest { conversation, filter, cursor, limit }, respond)
            }
            Command::Download { conversation: Ok(conversation), file } => {
                self.download(caller, FileKey { conversation, file }, State::visible_file, respond)
            }
            Command::View { conversation: Ok(conversation), .. } => {
                let (user, viewers) = (caller.user.clone(), self.rooms.viewers(conversation) + 1);
                let answer = move |cell_core::Room { name, head, eseq }| Answer::Viewing {
                    conversation,
                    name,
                    head,
                    eseq,
                    viewers,
                };
                self.read(
                    caller,
                    respond,
                    Box::new(move |state| Ok(state.room(&user, conversation)?.map(answer).map_err(rejected))),
                );
            }
            command => match self.query_of(caller.user.clone(), command) {
                Ok(query) => self.read(caller, respond, query),
                Err(refusal) => respond(Err(refusal)),
            },
        }
    }

    /// The state decides again whether the user may view the room.
    fn query_as_viewer(self: &Arc<Self>, caller: Caller, command: Command, respond: Respond) {
        match command {
            Command::Download { conversation: Ok(conversation), file } => {
                self.download(caller, FileKey { conversation, file }, State::viewed_file, respond)
            }
            Command::History { conversation: Ok(id), page, limit } => {
                let query = history(State::viewed_history, caller.user.clone(), id, page, limit);
                self.read(caller, respond, query);
            }
            other => respond(Err(misrouted(&other))),
        }
    }

    /// The commands that need only this cell's state.
    fn query_of(&self, user: UserId, command: Command) -> Result<Read, Failure> {
        Ok(match command {
            Command::History { conversation, page, limit } => history(State::history, user, conversation?, page, limit),
            Command::Conversations { cursor, limit, filter } => {
                let (after, scheduler) = (parse_cursor(cursor.as_deref())?.map(Useq::new), self.scheduler.clone());
                let limit = page_len(limit, CONVERSATIONS_LIMIT_DEFAULT, CONVERSATIONS_LIMIT_MAX) as usize;
                Box::new(move |state| {
                    let page = scheduler
                        .timed(&user, || state.matching_conversations(&user, &filter, after, limit, PAGE_BYTES_MAX))?;
                    Ok(page.map(convert::conversation_list).map_err(rejected))
                })
            }
            Command::Members { conversation, cursor } => {
                let (id, after) = (conversation?, parse_cursor(cursor.as_deref())?);
                Box::new(move |state| {
                    Ok(state.members(&user, id, after)?.map(|page| convert::members(id, page)).map_err(rejected))
                })
            }
            Command::Receipts { conversation, cseq, cursor } => {
                let (id, after) = (conversation?, parse_cursor(cursor.as_deref())?);
                Box::new(move |state| {
                    Ok(state
                        .receipts(&user, id, cseq, after)?
                        .map(|page| convert::receipts(id, page))
                        .map_err(rejected))
                })
            }
            Command::Blocks { cursor } => {
                let (from, scheduler) = (convert::parse_position(cursor)?, self.scheduler.clone());
                Box::new(move |state| {
                    let page =
                        scheduler.timed(&user, || state.blocked_users(&user, from, BLOCKS_PAGE_LEN))?.map_err(rejected);
                    Ok(page
                        .map(|page| Answer::Blocks { users: page.users, next: page.next.map(|next| next.to_string()) }))
                })
            }
            Command::Pins { conversation } => {
                let conversation = conversation?;
                Box::new(move |state| {
                    Ok(state
                        .pins(&user, conversation)?
                        .map(|pins| Answer::Pins { conversation, pins })
                        .map_err(rejected))
                })
            }
            other => return Err(misrouted(&other)),
        })
    }

    fn check_admission(self: &Arc<Self>, caller: Caller, device: DeviceId, issued_at: Timestamp, respond: Respond) {
        let (user, now) = (caller.user.clone(), self.leader.replica.time());
        let query = move |state: &State| {
            Ok(match state.admission(&user, &device, issued_at, now)? {
                Ok(Admission::Admitted) => Ok(Answer::Done),
                Ok(Admission::Revoked | Admission::Erasing) => Err(revoked()),
                Ok(Admission::Banned) => Err(banned()),
                Err(rejection) => Err(rejected(rejection)),
            })
        };
        self.read(caller, respond, Box::new(query));
    }

    fn read(self: &Arc<Self>, caller: Caller, respond: Respond, query: Read) {
        let leader = self.leader.clone();
        spawn(async move {
            if let Err(error) = leader.confirm().await {
                return respond(Err(unavailable(&error)));
            }
            // Reads are confirmed in batches, and a few dozen full pages are more than a link holds.
            if !wait_for_capacity(&*caller.sink).await {
                return respond(Err(unavailable(&Unavailable::Overloaded)));
            }
            respond(leader.cold.query(query).await.unwrap_or_else(|error| Err(error.into())));
        });
    }

    fn read_profiles(self: &Arc<Self>, caller: Caller, users: Vec<UserId>, respond: Respond) {
        let leader = self.leader.clone();
        spawn(async move {
            let profiles = caller.with_keepalive(&leader, profiles(&leader.router, &users)).await;
            respond(profiles.map(convert::profiles).map_err(|failure| Failure {
                retry_ms: failure.retry_ms,
                ..Failure::new(ErrorCode::Unavailable, failure.message)
            }));
        });
    }
}

/// Gateways never send these.
pub(super) fn misrouted(command: &Command) -> Failure {
    Failure::new(ErrorCode::BadRequest, format!("a home cell cannot execute `{}` this way", command.operation().name()))
}

type ReadHistory = fn(
    &State,
    &UserId,
    ConversationId,
    HistoryPage,
    usize,
    usize,
) -> Result<Result<History, Rejection>, cell_core::Error>;

fn history(read: ReadHistory, user: UserId, id: ConversationId, page: cell_protocol::Page, limit: Option<u64>) -> Read {
    let (page, limit) =
        (convert::history_page(page), page_len(limit, HISTORY_LIMIT_DEFAULT, HISTORY_LIMIT_MAX) as usize);
    Box::new(move |state| {
        let history = read(state, &user, id, page, limit, HISTORY_BYTES_MAX)?;
        Ok(history.map(|history| convert::history(id, page, history)).map_err(rejected))
    })
}

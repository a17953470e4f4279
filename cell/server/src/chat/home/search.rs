//! Searches, for the `search` frame and the server API.
//!
//! A request does a bounded amount of work and returns a `cursor`. Within one conversation that is one `scan`. Across
//! conversations, the user's home cell iterates over the user's list and requests a scan from each conversation's home
//! cell.

mod cursor;
mod scan;

use std::sync::Arc;
use std::time::Duration;

use cell_api::op::{ConversationOp, Request, Search, SearchStep};
use cell_api::{Json, Outcome, model};
use cell_core::Rejection;
use cell_core::messages::ReplyCounts;
use cell_core::scan::{PageLimits, ScanResult};
use cell_protocol::limits::{HISTORY_LIMIT_DEFAULT, HISTORY_LIMIT_MAX};
use cell_protocol::{Answer, ConversationRef, ErrorCode, Failure, Message, SearchFilter};
use cell_raft::Unavailable;
use cell_raft::runtime::spawn;
use cell_types::{ConversationId, UserId};
use tokio::time::{Instant, timeout_at};

use self::cursor::Position;
use self::scan::{NEWEST, Query, WORK_MAX};
use super::leader::Leader;
use super::refusal::{rejected, unavailable};
use super::reply_sink::wait_for_capacity;
use super::scheduler::{READ, Scheduler};
use crate::common::render;

/// The most message bytes in a page. One more message of the largest size still fits into a frame.
const PAGE_BYTES: u32 = 512 << 10;

/// The most conversations that one request searches.
const CONVERSATIONS_MAX: usize = 64;

/// A request starts no further conversation after this time.
const STEPS_FOR: Duration = Duration::from_millis(500);

/// Less than the 5 s after which another replica repeats its call.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(4_500);

/// A client's `search`.
pub(super) struct SearchRequest {
    pub(super) conversation: Option<ConversationRef>,
    pub(super) filter: SearchFilter,
    pub(super) cursor: Option<String>,
    pub(super) limit: Option<u64>,
}

#[derive(Default)]
struct Page {
    messages: Vec<Message>,
    next: Option<String>,
    is_incomplete: bool,
}

pub(crate) struct Searcher {
    pub(super) leader: Arc<Leader>,
    pub(super) scheduler: Arc<Scheduler>,
}

impl Searcher {
    pub(super) fn search(
        self: &Arc<Self>,
        caller: super::caller::Caller,
        SearchRequest { conversation, filter, cursor, limit }: SearchRequest,
        answer: impl FnOnce(Result<Answer, Failure>) + Send + 'static,
    ) {
        let Ok(conversation) = conversation.transpose() else {
            return answer(Err(rejected(Rejection::NoSuchConversation)));
        };
        let (user, limit) =
            (caller.user.clone(), cell_protocol::limits::page_len(limit, HISTORY_LIMIT_DEFAULT, HISTORY_LIMIT_MAX));
        let (searcher, search) = (self.clone(), Search { filter, cursor, limit });
        spawn(async move {
            let searching = async {
                match conversation {
                    Some(id) => searcher.search_conversation(Some(user), id, search).await,
                    None => searcher.search_user(&user, search).await,
                }
            };
            let page = caller.with_keepalive(&searcher.leader, searching).await;
            if !wait_for_capacity(&*caller.sink).await {
                return answer(Err(unavailable(&Unavailable::Overloaded)));
            }
            answer(page.map(Page::into_answer));
        });
    }

    pub(crate) async fn search_for_backend(&self, id: ConversationId, search: Search) -> Outcome {
        self.search_conversation(None, id, search).await.map(Page::into_json)
    }

    pub(crate) async fn search_user_for_backend(&self, user: &UserId, search: Search) -> Outcome {
        self.search_user(user, search).await.map(Page::into_json)
    }

    async fn search_conversation(
        &self,
        reader: Option<UserId>,
        id: ConversationId,
        Search { filter, cursor, limit }: Search,
    ) -> Result<Page, Failure> {
        let newest = cursor.map_or(Ok(NEWEST), |text| cursor::read_within(id, &text))?;
        let query =
            Query { reader, filter, newest, room: PageLimits { count: limit, bytes: PAGE_BYTES }, work: WORK_MAX };
        let (matches, replies) = with_deadline(Instant::now(), self.find(id, query)).await?;
        let messages =
            matches.messages.into_iter().map(|message| render::counted_view(id, message, &replies)).collect();
        Ok(Page {
            messages,
            next: matches.next.map(|next| cursor::within(id, next)),
            is_incomplete: matches.is_incomplete,
        })
    }

    async fn search_user(&self, user: &UserId, Search { filter, cursor, limit }: Search) -> Result<Page, Failure> {
        let began = Instant::now();
        let from = cursor.map(|text| cursor::read_across(user, &text)).transpose()?;
        let positions = with_deadline(began, self.positions(user, from)).await?;
        let (mut page, mut count, mut bytes, mut work) = (Page::default(), limit, PAGE_BYTES, WORK_MAX);
        for (done, position) in positions.into_iter().enumerate() {
            let is_late = done > 0 && began.elapsed() >= STEPS_FOR;
            if done == CONVERSATIONS_MAX || is_late || [count, bytes, work].contains(&0) {
                return Ok(page.continued_at(user, position));
            }
            let Position { conversation, newest, .. } = position;
            let step = SearchStep::Messages { user: user.clone(), filter: filter.clone(), newest, count, bytes, work };
            let request = Request::Conversation(conversation, ConversationOp::SearchAs(step));
            let (matches, replies) =
                match with_deadline(began, self.leader.router.call(conversation.home(), request)).await {
                    // An incomplete result has a third field.
                    Ok(response) => match response.unpack::<(ScanResult, ReplyCounts, bool)>() {
                        Ok((matches, replies, is_incomplete)) => (ScanResult { is_incomplete, ..matches }, replies),
                        Err(_) => response.unpack()?,
                    },
                    // The user's list lags behind a removal.
                    Err(failure) if failure.code == ErrorCode::NotFound => continue,
                    Err(failure) if done == 0 => return Err(failure),
                    // The next request begins here, and reports the failure if it persists.
                    Err(_) => return Ok(page.continued_at(user, position)),
                };
            page.is_incomplete |= matches.is_incomplete;
            page.messages.extend(
                matches.messages.into_iter().map(|message| render::counted_view(conversation, message, &replies)),
            );
            if let Some(newest) = matches.next {
                return Ok(page.continued_at(user, Position { newest, ..position }));
            }
            count = limit.saturating_sub(u32::try_from(page.messages.len()).unwrap_or(u32::MAX));
            (bytes, work) = (bytes.saturating_sub(matches.bytes), work.saturating_sub(matches.work));
        }
        Ok(page)
    }

    /// The conversations to search, in order. There are more than one request covers, unless the user's list ends
    /// first.
    async fn positions(&self, user: &UserId, from: Option<Position>) -> Result<Vec<Position>, Failure> {
        let _turn = self.scheduler.turn(user, READ).await?;
        let after = from.map(|from| from.list_position);
        let listed =
            self.leader.read_confirmed(|state| state.conversation_ids(user, after, CONVERSATIONS_MAX + 1)).await?;
        let listed = listed.into_iter().map(|(list_position, conversation)| Position {
            list_position,
            conversation,
            newest: NEWEST,
        });
        Ok(from.into_iter().chain(listed).collect())
    }
}

impl Page {
    fn continued_at(self, user: &UserId, position: Position) -> Self {
        Self { next: Some(cursor::across(user, position)), ..self }
    }

    fn into_answer(self) -> Answer {
        let Self { messages, next, is_incomplete } = self;
        if is_incomplete { Answer::PartlyFound { messages, next } } else { Answer::Found { messages, next } }
    }

    fn into_json(self) -> Json {
        let msgs = self.messages.iter().map(|message| render::raw(|out| message.write_json(out))).collect();
        Json::of(&model::Found { msgs, next: self.next, incomplete: self.is_incomplete.then_some(true) })
    }
}

async fn with_deadline<T>(began: Instant, work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let late = "the home cell of a conversation did not finish its search in time; retry with the same cursor";
    timeout_at(began + RESPONSE_TIMEOUT, work).await.unwrap_or_else(|_| Err(Failure::new(ErrorCode::Unavailable, late)))
}

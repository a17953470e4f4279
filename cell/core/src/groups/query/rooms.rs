//! What the viewers of an open group may read, and who gets a conversation's signals and streamed text.

use cell_store::Error;
use cell_types::policy::Deed;
use cell_types::{Body, ConversationId, Cseq, Eseq, FileId, FileInfo, MemberChange, Timestamp, UserId, UserKey};

use crate::files::row::FileKey;
use crate::groups::command::join::refusal as join_refusal;
use crate::groups::row::group::ChangeKey;
use crate::mailboxes::stored::MailboxKind;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::{Event, EventBlockKey};
use crate::messages::view::{History, HistoryPage};
use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::blocks::Blocks;
use crate::state::tables::expect_row;

/// A group as a new viewer finds it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Room {
    pub name: String,
    pub head: Cseq,
    pub eseq: Eseq,
}

/// What has happened in a room after an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoomChanges {
    pub history: History,
    /// The users who were removed, and so may no longer view it.
    pub removed: Vec<UserId>,
}

/// The outer error means that this replica is broken.
type Queried<T> = Result<Result<T, Rejection>, Error>;

impl State {
    /// The room, if this user may view it.
    pub fn room(&self, user: &UserId, id: ConversationId) -> Queried<Room> {
        if let Some(rejection) = join_refusal(&self.tables, user, id)? {
            return Ok(Err(rejection));
        }
        self.with_room(id, |conversation| {
            let name = expect_row(self.tables.group(id)?, "group")?.name.clone();
            Ok(Ok(Room { name, head: conversation.head, eseq: conversation.eseq }))
        })
    }

    pub fn is_room(&self, id: ConversationId) -> Result<bool, Error> {
        Ok(self.with_room(id, |_| Ok(Ok(())))?.is_ok())
    }

    fn with_room<T>(&self, id: ConversationId, read: impl FnOnce(&Conversation) -> Queried<T>) -> Queried<T> {
        self.tables.with_existing(id, |conversation| {
            if self.tables.is_viewable(id)? {
                read(&conversation)
            } else {
                Ok(Err(Rejection::Denied("only a group with open joining and open history can be viewed")))
            }
        })
    }

    /// [`Self::history`] for a viewer, who may be a member too.
    pub fn viewed_history(
        &self,
        user: &UserId,
        id: ConversationId,
        page: HistoryPage,
        limit: usize,
        bytes_max: usize,
    ) -> Queried<History> {
        if self.room(user, id)?.is_err() || self.tables.visible(user, id)?.is_some() {
            return self.history(user, id, page, limit, bytes_max);
        }
        let hides_members = self.tables.hides_members_from(id, user)?;
        Ok(self.retained_history(id, page, limit, bytes_max)?.map(|mut history| {
            history.notices.retain(|notice| !(hides_members && matches!(notice.event, MailboxKind::Member { .. })));
            history
        }))
    }

    /// [`Self::visible_file`] for a viewer.
    pub fn viewed_file(&self, user: &UserId, id: ConversationId, file: FileId, now: Timestamp) -> Queried<FileInfo> {
        match self.served_file(FileKey(id, file), now)? {
            Ok(row) if row.message.is_some() && self.room(user, id)?.is_ok() => Ok(Ok(row.info.clone())),
            _ => self.visible_file(user, id, file, now),
        }
    }

    pub fn room_changes(
        &self,
        id: ConversationId,
        since: Eseq,
        limit: usize,
        bytes_max: usize,
    ) -> Queried<RoomChanges> {
        self.with_room(id, |conversation| {
            let history = match self.retained_history(id, HistoryPage::Since(since), limit, bytes_max)? {
                Ok(history) => history,
                Err(rejection) => return Ok(Err(rejection)),
            };
            let (group, mut blocks) = (expect_row(self.tables.group(id)?, "group")?, Blocks::of(&self.tables.events));
            let (key, first) = (|eseq| ChangeKey { conversation: id, eseq }, since.min(conversation.eseq).next());
            let mut removed = Vec::new();
            for row in self.tables.member_changes.range(key(first), key(Eseq::new(u64::MAX)))? {
                let (_, change) = row?;
                removed.extend((change.change == MemberChange::Remove).then(|| change.user.clone()));
            }
            for eseq in (first.max(conversation.floor.eseq.next()).get()..=history.eseq.get()).map(Eseq::new) {
                if let Some(Event::Barred(user)) =
                    blocks.get(EventBlockKey::of(id, eseq))?.and_then(|block| block.get(eseq))
                {
                    removed.push(user.clone());
                }
            }
            removed.retain(|user| group.member(user.key()).is_none());
            Ok(Ok(RoomChanges { history, removed }))
        })
    }

    /// The members who get a signal. A client's signal needs a member who may write.
    pub fn signal_audience(&self, from: &UserId, id: ConversationId, is_client: bool) -> Queried<Vec<UserKey>> {
        self.tables.with_existing(id, |conversation| {
            if is_client && self.tables.visible(from, id)?.is_none() {
                return Ok(Err(Rejection::NoSuchConversation));
            }
            if is_client && let Some(rejection) = self.tables.forbids(from, id, Deed::Signal)? {
                return Ok(Err(rejection));
            }
            // A block stops signals in both directions.
            let blocks = self.tables.pair_of(id, &conversation)?;
            let pair = &blocks.as_ref().unwrap_or(&conversation).participants;
            if pair.iter().take(2).any(|one| one.blocks) && conversation.index_of(from).is_some() {
                return Ok(Err(Rejection::Blocked));
            }
            let (mut members, sender) = (self.readers(id, &conversation, Cseq::new(u64::MAX))?, from.key());
            members.retain(|member| *member != sender);
            Ok(Ok(members))
        })
    }

    /// The placeholder of an open stream, and the members who may see it.
    pub fn stream(&self, id: ConversationId, cseq: Cseq) -> Queried<(Body, Vec<UserKey>)> {
        self.tables.with_existing(id, |conversation| {
            let Some(message) = self.tables.message_with_body(id, cseq)? else {
                return Ok(Err(Rejection::NoSuchMessage));
            };
            if self.tables.is_blocked(id, &conversation, &message.sender)? {
                return Ok(Err(Rejection::Blocked));
            }
            match message.body.clone().filter(|_| message.flags.extras().is_streaming) {
                Some(body) => Ok(Ok((body, self.readers(id, &conversation, cseq)?))),
                None => Ok(Err(Rejection::Conflict("the message is not streaming"))),
            }
        })
    }

    /// The members who may see a message.
    fn readers(&self, id: ConversationId, conversation: &Conversation, cseq: Cseq) -> Result<Vec<UserKey>, Error> {
        Ok(match self.tables.group(id)? {
            Some(group) => {
                let readers = group.present().filter(|member| group.hidden_upto(member) < cseq);
                readers.map(|member| member.key).collect()
            }
            None => conversation.participants.iter().filter(|one| one.since < cseq).map(|one| one.key()).collect(),
        })
    }
}

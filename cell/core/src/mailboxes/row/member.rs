//! A user's side of a conversation, at the user's home; and the index of a user's conversations by activity.

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{Body, ConversationId, ConversationKind, Cseq, Eseq, Ttl, Useq, UserId, UserKey};
use serde::{Deserialize, Serialize};

use super::listing::{Listing, Partition};
use super::uncounted::Uncounted;
use crate::mailboxes::stored::MailboxKind;
use crate::mailboxes::summary::OwnSettings;
use crate::messages::content;
use crate::messages::hidden::HiddenMessages;
use crate::messages::row::details::KnownDetails;
use crate::state::key::{ChatEntity, RowKey, member_key};
use crate::users::actions::administration::ErasedUpto;

/// Messages that a snapshot shows of a conversation.
pub(crate) const RECENTS_MAX: usize = 15;

/// The position of a user's mailbox in a conversation. It is never deleted, so that no event is delivered twice.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) incarnation: u32,
    /// The last event that the mailbox has accepted.
    pub(crate) eseq: Eseq,
    /// The other user, or oneself in a chat with oneself.
    pub(crate) with: UserId,
    /// The newest message that the mailbox has accepted.
    pub(crate) head: Cseq,
    /// How far this user has read.
    pub(crate) read: Cseq,
    /// The other user's read and delivery watermarks, as reported to this user.
    pub(crate) peer_read: Cseq,
    pub(crate) peer_delivered: Cseq,
    /// Mailbox entries of the newest messages, oldest first, at most [`RECENTS_MAX`].
    pub(crate) recents: Vec<Useq>,
    /// Whether the user has a [`crate::users::row::member_settings::SettingsView`] row for this conversation.
    pub(crate) has_settings_view: bool,
    /// The conversation's head at the time of the user's erasure.
    pub(crate) since: Option<Cseq>,
    /// The time to live of the conversation's messages.
    pub(crate) ttl: Option<Ttl>,
    /// Whether the user has sent a message in the conversation.
    pub(crate) has_written: bool,
    /// Kept from feature level 3 on.
    #[serde(skip)]
    pub(crate) uncounted: Uncounted,
    #[serde(skip)]
    pub(crate) listing: Listing,
    /// The unread messages that mention the user.
    #[serde(skip)]
    pub(crate) mentions: HiddenMessages,
    /// `None` for a direct conversation without details, and for a group that has not published them yet.
    #[serde(skip)]
    pub(crate) details: Option<KnownDetails>,
}
postcard_row!(Member, "member", added: [uncounted in 2, listing in 3, mentions in 3, details in 3]);

impl Member {
    /// The row that remains after an erasure. It keeps just enough to ignore the old events.
    pub(crate) fn erased(user: &UserId, upto: ErasedUpto) -> Self {
        let ErasedUpto { incarnation, eseq, cseq } = upto;
        Self {
            incarnation,
            eseq,
            with: user.clone(),
            head: cseq,
            read: cseq,
            peer_read: cseq,
            peer_delivered: cseq,
            recents: Vec::new(),
            ttl: None,
            has_written: false,
            has_settings_view: false,
            since: Some(cseq),
            uncounted: Uncounted::default(),
            listing: Listing::default(),
            mentions: HiddenMessages::default(),
            details: None,
        }
    }

    /// Drops what is kept only about unread messages.
    pub(crate) fn forget_read(&mut self) {
        self.uncounted.forget_upto(self.read);
        self.mentions.forget_upto(self.read);
    }

    /// Records whether a new or edited message mentions the user.
    pub(crate) fn note_mentions(&mut self, user: &UserId, cseq: Cseq, body: &Body) {
        let body = body.as_bytes();
        let is_unread = cseq > self.read && content::may_have_mentions(body);
        self.set_mentioned(cseq, is_unread && content::mentions(body).any(|id| id == user.as_str()));
    }

    pub(crate) fn set_mentioned(&mut self, cseq: Cseq, is_mentioned: bool) {
        if is_mentioned {
            self.mentions.make_room();
            self.mentions.cover(cseq, cseq);
        } else {
            self.mentions.remove(cseq);
        }
    }

    /// The partition of the user's list that the conversation belongs in.
    pub(crate) fn partition(&self, id: ConversationId, own: &OwnSettings) -> Partition {
        Partition::of(id, own, self.read < self.head)
    }

    /// The mailbox's position in the conversation.
    pub(crate) fn upto(&self) -> ErasedUpto {
        ErasedUpto { incarnation: self.incarnation, eseq: self.eseq, cseq: self.head }
    }

    /// Whether the user was erased and no message has arrived since.
    pub(crate) fn is_erased(&self) -> bool {
        self.since == Some(self.head) && self.recents.is_empty()
    }

    /// Whether an event is about a direct message from before the user's erasure. In a group, every member may see such
    /// events.
    pub(crate) fn is_past(&self, event: &MailboxKind) -> bool {
        let Some((conversation, cseq)) = event.message() else { return false };
        conversation.kind() == ConversationKind::Direct && self.since.is_some_and(|since| cseq <= since)
    }

    /// The mailbox entry of the newest message, which is the conversation's position in the list.
    pub(crate) fn newest(&self) -> Option<Useq> {
        self.recents.last().copied()
    }

    pub(crate) fn push_recent(&mut self, useq: Useq) {
        if self.recents.len() == RECENTS_MAX {
            self.recents.remove(0);
        }
        self.recents.push(useq);
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct MemberKey {
    pub(crate) user: UserKey,
    pub(crate) conversation: ConversationId,
}

member_key!(MemberKey, kind: 3, is_due: false);

/// Sorts a user's conversations by their newest message, newest first. The row holds the conversation.
///
/// From level 7 on, a [`super::listing::ListedKey`] replaces it at the next message or sweep.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ActivityKey {
    pub(crate) user: UserKey,
    /// `u64::MAX` less the entry's number.
    inverted: u64,
}

impl ActivityKey {
    pub(crate) fn new(user: UserKey, newest: Useq) -> Self {
        Self { user, inverted: u64::MAX - newest.get() }
    }

    pub(crate) fn newest(self) -> Useq {
        Useq::new(u64::MAX - self.inverted)
    }
}

/// The conversation at a place of a user's list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Listed(pub(crate) ConversationId);
postcard_row!(Listed, "activity");

impl RowKey for ActivityKey {
    const KIND: u8 = 4;

    fn entity(&self) -> Entity {
        Entity::user(self.user)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.inverted.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        Some(Self { user: entity.as_user()?, inverted: u64::from_be_bytes(numbers.try_into().ok()?) })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        entity.as_user().map(|user| (Self { user, inverted: 0 }, Self { user, inverted: u64::MAX }))
    }
}

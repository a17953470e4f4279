//! Results of queries: snapshots, pages and statistics. They may change freely, unlike the types in [`crate::stored`].

mod backend;
mod push;

use cell_types::{Audience, Body, ConversationId, Cseq, DeviceId, Eseq, HistoryEpoch, Timestamp, Ttl, Useq, UserId};

use crate::stored::{MailboxEntry, Message};
pub use backend::{Description, LoggedEvent};
pub use push::{Badges, MutedGroup, PendingPushes, PushItem};

/// A conversation as its member sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationSummary {
    pub id: ConversationId,
    pub with: Counterpart,
    pub head: Cseq,
    pub read: Cseq,
    /// Messages after `read` that are neither deleted, expired nor hidden.
    pub unread: u64,
    /// The other user's read and delivery watermarks in a direct conversation.
    pub peer: Option<(Cseq, Cseq)>,
    pub own: OwnSettings,
    /// The newest messages that the member's home holds, oldest first.
    pub last: Vec<Message>,
    /// The time to live of its messages.
    pub ttl: Option<Ttl>,
    /// What the backend has attached to a group.
    pub data: Option<Body>,
}

/// A member's own settings in a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct OwnSettings {
    /// Whether the member has blocked the other user of a direct conversation.
    pub blocked: bool,
    /// Zero if the conversation is not muted. The time may be in the past.
    pub mute_until: Timestamp,
    pub archived: bool,
}

/// The other side of a conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Counterpart {
    /// The other user, or oneself in a chat with oneself.
    User(UserId),
    Group {
        name: String,
        members: u32,
    },
}

/// How a session of a device starts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SessionStart {
    /// The cursor is valid, and the session continues after it.
    Resumed { ep: HistoryEpoch, head: Useq },
    /// The session starts from a snapshot, and continues after `at`.
    Fresh {
        ep: HistoryEpoch,
        head: Useq,
        reason: FreshReason,
        snapshot: ConversationPage,
        at: Useq,
        /// Who may see when the user is online.
        shown_to: Audience,
    },
}

/// Why a cursor was not honoured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FreshReason {
    New,
    Trimmed,
    Epoch,
    Ahead,
}

/// Conversations by activity, newest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationPage {
    pub conversations: Vec<ConversationSummary>,
    /// Continues after the last of these; none at the end.
    pub next: Option<Useq>,
    /// Unread messages in all of the user's conversations that are not muted.
    pub unread: u64,
}

/// Entries of a mailbox in `useq` order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MailboxPage {
    Entries(Vec<(Useq, std::sync::Arc<MailboxEntry>)>),
    /// The cursor lies below the floor.
    Trimmed,
}

/// The bounds of a mailbox, and the positions of its user's known devices.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MailboxBounds {
    /// Entries up to and including this one are trimmed.
    pub floor: Useq,
    pub head: Useq,
    /// What each device has acked.
    pub devices: Vec<(DeviceId, Useq)>,
}

/// Which page of history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HistoryPage {
    Newest,
    Before(Cseq),
    After(Cseq),
    Around(Cseq),
    Since(Eseq),
}

/// A page of history, ascending.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    pub messages: Vec<Message>,
    /// Older ones than the first exist.
    pub more_before: bool,
    /// Newer ones than the last exist (for `Since`: more changes).
    pub more_after: bool,
    /// For `Since`: the event number from which to continue.
    pub eseq: Eseq,
}

/// What the state holds in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    /// Rows that changed since the last checkpoint began.
    pub rows_changed: usize,
    /// Rows kept from before, as a cache.
    pub rows_clean: usize,
    /// The approximate bytes of the commands that changed them. The rows take two to four times as much, but less for
    /// groups and while a range is being removed.
    pub bytes_changed: u64,
    pub bytes_clean: u64,
}

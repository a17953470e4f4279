//! Results of queries: snapshots, pages and statistics. They may change freely, unlike the types in [`crate::stored`].

mod backend;
mod push;

use cell_types::{Audience, Cseq, DeviceId, Eseq, HistoryEpoch, Useq};

use crate::stored::{MailboxEntry, MailboxKind, Message};
pub use backend::{Description, LoggedEvent};
pub use push::{Badges, MutedGroup, PendingPushes, PushItem};

pub use crate::row::StoredReport;
pub use crate::stored::{ConversationSummary, Counterpart, OwnSettings};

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
    /// Unread messages in all conversations that match the filter and are not muted.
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
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    pub messages: Vec<Message>,
    /// Older ones than the first exist.
    pub more_before: bool,
    /// Newer ones than the last exist (for `Since`: more changes).
    pub more_after: bool,
    /// For `Since`: the event number from which to continue.
    pub eseq: Eseq,
    pub replies: ReplyCounts,
    /// Ascending.
    pub notices: Vec<HistoryNotice>,
}

/// The number of replies to each message that has any.
pub type ReplyCounts = std::collections::BTreeMap<Cseq, u32>;

/// A change of members, name or timer, with its place in history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HistoryNotice {
    /// The last message before it.
    pub after: Cseq,
    pub eseq: Eseq,
    pub event: MailboxKind,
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

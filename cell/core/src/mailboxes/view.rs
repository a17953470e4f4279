//! Results of reads at a user's home. Unlike stored types, they may change freely.

use cell_types::{Audience, DeviceId, HistoryEpoch, Useq};

use super::stored::MailboxEntry;
use super::summary::ConversationSummary;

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

//! A user's pending push notifications.

use cell_types::{ConversationId, Cseq, Timestamp, Useq, UserId};

use crate::mailboxes::stored::Message;
use crate::mailboxes::summary::Counterpart;
use crate::users::stored::PushDevice;

/// The pending notifications of a user's devices.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingPushes {
    pub user: UserId,
    /// Entries that a device has acked count as notified.
    pub devices: Vec<PushDevice>,
    /// The mailbox's newest entry. A device that gets all these notifications is up to date through it.
    pub head: Useq,
    /// The highest ack of any device, with or without a push registration.
    pub acked: Useq,
    /// The arrival time of the oldest entry that was neither acked nor pushed. `None` if it is trimmed.
    pub since: Option<Timestamp>,
    /// Unread messages in all conversations that are not muted.
    pub unread: u64,
    /// Oldest first. Each device gets the items after its `notified` position.
    pub items: Vec<PushItem>,
    /// Newest first. A mention in one of them is also pushed, but only the group's home cell can find it.
    pub muted: Vec<MutedGroup>,
}

/// A muted group with unread messages that some device does not have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MutedGroup {
    pub conversation: ConversationId,
    /// It changes with a restore, after which the group's numbers may refer to other messages.
    pub incarnation: u32,
    pub read: Cseq,
    /// The newest message that the user's mailbox knows of.
    pub head: Cseq,
    /// Every device has the mailbox up to this entry.
    pub notified: Useq,
}

/// The newest message of a conversation that is unread, and that some device does not have yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PushItem {
    pub conversation: ConversationId,
    pub with: Counterpart,
    /// The application's own name for the conversation.
    pub key: Option<String>,
    pub useq: Useq,
    pub cseq: Cseq,
    /// When the mailbox got it.
    pub at: Timestamp,
    /// Since when the conversation has had unread messages that some device does not have.
    pub unread_since: Timestamp,
    /// `None` if only the conversation's home has it: in a large group, and after a stream.
    pub message: Option<Message>,
    /// In a large group: the newest `cseq` as of each recent mailbox entry, ascending, after the last one that is read. If the newest
    /// message causes no notification, an earlier one that a device does not know may.
    pub heads: Vec<(Useq, Cseq)>,
    /// The conversation is muted.
    pub needs_mention: bool,
}

/// The count that a user's devices should show while they are away.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Badges {
    pub user: UserId,
    pub devices: Vec<PushDevice>,
    /// Unread messages in all conversations that are not muted.
    pub unread: u64,
}

//! What the leader's shell has to do after `apply`: push to sessions, and react to changes of the cell itself.

use std::sync::Arc;

use cell_types::{DeviceId, KeyRange, Timestamp, Useq, UserKey};

use crate::mailboxes::backlog::BacklogKey;
use crate::mailboxes::stored::MailboxEntry;

/// A result of `apply` that the server must act on. Followers drop most effects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// A user's mailbox has a new entry. In `useq` order per user.
    Appended { user: UserKey, useq: Useq, entry: Arc<MailboxEntry> },
    /// Entries up to and including `floor` were trimmed.
    Trimmed { user: UserKey, floor: Useq },
    /// A conversation's home was restored, and lost events that this user had received. Every device must
    /// resynchronize.
    Rewound { user: UserKey },
    /// The cell was bootstrapped, or its ranges, voters, registry or settings changed.
    CellChanged,
    /// A range arrived from another cell. `load` is its load there, in thousandths of a mailbox entry per second.
    RangeArrived { range: KeyRange, load: u64 },
    /// The signing keys changed.
    KeyringChanged,
    /// The backlog has a delivery for another cell ([`crate::State::pending_delivery`]), or a head broadcast of a large
    /// group ([`BacklogKey::group`]).
    DeliveryPending(BacklogKey),
    /// A user's abandoned push notifications are to be retried.
    PushPending { user: UserKey },
    /// The user's sessions with a token from before this time must be closed. If a device is named, only its sessions
    /// are affected.
    Revoked { user: UserKey, device: Option<DeviceId>, before: Timestamp },
    /// The set of users who may see this user's presence has changed ([`crate::State::shows_presence`]).
    AudienceChanged { user: UserKey },
    /// All sessions of this user must be closed.
    Banned { user: UserKey },
    /// A group that may have viewers has a new event.
    RoomChanged(cell_types::ConversationId),
}

//! A cell's own replicated metadata, as it is stored.

use cell_types::{
    BootCount, CellName, ClusterId, HistoryEpoch, Incarnation, Level, NodeId, ReplicaName, Timestamp, VolumeId,
};
use serde::{Deserialize, Serialize};

/// A replicated setting. It affects outcomes, so it is changed through the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Setting {
    /// Voters of the cell: 1, 3 or 5.
    Voters(u32),
    /// This many of a mailbox's newest entries are kept, acked or not.
    MailboxKeepEntries(u64),
    /// Entries younger than this are kept, acked or not.
    MailboxKeepMillis(u64),
    /// Entries older than this are trimmed, acked or not.
    MailboxExpireMillis(u64),
    /// A mailbox never keeps more entries than this.
    MailboxEntriesMax(u64),
    /// A device unseen for this long is forgotten.
    DeviceForgetMillis(u64),
    /// Deduplication entries older than this are removed.
    DedupeKeepMillis(u64),
    /// Dedupe entries kept per sender and conversation.
    DedupeKeepEntries(u64),
    /// Messages of direct conversations older than this are removed.
    DirectKeepMillis(u64),
    /// Messages of groups older than this are removed.
    GroupKeepMillis(u64),
}

impl Setting {
    /// The minimum for [`Self::MailboxKeepEntries`]. Fewer entries than one read page would disconnect live sessions.
    pub const KEEP_ENTRIES_MIN: u64 = 16;
}

/// All replicated settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub voters: u32,
    pub mailbox_keep_entries: u64,
    pub mailbox_keep_millis: u64,
    pub mailbox_expire_millis: u64,
    pub mailbox_entries_max: u64,
    pub device_forget_millis: u64,
    pub dedupe_keep_millis: u64,
    pub dedupe_keep_entries: u64,
    /// The `ep` of users that are seen for the first time.
    pub history_epoch: HistoryEpoch,
    /// Raised by [`crate::record::Activate`].
    pub level: Level,
    pub direct_keep_millis: u64,
    pub group_keep_millis: u64,
}

/// The cell's identity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
}

/// The registry entry of a present or past replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registered {
    pub node: NodeId,
    pub replica: ReplicaName,
    pub volume: VolumeId,
    /// The highest boot count reported.
    pub boot: BootCount,
    /// Whether the replica has permanently left the Raft membership.
    pub retired: bool,
}

/// An Ed25519 key that signs resume tokens. It is replicated inside the cell, and shared with gateways without storage.
/// Other cells get only the public key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SigningKey {
    pub id: u32,
    pub secret: [u8; 32],
    pub public: [u8; 32],
    /// The key signs tokens from this time on.
    pub from: Timestamp,
    /// The key verifies tokens until this time.
    pub until: Timestamp,
}

impl std::fmt::Debug for SigningKey {
    /// Omits the secret key.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { id, secret: _, public: _, from, until } = self;
        f.debug_struct("SigningKey").field("id", id).field("from", from).field("until", until).finish_non_exhaustive()
    }
}

//! The types that openraft works with (entries with encoded batches, node IDs and members), and their conversions to
//! the core's types.

use std::fmt;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use cell_core::{Batch, LogPosition, Reply};
use cell_types::{Level, NodeId, ReplicaName};
use openraft::alias::{CommittedLeaderIdOf, EntryOf, LogIdOf, SnapshotMetaOf, StoredMembershipOf, VoteOf};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::runtime::CellRuntime;

openraft::declare_raft_types!(
    /// openraft's view of a cell.
    pub(crate) TypeConfig:
        D = EncodedBatch,
        R = Replies,
        NodeId = u64,
        Node = Member,
        AsyncRuntime = CellRuntime,
);

pub(crate) type Entry = EntryOf<TypeConfig>;
pub(crate) type LogId = LogIdOf<TypeConfig>;
pub(crate) type LeaderId = CommittedLeaderIdOf<TypeConfig>;
pub(crate) type Vote = VoteOf<TypeConfig>;
pub(crate) type StoredMembership = StoredMembershipOf<TypeConfig>;
pub(crate) type Membership = openraft::Membership<u64, Member>;
pub(crate) type SnapshotMeta = SnapshotMetaOf<TypeConfig>;
pub(crate) type Metrics = openraft::RaftMetrics<TypeConfig>;

/// A member of the Raft group, addressed by its slot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) replica: ReplicaName,
}

#[cfg(test)]
impl Default for Member {
    fn default() -> Self {
        Self { replica: "c0-0".parse().expect("a name") }
    }
}

/// The payload of a log entry: an encoded [`Batch`], shared by the log, the cache and the network. The proposing
/// replica also keeps the decoded batch until it is applied.
#[derive(Clone)]
pub(crate) struct EncodedBatch {
    pub(crate) bytes: Bytes,
    /// The whole entry that `bytes` are a part of, once it has been encoded or decoded; empty before.
    pub(crate) stored: Bytes,
    decoded: Option<Arc<Mutex<Option<Batch>>>>,
}

impl EncodedBatch {
    /// Below the newest level, the proposer applies what it decodes, as every other replica does.
    pub(crate) fn proposed(batch: Batch, level: Level) -> Self {
        let bytes = batch.encode(level);
        let decoded = (level == Level::NEWEST).then(|| Arc::new(Mutex::new(Some(batch))));
        Self { bytes, stored: Bytes::new(), decoded }
    }

    pub(crate) fn received(bytes: Bytes) -> Self {
        Self::within(Bytes::new(), bytes)
    }

    pub(crate) fn within(stored: Bytes, bytes: Bytes) -> Self {
        Self { bytes, stored, decoded: None }
    }

    /// The batch, decoded now unless this replica proposed it.
    pub(crate) fn take_batch(&self) -> Result<Batch, cell_core::Error> {
        let cached = self.decoded.as_ref().and_then(|slot| slot.lock().expect("no panic under this lock").take());
        cached.map_or_else(|| Batch::decode(&self.bytes), Ok)
    }
}

impl PartialEq for EncodedBatch {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl fmt::Debug for EncodedBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.bytes.len())
    }
}

impl fmt::Display for EncodedBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl Serialize for EncodedBatch {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.bytes.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for EncodedBatch {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Bytes::deserialize(deserializer).map(Self::received)
    }
}

/// The replies of an applied entry, one per command. They never leave the process.
#[derive(Debug, Clone, Default)]
pub(crate) struct Replies(pub(crate) Vec<Reply>);

impl Serialize for Replies {
    fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        Err(serde::ser::Error::custom("replies stay in the process that proposed"))
    }
}

impl<'de> Deserialize<'de> for Replies {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(serde::de::Error::custom("replies stay in the process that proposed"))
    }
}

pub(crate) fn position(id: &LogId) -> LogPosition {
    LogPosition { term: id.leader_id.term, node: NodeId::new(id.leader_id.node_id), index: id.index }
}

pub(crate) fn log_id(at: LogPosition) -> LogId {
    LogId { leader_id: LeaderId { term: at.term, node_id: at.node.get() }, index: at.index }
}

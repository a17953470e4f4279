//! The messages between replicas.

use bytes::Bytes;
use cell_core::SnapshotHeader;
use cell_core::record::CompareDigest;
use cell_types::{BootCount, Level, NodeId, ReplicaName, Timestamp, VolumeId};
use openraft::raft::{SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse};
use serde::{Deserialize, Serialize};

use crate::types::{LogId, TypeConfig, Vote};

/// A request to another replica. Log entries have their own frames ([`super::append`]).
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Vote(VoteRequest<TypeConfig>),
    PreVote(VoteRequest<TypeConfig>),
    TransferLeader(TransferLeaderRequest<TypeConfig>),
    /// Begins a snapshot, or asks how far an interrupted one has got.
    OfferSnapshot(SnapshotHeader),
    /// A chunk, encoded by [`cell_core::Chunk::encode`].
    SnapshotChunk(Bytes),
    /// Verifies and installs a completely received snapshot. Refused if `vote` is not the current leader's.
    InstallSnapshot {
        vote: Vote,
        snapshot: u64,
    },
    /// An empty volume in `replica`'s slot asks the leader for a node id.
    Join {
        replica: ReplicaName,
        volume: VolumeId,
    },
    /// Asks whether the peer knows a later start of this node's volume, or another volume of this node.
    CheckBoot {
        node: NodeId,
        volume: VolumeId,
        boot: BootCount,
        start: u64,
        /// The index of the last entry in the sender's log.
        last_log: u64,
    },
    /// Sent to every peer each second.
    Tick(Tick),
    /// Asks for the digest of the applied state.
    Digest,
    /// Asks how full the replica's volume is.
    Space,
    /// Asks whether the sender may compact its state file, as far as this replica knows.
    Readiness,
    /// Asks the leader to commit an entry without effect.
    Commit,
}

/// What a replica reports about itself each second.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Tick {
    /// None while it is joining.
    pub(crate) node: Option<NodeId>,
    pub(crate) volume: VolumeId,
    pub(crate) boot: BootCount,
    pub(crate) start: u64,
    pub(crate) clock: Timestamp,
    pub(crate) level_supported: Level,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Response {
    Vote(VoteResponse<TypeConfig>),
    TransferLeader(TransferLeaderResponse<TypeConfig>),
    /// How much of the offered snapshot the receiver already has.
    SnapshotAt {
        after: Option<Vec<u8>>,
        is_complete: bool,
    },
    SnapshotInstalled(SnapshotResponse<TypeConfig>),
    Join(JoinResponse),
    Boot(BootResponse),
    /// The responder's own tick, and whether the sender's node ID has left the cell permanently.
    Tick {
        tick: Tick,
        you_are_retired: bool,
        /// Another start of the sender's volume had a boot counter at least as high, so the sender runs on an earlier
        /// copy.
        you_are_rolled_back: bool,
    },
    Refused(Refusal),
    /// The digest after the last applied entry, if there is one.
    Digest(Option<CompareDigest>),
    Space(Option<cell_types::Space>),
    Readiness(Readiness),
    Committed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Readiness {
    /// It is a voter that has caught up, and it knows of no member that is missing or behind.
    pub(crate) is_healthy: bool,
    /// It has claimed the turn to compact.
    pub(crate) is_compacting: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum JoinResponse {
    Registered(NodeId),
    /// The leader to ask instead, if it is known.
    NotLeader(Option<ReplicaName>),
    /// The volume had a node id that was retired: only a new volume may join.
    Retired,
    /// The cell needs no more replicas, or refuses for another reason.
    Refused(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum BootResponse {
    /// No later start is known, and this one is remembered durably.
    Confirmed,
    /// A later start of the same node is known: the volume was rolled back.
    RolledBack,
    /// The node ID belongs to another volume. The sender's volume is from another cell with the same name.
    ForeignVolume,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("the slot is held by another node ({0:?})")]
    WrongNode(Option<u64>),
    #[error("not running")]
    NotRunning,
    #[error("{0}")]
    Failed(String),
}

/// The response to an append frame.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum AppendResponse {
    Ok(Option<LogId>),
    Conflict(LogId),
    HigherVote(Vote),
    Refused(Refusal),
}

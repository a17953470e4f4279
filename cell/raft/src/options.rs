//! What a replica is told at its start, and the timing it gives to openraft.

use std::time::Duration;

use cell_types::{CellName, Claim, ClusterId, Incarnation, Level, ReplicaName, VolumeId};

/// Entries of one append message; its bytes are limited by the log reader.
const APPEND_ENTRIES_MAX: u64 = 512;

/// A learner this close behind is as good as a voter: at full load these are some tens of milliseconds.
pub(crate) const CAUGHT_UP_ENTRIES_MAX: u64 = 128;

/// Between attempts to reach a peer that is gone: soon enough to meet it back within an election.
const BACKOFF: &str = "50ms 100ms 200ms ...200ms";

/// The defaults of the fields of [`Options`] with these names.
pub(crate) const STATE_CACHE_BYTES: usize = 64 << 20;
pub(crate) const CHECKPOINT_BYTES: u64 = 32 << 20;
pub(crate) const CHECKPOINT_MEMORY_BYTES: u64 = 176 << 20;

/// Who a replica is, and its limits.
#[derive(Debug, Clone)]
pub struct Options {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
    pub replica: ReplicaName,
    /// All slots of the cell, this replica's included. One slot: nobody could rebuild this volume, so a corrupt store
    /// stops the process instead of being set aside.
    pub peers: Vec<ReplicaName>,
    /// The cell is restored, and this volume begins the incarnation with what was staged on it ([`crate::load`]). It has no effect
    /// on any other volume, or once it is done.
    pub recover: Option<VolumeId>,
    /// The claims of this cell are the ranges with which it begins.
    pub recover_claims: Vec<Claim>,
    /// Distinguishes the cluster from others of the same name, if it is known.
    pub cluster_uid: Option<u128>,
    /// Stays the same while a pod's containers restart, which they do on the same PVC.
    pub pod: Option<String>,
    pub heartbeat: Duration,
    /// A follower that hears nothing for a random time in between asks for votes.
    pub election: (Duration, Duration),
    /// redb's page cache for the state file, in bytes.
    pub state_cache_bytes: usize,
    /// A state file of up to so many bytes is verified page by page when it is opened.
    pub checked_bytes_max: u64,
    /// Log entries kept in memory, in bytes: what followers and apply read without touching the file. A second or two of
    /// a cell at full load; a follower that is further behind is served from the file.
    pub log_cache_bytes: usize,
    /// A checkpoint is due after this many bytes of commands: replay after a crash reads about as much log. A follower takes one
    /// append a second while so much waits to be applied.
    pub checkpoint_bytes: u64,
    /// A checkpoint is also due when changed rows use about this much memory. The rows of the previous checkpoint stay
    /// cached, so a replica needs twice as much. The default suits a process limited to 1 GiB.
    ///
    /// This trades speed for memory. Two messages to each of 720 groups with 184,000 users in all peaked at 1,603 MiB
    /// and took 21 s without the bound, 602 MiB and 77 s with the default, and 1,459 MiB and 48 s with four times the
    /// default.
    pub checkpoint_memory_bytes: u64,
    /// Log kept behind the last checkpoint, in bytes: a follower that was away for a moment needs no snapshot.
    pub log_tail_bytes: u64,
    /// The highest feature level that this replica reports and applies. Tests lower it to stand in for an older release.
    pub level_supported: Level,
}

impl Options {
    /// The usual timing and memory: heartbeat 75 ms, election 225 to 450 ms.
    pub fn new(
        (cluster, cell, incarnation): (ClusterId, CellName, Incarnation),
        replica: ReplicaName,
        peers: Vec<ReplicaName>,
    ) -> Self {
        Self {
            cluster,
            cell,
            incarnation,
            replica,
            peers,
            recover: None,
            recover_claims: Vec::new(),
            cluster_uid: None,
            pod: None,
            heartbeat: Duration::from_millis(75),
            election: (Duration::from_millis(225), Duration::from_millis(450)),
            state_cache_bytes: STATE_CACHE_BYTES,
            checked_bytes_max: crate::volume::CHECK_ON_OPEN_LEN_MAX,
            log_cache_bytes: 16 << 20,
            checkpoint_bytes: CHECKPOINT_BYTES,
            checkpoint_memory_bytes: CHECKPOINT_MEMORY_BYTES,
            log_tail_bytes: 32 << 20,
            level_supported: Level::NEWEST,
        }
    }

    /// What the file of the log's entries grows by: usually 512 KiB, which take a millisecond to write. A small log has as many extents
    /// as a large one.
    pub(crate) fn log_growth_bytes(&self) -> u64 {
        (self.checkpoint_bytes / 64).next_power_of_two().clamp(4 << 10, 512 << 10)
    }

    /// Nobody else holds this cell's data.
    pub(crate) fn is_alone(&self) -> bool {
        self.peers.iter().all(|peer| *peer == self.replica)
    }

    pub(crate) fn others(&self) -> impl Iterator<Item = &ReplicaName> {
        self.peers.iter().filter(|peer| **peer != self.replica)
    }

    pub(crate) fn raft_config(&self) -> Result<openraft::Config, openraft::ConfigError> {
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        openraft::Config {
            cluster_name: self.cell.to_string(),
            heartbeat_interval: millis(self.heartbeat),
            election_timeout_min: millis(self.election.0),
            election_timeout_max: millis(self.election.1),
            enable_pre_vote: Some(true),
            enable_leader_restore: Some(false),
            // Lower latency: followers get an entry while the leader still writes it.
            broadcast_submitted_on_append: Some(true),
            max_payload_entries: APPEND_ENTRIES_MAX,
            replication_lag_threshold: CAUGHT_UP_ENTRIES_MAX,
            // Checkpoints are ours; the log is purged only behind a durable one, explicitly.
            snapshot_policy: openraft::SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: u64::MAX,
            backoff: Some(BACKOFF.to_owned()),
            ..Default::default()
        }
        .validate()
    }
}

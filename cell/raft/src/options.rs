//! A replica's configuration, including the timing that it passes to openraft.

use std::time::Duration;

use cell_types::{CellName, Claim, ClusterId, Incarnation, Level, ReplicaName, VolumeId};

/// The most entries in one append message. The log reader limits its size in bytes.
const APPEND_ENTRIES_MAX: u64 = 512;

/// A learner within this many entries counts as caught up. At full load they take some tens of milliseconds.
pub(crate) const CAUGHT_UP_ENTRIES_MAX: u64 = 128;

/// The backoff for an unreachable peer. It is short enough to reach a returning peer within an election timeout.
const BACKOFF: &str = "50ms 100ms 200ms ...200ms";

/// The defaults of the fields of [`Options`] with these names.
pub(crate) const STATE_CACHE_BYTES: usize = 64 << 20;
pub(crate) const CHECKPOINT_BYTES: u64 = 32 << 20;
pub(crate) const CHECKPOINT_MEMORY_BYTES: u64 = 176 << 20;

/// A replica's identity and limits.
#[derive(Debug, Clone)]
pub struct Options {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
    pub replica: ReplicaName,
    /// All slots of the cell, including this replica's. With a single slot no peer could rebuild this volume, so a
    /// corrupt store stops the process instead of being quarantined.
    pub peers: Vec<ReplicaName>,
    /// During a restore, the volume that begins the new incarnation from what was staged on it ([`crate::load`]). It
    /// has no effect on any other volume, or once the recovery is complete.
    pub recover: Option<VolumeId>,
    /// The claims of this cell are the ranges with which it begins.
    pub recover_claims: Vec<Claim>,
    /// Distinguishes the cluster from others of the same name, if it is known.
    pub cluster_uid: Option<u128>,
    /// Stays the same while a pod's containers restart, which they do on the same PVC.
    pub pod: Option<String>,
    pub heartbeat: Duration,
    /// The election timeout is chosen at random between these bounds.
    pub election: (Duration, Duration),
    /// redb's page cache for the state file, in bytes.
    pub state_cache_bytes: usize,
    /// A state file of up to this size is verified page by page when it is opened.
    pub checked_bytes_max: u64,
    /// The size of the in-memory log cache, which serves replication and apply. It holds a second or two at full load.
    /// A follower that is further behind is served from the file.
    pub log_cache_bytes: usize,
    /// A checkpoint is due after this many bytes of commands, so replay after a crash reads about as much log. A
    /// follower accepts only one append per second while its unapplied backlog is larger.
    pub checkpoint_bytes: u64,
    /// A checkpoint is also due when changed rows use about this much memory. The rows of the previous checkpoint stay
    /// cached, so a replica needs twice as much. The default suits a process limited to 1 GiB.
    ///
    /// This trades speed for memory. Two messages to each of 720 groups with 184,000 users in all peaked at 1,603 MiB
    /// and took 21 s without the bound, 602 MiB and 77 s with the default, and 1,459 MiB and 48 s with four times the
    /// default.
    pub checkpoint_memory_bytes: u64,
    /// The bytes of log that are kept before the last checkpoint, so that a briefly absent follower needs no snapshot.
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

    /// The increment by which the log file grows: usually 512 KiB, which take a millisecond to write. It scales with
    /// the log, so a small log has as many extents as a large one.
    pub(crate) fn log_growth_bytes(&self) -> u64 {
        (self.checkpoint_bytes / 64).next_power_of_two().clamp(4 << 10, 512 << 10)
    }

    /// Whether this is the cell's only replica.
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
            // The state machine schedules checkpoints itself, and purges the log explicitly, only up to a durable one.
            snapshot_policy: openraft::SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: u64::MAX,
            backoff: Some(BACKOFF.to_owned()),
            ..Default::default()
        }
        .validate()
    }
}

//! The status that a replica publishes to the shell.

use std::time::Duration;

use cell_types::{BootCount, NodeId, ReplicaName, VolumeId};

/// The phase of a replica's lifecycle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Lifecycle {
    /// The volume is being opened.
    #[default]
    Starting,
    /// The volume is empty. The replica waits for bootstrap, and meanwhile asks its peers to join.
    Empty,
    /// The replica has a node ID, and asks its peers whether they know a later start of this volume.
    Confirming,
    /// Takes part in the cell.
    Running,
    /// Stopped by the error in [`Status::fatal`]. The process must exit.
    Failed,
    /// Shut down on request.
    Stopped,
}

/// Whether a volume is the one on which its replica last ran. Only an original takes part in its cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Provenance {
    #[default]
    Original,
    /// The pod is new, and the operator has not reported its PVC yet.
    Unverified,
    Copy,
    /// The volume belongs to another cluster with the same name.
    Foreign,
}

/// A replica's current role in Raft.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Role {
    #[default]
    Down,
    /// A member without a vote, which is joining or leaving.
    Learner,
    Follower,
    Candidate,
    Leader,
}

/// A snapshot of a replica's state. Its counters are at most some milliseconds old. They change with every log entry,
/// so their changes do not wake watchers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Status {
    pub lifecycle: Lifecycle,
    pub role: Role,
    pub provenance: Provenance,
    /// The replica is a voter in the last committed membership that it knows. False while it is still replacing another
    /// voter.
    pub voter: bool,
    /// The cell's bootstrap entry is applied.
    pub bootstrapped: bool,
    /// Since this process started, it has either led and applied its log, or caught up with a leader and applied nearly
    /// everything. This is derived from counters, so it does not wake watchers.
    pub has_caught_up: bool,
    /// The replica is a voter that knows no leader, or has had no contact with the leader or a majority for some
    /// seconds. It cannot know whether the others are down or continue without it.
    pub is_cut_off: bool,
    /// The scrub has detected damage, but the cell cannot spare this replica. It serves until a request needs a damaged
    /// row.
    pub is_damaged: bool,
    pub term: u64,
    pub leader: Option<ReplicaName>,
    pub node: Option<NodeId>,
    /// Unset only while the volume is being opened.
    pub volume: Option<VolumeId>,
    pub boot: Option<BootCount>,
    /// Log indexes; 0 before the first entry.
    pub last_log: u64,
    /// The term of the entry `last_log`.
    pub last_log_term: u64,
    pub committed: u64,
    pub applied: u64,
    /// Last entry in the last durable checkpoint.
    pub durable: u64,
    pub purged: u64,
    /// Bytes of log entries that are kept.
    pub log_bytes: u64,
    /// The bytes sent of the pinned snapshot, for which the log is kept. 0 if there is none.
    pub snapshot_bytes_sent: u64,
    pub voters: Vec<ReplicaName>,
    /// On the leader: every other member.
    pub members: Vec<MemberStatus>,
    /// Human-readable messages, such as why the replica is not ready or what was quarantined.
    pub messages: Vec<String>,
    /// Why the replica stopped; the process must exit.
    pub fatal: Option<String>,
}

/// A bootstrapped cell's ranges, moves and desired size, as a replica knows them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holdings {
    pub ranges: Vec<cell_types::OwnedRange>,
    /// The incoming and outgoing moves.
    pub transfers: cell_core::ranges::Transfers,
    /// The desired number of voters.
    pub voters: u32,
}

impl Holdings {
    /// Returns `None` before bootstrap.
    pub(crate) fn of(state: &cell_core::State) -> Option<Self> {
        state.identity().map(|_| Self {
            ranges: state.ranges().to_vec(),
            transfers: state.transfers().clone(),
            voters: state.settings().voters,
        })
    }
}

/// Another member, as the leader sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    pub replica: ReplicaName,
    pub node: NodeId,
    pub voter: bool,
    /// The number of entries that it has not acknowledged, or `None` before its first response.
    pub lag: Option<u64>,
    /// The time since its last tick.
    pub last_contact: Option<Duration>,
}

impl Status {
    /// The term in which this replica leads, if it does. A leader that is cut off reports it until it learns of another
    /// leader.
    pub fn term_led(&self) -> Option<u64> {
        (self.role == Role::Leader).then_some(self.term)
    }

    /// Whether anything but counters has changed.
    pub(crate) fn differs_beyond_counters(&self, known: &Self) -> bool {
        let with_own_counters = Self {
            has_caught_up: self.has_caught_up,
            last_log: self.last_log,
            last_log_term: self.last_log_term,
            committed: self.committed,
            applied: self.applied,
            durable: self.durable,
            purged: self.purged,
            log_bytes: self.log_bytes,
            snapshot_bytes_sent: self.snapshot_bytes_sent,
            members: self.members.clone(),
            ..known.clone()
        };
        *self != with_own_counters
    }

    /// Whether the replica is running as a voter of a bootstrapped cell. It does not require a leader, which would
    /// change with every election.
    pub fn is_ready(&self) -> bool {
        self.lifecycle == Lifecycle::Running && self.voter && self.bootstrapped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_beyond_counters_wake_watchers() {
        let known = Status { term: 3, applied: 7, ..Status::default() };
        assert!(!Status { applied: 8, log_bytes: 100, ..known.clone() }.differs_beyond_counters(&known));
        assert!(Status { term: 4, ..known.clone() }.differs_beyond_counters(&known));
        assert!(Status { role: Role::Leader, applied: 8, ..known.clone() }.differs_beyond_counters(&known));
    }
}

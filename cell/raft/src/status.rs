//! What a replica says of itself to the shell: a snapshot that changes as it goes.

use std::time::Duration;

use cell_types::{BootCount, NodeId, ReplicaName, VolumeId};

/// Where a replica is in its life.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Lifecycle {
    /// The volume is being opened.
    #[default]
    Starting,
    /// The volume is empty: waits to be founded, and asks the peers to join meanwhile.
    Empty,
    /// Has a node id and asks its peers whether they know a later start of this volume.
    Confirming,
    /// Takes part in the cell.
    Running,
    /// Stopped by an error; [`Status::fatal`] says which. The process must exit.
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
    /// Of another cluster with the same name.
    Foreign,
}

/// What a running replica is at the moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Role {
    #[default]
    Down,
    /// A copy without a vote: joining, or leaving.
    Learner,
    Follower,
    Candidate,
    Leader,
}

/// A snapshot of a replica's state. Its numbers are some milliseconds old at most, and change without waking those who wait for
/// news: they change with every entry of the log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Status {
    pub lifecycle: Lifecycle,
    pub role: Role,
    pub provenance: Provenance,
    /// A voter of the last committed membership that this replica knows; not while it is still taking another one's place.
    pub voter: bool,
    /// The founding of the cell is applied.
    pub founded: bool,
    /// Since this process started, it has led and applied its log, or a leader has brought its log up to date and nearly all of that is applied. Follows from numbers, and is no news.
    pub has_caught_up: bool,
    /// A voter that knows no leader, or for some seconds has not heard that one or a majority. It cannot tell whether the others
    /// are dead or go on without it.
    pub is_cut_off: bool,
    /// The scrub has found damage, and the cell cannot spare this replica: it serves until somebody needs that row.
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
    /// Bytes that were sent of a snapshot behind which the log is kept; else 0.
    pub snapshot_bytes_sent: u64,
    pub voters: Vec<ReplicaName>,
    /// On the leader: every other member.
    pub members: Vec<MemberStatus>,
    /// Sentences for people: why it is not ready, what was set aside.
    pub messages: Vec<String>,
    /// Why the replica stopped; the process must exit.
    pub fatal: Option<String>,
}

/// What a replica knows of its founded cell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holdings {
    pub ranges: Vec<cell_core::stored::OwnedRange>,
    /// Ranges on their way in and out.
    pub transfers: cell_core::transfer::Transfers,
    /// How many voters the cell is to have.
    pub voters: u32,
}

impl Holdings {
    /// `None` before the founding.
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
    /// Entries it has not confirmed yet; unknown before its first answer.
    pub lag: Option<u64>,
    /// How long ago it was last heard.
    pub heard: Option<Duration>,
}

impl Status {
    /// The term in which this replica leads, if it does. One that is cut off says so until it hears of another leader.
    pub fn term_led(&self) -> Option<u64> {
        (self.role == Role::Leader).then_some(self.term)
    }

    /// More has changed than numbers.
    pub(crate) fn is_news_after(&self, known: &Self) -> bool {
        let with_own_numbers = Self {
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
        *self != with_own_numbers
    }

    /// Joined a founded cell as a voter, and not stopped; not "has a leader", which changes with every election.
    pub fn is_ready(&self) -> bool {
        self.lifecycle == Lifecycle::Running && self.voter && self.founded
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_no_news_and_everything_else_is() {
        let known = Status { term: 3, applied: 7, ..Status::default() };
        assert!(!Status { applied: 8, log_bytes: 100, ..known.clone() }.is_news_after(&known));
        assert!(Status { term: 4, ..known.clone() }.is_news_after(&known));
        assert!(Status { role: Role::Leader, applied: 8, ..known.clone() }.is_news_after(&known));
    }
}

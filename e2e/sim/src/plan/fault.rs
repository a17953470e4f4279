//! The faults of a plan, as data.

use serde::{Deserialize, Serialize};

use crate::network::Direction;

/// A fault with its start time and duration.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Fault {
    pub at_ms: u64,
    /// If set, the fault waits for this trigger from `at_ms` on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "upon")]
    pub trigger: Option<Trigger>,
    pub for_ms: u64,
    /// The number of the target cell. Under a control plane, it is an index into the cells that exist at that time.
    #[serde(default, skip_serializing_if = "is_first")]
    pub cell: u32,
    pub what: FaultKind,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands over a reference")]
fn is_first(cell: &u32) -> bool {
    *cell == 0
}

/// Starts a fault at a step in a cell's log instead of at a fixed time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trigger {
    pub step: Step,
    /// Which occurrence of the step in any cell, counted from 1. Without it, the first one counts, and staged or
    /// deleted rows are noticed up to 10 ms late.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nth: Option<u32>,
    /// The delay after the first replica has applied the step, in microseconds. With 0, the fault precedes any
    /// response.
    pub after_us: u64,
}

/// An effect of an applied log entry on its cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    /// A new volume got a node ID, and its replica is about to join.
    VolumeRegistered,
    /// A node ID was retired permanently, because its replica was replaced.
    NodeRetired,
    RangeSplit,
    RangesMerged,
    /// The source has started a move. The steps below also happen at the source, unless they name the target.
    MoveStarted,
    /// The target has accepted the offer.
    RangeOffered,
    /// The target has staged more rows.
    RowsStaged,
    RangeFrozen,
    /// The target has installed the range, and owns it from now on.
    RangeInstalled,
    /// The target has refused this attempt permanently.
    RangeRefused,
    RangeReleased,
    #[serde(rename = "range_taken_back")]
    MoveAborted,
    /// Some leftover rows of a range were deleted.
    RowsForgotten,
    #[serde(rename = "cell_retired")]
    CellDecommissioned,
}

impl Step {
    /// The steps that affect ranges.
    pub const RANGE_STEPS: [Self; 11] = [
        Self::RangeSplit,
        Self::RangesMerged,
        Self::MoveStarted,
        Self::RangeOffered,
        Self::RowsStaged,
        Self::RangeFrozen,
        Self::RangeInstalled,
        Self::RangeRefused,
        Self::RangeReleased,
        Self::MoveAborted,
        Self::RowsForgotten,
    ];
}

/// The replica that a fault targets, resolved when the fault begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FaultTarget {
    Leader,
    /// The non-leader with the lowest number.
    Follower,
    Replica(u32),
}

/// The kinds of faults.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FaultKind {
    /// SIGKILL, followed by a restart.
    Kill(FaultTarget),
    /// SIGTERM.
    Terminate(FaultTarget),
    /// The machine loses power. Unsynced writes are torn, and peers see no close.
    PowerLoss(FaultTarget),
    /// The power fails in the middle of a write, after this many further writes.
    PowerLossInWrite(FaultTarget, u64),
    /// All machines of the cell lose power at once.
    PowerLossOfAll,
    /// The process stalls, as with SIGSTOP, a long garbage collection or a frozen machine.
    Pause(FaultTarget),
    /// The volume is lost while the process is down.
    LoseVolume(FaultTarget),
    /// The volume is replaced with a copy from before the process's last start.
    RestoreVolume(FaultTarget),
    /// A bit of a file flips while the process is down.
    BitRot(FaultTarget),
    /// One replica is partitioned from all other hosts, including clients.
    Isolate(FaultTarget, Direction),
    /// Two replicas are partitioned from each other, and both still reach the third.
    #[serde(rename = "part")]
    PartitionPair(FaultTarget, FaultTarget, Direction),
    /// This cell is partitioned from all other cells. Clients still reach every replica.
    CutCell(Direction),
    /// Clients cannot reach this replica, but its peers can.
    CutClients(FaultTarget),
    /// The replica's links get this many milliseconds of extra latency in each direction.
    SlowLinks(FaultTarget, u64),
    /// All of the replica's connections break. With `ghosts`, in-flight frames arrive after those of the next
    /// connection.
    BreakConnections {
        of: FaultTarget,
        ghosts: bool,
    },
    DiskFull(FaultTarget),
    SyncFails(FaultTarget),
    /// Disk operations take up to this many milliseconds.
    DiskStalls(FaultTarget, u64),
    /// The wall clock jumps by this many milliseconds, and later jumps back.
    ClockJumps(FaultTarget, i64),
    /// The leader is asked to transfer its leadership.
    #[serde(rename = "hand_over")]
    TransferLeadership,
}

impl FaultKind {
    /// The names of all kinds, as printed in reports.
    pub const KINDS: [&str; 22] = [
        "kill",
        "terminate",
        "power loss",
        "power loss in a write",
        "power loss of all",
        "pause",
        "lost volume",
        "restored volume",
        "bit rot",
        "isolation",
        "one-way isolation",
        "two replicas apart",
        "cells apart",
        "clients cut off",
        "slow links",
        "broken connections",
        "ghosts of connections",
        "full disk",
        "failed fsync",
        "stalled disk",
        "clock jump",
        "handover",
    ];

    /// Its name in [`Self::KINDS`].
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Kill(_) => "kill",
            Self::Terminate(_) => "terminate",
            Self::PowerLoss(_) => "power loss",
            Self::PowerLossInWrite(..) => "power loss in a write",
            Self::PowerLossOfAll => "power loss of all",
            Self::Pause(_) => "pause",
            Self::LoseVolume(_) => "lost volume",
            Self::RestoreVolume(_) => "restored volume",
            Self::BitRot(_) => "bit rot",
            Self::Isolate(_, Direction::Both) => "isolation",
            Self::Isolate(..) => "one-way isolation",
            Self::PartitionPair(..) => "two replicas apart",
            Self::CutCell(_) => "cells apart",
            Self::CutClients(_) => "clients cut off",
            Self::SlowLinks(..) => "slow links",
            Self::BreakConnections { ghosts: false, .. } => "broken connections",
            Self::BreakConnections { ghosts: true, .. } => "ghosts of connections",
            Self::DiskFull(_) => "full disk",
            Self::SyncFails(_) => "failed fsync",
            Self::DiskStalls(..) => "stalled disk",
            Self::ClockJumps(..) => "clock jump",
            Self::TransferLeadership => "handover",
        }
    }
}

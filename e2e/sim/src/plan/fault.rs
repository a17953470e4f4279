//! What can go wrong, as data: one line of a plan each.

use serde::{Deserialize, Serialize};

use crate::network::Direction;

/// One fault: when it begins and for how long it lasts.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Fault {
    pub at_ms: u64,
    /// From `at_ms` on it waits for this, and begins then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upon: Option<Upon>,
    pub for_ms: u64,
    /// The number of the cell that it hits; where a planner founds and ends them, counted among those that there are then.
    #[serde(default, skip_serializing_if = "is_first")]
    pub cell: u32,
    pub what: What,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands over a reference")]
fn is_first(cell: &u32) -> bool {
    *cell == 0
}

/// A moment that no clock tells.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upon {
    pub step: Step,
    /// Which time that it comes, from 1, in any cell. Without it the first, and rows that come or go are noticed up to 10 ms late.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nth: Option<u32>,
    /// So many microseconds after the first replica of any cell applied it; 0 is before anybody can be told.
    pub after_us: u64,
}

/// What an applied log entry may have done to its cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    /// A new volume got a node id: its replica is about to join.
    VolumeRegistered,
    /// A node id is out of use for ever: its replica was replaced.
    NodeRetired,
    RangeSplit,
    RangesMerged,
    /// At the source, as the others that name no target.
    MoveStarted,
    /// At the target.
    RangeOffered,
    /// At the target: more rows are there.
    RowsStaged,
    RangeFrozen,
    /// At the target, which owns the range from here on.
    RangeInstalled,
    /// At the target, which never will by this attempt.
    RangeRefused,
    RangeReleased,
    RangeTakenBack,
    /// Some of what was left of a range is gone.
    RowsForgotten,
    CellRetired,
}

impl Step {
    /// Those that a range goes through.
    pub const OF_RANGES: [Self; 11] = [
        Self::RangeSplit,
        Self::RangesMerged,
        Self::MoveStarted,
        Self::RangeOffered,
        Self::RowsStaged,
        Self::RangeFrozen,
        Self::RangeInstalled,
        Self::RangeRefused,
        Self::RangeReleased,
        Self::RangeTakenBack,
        Self::RowsForgotten,
    ];
}

/// Whom a fault hits, decided when it begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Aim {
    Leader,
    /// Any other one; the lowest number that does not lead.
    Follower,
    Replica(u32),
}

/// The kinds of faults.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum What {
    /// SIGKILL; the process starts again afterwards.
    Kill(Aim),
    /// SIGTERM.
    Terminate(Aim),
    /// The machine loses its power: un-synced writes are torn, peers hear nothing.
    PowerLoss(Aim),
    /// The power goes in the middle of a write, after so many more of them.
    PowerLossInWrite(Aim, u64),
    /// Every machine of the cell at once.
    PowerLossOfAll,
    /// SIGSTOP, a long collection, a frozen machine.
    Pause(Aim),
    /// The volume is lost while the process is down.
    LoseVolume(Aim),
    /// Somebody puts a copy of the volume in its place that is older than the process' last start.
    RestoreVolume(Aim),
    /// A bit of a file changes while the process is down.
    BitRot(Aim),
    /// No way between one replica and all others, clients included.
    Isolate(Aim, Direction),
    /// No way between two replicas; both reach the third.
    Part(Aim, Aim, Direction),
    /// No way between the replicas of this cell and those of all others; clients reach every one.
    CutCell(Direction),
    /// Clients do not reach this replica; its peers do.
    CutClients(Aim),
    /// So many milliseconds more, each way.
    SlowLinks(Aim, u64),
    /// All its connections break. With ghosts, what was on its way arrives later than what is said next.
    BreakConnections {
        of: Aim,
        ghosts: bool,
    },
    DiskFull(Aim),
    SyncFails(Aim),
    /// Blocking work takes this many milliseconds.
    DiskStalls(Aim, u64),
    /// The wall clock is off by so many milliseconds, and jumps back.
    ClockJumps(Aim, i64),
    /// Somebody asks the leader to hand over.
    HandOver,
}

impl What {
    /// All kinds, as tables name them.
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
            Self::Part(..) => "two replicas apart",
            Self::CutCell(_) => "cells apart",
            Self::CutClients(_) => "clients cut off",
            Self::SlowLinks(..) => "slow links",
            Self::BreakConnections { ghosts: false, .. } => "broken connections",
            Self::BreakConnections { ghosts: true, .. } => "ghosts of connections",
            Self::DiskFull(_) => "full disk",
            Self::SyncFails(_) => "failed fsync",
            Self::DiskStalls(..) => "stalled disk",
            Self::ClockJumps(..) => "clock jump",
            Self::HandOver => "handover",
        }
    }
}

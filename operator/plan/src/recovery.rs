//! The start-up flags of a restored cell, and the arguments of `recover`. The procedure is in [`crate::restore`].

use std::fmt;

use cell_types::{CellName, Claim, Incarnation, KeyRange, ReplicaName, VolumeId};
use serde::{Deserialize, Serialize};

use crate::cell::Cell;
use crate::{Action, Process, Restart, Verb, range_text};

pub use crate::restore::Refusal;

/// What executors remember of a cell's last recovery, for as long as its volumes live, and tell each of its replicas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Recovery {
    /// Replicas of an earlier one are strangers to the cell.
    pub incarnation: Incarnation,
    /// The volume that it went on from.
    pub from: VolumeId,
    /// The replica with that volume, if it led a majority: the others could go on without it, so it is restarted last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<ReplicaName>,
    /// The ranges that the cell owns afterwards. Release 0.1.0 also listed those of other cells.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "range_text::list")]
    pub claims: Vec<Claim>,
    /// Cells that release 0.1.0 abandoned in this recovery. A restore leaves it empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<CellName>,
}

/// What a person says who has a cell recovered.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// The replica to go on from; not needed where only one is left.
    pub from: Option<ReplicaName>,
    /// The ranges that may begin empty if no copy of them is left.
    #[serde(default, with = "range_text::list")]
    pub empty: Vec<KeyRange>,
    /// Other cells without any data, which are restored from nothing.
    #[serde(default)]
    pub without: Vec<CellName>,
}

/// As the flags of the command `recover`.
impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let from = self.from.iter().map(|replica| format!("--from {replica}"));
        let without = self.without.iter().map(|cell| format!("--without {cell}"));
        let empty = self.empty.iter().map(|range| format!("--empty {range}"));
        f.write_str(&from.chain(without).chain(empty).collect::<Vec<_>>().join(" "))
    }
}

impl Recovery {
    /// Which cell of its name one is after its last recovery, if there was any.
    pub fn incarnation_after(last: Option<&Self>) -> Incarnation {
        last.map_or(Incarnation::FIRST, |recovery| recovery.incarnation)
    }

    /// What the cell's replicas are told: flags without their dashes, and values.
    pub fn flags(&self) -> Vec<(&'static str, String)> {
        let mut flags = vec![("incarnation", self.incarnation.to_string()), ("recover", self.from.to_string())];
        if !self.claims.is_empty() {
            flags.push(("recover-claims", self.claims.iter().map(Claim::to_string).collect::<Vec<_>>().join(",")));
        }
        flags
    }
}

/// Processes that do not know of the recovery belong to a cell that is no more.
pub(crate) fn renounce(cell: &Cell<'_>) -> Vec<Action> {
    let of_before =
        || cell.seen.slots.iter().filter(|(_, slot)| slot.of_earlier_incarnation && slot.process != Process::Absent);
    // If the leader went first, two others could go on and acknowledge what it never gets. None of them answers a planner any more.
    let leader = cell.seen.recovery.as_ref().and_then(|recovery| recovery.leader.as_ref());
    let others = of_before().filter(|(replica, slot)| Some(*replica) != leader && !slot.lost);
    let last = leader.filter(|_| others.count() > 1);
    let of_before = of_before().filter(|(replica, slot)| !slot.ending && Some(*replica) != last);
    let restart = |(replica, _): (&ReplicaName, _)| Action {
        verb: Verb::RestartReplica { replica: replica.clone(), restart: Restart::Now },
        why: format!("{} is being restored, and {replica} must restart in the new era", cell.name),
    };
    of_before.map(restart).collect()
}

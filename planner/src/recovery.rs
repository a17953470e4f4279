//! The start-up flags of a restored cell. The procedure is in [`crate::restore`].

use cell_types::{CellName, Claim, Incarnation, ReplicaName, VolumeId};
use serde::{Deserialize, Serialize};

use crate::cell::Cell;
use crate::{Action, Process, Restart, Verb, range_text};

/// A cell's latest recovery. Executors store it for as long as the cell's volumes exist, and pass it to each replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Recovery {
    /// The cell refuses replicas of an earlier incarnation.
    pub incarnation: Incarnation,
    /// The volume that the cell continued from.
    pub from: VolumeId,
    /// The replica with that volume, if it led a majority. The others could continue without it, so it is restarted
    /// last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<ReplicaName>,
    /// The ranges that the cell owns afterwards. Release 0.1.0 also listed those of other cells.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "range_text::list")]
    pub claims: Vec<Claim>,
    /// Cells that release 0.1.0 abandoned in this recovery. A restore leaves it empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<CellName>,
}

impl Recovery {
    /// A cell's incarnation after its latest recovery, if any.
    pub fn incarnation_after(last: Option<&Self>) -> Incarnation {
        last.map_or(Incarnation::FIRST, |recovery| recovery.incarnation)
    }

    /// The flags for the cell's replicas, as names without dashes and values.
    pub fn flags(&self) -> Vec<(&'static str, String)> {
        let mut flags = vec![("incarnation", self.incarnation.to_string()), ("recover", self.from.to_string())];
        if !self.claims.is_empty() {
            flags.push(("recover-claims", self.claims.iter().map(Claim::to_string).collect::<Vec<_>>().join(",")));
        }
        flags
    }
}

/// Restarts the processes that do not know of the recovery, because they belong to an earlier incarnation.
pub(crate) fn restart_stale(cell: &Cell<'_>) -> Vec<Action> {
    let stale = || {
        cell.observed.slots.iter().filter(|(_, slot)| slot.of_earlier_incarnation && slot.process != Process::Absent)
    };
    // If the leader restarted first, two other replicas could continue and acknowledge writes that it never receives.
    // None of them responds to the planner any more.
    let leader = cell.observed.recovery.as_ref().and_then(|recovery| recovery.leader.as_ref());
    let others = stale().filter(|(replica, slot)| Some(*replica) != leader && !slot.lost);
    let last = leader.filter(|_| others.count() > 1);
    let stale = stale().filter(|(replica, slot)| !slot.terminating && Some(*replica) != last);
    let restart = |(replica, _): (&ReplicaName, _)| Action {
        verb: Verb::RestartReplica { replica: replica.clone(), restart: Restart::Now },
        why: format!("{} is being restored, and {replica} must restart in the new era", cell.name),
    };
    stale.map(restart).collect()
}

//! Decommissions a cell by an entry in its own log, once it is empty. Only then are its volumes released.

use cell_types::{Lifecycle, MovePhase, MoveStatus, ReplicaName, ReplicaStatus};

use crate::action::Gate;
use crate::cell::{Cell, Purpose};
use crate::cells::Cells;
use crate::load_map::{CellLoad, LoadMap};
use crate::{Action, Object, Process, Restart, Slot, Verb};

/// Decommissions the surplus cells that own, send and receive no ranges.
pub(crate) fn decommission(load_map: &LoadMap<'_>) -> Vec<Action> {
    let is_drained = |entry: &&CellLoad<'_>| {
        entry.cell.purpose == Purpose::Leaving && entry.is_empty() && entry.status.moves.is_empty()
    };
    let decommission = |entry: &CellLoad<'_>| {
        let (cell, leader) = (entry.cell.name.clone(), entry.leader.clone());
        let why =
            format!("{cell} is being removed (desired cells: {}) and is fully drained", entry.cell.desired.cells());
        Action { verb: Verb::Decommission { cell, leader }, why }
    };
    // An unresponsive cell may be decommissioned, in which case another cell is not surplus.
    if load_map.cells.all_responded {
        load_map.entries.iter().filter(is_drained).map(decommission).collect()
    } else {
        Vec::new()
    }
}

/// Records the decommissioning once the volumes report it, or report that no data is left. Only the volumes know this,
/// so without the record the cell would later seem to have lost all its data.
pub(crate) fn confirm(cells: &Cells<'_>, cell: &Cell<'_>) -> Option<Action> {
    // The second case is inferred from what the other cells own, so each of them must have a serving leader.
    let is_certain = cell.observed.is_decommissioned() || (cell.observed.is_created() && cells.can_be_removed(cell));
    let is_unrecorded = is_certain && !cell.observed.decommission_confirmed;
    let why = || match cell.observed.is_decommissioned() {
        true => format!("a replica of {} reports that the cell is decommissioned", cell.name),
        false => format!("no data is left of {}, and other cells own all ranges", cell.name),
    };
    is_unrecorded.then(|| Action { verb: Verb::ConfirmDecommission { cell: cell.name.clone() }, why: why() })
}

/// Inspects all volumes of a forgotten cell, because only a majority can show whether it is still live. None if the
/// volumes are empty, or the answer is known.
pub(crate) fn inspect_forgotten(cell: &Cell<'_>) -> Option<Vec<Action>> {
    if !cell.observed.may_be_decommissioned() {
        return None;
    }
    let inspections: Vec<_> = cell
        .observed
        .slots
        .iter()
        .filter(|(_, slot)| is_unresponsive(slot))
        .map(|(replica, slot)| inspect(replica, slot))
        .collect();
    if !inspections.is_empty() {
        return Some(inspections);
    }
    let why = format!(
        "the cell is not in the cluster state, and too few of its volumes are present to determine whether it was \
         decommissioned. Restore the other volumes, or run `restore --from REPLICA` if they are lost. Alternatively, if other \
         cells own all ranges, delete the PVCs of {} and then its pods",
        cell.name
    );
    // A starting replica may have read its bootstrap entry, but not yet its node ID.
    let may_have_state = |status: &ReplicaStatus| {
        status.has_cell_state() || status.has_applied_bootstrap() || status.lifecycle == Lifecycle::Failed
    };
    let wait = Action { verb: Verb::Wait { object: Object::Cell(cell.name.clone()) }, why };
    cell.statuses().any(|(_, status)| may_have_state(status)).then(|| vec![wait])
}

/// Whether a readable volume has not reported yet. Unreadable ones do not count: a process that cannot be scheduled
/// never responds.
fn is_unresponsive(slot: &Slot) -> bool {
    slot.status.is_none() && slot.volume_exists && !slot.volume_unreadable
}

/// Cleans up a cell that is decommissioned or was never created.
pub(crate) fn clean_up(cell: &Cell<'_>) -> Vec<Action> {
    let is_left = |slot: &Slot| slot.volume_exists || slot.process != Process::Absent;
    let left: Vec<(&ReplicaName, &Slot)> = cell.observed.slots.iter().filter(|(_, slot)| is_left(slot)).collect();
    let knows = |slot: &Slot| slot.status.as_ref().is_some_and(|status| status.decommissioned);
    let (informed, others): (Vec<_>, Vec<_>) = left.into_iter().partition(|(_, slot)| knows(slot));
    if informed.is_empty() && others.is_empty() {
        let why = format!("{} has no replicas or volumes left", cell.name);
        return vec![Action { verb: Verb::ForgetCell { cell: cell.name.clone() }, why }];
    }
    let unresponsive = others.iter().find(|(_, slot)| is_unresponsive(slot));
    match unresponsive {
        // No replica has reported the decommissioning, so every volume is inspected first.
        Some((replica, slot)) if informed.is_empty() && !cell.observed.decommission_confirmed => {
            vec![inspect(replica, slot)]
        }
        // Replicas that know of the decommissioning are removed last. Any other would search for a majority that no
        // longer exists.
        _ if others.is_empty() => informed.into_iter().map(|(replica, slot)| release(cell, replica, slot)).collect(),
        _ => others.into_iter().map(|(replica, slot)| release(cell, replica, slot)).collect(),
    }
}

/// Keeps a cell that another cell may still ask for the outcome of a move. If one does ask, the processes must run to
/// answer.
pub(crate) fn retain(cell: &Cell<'_>, is_queried: bool) -> Vec<Action> {
    let is_down =
        |(_, slot): &(&ReplicaName, &Slot)| is_queried && slot.volume_exists && slot.process == Process::Absent;
    let start = |(replica, _): (&ReplicaName, &Slot)| Action {
        verb: Verb::StartReplica { replica: replica.clone() },
        why: format!(
            "{} is decommissioned, but another cell needs it to report the outcome of a range move",
            cell.name
        ),
    };
    let why = format!(
        "{} is decommissioned, and is kept until no other cell can need the outcome of a range move from it",
        cell.name
    );
    let wait = Action { verb: Verb::Wait { object: Object::Cell(cell.name.clone()) }, why };
    cell.observed.slots.iter().filter(is_down).map(start).chain([wait]).collect()
}

/// Starts the replicas of a decommissioned cell that have a volume, and waits.
pub(crate) fn keep_running(cell: &Cell<'_>, why: &str) -> Vec<Action> {
    let down = cell.observed.slots.iter().filter(|(_, slot)| slot.volume_exists && slot.process == Process::Absent);
    let starts = down.map(|(replica, _)| Verb::StartReplica { replica: replica.clone() });
    let verbs = starts.chain([Verb::Wait { object: Object::Cell(cell.name.clone()) }]);
    verbs.map(|verb| Action { verb, why: why.to_owned() }).collect()
}

/// Blocks on a range that is frozen for an abandoned cell, which will never answer. The source's log may reveal such a
/// range only after the cell was abandoned.
pub(crate) fn stranded_range(cells: &Cells<'_>, cell: &Cell<'_>) -> Option<Action> {
    let is_frozen = |in_flight: &&MoveStatus| in_flight.to == cell.name && in_flight.phase == MovePhase::HandingOver;
    let mut sources = cells.all.iter().filter(|_| cell.observed.has_no_data());
    sources.find_map(|source| {
        let (_, status) = source.serving_leader()?;
        let why = format!(
            "{} is frozen for cutover to this cell, which has no data left",
            status.moves.iter().find(is_frozen)?.range
        );
        let remedy = format!(
            "Do not restore its volumes. Run `restore {} --accept-loss --from nothing` to keep the range in {}",
            cell.name, source.name
        );
        let verb = Verb::Blocked { gate: Gate::QuorumLost, object: Object::Cell(cell.name.clone()), remedy };
        Some(Action { verb, why })
    })
}

fn inspect(replica: &ReplicaName, slot: &Slot) -> Action {
    let why = format!("{replica} is no longer needed, but its volume must be inspected before it is released");
    let verb = match slot.process {
        Process::Absent => Verb::StartReplica { replica: replica.clone() },
        // No other rule updates the replicas of an obsolete cell. A volume that is being deleted would disappear with
        // the process.
        Process::BackingOff if slot.outdated && !slot.volume_deleting => {
            Verb::RestartReplica { replica: replica.clone(), restart: Restart::Now }
        }
        Process::Running | Process::BackingOff => Verb::Wait { object: Object::Replica(replica.clone()) },
    };
    Action { verb, why }
}

fn release(cell: &Cell<'_>, replica: &ReplicaName, slot: &Slot) -> Action {
    let why = match cell.observed.is_decommissioned() {
        true => format!("{} is decommissioned and owns no ranges", cell.name),
        false => format!("{replica} is empty, and {} is no longer needed", cell.name),
    };
    let replica = replica.clone();
    let verb = if slot.volume_exists { Verb::ReleaseVolume { replica } } else { Verb::StopReplica { replica } };
    Action { verb, why }
}

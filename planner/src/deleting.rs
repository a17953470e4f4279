//! Moves replicas off volumes that are being deleted. Such a volume lasts only as long as its process.
//!
//! A cell with several replicas restarts them one at a time, and each is rebuilt from its peers on an empty volume. A
//! single replica has no peers and cannot get any without a restart. Its cell is replaced instead: [`crate::cells`] stops
//! counting it, so a new cell is added and the old one is drained and decommissioned.

use cell_types::{ReplicaCount, ReplicaName};

use crate::cell::{Cell, Purpose};
use crate::{Action, Desired, Object, ObservedCell, Process, Restart, Verb};

/// Whether the cell is replaced by a new one. It does not depend on a status, which a live replica may fail to send once.
pub(crate) fn is_replaced(desired: &Desired, state: &ObservedCell) -> bool {
    let mut volumes = state.slots.values().filter(|slot| slot.volume_exists);
    let is_only_volume = volumes.next().is_some_and(|slot| slot.needs_new_volume) && volumes.next().is_none();
    desired.replicas == ReplicaCount::One && state.is_live() && is_only_volume
}

/// The next step towards new volumes in a cell with several replicas.
pub(crate) fn rebuild(cell: &Cell<'_>) -> Option<Action> {
    let (leader, status) = cell.serving_leader().filter(|_| cell.purpose != Purpose::Obsolete)?;
    let wanted = cell.slots_of(cell.desired.replicas);
    // A cell that shrinks rebuilds the replicas that stay by itself.
    if status.voters.len() == 1 || !status.voters.is_subset(&wanted) {
        return None;
    }
    let affected = wanted.iter().filter(|replica| cell.slot(replica).needs_new_volume);
    let replica = affected.min_by_key(|replica| (is_healthy(cell, replica), *replica == leader))?;
    let why = format!("the volume of {replica} is being deleted");
    // Every other replica must be a voter again, also one whose successor the cell is just admitting.
    if let Some(other) = wanted.iter().find(|other| *other != replica && !is_healthy(cell, other)) {
        let why = format!("{why}, and the replica is rebuilt once {other} is healthy");
        return Some(Action { verb: Verb::Wait { object: Object::Replica(other.clone()) }, why });
    }
    let verb = if replica == leader {
        let to = wanted.iter().find(|other| *other != leader)?.clone();
        Verb::TransferLeadership { cell: cell.name.clone(), leader: leader.clone(), to }
    } else {
        // By eviction also if it is unhealthy: a drain may be taking another replica away.
        Verb::RestartReplica { replica: replica.clone(), restart: Restart::WhenSafe }
    };
    Some(Action { verb, why: format!("{why}, so the replica is rebuilt on a new one") })
}

/// Whether [`rebuild`] takes a step in this cell now, so that no other replica may be restarted.
pub(crate) fn is_rebuilding(cell: &Cell<'_>) -> bool {
    rebuild(cell).is_some_and(|action| !matches!(action.verb, Verb::Wait { .. }))
}

fn is_healthy(cell: &Cell<'_>, replica: &ReplicaName) -> bool {
    let slot = cell.slot(replica);
    let is_intact = slot.status.as_ref().is_some_and(|status| !status.damaged);
    let is_ready = slot.process == Process::Running && !slot.terminating && slot.unready_sidecar.is_none();
    cell.votes(replica) && cell.serves(replica) && is_intact && is_ready
}

/// The message of `Degraded`, if volumes are being deleted.
pub(crate) fn describe(cells: &[Cell<'_>]) -> Option<String> {
    let mut affected = cells.iter().filter(|cell| cell.observed.deleting_volumes().next().is_some());
    let cell = affected.next()?;
    let replicas: Vec<&str> = cell.observed.deleting_volumes().map(ReplicaName::as_str).collect();
    let remedy = if cell.observed.slots.values().filter(|slot| slot.volume_exists).count() == 1 {
        format!("the ranges of {} move to other cells", cell.name)
    } else {
        "the replicas are rebuilt one at a time".to_owned()
    };
    Some(format!(
        "volumes are being deleted: {} (affected cells: {}). Do not delete or evict these pods while {remedy}",
        replicas.join(", "),
        affected.count() + 1
    ))
}

//! Starts the processes that a cell needs, and stops those that it has removed, one at a time.

use cell_types::{Lifecycle, ReplicaName};

use crate::action::Gate;
use crate::cell::Cell;
use crate::{Action, Desired, Object, Process, Slot, Verb};

pub(crate) fn start(cell: &Cell<'_>) -> Vec<Action> {
    let absent = |replica: &ReplicaName| cell.slot(replica).process == Process::Absent;
    let start = |replica: ReplicaName| {
        let why = match cell.slot(&replica).volume_exists {
            true => format!("{replica} has a volume but is not running"),
            false if cell.is_bootstrapped() => {
                format!("{replica} has no volume; it starts on an empty one and joins its cell")
            }
            false => {
                let Desired { replicas, .. } = cell.desired;
                format!(
                    "{} is a new cell (desired cells: {}, replicas per cell: {replicas})",
                    cell.name,
                    cell.desired.cells()
                )
            }
        };
        Action { verb: Verb::StartReplica { replica }, why }
    };
    cell.must_run().into_iter().filter(absent).map(start).collect()
}

/// Stops the highest ordinal first, and the next one only when nothing is left of the previous one.
pub(crate) fn stop(cell: &Cell<'_>) -> Vec<Action> {
    let removed = cell.statuses().find(|(_, status)| status.lifecycle == Lifecycle::Removed);
    if let Some((replica, _)) =
        removed.filter(|(replica, _)| cell.serving_leader().is_some() && !cell.has_left(replica))
    {
        let why =
            format!("the cell has permanently removed the member on this volume; {replica} rejoins on an empty volume");
        return vec![Action { verb: Verb::ReleaseVolume { replica: replica.clone() }, why }];
    }
    let is_left_over = |slot: &Slot| slot.volume_exists || slot.process != Process::Absent;
    let left = cell.observed.slots.iter().filter(|(replica, slot)| cell.has_left(replica) && is_left_over(slot));
    let Some((replica, slot)) = left.max_by_key(|(replica, _)| replica.ordinal()) else { return Vec::new() };
    // A StatefulSet would terminate that voter too. The cell first grows again, and then has the right voters.
    let is_later = |voter: &ReplicaName| voter.ordinal() > replica.ordinal();
    if cell.leader().is_some_and(|(_, leader)| leader.voters.iter().any(is_later)) {
        return Vec::new();
    }
    let (name, wanted) = (&cell.name, cell.desired.replicas);
    let why = format!("{replica} has left {name} (desired replicas: {wanted})");
    let replica = replica.clone();
    let verb = match slot.process {
        Process::Absent => Verb::ReleaseVolume { replica },
        Process::Running | Process::BackingOff => Verb::StopReplica { replica },
    };
    vec![Action { verb, why }]
}

/// Reports what keeps each replica from being a responding member.
pub(crate) fn wait(cell: &Cell<'_>) -> Vec<Action> {
    let mut actions = Vec::new();
    for replica in cell.must_run() {
        let slot = cell.slot(&replica);
        let wait = |why| Action { verb: Verb::Wait { object: Object::Replica(replica.clone()) }, why };
        match (slot.process, &slot.status) {
            _ if let Some(why) = &slot.unschedulable => {
                actions.push(wait(format!("{replica} cannot be scheduled: {why}")))
            }
            (_, None) if let Some(why) = &slot.failure => actions.push(failed(&replica, why)),
            (Process::BackingOff, _) => {
                actions.push(wait(format!("{replica} is not running and will be started shortly")))
            }
            (Process::Running, None) => actions.push(wait(format!("{replica} is not responding yet"))),
            // A replica reports the same in the last moment of a planned shutdown.
            (_, Some(status)) if status.lifecycle == Lifecycle::Failed && !slot.terminating => {
                actions.push(failed(&replica, &status.messages.join("; ")));
            }
            (Process::Running, Some(status)) if status.lifecycle == Lifecycle::Joining => {
                actions.push(wait(format!("{replica} is joining {}", cell.name)));
            }
            (Process::Running, Some(status)) if status.lifecycle == Lifecycle::Empty && cell.is_bootstrapped() => {
                actions.push(wait(format!("{replica} is empty and is discovering its peers")));
            }
            (_, Some(_)) if slot.terminating => {
                actions.push(wait(format!("{replica} is terminating and will be restarted")))
            }
            _ => {}
        }
    }
    actions
}

fn failed(replica: &ReplicaName, why: &str) -> Action {
    let remedy = format!("Fix the reported error, then restart {replica}");
    let verb = Verb::Blocked { gate: Gate::ReplicaFailed, object: Object::Replica(replica.clone()), remedy };
    Action { verb, why: format!("{replica} has failed: {why}") }
}

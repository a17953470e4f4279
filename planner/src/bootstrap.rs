//! Bootstraps a cell exactly once. Existing volumes are inspected first, initial members are recorded before they are
//! called, and a recorded cell is never bootstrapped again.

use cell_types::{Epoch, Incarnation, KeyRange, Level, Lifecycle, ReplicaName, ReplicaStatus};

use crate::action::Gate;
use crate::cell::Cell;
use crate::cells::number;
use crate::{Action, BootstrapRecord, Levels, Object, Restart, Verb, level};

/// The first cell, `c0`, starts with the whole key space. Every later cell starts with no ranges.
const FIRST: u32 = 0;

/// The next bootstrap steps. Empty if the cell is bootstrapped and that is recorded.
pub(crate) fn bootstrap(cell: &Cell<'_>, levels: Levels) -> Vec<Action> {
    match &cell.observed.bootstrap {
        _ if cell.is_bootstrapped() => confirm(cell),
        None => record(cell),
        Some(record) => call_initial_members(cell, record, level::initial(cell, record, levels)),
    }
}

/// Also confirms a cell whose bootstrap record is lost. It does not need the record any more, and must never be
/// bootstrapped again.
fn confirm(cell: &Cell<'_>) -> Vec<Action> {
    if cell.observed.bootstrap_confirmed {
        return Vec::new();
    }
    let verb = Verb::ConfirmBootstrap { cell: cell.name.clone() };
    vec![Action { verb, why: format!("a replica of {} reports that bootstrap is complete", cell.name) }]
}

/// A cell of a restored cluster has no initial members, and must never be bootstrapped.
pub(crate) fn confirm_restored(cell: &Cell<'_>) -> Action {
    let verb = Verb::ConfirmBootstrap { cell: cell.name.clone() };
    Action { verb, why: format!("{} is restored instead of bootstrapped", cell.name) }
}

fn record(cell: &Cell<'_>) -> Vec<Action> {
    let wanted = cell.slots_of(cell.desired.replicas);
    // Every existing volume must report that it is empty. One that does not respond may hold the cell's data.
    for replica in cell.must_run() {
        match cell.status(&replica) {
            // The spec has fewer replicas, perhaps because this one cannot be scheduled.
            None if cell.slot(&replica).volume_unreadable && !wanted.contains(&replica) => {}
            None => return handle_unresponsive(cell, &replica),
            Some(status) if status.has_cell_state() => {
                let why = format!(
                    "{replica} has already started to bootstrap {}, but no initial members are recorded",
                    cell.name
                );
                let remedy = "Restore the cluster state from a backup, or start over with new volumes".to_owned();
                return vec![blocked(&replica, why, remedy)];
            }
            // The replica reports its own error, which already blocks the cell.
            Some(status) if status.lifecycle != Lifecycle::Empty => return Vec::new(),
            Some(_) => {}
        }
    }
    // These volumes were deleted while the cell was briefly not in the spec.
    let deleting = wanted.iter().filter(|replica| cell.slot(replica).volume_deleting).cloned();
    let mut restarts: Vec<Action> = deleting.map(start_on_another_volume).collect();
    let is_outdated = |replica: &&ReplicaName| cell.slot(replica).outdated && !cell.slot(replica).volume_deleting;
    restarts.extend(wanted.iter().filter(is_outdated).cloned().map(restart_with_spec));
    if !restarts.is_empty() {
        return restarts;
    }
    let volume = |replica: ReplicaName| cell.status(&replica).map(|status| (replica, status.volume));
    // The first cell is recorded before any other, so that the key space is assigned only once, whatever happens to
    // this cell and its record.
    let first = number(&cell.name) == FIRST && !cell.cluster_is_created;
    if !first && !cell.cluster_is_created {
        let why = format!("{} cannot bootstrap before the first cell, which initially owns all ranges", cell.name);
        return vec![Action { verb: Verb::Wait { object: Object::Cell(cell.name.clone()) }, why }];
    }
    if first && let Some(guard) = crate::backup::guard_store(cell) {
        return vec![guard];
    }
    let record = BootstrapRecord {
        cluster: cell.desired.cluster.clone(),
        cell: cell.name.clone(),
        incarnation: Incarnation::FIRST,
        initial_members: wanted.into_iter().filter_map(volume).collect(),
        voters: cell.desired.replicas,
        ranges: if first { vec![(KeyRange::ALL, Epoch::ZERO.next())] } else { Vec::new() },
    };
    let why = format!("all volumes of {} are empty, and no initial members are recorded", cell.name);
    vec![Action { verb: Verb::RecordInitialMembers(record), why }]
}

fn handle_unresponsive(cell: &Cell<'_>, unresponsive: &ReplicaName) -> Vec<Action> {
    let slot = cell.slot(unresponsive);
    if slot.lost {
        let why = format!(
            "{unresponsive} is unreachable, and every volume must be inspected before {} is bootstrapped",
            cell.name
        );
        let remedy = format!(
            "Bring its node back online. Alternatively, if {} is new, delete the PVC of {unresponsive} and then its pod \
             with `--force`",
            cell.name
        );
        return vec![blocked(unresponsive, why, remedy)];
    }
    // With the current settings, the other replicas may leave room to schedule this one.
    let is_in_the_way = |(replica, status): &(&ReplicaName, &ReplicaStatus)| {
        let is_empty = status.lifecycle == Lifecycle::Empty && !status.has_cell_state();
        slot.unschedulable.is_some() && is_empty && cell.slot(replica).outdated
    };
    let restarts = cell.statuses().filter(is_in_the_way).map(|(replica, _)| restart_with_spec(replica.clone()));
    restarts.chain([wait_for(unresponsive, "every volume must be inspected before a cell is bootstrapped")]).collect()
}

fn start_on_another_volume(replica: ReplicaName) -> Action {
    let why = format!("the empty volume of {replica} is being deleted and cannot be used to bootstrap the cell");
    Action { verb: Verb::RestartReplica { replica, restart: Restart::Now }, why }
}

fn restart_with_spec(replica: ReplicaName) -> Action {
    let why = format!(
        "{replica} is empty and has outdated settings, so it may not know all initial members or leave room to \
         schedule them"
    );
    Action { verb: Verb::RestartReplica { replica, restart: Restart::Now }, why }
}

fn call_initial_members(cell: &Cell<'_>, record: &BootstrapRecord, level: Level) -> Vec<Action> {
    let lost = record.initial_members.iter().find(|(replica, volume)| {
        // A running process creates a new volume in place of a missing one, so the loss shows as a different volume ID.
        cell.status(replica).is_some_and(|status| status.volume != **volume)
    });
    if let Some((replica, volume)) = lost {
        let why = format!(
            "the volume {volume} of initial member {replica} is missing, and the bootstrap of {} is not confirmed",
            cell.name
        );
        let instead = match record.ranges.is_empty() {
            true => format!(
                "delete the volumes of all replicas of {}, which has no users yet: a new cell will replace it",
                cell.name
            ),
            false => "if the cluster has never been used, delete all its data and start over".to_owned(),
        };
        return vec![blocked(replica, why, format!("Restore the volume of {replica}. Alternatively, {instead}"))];
    }
    let is_unreachable = |replica: &&ReplicaName| cell.is_unreachable(replica);
    if let Some(unreachable) = record.initial_members.keys().find(is_unreachable) {
        let why =
            format!("initial member {unreachable} is unreachable, and the bootstrap of {} is not confirmed", cell.name);
        return vec![blocked(unreachable, why, format!("Restore the node or the volume of {unreachable}"))];
    }
    if let Some(unresponsive) = record.initial_members.keys().find(|replica| cell.status(replica).is_none()) {
        return vec![wait_for(unresponsive, "bootstrap requires all initial members")];
    }
    let uninitialized = record
        .initial_members
        .keys()
        .filter(|replica| cell.status(replica).is_some_and(|status| status.lifecycle == Lifecycle::Empty));
    let actions: Vec<Action> = uninitialized
        .map(|replica| Action {
            verb: Verb::Bootstrap { replica: replica.clone(), record: record.clone(), level },
            why: format!("{replica} is an initial member of its cell and has not been initialized yet"),
        })
        .collect();
    if actions.is_empty() {
        let why = "all initial members are initialized, but the bootstrap is not committed yet".to_owned();
        return vec![Action { verb: Verb::Wait { object: Object::Cell(cell.name.clone()) }, why }];
    }
    actions
}

fn wait_for(replica: &ReplicaName, why: &str) -> Action {
    Action {
        verb: Verb::Wait { object: Object::Replica(replica.clone()) },
        why: format!("{replica} is not responding yet; {why}"),
    }
}

fn blocked(replica: &ReplicaName, why: String, remedy: String) -> Action {
    Action { verb: Verb::Blocked { gate: Gate::BootstrapOnce, object: Object::Replica(replica.clone()), remedy }, why }
}

//! Bootstraps a cell exactly once. Existing volumes are inspected first, initial members are recorded before they are
//! called, and a recorded cell is never bootstrapped again.

use cell_types::{Epoch, Incarnation, KeyRange, Level, Lifecycle, ReplicaName};

use crate::action::Gate;
use crate::cell::Cell;
use crate::cells::number;
use crate::{Action, FoundingRecord, Levels, Object, ReplicaStatus, Restart, Verb, level};

/// The first cell, `c0`, starts with the whole key space. Every later cell starts with no ranges.
const FIRST: u32 = 0;

/// The next bootstrap steps. Empty if the cell is bootstrapped and that is recorded.
pub(crate) fn found(cell: &Cell<'_>, levels: Levels) -> Vec<Action> {
    match &cell.seen.founding {
        _ if cell.is_founded() => confirm(cell),
        None => record(cell),
        Some(record) => tell(cell, record, level::initial(cell, record, levels)),
    }
}

/// Also confirms a cell whose bootstrap record is lost. It does not need the record any more, and must never be
/// bootstrapped again.
fn confirm(cell: &Cell<'_>) -> Vec<Action> {
    if cell.seen.founding_confirmed {
        return Vec::new();
    }
    let verb = Verb::ConfirmFounding { cell: cell.name.clone() };
    vec![Action { verb, why: format!("a replica of {} reports that bootstrap is complete", cell.name) }]
}

/// A cell of a restored cluster has no initial members, and must never be bootstrapped.
pub(crate) fn confirm_restored(cell: &Cell<'_>) -> Action {
    let verb = Verb::ConfirmFounding { cell: cell.name.clone() };
    Action { verb, why: format!("{} is restored instead of bootstrapped", cell.name) }
}

fn record(cell: &Cell<'_>) -> Vec<Action> {
    let wanted = cell.slots_of(cell.desired.replicas);
    // Every existing volume must report that it is empty. One that does not respond may hold the cell's data.
    for replica in cell.must_run() {
        match cell.status(&replica) {
            // The spec has fewer replicas, perhaps because this one cannot be scheduled.
            None if cell.slot(&replica).volume_unreadable && !wanted.contains(&replica) => {}
            None => return without_answer(cell, &replica),
            Some(status) if status.holds_a_part() => {
                let why = format!(
                    "{replica} has already started to bootstrap {}, but no initial members are recorded",
                    cell.name
                );
                let clears = "Restore the cluster state from a backup, or start over with new volumes".to_owned();
                return vec![blocked(&replica, why, clears)];
            }
            // The replica reports its own error, which already blocks the cell.
            Some(status) if status.lifecycle != Lifecycle::Empty => return Vec::new(),
            Some(_) => {}
        }
    }
    // These volumes were deleted while the cell was briefly not in the spec.
    let doomed = wanted.iter().filter(|replica| cell.slot(replica).volume_ending).cloned();
    let mut restarts: Vec<Action> = doomed.map(start_on_another_volume).collect();
    let is_outdated = |replica: &&ReplicaName| cell.slot(replica).outdated && !cell.slot(replica).volume_ending;
    restarts.extend(wanted.iter().filter(is_outdated).cloned().map(start_as_wished));
    if !restarts.is_empty() {
        return restarts;
    }
    let volume = |replica: ReplicaName| cell.status(&replica).map(|status| (replica, status.volume));
    // The first cell is recorded before any other, so that the key space is assigned only once, whatever happens to
    // this cell and its record.
    let first = number(&cell.name) == FIRST && !cell.cluster_has_begun;
    if !first && !cell.cluster_has_begun {
        let why = format!("{} cannot bootstrap before the first cell, which initially owns all ranges", cell.name);
        return vec![Action { verb: Verb::Wait { object: Object::Cell(cell.name.clone()) }, why }];
    }
    if first && let Some(guard) = crate::backup::guard_store(cell) {
        return vec![guard];
    }
    let record = FoundingRecord {
        cluster: cell.desired.cluster.clone(),
        cell: cell.name.clone(),
        incarnation: Incarnation::FIRST,
        founders: wanted.into_iter().filter_map(volume).collect(),
        voters: cell.desired.replicas,
        ranges: if first { vec![(KeyRange::ALL, Epoch::ZERO.next())] } else { Vec::new() },
    };
    let why = format!("all volumes of {} are empty, and no initial members are recorded", cell.name);
    vec![Action { verb: Verb::RecordFounders(record), why }]
}

fn without_answer(cell: &Cell<'_>, silent: &ReplicaName) -> Vec<Action> {
    let slot = cell.slot(silent);
    if slot.lost {
        let why =
            format!("{silent} is unreachable, and every volume must be inspected before {} is bootstrapped", cell.name);
        let clears = format!(
            "Bring its node back online. Alternatively, if {} is new, delete the PVC of {silent} and then its pod \
             with `--force`",
            cell.name
        );
        return vec![blocked(silent, why, clears)];
    }
    // With the current settings, the other replicas may leave room to schedule this one.
    let is_in_the_way = |(replica, status): &(&ReplicaName, &ReplicaStatus)| {
        let is_empty = status.lifecycle == Lifecycle::Empty && !status.holds_a_part();
        slot.unplaced.is_some() && is_empty && cell.slot(replica).outdated
    };
    let restarts = cell.answers().filter(is_in_the_way).map(|(replica, _)| start_as_wished(replica.clone()));
    restarts.chain([wait_for(silent, "every volume must be inspected before a cell is bootstrapped")]).collect()
}

fn start_on_another_volume(replica: ReplicaName) -> Action {
    let why = format!("the empty volume of {replica} is being deleted and cannot be used to bootstrap the cell");
    Action { verb: Verb::RestartReplica { replica, restart: Restart::Now }, why }
}

fn start_as_wished(replica: ReplicaName) -> Action {
    let why = format!(
        "{replica} is empty and has outdated settings, so it may not know all initial members or leave room to \
         schedule them"
    );
    Action { verb: Verb::RestartReplica { replica, restart: Restart::Now }, why }
}

fn tell(cell: &Cell<'_>, record: &FoundingRecord, level: Level) -> Vec<Action> {
    let lost = record.founders.iter().find(|(replica, volume)| {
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
    let is_gone = |replica: &&ReplicaName| cell.is_gone(replica);
    if let Some(gone) = record.founders.keys().find(is_gone) {
        let why = format!("initial member {gone} is unreachable, and the bootstrap of {} is not confirmed", cell.name);
        return vec![blocked(gone, why, format!("Restore the node or the volume of {gone}"))];
    }
    if let Some(silent) = record.founders.keys().find(|replica| cell.status(replica).is_none()) {
        return vec![wait_for(silent, "bootstrap requires all initial members")];
    }
    let untold = record
        .founders
        .keys()
        .filter(|replica| cell.status(replica).is_some_and(|status| status.lifecycle == Lifecycle::Empty));
    let actions: Vec<Action> = untold
        .map(|replica| Action {
            verb: Verb::Found { replica: replica.clone(), record: record.clone(), level },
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

fn blocked(replica: &ReplicaName, why: String, clears: String) -> Action {
    Action { verb: Verb::Blocked { gate: Gate::FoundingOnce, object: Object::Replica(replica.clone()), clears }, why }
}

//! Restoring cells from a backup, from a surviving replica or from nothing. See `docs/dev/restore.md`.
//!
//! [`begin`] turns an [`Order`] into a [`Restore`] record, which the executor stores. While the record is open, each plan follows from
//! the record and from what the cells report, so any action may be lost or repeated. The record changes only by
//! [`crate::Verb::RecordRestore`] and [`Restore::note_erased`], and every decision is stored before a cell hears of it.
//!
//! ```text
//! Fencing -> Loading -> Starting -> Resyncing -> Done
//!               \__________\______> Failed, until a new order replaces it
//! ```

pub(crate) mod copied;
mod copies;
mod order;
mod phases;
mod record;
mod refusal;
mod report;

use cell_types::{KeyRange, Lifecycle, ReplicaName};

pub use order::{Order, Source, begin};
pub use record::{Origin, Phase, Restore};
pub use refusal::Refusal;
pub use report::Report;

pub(crate) use report::describe;

use crate::action::Gate;
use crate::cell::Cell;
use crate::cells::Cells;
use crate::{
    Action, Condition, ConditionKind, Desired, Levels, Object, Observed, ObservedCell, Process, Restart, Verb,
    bootstrap, reconcile_cell, recovery, replicas, rolling_update,
};

/// The replica that can list the store of `spec.restore`, while the order for the whole cluster is still to be made from that list.
pub fn replica_to_list_store<'a>(desired: &Desired, observed: &'a Observed) -> Option<&'a ReplicaName> {
    let mut statuses = observed.cells.values().flat_map(ObservedCell::statuses);
    let empty = statuses.find(|(_, status)| status.lifecycle == Lifecycle::Empty);
    // A volume that has not answered may have been retained from an earlier cluster.
    let all_responded = observed.cells.values().all(ObservedCell::all_responded);
    // A load must see the settings for attachments.
    let is_current = observed.cells.values().flat_map(|state| state.slots.values()).all(|slot| !slot.outdated);
    empty.map(|(replica, _)| replica).filter(|_| all_responded && is_current && awaits_order(desired, observed))
}

/// Blocks a cluster whose `spec.restore` names a backup that it did not start from. Its cells keep running.
pub fn not_followed(desired: &Desired, observed: &Observed) -> Option<Action> {
    let from =
        desired.restore.as_ref().or(desired.past_restore.as_ref()).filter(|_| !awaits_order(desired, observed))?;
    let origin = observed.restore.as_ref().map_or(&Origin::Bootstrap, |restore| &restore.origin);
    let why = format!("`spec.restore` cannot be followed: {}", origin.contradicts(from)?);
    let remedy = "To keep the present data, remove `spec.restore`. To restore the backup, delete this cluster with its volumes and create it again".to_owned();
    let object = observed.cells.keys().next().cloned().map_or(Object::Range(KeyRange::ALL), Object::Cell);
    Some(Action { verb: Verb::Blocked { gate: Gate::RestoreNotFollowed, object, remedy }, why })
}

fn awaits_order(desired: &Desired, observed: &Observed) -> bool {
    desired.restore.is_some()
        && observed.restore.is_none()
        && !observed
            .cells
            .values()
            .any(|state| state.is_created() || state.statuses().any(|(_, status)| status.has_cell_state()))
}

/// The whole plan while a restore is open or awaited: nothing is moved, scaled, bootstrapped or updated meanwhile.
pub(crate) fn plan(cells: &Cells<'_>, desired: &Desired, observed: &Observed, levels: Levels) -> Option<Vec<Action>> {
    if awaits_order(desired, observed) {
        let first = cells.all.first()?;
        // The store is listed only once every volume has answered, and every replica has the settings of `spec.restore`.
        let is_awaited =
            |cell: &&Cell<'_>| !cell.observed.all_responded() || cell.observed.slots.values().any(|slot| slot.outdated);
        let retained = cells.all.iter().skip(1).filter(is_awaited).flat_map(prepare).collect();
        let why = "the cluster is restored from `spec.restore`, whose cells must be listed first".to_owned();
        let wait = Action { verb: Verb::Wait { object: Object::Cell(first.name.clone()) }, why };
        return Some([prepare(first), retained, vec![wait]].concat());
    }
    let restore = observed.open_restore()?;
    let mut actions = phases::next(restore, desired, observed);
    // The resync may wait for sealed history that only an owner can give up.
    if restore.phase == Phase::Resyncing && !actions.iter().any(|action| matches!(action.verb, Verb::RecordRestore(_)))
    {
        actions.extend(crate::custody::spread_promotion(observed));
    }
    for cell in &cells.all {
        let is_named = restore.loaders.contains_key(&cell.name);
        if is_named && !cell.observed.bootstrap_confirmed {
            actions.push(bootstrap::confirm_restored(cell));
        }
        if is_named && !restore.recoveries.contains_key(&cell.name) {
            actions.extend(prepare(cell));
        } else if cell.observed.is_created() && (is_named || !restore.order.cells.contains_key(&cell.name)) {
            // Until the loaded replica leads, the others appear to be lost voters.
            let is_starting = is_named && restore.phase == Phase::Starting;
            let is_false_alarm =
                |verb: &Verb| is_starting && matches!(verb, Verb::Blocked { gate: Gate::QuorumLost, .. });
            actions
                .extend(reconcile_cell(cells, cell, levels).into_iter().filter(|action| !is_false_alarm(&action.verb)));
        }
    }
    Some(actions)
}

/// Keeps the replicas of a cell running before it is loaded. They need the current settings to reach the store.
fn prepare(cell: &Cell<'_>) -> Vec<Action> {
    let may_restart = |replica: &&ReplicaName| {
        let slot = cell.slot(replica);
        slot.process != Process::Absent && !slot.terminating && !slot.volume_deleting
    };
    let restarts = rolling_update::outdated(cell).into_iter().filter(may_restart).map(|replica| Action {
        verb: Verb::RestartReplica { replica: replica.clone(), restart: Restart::Now },
        why: format!("{} is about to be restored, and the settings or image of {replica} are outdated", cell.name),
    });
    let failures = replicas::wait(cell).into_iter().filter(|action| matches!(action.verb, Verb::Blocked { .. }));
    restarts.chain(recovery::restart_stale(cell)).chain(replicas::start(cell)).chain(failures).collect()
}

/// The wait that replaces a change to ranges during a restore.
pub(crate) fn hold(object: Object) -> Action {
    Action { verb: Verb::Wait { object }, why: "ranges do not move until the restore is done".to_owned() }
}

/// `Ready` until the restored cells serve clients.
pub(crate) fn not_ready(desired: &Desired, observed: &Observed) -> Option<Condition> {
    let message = match observed.open_restore() {
        Some(restore) if restore.phase != Phase::Resyncing => {
            format!("the restore is in phase {}: {}", restore.phase, describe(restore, observed))
        }
        None if awaits_order(desired, observed) => "the store of `spec.restore` has not been read yet".to_owned(),
        _ => {
            let message = not_followed(desired, observed)?.why;
            let reason = Gate::RestoreNotFollowed.reason();
            return Some(Condition { kind: ConditionKind::Ready, holds: false, reason, message });
        }
    };
    Some(Condition { kind: ConditionKind::Ready, holds: false, reason: "Restoring", message })
}

/// Names for messages, separated by commas.
fn list<T: ToString>(all: impl IntoIterator<Item = T>) -> String {
    all.into_iter().map(|one| one.to_string()).collect::<Vec<_>>().join(", ")
}

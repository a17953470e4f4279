//! The rolling update of replicas with outdated settings or images. Each cell restarts one replica at a time, and only
//! if it stays available without that replica. The first cell is updated alone, as a canary.

use cell_types::ReplicaName;

use crate::action::Gate;
use crate::cell::{Cell, Purpose};
use crate::cells::Cells;
use crate::{Action, Object, Policy, Process, Restart, Verb, deleting, replicas, space};

/// One in this many cells may be updating at a time.
const CELLS_PER_UPDATE: usize = 10;

pub(crate) fn update(cells: &Cells<'_>, updates: Policy) -> Vec<Action> {
    let live = || cells.all.iter().filter(|cell| cell.purpose != Purpose::Obsolete);
    let mut outdated: Vec<&Cell<'_>> = live().filter(|cell| !outdated(cell).is_empty()).collect();
    outdated.sort_by_key(|cell| keyless(cell, true).is_empty());
    // Restarting a replica that is not running risks nothing, and the newer image may fix it.
    let idle = outdated.iter().filter(|cell| !deleting::is_rebuilding(cell));
    let mut actions: Vec<Action> =
        idle.filter_map(|cell| urgent_restart(cell).or_else(|| restart_stuck(cell, updates))).collect();
    actions.extend(outdated.iter().filter_map(|cell| keep_last_volume(cell)));
    outdated.retain(|cell| keep_last_volume(cell).is_none() && !deleting::is_rebuilding(cell));
    // A new cell that cannot be scheduled, or has lost its node, has no users, and the desired settings may free
    // resources for it.
    let is_unschedulable = |cell: &Cell<'_>| {
        !cell.is_bootstrapped() && cell.observed.slots.values().any(|slot| slot.unschedulable.is_some() || slot.lost)
    };
    let unhealthy = live().filter(|cell| !is_healthy(cell) && !is_unschedulable(cell)).count();
    let canary_is_healthy = live().any(|cell| self::outdated(cell).is_empty() && is_healthy(cell));
    let concurrency = if canary_is_healthy { (live().count() / CELLS_PER_UPDATE).max(1) } else { 1 };
    let may_update = |cell: &&Cell<'_>| is_healthy(cell) && (updates == Policy::Automatic || blocks_joining(cell));
    let updated_keyless = live().find_map(|cell| keyless(cell, false).pop());
    let paused = live().find_map(wait_for_sidecar);
    let step = |cell| match updated_keyless {
        _ if paused.is_some() && unready(cell).is_empty() => paused.clone(),
        Some(replica) if keyless(cell, true).is_empty() => Some(wait_for_keys(replica)),
        _ => next(cell),
    };
    actions
        .extend(outdated.into_iter().filter(may_update).filter_map(step).take(concurrency.saturating_sub(unhealthy)));
    actions.dedup();
    actions
}

/// Replaces a restart that would lose the cell's data.
fn keep_last_volume(cell: &Cell<'_>) -> Option<Action> {
    let replica = outdated(cell).into_iter().find(|replica| cell.observed.has_last_volume(replica))?.clone();
    let why = format!("the volume of {replica} is being deleted, and a restart could lose all data of {}", cell.name);
    // Replicas that are new to the cell may be waiting for this very restart.
    let is_new = |replica| !cell.votes(replica) && cell.status(replica).is_some_and(|status| !status.has_cell_state());
    let slots = || cell.observed.slots.iter().filter(|(replica, slot)| slot.volume_exists && !is_new(*replica));
    let volumes = || slots().map(|(_, slot)| slot);
    let is_handled = deleting::is_replaced(cell.desired, cell.observed) || deleting::rebuild(cell).is_some();
    if is_handled || volumes().filter(|slot| !slot.volume_deleting).count() > volumes().count() / 2 {
        // Wait until the other replicas serve again, or the data has moved.
        return Some(Action { verb: Verb::Wait { object: Object::Replica(replica) }, why });
    }
    let remedy = space::how_to_keep(&replica);
    Some(Action { verb: Verb::Blocked { gate: Gate::ReplicaFailed, object: Object::Replica(replica), remedy }, why })
}

/// The replicas that cannot verify tokens, among either the outdated or the updated ones.
fn keyless<'a>(cell: &Cell<'a>, is_outdated: bool) -> Vec<&'a ReplicaName> {
    let statuses = cell.observed.statuses().filter(|(_, status)| status.lacks_token_keys);
    let outdated = outdated(cell);
    statuses.map(|(replica, _)| replica).filter(|replica| outdated.contains(replica) == is_outdated).collect()
}

/// The other replicas keep their keys only as long as they run.
fn wait_for_keys(replica: &ReplicaName) -> Action {
    let why =
        format!("the rolling update is paused until {replica} has loaded the identity provider's keys: check its log");
    Action { verb: Verb::Wait { object: Object::Replica(replica.clone()) }, why }
}

/// The outdated replicas whose pods a sidecar keeps from being ready.
fn unready<'a>(cell: &Cell<'a>) -> Vec<&'a ReplicaName> {
    outdated(cell).into_iter().filter(|replica| cell.slot(replica).unready_sidecar.is_some()).collect()
}

/// A sidecar that fails with the current settings would fail in every other pod too.
fn wait_for_sidecar(cell: &Cell<'_>) -> Option<Action> {
    let (replica, name) =
        updated(cell).find_map(|replica| Some((replica, cell.slot(replica).unready_sidecar.clone()?)))?;
    let why = format!("the rolling update is paused until the container {name} of {replica} is ready");
    Some(Action { verb: Verb::Wait { object: Object::Replica(replica.clone()) }, why })
}

/// The replicas whose settings or image differ from the spec.
pub(crate) fn outdated<'a>(cell: &Cell<'a>) -> Vec<&'a ReplicaName> {
    cell.observed
        .slots
        .iter()
        .filter(|(_, slot)| slot.outdated && !slot.of_earlier_incarnation)
        .map(|(replica, _)| replica)
        .collect()
}

/// The responding replicas that run with the current spec. The settings of a terminating replica are unknown.
fn updated<'a>(cell: &Cell<'a>) -> impl Iterator<Item = &'a ReplicaName> {
    cell.statuses()
        .map(|(replica, _)| replica)
        .filter(|replica| !cell.slot(replica).outdated && !cell.slot(replica).terminating)
}

/// Whether every voter serves, so that one can be spared. Joining replicas do not count: they may be waiting for this
/// very update, because the voters were started without their addresses.
fn is_healthy(cell: &Cell<'_>) -> bool {
    unhealthy_voters(cell).is_some_and(|unhealthy| unhealthy.is_empty())
}

/// The voters that do not serve or are terminating. None for a cell without a leader, and for a cell with two voters,
/// which can spare neither.
fn unhealthy_voters<'a>(cell: &Cell<'a>) -> Option<Vec<&'a ReplicaName>> {
    let (_, leader) = cell.serving_leader().filter(|(_, leader)| leader.voters.len() != 2)?;
    Some(leader.voters.iter().filter(|voter| cell.slot(voter).terminating || !cell.serves(voter)).collect())
}

/// Restarts an outdated replica that responds but never serves, as after the rollback of an upgrade. The cell cannot
/// become healthy until that replica is updated.
fn restart_stuck(cell: &Cell<'_>, updates: Policy) -> Option<Action> {
    let unhealthy = unhealthy_voters(cell)?;
    let [replica] = unhealthy[..] else { return None };
    if cell.observed.has_last_volume(replica) {
        return None;
    }
    let slot = cell.slot(replica);
    let is_proven = updated(cell).any(|other| cell.serves(other)) && keyless(cell, false).is_empty();
    let outdated = outdated(cell);
    let is_due = outdated == unhealthy || (updates == Policy::Automatic && is_proven) || blocks_joining(cell);
    (is_due && outdated.contains(&replica) && slot.status.is_some() && !slot.terminating).then(|| {
        if blocks_joining(cell) {
            let why =
                format!("{replica} is not serving, and must be updated before new replicas can join {}", cell.name);
            return restart(replica, Restart::Now, why);
        }
        let why =
            format!("{replica} is not serving, while another replica is serving with the current settings and image");
        restart(replica, Restart::WhenSafe, why)
    })
}

/// Whether new replicas cannot join until the voters restart and learn of them. A disruption budget counts the new
/// replicas as missing, and would allow no eviction.
fn blocks_joining(cell: &Cell<'_>) -> bool {
    cell.serving_leader().is_some_and(|(_, status)| !cell.slots_of(cell.desired.replicas).is_subset(&status.voters))
}

fn urgent_restart(cell: &Cell<'_>) -> Option<Action> {
    // New replicas can join only a leader that knows their addresses. Until one of them responds, the leader might not
    // start again.
    if let Some((leader, status)) = cell.serving_leader()
        && status.voters.len() == 1
        && cell.slots_of(cell.desired.replicas).len() > 1
        && cell.slot(leader).outdated
        && !cell.observed.has_last_volume(leader)
        && updated(cell).next().is_some()
    {
        if let Some(keyless) = keyless(cell, false).pop().filter(|_| !status.lacks_token_keys) {
            return Some(wait_for_keys(keyless));
        }
        let why = format!("{leader} was started as a single replica and needs the addresses of its new peers");
        return Some(restart(leader, Restart::Now, why));
    }
    // Neither of two voters is updated before a third has joined, and outdated settings may keep the third from
    // joining.
    if let Some((_, status)) = cell.serving_leader().filter(|(_, status)| status.voters.len() == 2) {
        let is_joining = |replica: &&ReplicaName| {
            let slot = cell.slot(replica);
            !status.voters.contains(*replica)
                && cell.needed().contains(*replica)
                && slot.status.is_some()
                && !slot.terminating
        };
        if let Some(third) = outdated(cell).into_iter().find(is_joining) {
            let why = format!("{third} is not a voter yet, and its settings or image are outdated");
            return Some(restart(third, Restart::Now, why));
        }
    }
    // A replica that is merely unresponsive may be healthy, and only unreachable for the executor.
    let is_broken = |replica: &&ReplicaName| {
        cell.slot(replica).process == Process::BackingOff && !cell.observed.has_last_volume(replica)
    };
    let broken = outdated(cell).into_iter().find(is_broken)?;
    let why = format!("{broken} is not running, and its settings or image are outdated");
    Some(restart(broken, Restart::Now, why))
}

/// Updates followers first, so that leadership changes only once, at a chosen moment.
fn next(cell: &Cell<'_>) -> Option<Action> {
    let (leader, status) = cell.serving_leader()?;
    // A shrinking cell keeps its current leader, which a restart would change.
    if status.voters.len() > cell.slots_of(cell.desired.replicas).len() && !blocks_joining(cell) {
        return None;
    }
    // Only a serving leader can confirm that a replica has left. Without it, that replica would be started again.
    if status.voters.len() == 1 && !replicas::stop(cell).is_empty() {
        return None;
    }
    // These restart first: if the new settings are no better, nothing more is lost.
    let outdated = Some(keyless(cell, true)).filter(|keyless| !keyless.is_empty()).unwrap_or_else(|| outdated(cell));
    // A disruption budget already counts these as missing, and would refuse to let another one go first.
    let unready = unready(cell);
    let when = if blocks_joining(cell) || !unready.is_empty() { Restart::Now } else { Restart::WhenSafe };
    let outdated = if unready.is_empty() { outdated } else { unready };
    if let Some(follower) = outdated.iter().find(|replica| **replica != leader) {
        let why = format!("the settings or image of {follower} are outdated");
        return Some(restart(follower, when, why));
    }
    let why = format!("{leader} is the leader, and its settings or image are outdated");
    let wanted = cell.slots_of(cell.desired.replicas);
    if wanted.iter().all(|replica| replica == leader) {
        return Some(restart(leader, when, why));
    }
    // None if no other voter can take over yet. See `urgent_restart`.
    let to = status.voters.iter().filter(|voter| *voter != leader).min_by_key(|voter| !wanted.contains(*voter))?;
    Some(Action {
        verb: Verb::TransferLeadership { cell: cell.name.clone(), leader: leader.clone(), to: to.clone() },
        why,
    })
}

fn restart(replica: &ReplicaName, restart: Restart, why: String) -> Action {
    Action { verb: Verb::RestartReplica { replica: replica.clone(), restart }, why }
}

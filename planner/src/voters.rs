//! Changes the voters of a bootstrapped cell to the slots below the desired count, one step at a time and only from a
//! settled state.
//!
//! The planner sets only the number of voters, and the cell chooses them. If there are too many, unresponsive ones
//! leave first, then the highest slots, but never the leader. So this module moves the leadership before it lowers the
//! number.

use std::collections::BTreeSet;

use cell_types::{Lifecycle, ReplicaCount, ReplicaName, ReplicaStatus};

use crate::action::Gate;
use crate::cell::Cell;
use crate::{Action, Object, Restart, Verb};

pub(crate) fn change(cell: &Cell<'_>) -> Vec<Action> {
    if !cell.is_bootstrapped() {
        return Vec::new();
    }
    if let Some(lost) = quorum_lost(cell) {
        return vec![lost];
    }
    let wait = |why| Some(Action { verb: Verb::Wait { object: Object::Cell(cell.name.clone()) }, why });
    let Some((leader, status)) = cell.leader() else {
        return Vec::from_iter(wait(cell.observed.why_leaderless(&cell.name)));
    };
    let Some(wanted) = status.desired_voters else {
        return Vec::from_iter(wait(format!(
            "{leader} is the leader but does not know the voter count of {} yet",
            cell.name
        )));
    };
    let (target, voters) = (cell.slots_of(cell.desired.replicas), &status.voters);
    let too_few = u32::try_from(voters.len()).is_ok_and(|count| count < wanted.get());
    let too_many = u32::try_from(voters.len()).is_ok_and(|count| count > wanted.get());
    let action = if *voters == target && wanted == cell.desired.replicas {
        match cell.serving_leader() {
            Some(_) => None,
            None if status.serving => wait(format!("{leader} reports that it is the leader, but has no quorum")),
            None => wait(format!("{leader} is the leader but is not serving yet")),
        }
    } else if too_many || (too_few && !voters.is_superset(&target)) {
        wait(format!("{} has {} of {wanted} voters: {}", cell.name, voters.len(), list(voters)))
    } else if !voters.is_superset(&target) {
        add_voters(cell, leader, wanted)
    } else {
        let step = next_step(wanted, cell.desired.replicas);
        shrink(cell, leader, &target, step)
    };
    Vec::from_iter(action)
}

/// Raises the voter count, temporarily or permanently, when the cell has the right number of voters but the wrong ones.
fn add_voters(cell: &Cell<'_>, leader: &ReplicaName, wanted: ReplicaCount) -> Option<Action> {
    let slots: Vec<String> = cell.slots_of(cell.desired.replicas).iter().map(ToString::to_string).collect();
    let why = format!("the desired voters of {} are {}", cell.name, slots.join(", "));
    match next_step(wanted, ReplicaCount::Five) {
        Some(more) => Some(set_voters(cell, leader, more, why)),
        None => Some(Action { verb: Verb::Wait { object: Object::Cell(cell.name.clone()) }, why }),
    }
}

/// All remaining replicas are voters. They must be healthy, and one of them must lead, before the others leave.
fn shrink(
    cell: &Cell<'_>,
    leader: &ReplicaName,
    target: &BTreeSet<ReplicaName>,
    step: Option<ReplicaCount>,
) -> Option<Action> {
    let stays = step.map_or_else(BTreeSet::new, |step| cell.slots_of(step));
    let (name, replicas) = (cell.name.clone(), cell.desired.replicas);
    let is_damaged = |replica| step.is_some() && cell.status(replica).is_some_and(|status| status.damaged);
    let needs_rebuild = |replica| is_damaged(replica) || (step.is_some() && cell.slot(replica).volume_deleting);
    if let Some(blocked) =
        target.iter().filter(|replica| needs_rebuild(replica)).find_map(|replica| cannot_be_rebuilt(cell, replica))
    {
        return Some(blocked);
    }
    let mut staying = target.iter().chain(stays.iter().filter(|replica| cell.votes(replica)));
    if let Some(replica) = staying.find(|replica| !cell.serves(replica) || is_damaged(replica)) {
        let why = format!("{replica} must be healthy before other replicas leave {name}");
        return Some(Action { verb: Verb::Wait { object: Object::Replica(replica.clone()) }, why });
    }
    if let Some(replica) = target.iter().find(|replica| step.is_some() && cell.slot(replica).volume_deleting) {
        let why = format!(
            "the volume of {replica} is being deleted, and the replica must be rebuilt before other replicas \
                 leave {name}"
        );
        let is_one_terminating = cell.observed.slots.values().any(|slot| slot.terminating && !slot.lost);
        // This bypasses the disruption budget, which a leaving replica may have used up permanently.
        let verb = match cell.observed.has_last_volume(replica) || is_one_terminating {
            false => Verb::RestartReplica { replica: replica.clone(), restart: Restart::Now },
            true => Verb::Wait { object: Object::Replica(replica.clone()) },
        };
        return Some(Action { verb, why });
    }
    if let (false, Some(to)) = (target.contains(leader), target.first()) {
        let why = format!("{leader} is the leader but must leave {name} (desired replicas: {replicas})");
        let verb = Verb::TransferLeadership { cell: name, leader: leader.clone(), to: to.clone() };
        return Some(Action { verb, why });
    }
    let why = format!("{name} has too many voters (desired replicas: {replicas})");
    step.map(|step| set_voters(cell, leader, step, why))
}

/// Blocks if no majority is left without this replica. The lost voters are not replaced, because they are meant to
/// leave.
fn cannot_be_rebuilt(cell: &Cell<'_>, replica: &ReplicaName) -> Option<Action> {
    let voters = &cell.leader()?.1.voters;
    let needed = cell.needed();
    let lost: Vec<_> = voters.difference(&needed).filter(|voter| cell.is_lost(voter)).collect();
    (!lost.is_empty() && voters.len() - lost.len() - 1 <= voters.len() / 2).then(|| {
        let remedy = format!("Scale back to {} replicas until all of them are healthy", voters.len());
        let verb = Verb::Blocked { gate: Gate::ReplicaFailed, object: Object::Replica(replica.clone()), remedy };
        let why = format!(
            "the volume of {replica} is damaged or being deleted, and cannot be rebuilt without {}",
            list(lost)
        );
        Action { verb, why }
    })
}

fn set_voters(cell: &Cell<'_>, leader: &ReplicaName, voters: ReplicaCount, why: String) -> Action {
    Action { verb: Verb::SetVoters { cell: cell.name.clone(), leader: leader.clone(), voters }, why }
}

/// The next voter count, or None if it stays. A cell never goes from 5 to 1 at once: it must be healthy with 3 in
/// between.
fn next_step(from: ReplicaCount, to: ReplicaCount) -> Option<ReplicaCount> {
    use ReplicaCount::{Five, One, Three};
    match (from, to) {
        (One, One) | (Three, Three) | (Five, Five) => None,
        (One | Five, _) => Some(Three),
        (Three, to) => Some(to),
    }
}

/// Blocks if too many volumes are permanently lost, as opposed to replicas that are down. This is reported only when
/// every replica responds, because an unresponsive one may know a later voter set and hold the data that seems lost.
fn quorum_lost(cell: &Cell<'_>) -> Option<Action> {
    let leads = |(_, status): (_, &ReplicaStatus)| cell.observed.has_quorum(&status.voters);
    if cell.leader().is_some_and(leads) || cell.must_run().iter().any(|replica| cell.status(replica).is_none()) {
        return None;
    }
    let newest =
        cell.statuses().filter(|(_, status)| status.has_cell_state()).max_by_key(|(_, status)| status.raft_term);
    let voters = match (newest, &cell.observed.bootstrap) {
        (Some((_, status)), _) if !status.voters.is_empty() => status.voters.clone(),
        (_, Some(record)) => record.initial_members.keys().cloned().collect(),
        (_, None) if cell.observed.bootstrap_confirmed => cell.slots_of(cell.desired.replicas),
        (_, None) => return None,
    };
    let lost = |replica: &&ReplicaName| {
        let empty = |status: &ReplicaStatus| matches!(status.lifecycle, Lifecycle::Empty | Lifecycle::Joining);
        cell.status(replica).is_some_and(|status| empty(status) && !status.has_cell_state())
    };
    let lost: Vec<&ReplicaName> = voters.iter().filter(lost).collect();
    if voters.len() - lost.len() > voters.len() / 2 {
        return None;
    }
    let left = voters.iter().find(|voter| !lost.contains(voter));
    let why = format!(
        "{} of {} volumes of {} are missing ({}), so the cell has lost quorum; its data is lost unless they are \
         restored",
        lost.len(),
        voters.len(),
        cell.name,
        list(lost)
    );
    let name = &cell.name;
    let command = match (left, &cell.desired.backup) {
        (None, Some(_)) => format!("`restore {name} --accept-loss` to rebuild the cell from its backup"),
        (None, None) => format!("`restore {name} --accept-loss --from nothing` to continue without this cell's data"),
        (Some(left), _) => {
            format!("`restore {name} --accept-loss --from {left}` to continue without the data that only they held")
        }
    };
    let remedy = format!("Restore the volumes of these replicas. If they are permanently lost, run {command}");
    Some(Action {
        verb: Verb::Blocked { gate: Gate::QuorumLost, object: Object::Cell(cell.name.clone()), remedy },
        why,
    })
}

fn list<'a>(replicas: impl IntoIterator<Item = &'a ReplicaName>) -> String {
    let names: Vec<&str> = replicas.into_iter().map(ReplicaName::as_str).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

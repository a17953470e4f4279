//! Distinguishes the disruptions that the operator causes from failures, so that a planned restart raises no warning.

use cell_types::ReplicaName;
use k8s_openapi::jiff::SignedDuration;
use planner::{ObservedCell, Process, Slot, Verb};

use crate::cluster::build::Plan;
use crate::cluster::context::Scope;
use crate::cluster::validate::Paused;

/// A replica that is not back after this time counts as failed. It covers the default grace period and an image pull.
const PLANNED_FOR: SignedDuration = SignedDuration::from_mins(2);

/// Why replicas are unhealthy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Disruption {
    /// The operator is starting or stopping replicas, and all others are running.
    Planned,
    Unplanned,
}

/// Notes the replicas that the plan disrupts, and judges the cluster's state by them.
pub(crate) fn track(scope: Scope<'_>, plan: &Plan) -> Disruption {
    let cells = &plan.observed.cells;
    scope.notes(|notes| {
        let disrupted = &mut notes.disrupted;
        disrupted.retain(|replica, since| {
            let cell = replica.cell().and_then(|cell| cells.get(&cell));
            plan.now.duration_since(*since) < PLANNED_FOR && cell.is_some_and(|cell| !is_healthy(cell))
        });
        let planned = plan.actions.iter().filter_map(|action| disrupts(&action.verb));
        let planned = planned.filter(|_| plan.spec.paused == Paused::No);
        disrupted.extend(planned.map(|replica| (replica.clone(), plan.now)));

        let is_explained = |cell: &ObservedCell| {
            // The other replicas of the cell may lack a leader for a moment, but they answer.
            let is_changing = cell.slots.keys().any(|replica| disrupted.contains_key(replica));
            let is_fine = |slot: &Slot| is_settled(slot) || (is_changing && slot.status.is_some());
            cell.decommission_confirmed
                || cell.slots.iter().all(|(replica, slot)| disrupted.contains_key(replica) || is_fine(slot))
        };
        if !disrupted.is_empty() && cells.values().all(is_explained) {
            Disruption::Planned
        } else {
            Disruption::Unplanned
        }
    })
}

fn disrupts(verb: &Verb) -> Option<&ReplicaName> {
    match verb {
        Verb::StartReplica { replica }
        | Verb::StopReplica { replica }
        | Verb::RestartReplica { replica, .. }
        | Verb::TransferLeadership { leader: replica, .. } => Some(replica),
        _ => None,
    }
}

fn is_healthy(cell: &ObservedCell) -> bool {
    let has_all_voters = cell.serving_leader().is_some_and(|(_, leader)| {
        leader.voters.iter().all(|voter| cell.slots.get(voter).is_some_and(|slot| slot.process == Process::Running))
    });
    has_all_voters && cell.slots.values().all(is_settled)
}

/// The replica serves and stays, or the slot has no pod.
fn is_settled(slot: &Slot) -> bool {
    slot.process == Process::Absent || (!slot.terminating && slot.status.as_ref().is_some_and(|status| status.serving))
}

//! `ChatCell`s, which report the status of each cell, and through which an administrator takes one offline without
//! changing the `ChatCluster`.

use cell_types::{CellName, MovePhase, ReplicaName};
use crds::ChatCellObject;
use crds::chat_cell::{Load, Status};
use futures_util::future::try_join_all;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use planner::{Desired, Observed, ObservedCell};
use serde_json::json;

use crate::cluster::apply::CONCURRENT_WRITES_MAX;
use crate::cluster::build::Plan;
use crate::cluster::context::Scope;
use crate::cluster::dereference::ClusterObjects;

/// The load changes all the time. It is written again after this many seconds, if it has changed by a tenth.
const LOAD_UPDATE_AFTER_S: i64 = 30;

/// The cells that an administrator has taken offline.
pub(crate) fn offline(existing: &ClusterObjects) -> impl Iterator<Item = CellName> {
    let cells = existing.cells.iter().flatten().filter(|cell| cell.spec.offline == Some(true));
    cells.filter_map(|cell| cell.spec.cell.parse().ok())
}

/// Writes only the statuses that have changed, and updates them in `existing`.
pub(crate) async fn update_status(scope: Scope<'_>, plan: &Plan, existing: &mut ClusterObjects) -> kube::Result<()> {
    let Plan { spec, observed, cluster_state, now, .. } = plan;
    let api: Api<ChatCellObject> = scope.api();
    let targets = targets(observed);
    let updates = existing.cells.iter_mut().flatten().filter_map(|cell| {
        let name: CellName = cell.spec.cell.parse().ok()?;
        let cell_state = observed.cells.get(&name)?;
        let incoming = cell_state.serving_leader().map_or(0, |(_, status)| status.incoming.len());
        let before = cell.status.as_ref();
        let mut status = Status {
            arriving: count(incoming.max(targets.iter().filter(|to| ***to == name).count())),
            observed_generation: cell.metadata.generation,
            incarnation: u32::try_from(cluster_state.incarnation(&name).get()).ok(),
            not_recovered: before.and_then(|status| status.not_recovered.clone()),
            request: before.and_then(|status| status.request.clone()),
            ..status(&spec.desired, cell_state, before, *now)
        };
        if let Some(load) = status.load.as_mut().filter(|_| plan.hibernation.is_stopped()) {
            (load.messages_per_s, load.sessions) = (0, 0);
        }
        (cell.status.as_ref() != Some(&status)).then_some((cell, status))
    });
    let mut updates: Vec<_> = updates.collect();
    for chunk in updates.chunks_mut(CONCURRENT_WRITES_MAX) {
        try_join_all(chunk.iter_mut().map(|(cell, status)| patch_status(&api, cell, status))).await?;
    }
    Ok(())
}

async fn patch_status(api: &Api<ChatCellObject>, cell: &mut ChatCellObject, status: &Status) -> kube::Result<()> {
    let patch = json!({ "metadata": { "resourceVersion": cell.resource_version() }, "status": status });
    match api.patch_status(&cell.name_any(), &PatchParams::default(), &Patch::Merge(patch)).await {
        // The cell has just been decommissioned.
        Err(kube::Error::Api(status)) if status.is_not_found() => {}
        patched => *cell = patched?,
    }
    Ok(())
}

fn status(desired: &Desired, cell_state: &ObservedCell, before: Option<&Status>, now: Timestamp) -> Status {
    let serving = cell_state.statuses().filter(|(_, status)| status.serving).count();
    // Any other leader may not know all its ranges, and `drain` would finish too early on its report.
    let leader = cell_state.serving_leader();
    // A leader that does not know of a recovery belongs to an earlier incarnation.
    let is_current =
        |replica: &&ReplicaName| cell_state.slots.get(*replica).is_some_and(|slot| !slot.of_earlier_incarnation);
    let ranges = leader.map_or(0, |(_, status)| count(status.ranges.len()));
    // Different ranges mean a different load, and the status is written anyway.
    let before =
        before.filter(|before| leader.is_none() || before.ranges == ranges).and_then(|before| before.load.as_ref());
    let load = leader.map(|(_, status)| {
        let sum = |of: fn(&cell_types::RangeLoad) -> u64| {
            i64::try_from(status.loads.iter().map(of).sum::<u64>()).unwrap_or(i64::MAX)
        };
        Load {
            messages_per_s: sum(|load| load.millimessages_per_s) / 1_000,
            megabytes: sum(|load| load.bytes) / 1_000_000,
            sessions: sum(|load| load.sessions.into()),
            capacity: planner::capacity::CellUsage::of(desired, cell_state).map(Into::into),
            told_at: Time(now),
        }
    });
    Status {
        replicas: format!("{serving}/{}", desired.replicas.get()),
        leader: leader.map(|(replica, _)| replica).filter(is_current).map(ToString::to_string),
        ranges,
        load: load.filter(|load| before.is_none_or(|before| has_changed(before, load))).or_else(|| before.cloned()),
        ..Status::default()
    }
}

fn count(len: usize) -> i32 {
    i32::try_from(len).unwrap_or(i32::MAX)
}

/// The target of each move in flight, as reported by the source, which knows it first.
fn targets(observed: &Observed) -> Vec<&CellName> {
    let moves = observed.cells.values().filter_map(ObservedCell::serving_leader).flat_map(|(_, source)| &source.moves);
    moves.filter(|outgoing| outgoing.phase != MovePhase::CleaningUp).map(|outgoing| &outgoing.to).collect()
}

fn has_changed(before: &Load, now: &Load) -> bool {
    let differs = |before: i64, now: i64| before.abs_diff(now) > before.unsigned_abs() / 10;
    now.told_at.0.as_second() - before.told_at.0.as_second() >= LOAD_UPDATE_AFTER_S
        && (differs(before.messages_per_s, now.messages_per_s)
            || differs(before.megabytes, now.megabytes)
            || differs(before.sessions, now.sessions)
            // An older CRD prunes the capacity, so its absence is not a change.
            || now.capacity.as_ref().zip(before.capacity.as_ref()).is_some_and(|(now, old)| now.has_other_limits(old)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(messages_per_s: i64, seconds: i64) -> Load {
        let reported_at = Time(Timestamp::from_second(seconds).unwrap());
        Load { messages_per_s, megabytes: 0, sessions: 0, capacity: None, told_at: reported_at }
    }

    #[test]
    fn a_load_is_reported_after_a_large_change_and_not_too_often() {
        assert!(has_changed(&load(100, 0), &load(111, 30)));
        assert!(!has_changed(&load(100, 0), &load(110, 30)), "by a tenth");
        assert!(!has_changed(&load(100, 0), &load(900, 29)), "just now");
        assert!(has_changed(&load(0, 0), &load(1, 30)));
    }
}

//! Translates the planner's actions into steps on Kubernetes. Pure, and part of the build step.

use std::collections::BTreeMap;

use cell_types::{CellName, ReplicaName};
use crds::pods::WhenScaled;
use operator_admin_bridge::number_after;
use planner::{Action, Observed, ObservedCell, Restart, Verb};
use serde_json::Value;

use crate::cluster::build::deletable::{Deletable, Delete, Kind};
use crate::cluster::build::hibernation::State;
use crate::cluster::build::network;
use crate::cluster::build::objects::{self, CellSet};
use crate::cluster::build::observe::{cell_of, pods_of};
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::dereference::cluster_state::ClusterState;
use crate::cluster::names::Names;
use crate::cluster::validate::ValidatedSpec;

/// The number of cells that every starting process gets as seeds. It learns of the others from them.
const SEED_CELLS_MAX: usize = 50;

/// The steps, in the order in which they are taken. Each is idempotent.
#[derive(Debug, Default)]
pub(crate) struct Steps {
    /// Written first, because anything that is started must be known after a crash.
    pub(crate) cluster_state: ClusterState,
    pub(crate) objects: Vec<Value>,
    pub(crate) deletes: Vec<Delete>,
    /// PVCs that would be deleted, and are labelled instead.
    pub(crate) retained: Vec<Delete>,
}

pub(crate) fn translate(
    spec: &ValidatedSpec,
    existing: &ClusterObjects,
    observed: &Observed,
    cluster_state: &ClusterState,
    actions: &[Action],
    hibernation: &State,
) -> Steps {
    let names = &spec.names;
    let cell_state = |replica: &ReplicaName| replica.cell().and_then(|cell| observed.cells.get(&cell));
    let is_lost = |replica: &ReplicaName| {
        cell_state(replica).and_then(|cell_state| cell_state.slots.get(replica)).is_some_and(|slot| slot.lost)
    };
    let mut steps = Steps { cluster_state: cluster_state.clone(), ..Steps::default() };
    // Also adds cells that an older cluster state lacks. Otherwise they would count as forgotten once the counter is
    // beyond them.
    steps
        .cluster_state
        .known
        .extend(observed.cells.iter().filter(|(_, cell_state)| !cell_state.forgotten).map(|(cell, _)| cell.clone()));
    let deletable = Deletable::of(names, existing);
    let mut pods = orphans(names, existing, cluster_state);
    pods.extend(existing.sets.iter().filter_map(|set| Some((cell_of(set)?, pods_of(set)))));
    for Action { verb, .. } in actions {
        match verb {
            Verb::StartReplica { replica } => {
                let (Some(cell), Some(ordinal)) = (replica.cell(), replica.ordinal()) else { continue };
                steps.cluster_state.next_cell = steps.cluster_state.next_cell.max(number_after([&cell]));
                // A forgotten cell is started only to inspect its volumes.
                steps.cluster_state.known.extend(Some(cell.clone()).filter(|cell| !cluster_state.has_forgotten(cell)));
                let count = pods.entry(cell).or_default();
                *count = (*count).max(ordinal + 1);
            }
            Verb::StopReplica { replica } => {
                stop(&mut pods, replica);
                steps.deletes.extend(deletable.pod(replica, Kind::LostPod).filter(|_| is_lost(replica)));
            }
            Verb::ReleaseVolume { replica } => {
                stop(&mut pods, replica);
                steps.deletes.extend(deletable.pod(replica, Kind::LostPod).filter(|_| is_lost(replica)));
                // In a cell that keeps running, the PVC's name may be needed again.
                let is_decommissioned = cell_state(replica).is_some_and(ObservedCell::is_decommissioned);
                let stays = is_decommissioned && spec.when_scaled == WhenScaled::Retain;
                let list = if stays { &mut steps.retained } else { &mut steps.deletes };
                list.extend(deletable.claim(replica));
            }
            Verb::RestartReplica { replica, restart } => {
                let kind = if *restart == Restart::Now { Kind::Pod } else { Kind::EvictedPod };
                steps.deletes.extend(deletable.pod(replica, kind));
            }
            Verb::ReplaceReplica { replica } => {
                // The pod is deleted only once the PVC is terminating, because a new pod on the old PVC would wait for
                // the lost node forever.
                let next = deletable.claim(replica).or_else(|| deletable.pod(replica, Kind::LostPod));
                steps.deletes.extend(next);
            }
            Verb::RecordInitialMembers(bootstrap) => {
                steps
                    .cluster_state
                    .bootstrap_records
                    .entry(bootstrap.cell.clone())
                    .or_insert_with(|| bootstrap.clone());
            }
            Verb::ConfirmBootstrap { cell } => {
                steps.cluster_state.known.insert(cell.clone());
                steps.cluster_state.bootstrapped.insert(cell.clone());
            }
            Verb::RecordRestore(restore) => steps.cluster_state.note_restore(restore),
            Verb::ConfirmDecommission { cell } => {
                steps.cluster_state.known.insert(cell.clone());
                steps.cluster_state.decommissioned.insert(cell.clone());
            }
            Verb::ForgetCell { cell } => {
                pods.remove(cell);
                let left = deletable.of_cell(cell);
                // The cell's record is removed last. Without it the cell would be unknown, and its objects would stay
                // forever.
                if left.is_empty() {
                    steps.cluster_state.known.remove(cell);
                    steps.cluster_state.bootstrap_records.remove(cell);
                    steps.cluster_state.bootstrapped.remove(cell);
                    steps.cluster_state.decommissioned.remove(cell);
                    steps.cluster_state.recoveries.remove(cell);
                }
                steps.deletes.extend(left);
            }
            // Calls to replicas, and actions that only report.
            _ => {}
        }
    }
    if hibernation.is_stopped() {
        // This includes the cells of a `ChatCluster` that was just applied again, whose volumes may need a StatefulSet
        // as their owner.
        let live = observed.cells.iter().filter(|(_, cell_state)| cell_state.is_live()).map(|(cell, _)| cell.clone());
        pods = pods.into_keys().chain(live).map(|cell| (cell, 0)).collect();
    }
    steps.deletes.extend(deletable.strays(|cell| cluster_state.known.contains(cell) || pods.contains_key(cell)));
    let wanted = spec.desired.replicas.get();
    // The peer count does not drop with each leaving replica, because every change restarts all of them.
    let peers = |pods: u32| [1, 3, 5].into_iter().find(|size| *size >= pods.max(wanted)).unwrap_or(pods);
    let recovery = |cell: &CellName| steps.cluster_state.recoveries.get(cell).cloned();
    let custody = planner::custody::Custody::of(steps.cluster_state.restore.as_ref());
    let sets: Vec<CellSet> = pods
        .into_iter()
        .map(|(cell, pods)| CellSet { peers: peers(pods), recovery: recovery(&cell), custody, cell, pods })
        .collect();
    if !hibernation.is_stopped() {
        steps.cluster_state.seeds = seeds(names, &sets);
    }
    // These come first, because no pod is created without its ServiceAccount.
    steps.objects = objects::of_cluster(spec);
    steps.deletes.extend(network::complete(spec, existing, &mut steps.objects));
    for set in &sets {
        let mut objects = objects::of_cell(spec, set);
        if set.pods == 1
            && observed.cells.get(&set.cell).is_some_and(|cell_state| cell_state.deleting_volumes().next().is_some())
        {
            forbid_evictions(&mut objects);
        }
        steps.objects.extend(objects);
    }
    if existing.cells.is_some() {
        steps.objects.extend(sets.iter().map(|set| objects::chat_cell(spec, &set.cell)));
    }
    steps
}

/// For a cell whose only volume is being deleted: a drain would destroy its data.
fn forbid_evictions(objects: &mut [Value]) {
    for budget in objects.iter_mut().filter(|object| object["kind"] == "PodDisruptionBudget") {
        budget["spec"]["maxUnavailable"] = Value::from(0);
    }
}

/// The pod count for each cell whose StatefulSet was deleted without its pods. A smaller StatefulSet would terminate
/// the others.
fn orphans(names: &Names, existing: &ClusterObjects, cluster_state: &ClusterState) -> BTreeMap<CellName, u32> {
    let mut pods = BTreeMap::<CellName, u32>::new();
    let staying = existing.pods.iter().filter(|pod| pod.metadata.deletion_timestamp.is_none());
    for replica in staying.filter_map(|pod| names.replica(pod.metadata.name.as_deref()?)) {
        if let Some((cell, ordinal)) =
            replica.cell().filter(|cell| cluster_state.known.contains(cell)).zip(replica.ordinal())
        {
            let count = pods.entry(cell).or_default();
            *count = (*count).max(ordinal + 1);
        }
    }
    pods
}

/// A StatefulSet terminates its highest pods first. The planner also stops the highest replica first, but those of a
/// decommissioned cell in any order.
fn stop(pods: &mut BTreeMap<CellName, u32>, replica: &ReplicaName) {
    if let Some((count, ordinal)) = replica.cell().and_then(|cell| pods.get_mut(&cell)).zip(replica.ordinal()) {
        *count = (*count).min(ordinal);
    }
}

fn seeds(names: &Names, sets: &[CellSet]) -> String {
    let mut cells: Vec<&CellSet> = sets.iter().filter(|set| set.pods > 0).collect();
    cells.sort_by_key(|set| number_after([&set.cell]));
    let addresses = cells
        .into_iter()
        .take(SEED_CELLS_MAX)
        .flat_map(|set| (0..set.pods).map(|ordinal| objects::peer_address(names, &set.cell, ordinal)));
    addresses.collect::<Vec<String>>().join(",")
}

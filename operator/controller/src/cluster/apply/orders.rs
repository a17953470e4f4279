//! Turns requests for a restore into the stored order that the planner carries out.
//!
//! An administrator sets `spec.restore` of a `ChatCell`. The operator checks the request once,
//! responds in the status, and removes it, because the administrator accepted a loss for the cell as it was then, not
//! for its next outage. The order for a whole cluster follows from the `ChatCluster`'s `spec.restore`.
//!
//! [`next_task`] is pure and part of the build step. [`perform`] comes before the apply step.

use cell_admin::client;
use cell_types::ReplicaName;
use cell_types::restore::LoadSource;
use crds::ChatCellObject;
use crds::backup_settings::ClusterSettings;
use crds::chat_cell::Response;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::{Patch, PatchParams};
use kube::{Resource, ResourceExt};
use operator_admin_bridge::{CheckedOrder, check_order};
use planner::names::number_after;
use planner::restore::{self, Order, Phase, Restore};
use planner::{Desired, Observed};
use serde_json::json;

use crate::cluster::apply::write_cluster_state;
use crate::cluster::build::Plan;
use crate::cluster::build::backup_settings::{self, Adoption};
use crate::cluster::build::changes::{cluster_state_change, state_config_map};
use crate::cluster::context::Scope;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::dereference::cluster_state::{ClusterState, RequestId};
use crate::cluster::dereference::survey::Addresses;

/// A reconciliation has at most one task. `cell` is a position in [`ClusterObjects::cells`].
pub(crate) enum Task {
    /// A new request, or the reason why it is invalid.
    Check {
        cell: usize,
        order: Result<Order, String>,
    },
    /// The request is the stored order, and the status does not say so yet.
    Confirm {
        cell: usize,
    },
    Remove {
        cell: usize,
    },
    /// Asks a replica which cells the store of `spec.restore` holds.
    ListStore(ReplicaName),
    /// The restore of the whole cluster has failed, and the spec was changed since.
    Retry(Box<Restore>),
}

/// The result of a task.
pub(crate) enum Performed {
    Continue,
    /// An order was stored or the spec was completed, so the plan is out of date.
    Ordered,
    /// Why the restore from `spec.restore` cannot start.
    StoreUnreadable(String),
}

pub(crate) fn next_task(
    cluster: &ObjectMeta,
    desired: &Desired,
    existing: &ClusterObjects,
    observed: &Observed,
    cluster_state: &ClusterState,
    now_s: u64,
) -> Option<Task> {
    let cells = existing.cells.iter().flatten().enumerate();
    let tasks = cells.filter_map(|(position, cell)| task_of_cell(position, cell, cluster_state));
    // A request gets its response before another one can replace it in the cluster state, or it would seem new again.
    if let Some(task) = tasks.min_by_key(|task| matches!(task, Task::Check { .. })) {
        return Some(task);
    }
    let from = desired.restore.as_ref()?;
    match &cluster_state.restore {
        None => restore::replica_to_list_store(desired, observed).cloned().map(Task::ListStore),
        Some(failed) if failed.phase == Phase::Failed && cluster_state.was_requested_by_earlier(cluster) => {
            let cells = failed.order.cells.keys().cloned().collect();
            let retry = Restore::of_cluster(cells, &from.store, from.at, failed.era, now_s);
            Some(Task::Retry(Box::new(Restore { warnings: failed.warnings.clone(), ..retry })))
        }
        Some(_) => None,
    }
}

fn task_of_cell(cell: usize, object: &ChatCellObject, cluster_state: &ClusterState) -> Option<Task> {
    let request = object.spec.restore.as_ref()?;
    let response = object.status.as_ref().and_then(|status| status.request.as_ref());
    Some(if response.is_some_and(|response| Some(response.generation) == object.metadata.generation) {
        Task::Remove { cell }
    } else if cluster_state.was_requested_by(&object.metadata) {
        Task::Confirm { cell }
    } else {
        Task::Check { cell, order: request.order().map_err(|error| error.to_string()) }
    })
}

/// Performs the plan's task. `existing` then has the `ChatCell`s as they were written.
pub(crate) async fn perform(
    scope: Scope<'_>,
    plan: &Plan,
    existing: &mut ClusterObjects,
    addresses: &Addresses,
) -> kube::Result<Performed> {
    let Some(task) = &plan.task else { return Ok(Performed::Continue) };
    let cells = existing.cells.as_deref_mut().unwrap_or_default();
    let (restore, request) = match task {
        Task::Check { cell, order } => {
            let cell = &mut cells[*cell];
            let is_dry_run = cell.spec.restore.as_ref().is_some_and(|request| request.dry_run == Some(true));
            let (response, refusal) = match check(scope, plan, order, addresses).await {
                Ok(CheckedOrder { record: checked_restore, .. }) if !is_dry_run => {
                    let request = RequestId::of(&cell.metadata);
                    return store(scope, plan, existing, &checked_restore, request).await;
                }
                Ok(checked) => (Response { report: Some(checked.report.to_string()), ..Response::default() }, None),
                Err(why) => (Response::default(), Some(why)),
            };
            respond(scope, cell, response, refusal).await?;
            return remove(scope, cell).await;
        }
        Task::Confirm { cell } => {
            let era = plan.cluster_state.restore.as_ref().map(|restore| restore.era.get().into());
            respond(scope, &mut cells[*cell], Response { era, ..Response::default() }, None).await?;
            return Ok(Performed::Continue);
        }
        Task::Remove { cell } => return remove(scope, &mut cells[*cell]).await,
        Task::ListStore(replica) => {
            let (restore, settings) = match list_store(scope, plan, replica, addresses).await {
                Ok(listed) => listed,
                Err(why) => return Ok(Performed::StoreUnreadable(format!("failed to read spec.restore.store: {why}"))),
            };
            match Box::pin(backup_settings::adopt(scope, existing, &settings, restore.order.cells.len())).await? {
                Adoption::Done(warnings) => (Restore { warnings, ..restore }, RequestId::of(scope.cluster.meta())),
                Adoption::SpecChanged => return Ok(Performed::Ordered),
                Adoption::Blocked(why) => return Ok(Performed::StoreUnreadable(why)),
            }
        }
        Task::Retry(restore) => ((**restore).clone(), RequestId::of(scope.cluster.meta())),
    };
    store(scope, plan, existing, &restore, request).await
}

async fn check(
    scope: Scope<'_>,
    plan: &Plan,
    order: &Result<Order, String>,
    addresses: &Addresses,
) -> Result<CheckedOrder, String> {
    let inspect = |replica: ReplicaName, source: LoadSource| async move {
        let at = addresses.get(&replica).ok_or_else(|| format!("{replica} is not running"))?;
        scope.context.replicas.inspect(at, source).await.map_err(cause)
    };
    let checked = check_order(&plan.spec.desired, &plan.observed, order.as_ref()?, plan.now_s(), inspect).await;
    checked.map_err(|refusal| refusal.to_string())
}

async fn list_store(
    scope: Scope<'_>,
    plan: &Plan,
    replica: &ReplicaName,
    addresses: &Addresses,
) -> Result<(Restore, ClusterSettings), String> {
    let address = addresses.get(replica).ok_or_else(|| format!("{replica} is not running"))?;
    let stored = scope.context.replicas.stored_cluster(address).await.map_err(cause)?;
    if stored.cells.is_empty() {
        return Err("it holds no backup".to_owned());
    }
    let settings = stored
        .settings
        .as_deref()
        .map(serde_json::from_str)
        .transpose()
        .map_err(|error| format!("invalid settings: {error}"))?;
    let from = plan.spec.desired.restore.as_ref().ok_or("it is not set")?;
    let mut restore = Restore::of_cluster(stored.cells, &from.store, from.at, stored.highest_era, plan.now_s());
    restore.next_cell = restore.next_cell.max(number_after(&stored.names_used));
    Ok((restore, settings.unwrap_or_default()))
}

/// A replica's own explanation, if it gave one.
fn cause(error: client::Error) -> String {
    match error {
        client::Error::Refused(cell_admin::Refusal::Conflict(why)) => why,
        error => error.to_string(),
    }
}

async fn store(
    scope: Scope<'_>,
    plan: &Plan,
    existing: &mut ClusterObjects,
    restore: &Restore,
    request: RequestId,
) -> kube::Result<Performed> {
    let mut cluster_state = plan.cluster_state.clone();
    cluster_state.note_restore(restore);
    cluster_state.request = Some(request);
    let Some(map) = cluster_state_change(state_config_map(&plan.spec, &cluster_state), existing.cluster_state.as_ref())
    else {
        return Ok(Performed::Continue);
    };
    write_cluster_state(scope, &map).await.map(|()| Performed::Ordered)
}

/// Like [`remove`], this fails if the request has changed since it was read.
async fn respond(
    scope: Scope<'_>,
    cell: &mut ChatCellObject,
    response: Response,
    refusal: Option<String>,
) -> kube::Result<()> {
    let mut status = cell.status.clone().unwrap_or_default();
    status.request = Some(Response { generation: cell.metadata.generation.unwrap_or_default(), ..response });
    status.not_recovered = refusal;
    let patch = Patch::Merge(json!({ "metadata": { "resourceVersion": cell.resource_version() }, "status": status }));
    *cell = scope.api::<ChatCellObject>().patch_status(&cell.name_any(), &PatchParams::default(), &patch).await?;
    Ok(())
}

async fn remove(scope: Scope<'_>, cell: &mut ChatCellObject) -> kube::Result<Performed> {
    let spec = json!({ "restore": null });
    let patch = Patch::Merge(json!({ "metadata": { "resourceVersion": cell.resource_version() }, "spec": spec }));
    *cell = scope.api::<ChatCellObject>().patch(&cell.name_any(), &PatchParams::default(), &patch).await?;
    Ok(Performed::Continue)
}

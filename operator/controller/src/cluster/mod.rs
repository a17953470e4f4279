//! Reconciles a `ChatCluster` in five steps, each with a file of its name:
//!
//! 1. `dereference` reads the cluster's objects from the API server.
//! 2. `validate` fills in the defaults and checks that the cluster can be managed. `survey` then polls its replicas.
//! 3. `build` runs the planner and computes the changes, without I/O.
//! 4. `apply` writes the changes and calls the replicas. Before that, `orders` handles a request for a restore, and
//!    `admission` drops each restart whose new pod would be refused. After it, `pod_metadata` labels the pods.
//! 5. `update_status` reports the result.
//!
//! Most reconciliations find nothing to do. `check_cached` establishes that from the cached objects, without reading
//! from the API server. Only objects that were just read lead to the apply step.

mod apply;
mod build;
mod context;
mod dereference;
mod names;
#[cfg(test)]
mod tests;
mod update_status;
mod validate;

use std::sync::Arc;
use std::time::Duration;

use crds::status::Reason;
use futures_util::future::BoxFuture;
use kube::runtime::controller::Action;
use planner::Verb;
use tokio::time::Instant;

pub use apply::erasures::Erasures;
pub(crate) use build::routes::{HttpRoute, is_unavailable};
pub use context::Context;
pub use dereference::Guarded;
pub use dereference::cache::{CACHE_TTL, ObjectCache};
pub(crate) use dereference::listing::Listed;
pub use names::CLUSTER_LABEL;

use apply::orders::Performed;
use build::Plan;
use context::Scope;
use dereference::ClusterObjects;
use validate::{Halt, Paused};

use crate::traces::{compute, step};

/// The requeue interval while there is work to do.
const REQUEUE_BUSY: Duration = Duration::from_millis(300);

/// The requeue interval while the plan only waits. Watches report changes in Kubernetes at once, but cells must be
/// polled.
const REQUEUE_WAITING: Duration = Duration::from_secs(1);

/// The requeue interval of a converged cluster, at which its cells are polled.
const REQUEUE_IDLE: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("API server request failed: {}", update_status::status::error_message(.0))]
    Api(#[from] kube::Error),
    #[error(transparent)]
    State(#[from] dereference::cluster_state::Damaged),
    #[error("the Secret {name} has no usable peer-token: {why}")]
    Keys { name: String, why: String },
    #[error("this operator process no longer holds the leader lease")]
    Deposed,
}

/// Reconciles one cluster. With thousands of cells this takes seconds, and the operator then rests for as long.
///
/// # Errors
/// If something could not be read or written. The next reconciliation tries again.
pub fn reconcile(cluster: Arc<Guarded>, context: Arc<Context>) -> BoxFuture<'static, Result<Action, Error>> {
    Box::pin(async move {
        let started = Instant::now();
        let requeue = |next: Duration| Action::requeue(next.max(started.elapsed()));
        let scope = Scope { context: &context, cluster: &cluster };
        if let Some(existing) = context.cache.take(&cluster, scope.now())
            && let Cached::NothingToDo { next } = step("check_cached", Box::pin(check_cached(scope, existing))).await
        {
            return Ok(requeue(next));
        }
        context.cache.begin_read(&cluster);
        match step("dereference", Box::pin(dereference::dereference(scope))).await {
            Ok(Some((cluster, existing))) => {
                Box::pin(run_steps(Scope { cluster: &cluster, ..scope }, existing)).await.map(requeue)
            }
            Ok(None) => {
                context.cache.remove(&cluster);
                Ok(Action::await_change())
            }
            // No watch reports a new RBAC permission, so the operator tries again soon.
            Err(kube::Error::Api(refusal)) if refusal.code == 403 => {
                let why = format!(
                    "{}. Upgrade the operator's Helm chart. If allNamespaces is set, add {} to the chart value \
                 secretNamespaces",
                    refusal.message,
                    scope.namespace()
                );
                Box::pin(update_status::halted(scope, Reason::Forbidden, why)).await?;
                Ok(Action::requeue(REQUEUE_IDLE))
            }
            Err(error) => Err(error.into()),
        }
    })
}

/// The steps after `dereference`. Returns the time until the next reconciliation.
async fn run_steps(scope: Scope<'_>, mut existing: ClusterObjects) -> Result<Duration, Error> {
    let validated = match compute("validate", || validate::validate(scope, &existing)) {
        Ok(validated) => validated,
        Err(halt) => return Box::pin(handle_halt(scope, &existing, halt)).await,
    };
    let statuses = step("survey", Box::pin(dereference::survey::statuses(scope, &validated, &existing))).await;
    if !(scope.context.may_act)() {
        return Err(Error::Deposed);
    }
    let Some(term) = scope.term() else {
        scope.claim_term(&statuses).await?;
        return Ok(Duration::ZERO);
    };
    let addresses = dereference::survey::addresses(&validated, &existing, term);

    let mut plan =
        compute("build", || build::build(scope, validated, &existing, statuses, &apply::erasures::succeeded(scope)));

    let performed = step("orders", Box::pin(apply::orders::perform(scope, &plan, &mut existing, &addresses))).await;
    let unreadable_store = match Box::pin(update_status::report_if_forbidden(scope, performed)).await? {
        Performed::Ordered => return Ok(Duration::ZERO),
        Performed::StoreUnreadable(why) => Some(why),
        Performed::Continue => None,
    };
    let admission = step("admission", Box::pin(apply::admission::check(scope, &mut plan, &existing))).await;
    let applied = step("apply", Box::pin(apply::apply(scope, &plan))).await;
    let mut outcome = Box::pin(update_status::report_if_forbidden(scope, applied)).await?;
    outcome.unreadable_store = unreadable_store;
    outcome.pod_refusal = admission.refusal;
    outcome.refused = outcome.refused.or(admission.failure);
    // The status comes first because calls can be slow, but they are made even if it was not written.
    let written = step("update_status", Box::pin(update_status::of_cluster(scope, &plan, &existing, &outcome))).await;
    step("call_replicas", Box::pin(apply::call_replicas(scope, &plan, &existing, &outcome, &addresses))).await;
    step(
        "label_pods",
        Box::pin(apply::pod_metadata::apply(scope, &apply::pod_metadata::patches(scope, &plan, &existing))),
    )
    .await;
    written?;
    step("update_children", Box::pin(update_status::of_children(scope, &plan, &mut existing))).await?;

    outcome.refused.map_or(Ok(()), Err)?;
    scope.context.cache.store(scope.cluster, &existing);
    if outcome.unreadable_store.is_some() {
        return Ok(REQUEUE_IDLE);
    }
    // The controller of the PodDisruptionBudget needs a moment too.
    Ok(if outcome.pending_eviction.is_some() { REQUEUE_WAITING } else { requeue_after(&plan) })
}

async fn handle_halt(scope: Scope<'_>, existing: &ClusterObjects, halt: Halt) -> Result<Duration, Error> {
    let (reason, why, result) = match halt {
        Halt::PredecessorCollected => return Ok(REQUEUE_BUSY),
        Halt::PredecessorTerminating => return Ok(REQUEUE_WAITING),
        Halt::KeysNeeded(spec) => {
            let created = apply::create_keys(scope, &spec).await;
            update_status::report_if_forbidden(scope, created).await?;
            return Ok(Duration::ZERO);
        }
        Halt::InvalidSpec(error) => (Reason::InvalidSpec, error.to_string(), Ok(REQUEUE_IDLE)),
        Halt::NameInUse(why) => (Reason::NameInUse, why, Ok(REQUEUE_WAITING)),
        // Secrets are not watched.
        Halt::StoreSecretUnusable(why) => (Reason::BackupSecretUnusable, why, Ok(REQUEUE_IDLE)),
        Halt::BackendSecretUnusable(why) => (Reason::BackendSecretUnusable, why, Ok(REQUEUE_IDLE)),
        Halt::StateUnusable(reason, error) => (reason, error.to_string(), Err(*error)),
    };
    Box::pin(update_status::halted_with(scope, existing, reason, why)).await?;
    result
}

/// What follows from the cached objects.
enum Cached {
    /// The next reconciliation is due after `next`.
    NothingToDo { next: Duration },
    /// There may be something to do, and that must be decided on current objects.
    MustRead,
}

async fn check_cached(scope: Scope<'_>, mut existing: ClusterObjects) -> Cached {
    if dereference::key_secrets::have_changed(scope, &mut existing).await {
        return Cached::MustRead;
    }
    let Ok(validated) = validate::validate(scope, &existing) else { return Cached::MustRead };
    let statuses = dereference::survey::statuses(scope, &validated, &existing).await;
    if !(scope.context.may_act)() || scope.term().is_none() {
        return Cached::MustRead;
    }
    let plan = build::build(scope, validated, &existing, statuses, &apply::erasures::succeeded(scope));
    if plan.has_work() || !update_status::is_current(scope, &plan, &existing) {
        return Cached::MustRead;
    }
    if !apply::pod_metadata::patches(scope, &plan, &existing).is_empty()
        || !apply::admission::overdue(scope, &plan, &existing).is_empty()
    {
        return Cached::MustRead;
    }
    if plan.spec.paused == Paused::No {
        scope.context.meters.count_actions(&plan.actions, |_| false);
        apply::journal::planned(scope, &plan.actions, |verb| matches!(verb, Verb::Wait { .. } | Verb::Blocked { .. }));
    }
    // A cell's load changes all the time, which is no reason to read everything. If this write fails, the full
    // reconciliation repeats it and reports the error.
    if update_status::chat_cells::update_status(scope, &plan, &mut existing).await.is_err() {
        return Cached::MustRead;
    }
    let Ok(renewed) = update_status::renew_heartbeat(scope).await else { return Cached::MustRead };
    scope.context.cache.store(renewed.as_ref().unwrap_or(scope.cluster), &existing);
    Cached::NothingToDo { next: requeue_after(&plan) }
}

fn requeue_after(plan: &Plan) -> Duration {
    let interval = |action: &planner::Action| match action.verb {
        Verb::Blocked { .. } => REQUEUE_IDLE,
        Verb::Wait { .. } | Verb::RepeatErasure { .. } => REQUEUE_WAITING,
        _ => REQUEUE_BUSY,
    };
    let next = plan.actions.iter().map(interval).min().unwrap_or(REQUEUE_IDLE);
    let next = if plan.keys.is_waiting() || plan.tls.is_waiting { next.min(REQUEUE_WAITING) } else { next };
    plan.levels.remaining.map_or(next, |remaining| remaining.min(next))
}

//! The third step: runs the planner and works out everything that follows from its actions. Pure.

pub(super) mod autoscaling;
pub(super) mod backup_settings;
pub(super) mod changes;
pub(super) mod claim_annotations;
pub(super) mod deletable;
pub(super) mod drift;
pub(super) mod flags;
pub(super) mod gateways;
pub(super) mod growth;
pub(super) mod hibernation;
pub(super) mod key_rotation;
pub(super) mod mutual_tls;
pub(super) mod network;
pub(super) mod network_policy;
pub(super) mod objects;
pub(super) mod observe;
pub(super) mod pod;
pub(super) mod range_moves;
pub(super) mod rebalance;
pub(super) mod routes;
pub(super) mod sidecars;
pub(super) mod steps;
pub(super) mod upgrade;

use std::collections::BTreeSet;

use crds::range_move;
use crds::status::Rebalance;
use k8s_openapi::jiff::Timestamp;
use kube::{Resource, ResourceExt};
use operator_admin_bridge::Call;
use planner::{Action, Observed, Policy, Verb};

use crate::cluster::apply::erasures::Erasure;
use crate::cluster::apply::orders::{self, Task};
use crate::cluster::build::changes::{Changes, KeysEdits};
use crate::cluster::build::gateways::Gateways;
use crate::cluster::build::hibernation::{State, Work};
use crate::cluster::build::key_rotation::KeyRotation;
use crate::cluster::build::observe::Timing;
use crate::cluster::build::upgrade::Progress;
use crate::cluster::context::Scope;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::dereference::cluster_state::ClusterState;
use crate::cluster::dereference::survey::Statuses;
use crate::cluster::validate::{Paused, Validated, ValidatedSpec};

/// What one reconciliation does and reports, and what that was computed from.
pub(crate) struct Plan {
    pub(crate) now: Timestamp,
    pub(crate) spec: ValidatedSpec,
    /// The cluster state as it was read.
    pub(crate) cluster_state: ClusterState,
    pub(crate) observed: Observed,
    pub(crate) actions: Vec<Action>,
    /// The writes to Kubernetes that the spec and the actions require.
    pub(crate) changes: Changes,
    /// The status of each of [`ClusterObjects::range_moves`].
    pub(crate) range_moves: Vec<range_move::Status>,
    /// None while reconciliation is suspended.
    pub(crate) task: Option<Task>,
    pub(crate) rebalance: Option<Rebalance>,
    pub(crate) levels: Progress,
    pub(crate) autoscaling: autoscaling::Progress,
    pub(crate) keys: KeyRotation,
    pub(crate) tls: mutual_tls::Plan,
    pub(crate) hibernation: State,
    pub(crate) gateways: gateways::Report,
}

impl Plan {
    /// Whether the apply step would write an object or call a replica.
    pub(crate) fn has_work(&self) -> bool {
        let is_call = |verb: &Verb| Call::of(verb).is_some() || matches!(verb, Verb::RepeatErasure { .. });
        let has_calls = self.actions.iter().any(|action| is_call(&action.verb));
        has_calls || self.task.is_some() || (self.spec.paused == Paused::No && !self.changes.is_empty())
    }

    pub(crate) fn now_s(&self) -> u64 {
        self.now.as_second().unsigned_abs()
    }
}

/// `erased` are the erasures that this process has repeated for a restore.
pub(crate) fn build(
    scope: Scope<'_>,
    validated: Validated,
    existing: &ClusterObjects,
    statuses: Statuses,
    erased: &BTreeSet<Erasure>,
) -> Plan {
    let Validated { mut spec, cluster_state, .. } = validated;
    let (now, before) = (scope.now(), scope.status());
    let growths = growth::growths(&spec.names, &spec.pods, existing, &statuses);
    let keys = key_rotation::plan(&spec, existing, &statuses, now);
    let tls = mutual_tls::plan(scope, &spec, existing, &cluster_state, &statuses, now);
    let names = spec.names.clone();
    let gateways = Gateways::of(&names, existing, &statuses);
    let patience = Timing { now, replace_after: spec.replace_after };
    let mut observed = observe::observe(&spec.names, existing, &cluster_state, statuses, patience);
    let of_replicas = planner::levels(&observed);
    let of_all = gateways.limit(of_replicas, &spec.pods.image);
    let levels = upgrade::follow(&before, &spec.desired, &observed, of_all, now);
    observed.is_finalize_deferred = levels.remaining.is_some() || of_all != of_replicas;
    let autoscaling = autoscaling::follow(scope, &mut spec, &observed, &before);
    if hibernation::is_requested(scope) {
        (spec.desired.balance, spec.desired.updates) = (Policy::Manual, Policy::Manual);
    }
    let rebalance = rebalance::follow(scope.cluster.annotations(), before.rebalance.as_ref(), &spec.desired, &observed);
    if rebalance.as_ref().is_some_and(|rebalance| !rebalance.done) {
        spec.desired.begin_rebalancing();
    }
    let planned = planner::plan(&spec.desired, &observed);
    let (mut actions, mut range_moves) =
        range_moves::join(&spec.desired, &observed, &existing.range_moves, planned, now);
    let now_s = now.as_second().unsigned_abs();
    let task = orders::next_task(scope.cluster.meta(), &spec.desired, existing, &observed, &cluster_state, now_s);
    let mut task = task.filter(|_| spec.paused == Paused::No);
    let hibernation = if hibernation::is_requested(scope) {
        hibernation::decide(&spec, existing, &observed, Work { actions: &actions, range_moves: &range_moves }, &before)
    } else {
        State::Off
    };
    if hibernation.is_stopped() {
        // No replica will repeat these facts until the cluster wakes up.
        actions
            .retain(|action| matches!(action.verb, Verb::ConfirmBootstrap { .. } | Verb::ConfirmDecommission { .. }));
        hibernation::hold_moves(&existing.range_moves, &mut range_moves);
        task = task.and_then(hibernation::refuse_restores);
    }
    let mut steps = steps::translate(&spec, existing, &observed, &cluster_state, &actions, &hibernation);
    let cluster = gateways::Cluster { spec: &spec, observed: &observed, levels: &levels, hibernation: &hibernation };
    let gateways = gateways.plan(cluster, &mut steps);
    if let Some(restore) = &mut steps.cluster_state.restore {
        erased.iter().for_each(|(era, user)| restore.note_erased(*era, user));
    }
    let mut edits = KeysEdits { entries: keys.entries.clone(), tls: tls.change.clone() };
    edits.entries.extend(backup_settings::entry(scope.cluster, existing));
    let mut changes = Changes::new(&spec, existing, steps, growths, edits);
    if hibernation.is_stopped() {
        changes.claim_annotations.extend(hibernation::owner_patches(&spec, existing));
    }
    Plan {
        now,
        spec,
        cluster_state,
        observed,
        actions,
        changes,
        range_moves,
        task,
        rebalance,
        levels,
        keys,
        tls,
        hibernation,
        gateways,
        autoscaling,
    }
}

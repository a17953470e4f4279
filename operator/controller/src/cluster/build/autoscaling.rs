//! Runs the planner's autoscaler, as part of the build step. Its state is kept in the status, so it survives a restart of the
//! operator, and a step takes effect in the reconciliation after the one that stored it.

use crds::autoscaling::AutoscalingStatus;
use crds::status::Status;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use planner::Observed;
use planner::autoscale::{self, Decision, Outcome, Pending, State};

use crate::cluster::build::hibernation;
use crate::cluster::context::Scope;
use crate::cluster::update_status::events;
use crate::cluster::validate::{Paused, ValidatedSpec};

/// The autoscaler's part of a plan.
pub(crate) struct Progress {
    pub(crate) status: Option<AutoscalingStatus>,
    outcome: Outcome,
}

/// Gives the spec the number of cells that is stored, and decides on the next one. Pure.
pub(crate) fn follow(scope: Scope<'_>, spec: &mut ValidatedSpec, observed: &Observed, before: &Status) -> Progress {
    let stored = before.autoscaling.as_ref().map(state_of);
    autoscale::resume(&mut spec.desired, observed, stored);
    if spec.desired.autoscaling.is_some() && (spec.paused == Paused::Yes || hibernation::is_requested(scope)) {
        // This time does not count towards a waiting period.
        let message = "suspended while the cluster is paused or hibernated".to_owned();
        let state = State { cells: stored.map_or(spec.desired.cells(), |stored| stored.cells), pending: None };
        return Progress { status: Some(status_of(state, message)), outcome: Outcome::Steady };
    }
    let now_s = scope.now().as_second().unsigned_abs();
    let Decision { state, outcome } = autoscale::decide(&spec.desired, observed, stored, now_s);
    Progress { status: state.map(|state| status_of(state, outcome.to_string())), outcome }
}

/// Creates the event of a step. Call it after the status was written.
pub(crate) async fn announce(scope: Scope<'_>, progress: &Progress) {
    let note = progress.outcome.to_string();
    match &progress.outcome {
        Outcome::Step(step) if step.to > step.from => events::normal(scope, "Autoscale", "ScaledUp", &note).await,
        Outcome::Step(_) => events::normal(scope, "Autoscale", "ScaledDown", &note).await,
        Outcome::AtMaximum if scope.status().autoscaling != progress.status => {
            events::warning(scope, "Autoscale", "MaxCellsReached", &note).await;
        }
        _ => {}
    }
}

fn state_of(status: &AutoscalingStatus) -> State {
    let pending = status.pending_cells.zip(status.pending_since.as_ref());
    let pending = pending.map(|(cells, since)| Pending { cells, since_s: since.0.as_second().unsigned_abs() });
    State { cells: status.desired_cells, pending }
}

fn status_of(state: State, message: String) -> AutoscalingStatus {
    let since = |pending: Pending| Timestamp::from_second(pending.since_s.try_into().ok()?).ok().map(Time);
    AutoscalingStatus {
        desired_cells: state.cells,
        pending_cells: state.pending.map(|pending| pending.cells),
        pending_since: state.pending.and_then(since),
        message,
    }
}

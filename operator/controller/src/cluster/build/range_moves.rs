//! Executes `RangeMove`s, which administrators request in addition to the cluster's spec, and reports their progress.

use cell_types::{CellName, KeyRange};
use crds::range_move::{Origin, Phase, RangeMoveObject, Spec, State, Status};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use planner::manual_moves::{self, ManualMoves, RequestedMove, keeps_ranges, owners};
use planner::{Action, Desired, Observed, Verb};
use serde_json::json;

use crate::cluster::context::Scope;
use crate::cluster::dereference::listing::list_if_installed;

/// How long a finished move can be rolled back. Later the ranges may be anywhere.
const ROLLBACK_PERIOD: SignedDuration = SignedDuration::from_hours(24);

/// The status lists each part, and the size of an object is limited.
const PARTS_MAX: usize = 1_000;

const HELD: &str = "on hold: no further part starts moving until spec.state is Go";

const WAITS: &str = "waiting for an older RangeMove that moves some of these keys to another cell";

/// A cluster's unfinished `RangeMove`s, oldest first.
pub(crate) async fn list(client: &Client, namespace: &str, cluster: &str) -> kube::Result<Vec<RangeMoveObject>> {
    let all =
        list_if_installed::<RangeMoveObject>(client, namespace, &ListParams::default()).await?.unwrap_or_default();
    let is_finished = |range_move: &RangeMoveObject| match range_move.status.as_ref().map(|status| status.phase) {
        Some(Phase::Refused | Phase::WentBack) => true,
        Some(Phase::Done) => range_move.spec.state != Some(State::Back),
        Some(Phase::Moving | Phase::Held | Phase::Blocked) | None => false,
    };
    let mut ours: Vec<_> =
        all.into_iter().filter(|range_move| range_move.spec.cluster == cluster && !is_finished(range_move)).collect();
    ours.sort_by_key(|range_move| (range_move.creation_timestamp(), range_move.name_any()));
    Ok(ours)
}

/// Merges the next steps of the `RangeMove`s into the planner's actions, and returns the status of each.
pub(crate) fn join(
    desired: &Desired,
    observed: &Observed,
    range_moves: &[RangeMoveObject],
    planned: Vec<Action>,
    now: Timestamp,
) -> (Vec<Action>, Vec<Status>) {
    let mut manual = ManualMoves::default();
    let statuses =
        range_moves.iter().map(|range_moves| next(desired, observed, range_moves, &mut manual, now)).collect();
    (manual.merge_into(planned), statuses)
}

fn next(
    desired: &Desired,
    observed: &Observed,
    range_move: &RangeMoveObject,
    manual: &mut ManualMoves,
    now: Timestamp,
) -> Status {
    let mut before = range_move.status.clone().unwrap_or_default();
    let (requested, origins) = match read(&range_move.spec, &before) {
        Ok(read) => read,
        Err(why) => return Status { phase: Phase::Refused, message: why, ..before },
    };
    let state = range_move.spec.state.unwrap_or_default();
    let is_late = before.done_at.as_ref().is_some_and(|done| now.duration_since(done.0) > ROLLBACK_PERIOD);
    // A rollback that has started runs to completion.
    if state == State::Back && before.phase == Phase::Done && is_late {
        return Status {
            message:
                "the move finished more than 24 hours ago and can no longer be rolled back: create a new RangeMove"
                    .into(),
            ..before
        };
    }
    let waits = match state {
        State::Go => manual.must_wait(std::slice::from_ref(&requested)),
        State::Back => manual.must_wait(&origins),
        State::Hold => false,
    };
    if waits {
        return Status { phase: Phase::Moving, message: WAITS.into(), ..before };
    }
    if origins.is_empty() {
        let status = begin(observed, requested.range, state, before);
        if status.phase == Phase::Moving {
            manual.enqueue(&[requested]);
        }
        return status;
    }
    measure(&mut before, &origins, &requested.to, observed);
    let with_phase = |phase, message: String| Status { phase, message, ..before.clone() };
    let (goals, end) = match state {
        State::Back => (origins, Phase::WentBack),
        State::Go | State::Hold => (vec![requested], Phase::Done),
    };
    let progress = format!("{} %", manual_moves::permille(&goals, observed) / 10);
    let has_arrived = manual_moves::next(&goals, observed).is_empty();
    if has_arrived && !manual_moves::have_two_owners(&goals, observed) {
        let message = match end {
            Phase::WentBack => "all ranges are back in their original cells".into(),
            _ => format!("{} owns the range", range_move.spec.to),
        };
        return Status { progress, done_at: before.done_at.clone().or(Some(Time(now))), ..with_phase(end, message) };
    }
    if state == State::Hold {
        goals
            .iter()
            .filter(|goal| keeps_ranges(desired, observed, &goal.to))
            .for_each(|goal| manual.hold(goal, observed));
        return Status { progress, ..with_phase(Phase::Held, HELD.into()) };
    }
    if let Some(goal) = goals.iter().find(|goal| !keeps_ranges(desired, observed, &goal.to)) {
        let why = "cannot accept ranges: it does not exist, is offline, or is being removed";
        return with_phase(Phase::Refused, format!("{} {why}", goal.to));
    }
    let next = manual.add(&goals, observed);
    if let Some(blocked) = next.iter().find(|action| matches!(action.verb, Verb::Blocked { .. })) {
        return Status { progress, ..with_phase(Phase::Blocked, blocked.to_string()) };
    }
    let waits = next.iter().map(|action| format!("{}: {}", action.verb, action.why)).collect::<Vec<_>>();
    let message =
        if has_arrived { "waiting for the source cell to release the range".into() } else { waits.join("; ") };
    Status { progress, ..with_phase(Phase::Moving, message) }
}

/// Records the bytes and the pause of each part. Only the source's leader knows them, and only for a while.
fn measure(status: &mut Status, origins: &[RequestedMove], to: &CellName, observed: &Observed) {
    let arrivals = manual_moves::arrivals(observed, to);
    for (origin, part) in status.origins.iter_mut().zip(origins).filter(|(_, part)| part.to != *to) {
        // The part may have been split during the move, and an earlier piece may be forgotten by now.
        let pieces = || arrivals.iter().filter(|arrived| part.range.covers(arrived.range));
        let bytes = pieces().map(|piece| piece.bytes).reduce(u64::saturating_add);
        let pause_ms = pieces().map(|piece| piece.pause_ms).max();
        origin.copied_bytes = origin.copied_bytes.max(bytes.map(|bytes| i64::try_from(bytes).unwrap_or(i64::MAX)));
        origin.pause_ms = origin.pause_ms.max(pause_ms.map(|ms| i32::try_from(ms).unwrap_or(i32::MAX)));
    }
    status.copied_bytes = status.origins.iter().filter_map(|origin| origin.copied_bytes).reduce(i64::saturating_add);
    status.pause_ms = status.origins.iter().filter_map(|origin| origin.pause_ms).max();
}

/// Records the original owners before anything moves, for a rollback.
fn begin(observed: &Observed, range: KeyRange, state: State, before: Status) -> Status {
    let with_phase = |phase, message: &str| Status { phase, message: message.into(), ..before };
    match (state, owners(observed, range)) {
        (State::Hold, _) => with_phase(Phase::Held, HELD),
        (State::Back, _) => with_phase(Phase::WentBack, "nothing to roll back: the move had not started"),
        (State::Go, None) => with_phase(Phase::Moving, "a cell that owns part of the range is not responding"),
        (State::Go, Some(owners)) if owners.len() > PARTS_MAX => {
            with_phase(Phase::Refused, "the range consists of too many parts: move a smaller range")
        }
        (State::Go, Some(owners)) => {
            let origin = |part: &RequestedMove| {
                let (range, cell) = (part.range.to_string(), part.to.to_string());
                Origin { range, cell, copied_bytes: None, pause_ms: None }
            };
            Status { origins: owners.iter().map(origin).collect(), ..with_phase(Phase::Moving, "starting the move") }
        }
    }
}

/// The requested move, and the original owners.
fn read(spec: &Spec, status: &Status) -> Result<(RequestedMove, Vec<RequestedMove>), String> {
    let requested = |range: &str, to: &str| -> Result<RequestedMove, String> {
        let range: KeyRange = range.parse().map_err(|error| format!("spec.range: {error}"))?;
        let to: CellName = to.parse().map_err(|error| format!("spec.to: {error}"))?;
        Ok(RequestedMove { range, to })
    };
    let origins: Result<_, _> = status.origins.iter().map(|origin| requested(&origin.range, &origin.cell)).collect();
    Ok((requested(&spec.range, &spec.to)?, origins?))
}

/// Writes only the statuses that have changed.
pub(crate) async fn update_status(
    scope: Scope<'_>,
    range_moves: &[RangeMoveObject],
    statuses: &[Status],
) -> kube::Result<()> {
    let api: Api<RangeMoveObject> = scope.api();
    for (range_moves, status) in
        range_moves.iter().zip(statuses).filter(|(range_moves, status)| range_moves.status.as_ref() != Some(status))
    {
        // A status patch ignores the UID, so without the version a re-created object would get its predecessor's
        // status.
        let patch = json!({ "metadata": { "resourceVersion": range_moves.resource_version() }, "status": status });
        api.patch_status(&range_moves.name_any(), &PatchParams::default(), &Patch::Merge(patch)).await?;
    }
    Ok(())
}

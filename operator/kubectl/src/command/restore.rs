//! `kubectl chat restore`: sends a request to the operator through a `ChatCell`, and follows the restore.

use std::process::ExitCode;

use anyhow::{Context, bail};
use crds::chat_cell::{Response, RestoreRequest};
use crds::status::RestoreStatus;
use crds::{ChatCellObject, ChatClusterObject};
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use operator_commands::restore::RestoreFlags;
use planner::restore::Order;
use serde_json::{Value, json};

use super::waiting::{State, refuse_if_paused, wait, why_halted};
use crate::cluster_handle::ClusterHandle;

pub(crate) async fn run(handle: &ClusterHandle, order: &Order, flags: &RestoreFlags) -> anyhow::Result<ExitCode> {
    let request = RestoreRequest { dry_run: Some(flags.dry_run), ..RestoreRequest::of(order) };
    refuse_unless_reconciled(&handle.cluster().await?)?;
    let cell = handle.cell(order.cells.keys().next().context("name at least one cell")?).await?;
    let sent = send(handle, &cell, json!({ "restore": request })).await?;
    if sent.spec.restore.is_none() {
        bail!("the ChatCell CRD has no spec.restore; apply the CRDs of this release and upgrade the operator");
    }
    wait(async || {
        let cell = read(handle, &sent).await?;
        let refusal = cell.status.as_ref().and_then(|status| status.not_recovered.as_deref());
        Ok(match response(&sent, &cell) {
            Some(Response { report: Some(report), .. }) => State::Done(report.trim_end().to_owned()),
            Some(Response { era: Some(_), .. }) if flags.no_wait => {
                State::Done("restore started; follow the progress with `kubectl chat status --watch`".to_owned())
            }
            Some(Response { era: Some(era), .. }) => follow(handle, *era).await?,
            Some(_) => State::Failed(format!("restore refused: {}", refusal.unwrap_or("no reason was given"))),
            None if cell.spec.restore != sent.spec.restore => {
                State::Failed("the request was removed or replaced by another".to_owned())
            }
            None => pending(handle, &sent).await?,
        })
    })
    .await
}

/// Merges `spec` into the cell's. Returns the cell with the generation that identifies the request.
async fn send(handle: &ClusterHandle, cell: &ChatCellObject, spec: Value) -> anyhow::Result<ChatCellObject> {
    let patch = Patch::Merge(json!({ "spec": spec }));
    let sent = handle.api::<ChatCellObject>().patch(&cell.name_any(), &PatchParams::default(), &patch).await;
    sent.context("failed to update the ChatCell")
}

async fn read(handle: &ClusterHandle, cell: &ChatCellObject) -> anyhow::Result<ChatCellObject> {
    handle.api::<ChatCellObject>().get(&cell.name_any()).await.context("failed to read the ChatCell")
}

/// The operator's response to the request in `sent`, if `now` has it.
fn response<'a>(sent: &ChatCellObject, now: &'a ChatCellObject) -> Option<&'a Response> {
    now.status.as_ref()?.request.as_ref().filter(|response| Some(response.generation) == sent.metadata.generation)
}

/// The state while the operator has not responded yet.
async fn pending(handle: &ClusterHandle, sent: &ChatCellObject) -> anyhow::Result<State> {
    if let Err(why) = refuse_unless_reconciled(&handle.cluster().await?) {
        // Withdraws the request: the administrator accepted a loss for the cell as it is now, not as it will be when
        // the operator resumes.
        send(handle, sent, json!({ "restore": null })).await?;
        return Err(why.context("request withdrawn; if the restore has started, it resumes with the operator"));
    }
    Ok(State::in_progress("waiting for the operator to check the request".to_owned()))
}

/// The state of the restore of this era.
async fn follow(handle: &ClusterHandle, era: i64) -> anyhow::Result<State> {
    let cluster = handle.cluster().await?;
    let state = state(cluster.status.as_ref().and_then(|status| status.restore.as_ref()), era);
    if matches!(state, State::InProgress { .. }) {
        refuse_unless_reconciled(&cluster).context("the restore has started, and resumes with the operator")?;
    }
    Ok(state)
}

fn state(restore: Option<&RestoreStatus>, era: i64) -> State {
    let Some(restore) = restore.filter(|restore| restore.era >= era) else {
        return State::in_progress("the request is accepted".to_owned());
    };
    match restore.phase.as_str() {
        _ if restore.era > era => State::Failed("a later restore has replaced this one".to_owned()),
        "Failed" => State::Failed(format!("the restore failed: {}", restore.message)),
        "Done" => State::Done(summary(restore)),
        phase => State::in_progress(format!("{phase}: {}", restore.message)),
    }
}

fn summary(restore: &RestoreStatus) -> String {
    let cells = restore.cells.iter().map(|cell| match restore.restored_until.get(cell) {
        Some(until) => format!("{cell} is restored to {until}"),
        None => format!("{cell} is restored without data of its own"),
    });
    let empty = restore.empty_ranges.iter().map(|range| format!("the range {range} starts empty"));
    let warning = restore.message.find("warning: ").map(|start| restore.message[start..].to_owned());
    cells.chain(empty).chain(warning).collect::<Vec<_>>().join("\n")
}

fn refuse_unless_reconciled(cluster: &ChatClusterObject) -> anyhow::Result<()> {
    refuse_if_paused(cluster)?;
    why_halted(cluster).map_or(Ok(()), |why| bail!("the operator cannot reconcile this cluster: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state_in(era: i64, phase: &str) -> State {
        let restore = json!({
            "era": era, "cells": ["c1"], "phase": phase, "restoredUntil": { "c1": "noon" }, "emptyRanges": [], "message": "why",
        });
        state(Some(&serde_json::from_value(restore).unwrap()), 7)
    }

    #[test]
    fn only_the_end_of_its_own_restore_ends_the_command() {
        assert!(matches!(state_in(6, "Done"), State::InProgress { .. }));
        assert_eq!(state_in(7, "Loading"), State::in_progress("Loading: why".into()));
        assert_eq!(state_in(7, "Done"), State::Done("c1 is restored to noon".into()));
        assert_eq!(state_in(7, "Failed"), State::Failed("the restore failed: why".into()));
        assert!(matches!(state_in(8, "Done"), State::Failed(_)));
    }
}

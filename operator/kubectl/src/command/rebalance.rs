//! `kubectl chat rebalance`: starts, previews or cancels a one-time rebalance.

use std::process::ExitCode;

use anyhow::Context;
use crds::ChatClusterObject;
use crds::status::{REBALANCE, REBALANCE_DRY_RUN, Rebalance};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use operator_commands::args::RebalanceArgs;
use operator_terminal::output::print_line;
use serde_json::json;

use super::status::NOT_OBSERVED;
use super::waiting::{State, wait_unless_blocked, wait_unless_stuck};
use crate::cluster_handle::ClusterHandle;

pub(crate) async fn run(handle: &ClusterHandle, args: &RebalanceArgs, no_wait: bool) -> anyhow::Result<ExitCode> {
    if args.cancel {
        annotate(handle, None).await.context("failed to cancel the rebalance")?;
        print_line(
            "the rebalance stops at the next reconcile; moves in progress will finish, and `balance: automatic` is not affected",
        )?;
        return Ok(ExitCode::SUCCESS);
    }
    // A dry-run request would cancel the running rebalance, so its steps are printed instead.
    if args.dry_run
        && let Some(Rebalance { steps, done: false, .. }) =
            handle.cluster().await?.status.and_then(|status| status.rebalance)
    {
        print_line(format_args!("{}\nthis rebalance is in progress", steps.join("\n")))?;
        return Ok(ExitCode::SUCCESS);
    }
    // Only a new annotation value counts as a new request.
    let now = Timestamp::now();
    let request = if args.dry_run { format!("{REBALANCE_DRY_RUN} {now}") } else { now.to_string() };
    annotate(handle, Some(&request)).await.context("failed to request a rebalance")?;
    let poll = async |cluster: &ChatClusterObject| {
        let response = cluster.status.as_ref().and_then(|status| status.rebalance.clone());
        Ok(match response.filter(|response| response.asked == request) {
            None if cluster.annotations().get(REBALANCE) != Some(&request) => {
                State::Failed("the rebalance request was replaced or cancelled".to_owned())
            }
            None => State::in_progress(NOT_OBSERVED.to_owned()),
            Some(Rebalance { steps, .. }) if steps.is_empty() => {
                State::Done("nothing to do: no move would improve the balance".to_owned())
            }
            Some(Rebalance { steps, .. }) if args.dry_run => State::Done(steps.join("\n")),
            Some(Rebalance { done: true, .. }) => State::Done("the load is balanced".to_owned()),
            Some(Rebalance { steps, .. }) if no_wait => State::Done(format!(
                "{}\nrebalancing; follow the progress with `kubectl chat status --watch`",
                steps.join("\n")
            )),
            Some(Rebalance { steps, .. }) => State::in_progress(steps.join("; ")),
        })
    };
    if args.dry_run { wait_unless_blocked(handle, poll).await } else { wait_unless_stuck(handle, poll).await }
}

/// Sets the rebalance annotation. `None` removes it, which cancels the request.
async fn annotate(handle: &ClusterHandle, request: Option<&str>) -> kube::Result<()> {
    handle.patch_cluster(json!({ "metadata": { "annotations": { REBALANCE: request } } })).await
}

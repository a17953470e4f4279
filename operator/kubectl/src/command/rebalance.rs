//! `kubectl chat rebalance`: starts, previews or cancels a one-time rebalance.

use std::process::ExitCode;

use anyhow::Context;
use crds::ChatClusterObject;
use crds::status::{REBALANCE, REBALANCE_DRY_RUN, Rebalance};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use operator_show::output::say;
use serde_json::json;

use super::status::NOT_SEEN;
use super::waiting::{State, wait_unless_blocked, wait_unless_stuck};
use crate::cli::RebalanceArgs;
use crate::place::Place;

pub(crate) async fn run(place: &Place, args: &RebalanceArgs) -> anyhow::Result<ExitCode> {
    if args.cancel {
        annotate(place, None).await.context("failed to cancel the rebalance")?;
        say(
            "the rebalance stops at the next reconcile; moves in progress will finish, and `balance: automatic` is not affected",
        )?;
        return Ok(ExitCode::SUCCESS);
    }
    // A dry-run request would cancel the running rebalance, so its steps are printed instead.
    if args.dry_run
        && let Some(Rebalance { steps, done: false, .. }) =
            place.cluster().await?.status.and_then(|status| status.rebalance)
    {
        say(format_args!("{}\nthis rebalance is in progress", steps.join("\n")))?;
        return Ok(ExitCode::SUCCESS);
    }
    // Only a new annotation value counts as a new request.
    let now = Timestamp::now();
    let asked = if args.dry_run { format!("{REBALANCE_DRY_RUN} {now}") } else { now.to_string() };
    annotate(place, Some(&asked)).await.context("failed to request a rebalance")?;
    let look = async |cluster: &ChatClusterObject| {
        let answer = cluster.status.as_ref().and_then(|status| status.rebalance.clone());
        Ok(match answer.filter(|answer| answer.asked == asked) {
            None if cluster.annotations().get(REBALANCE) != Some(&asked) => {
                State::GivenUp("the rebalance request was replaced or cancelled".to_owned())
            }
            None => State::GoesOn(NOT_SEEN.to_owned()),
            Some(Rebalance { steps, .. }) if steps.is_empty() => {
                State::Done("nothing to do: no move would improve the balance".to_owned())
            }
            Some(Rebalance { steps, .. }) if args.dry_run => State::Done(steps.join("\n")),
            Some(Rebalance { done: true, .. }) => State::Done("the load is balanced".to_owned()),
            Some(Rebalance { steps, .. }) if args.no_wait => State::Done(format!(
                "{}\nrebalancing; follow the progress with `kubectl chat status --watch`",
                steps.join("\n")
            )),
            Some(Rebalance { steps, .. }) => State::GoesOn(steps.join("; ")),
        })
    };
    if args.dry_run { wait_unless_blocked(place, look).await } else { wait_unless_stuck(place, look).await }
}

/// Sets the rebalance annotation. `None` removes it, which cancels the request.
async fn annotate(place: &Place, asked: Option<&str>) -> kube::Result<()> {
    place.change_cluster(json!({ "metadata": { "annotations": { REBALANCE: asked } } })).await
}

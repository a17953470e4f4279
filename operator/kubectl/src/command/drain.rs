//! `kubectl chat drain`: moves all ranges off a cell, and keeps it empty until that is undone.

use std::process::ExitCode;

use anyhow::Context;
use crds::{ChatCellObject, ChatClusterObject};
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use operator_commands::args::DrainArgs;
use operator_terminal::output::print_line;
use serde_json::json;

use super::status::NOT_OBSERVED;
use super::waiting::{State, refuse_if_paused, wait_unless_stuck};
use crate::cluster_handle::ClusterHandle;

pub(crate) async fn run(handle: &ClusterHandle, args: &DrainArgs) -> anyhow::Result<ExitCode> {
    let name = args.cell.as_str();
    let cell = handle.cell(&args.cell).await?;
    let offline = if args.undo { None } else { Some(true) };
    let patch = Patch::Merge(json!({ "spec": { "offline": offline } }));
    let api = handle.api::<ChatCellObject>();
    api.patch(&cell.name_any(), &PatchParams::default(), &patch).await.context("failed to update spec.offline")?;
    let is_named =
        |cluster: &ChatClusterObject| cluster.spec.offline.as_ref().is_some_and(|all| all.contains(&args.cell));
    if args.undo {
        let also = is_named(&handle.cluster().await?);
        let rest = if also { " once you remove it from spec.offline of the ChatCluster" } else { "" };
        print_line(format_args!("{name} accepts ranges again{rest}"))?;
        return Ok(ExitCode::SUCCESS);
    }
    if args.no_wait {
        return super::waiting::WAITER.accepted(&format!("draining {name}"));
    }
    wait_unless_stuck(handle, async |cluster| {
        // This also applies to a cell that owns nothing yet, because a range may be moving to it.
        refuse_if_paused(cluster)?;
        let now = api.get(&cell.name_any()).await.context("failed to read the ChatCell")?;
        Ok(evaluate(&now, is_named(cluster)))
    })
    .await
}

/// `is_recovery_volume` is true if the cell is listed in `spec.offline` of its `ChatCluster`.
fn evaluate(cell: &ChatCellObject, is_named: bool) -> State {
    let name = &cell.spec.cell;
    if cell.spec.offline != Some(true) && !is_named {
        return State::Failed(format!("another request cancelled the drain of {name}"));
    }
    let status = cell.status.clone().unwrap_or_default();
    match status.ranges {
        // A range may have been sent to the cell since that status. An older operator reports no observed generation.
        _ if status.observed_generation.is_some() && status.observed_generation < cell.metadata.generation => {
            State::in_progress(NOT_OBSERVED.to_owned())
        }
        0 if status.arriving > 0 => State::in_progress(format!("a range is still moving to {name}")),
        // A cell without a leader does not report its ranges.
        0 if status.leader.is_some() => State::Done(format!("{name} is offline and drained")),
        0 => State::in_progress(format!("{name} has no leader")),
        ranges => State::in_progress(format!("ranges left on {name}: {ranges}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::status::tests::cell;

    #[test]
    fn a_cell_is_drained_when_its_leader_reports_no_ranges_unless_the_drain_was_cancelled() {
        let c1 = |offline, leader: Option<&str>, ranges: i32| {
            cell("c1", &json!(offline), &json!({ "replicas": "3/3", "leader": leader, "ranges": ranges }))
        };
        assert!(matches!(evaluate(&c1(true, Some("c1-0"), 0), false), State::Done(_)));
        let status = json!({ "replicas": "3/3", "leader": "c1-0", "ranges": 0, "arriving": 1 });
        assert!(matches!(evaluate(&cell("c1", &json!(true), &status), false), State::InProgress { .. }));
        assert_eq!(evaluate(&c1(true, None, 0), false), State::in_progress("c1 has no leader".into()));
        assert!(matches!(evaluate(&c1(false, Some("c1-0"), 2), true), State::InProgress { .. }));
        assert!(matches!(evaluate(&c1(false, Some("c1-0"), 2), false), State::Failed(_)));
    }

    #[test]
    fn an_empty_cell_is_not_drained_before_the_operator_has_observed_the_request() {
        let status = json!({ "replicas": "3/3", "leader": "c1-0", "ranges": 0, "observedGeneration": 1 });
        let mut c1 = cell("c1", &json!(true), &status);
        c1.metadata.generation = Some(2);
        assert_eq!(evaluate(&c1, false), State::in_progress(NOT_OBSERVED.into()));
        c1.status.as_mut().unwrap().observed_generation = Some(2);
        assert!(matches!(evaluate(&c1, false), State::Done(_)));
    }
}

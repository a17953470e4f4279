//! `kubectl chat move`: moves a range of users to another cell.

use std::process::ExitCode;

use anyhow::Context;
use crds::range_move::{Phase, RangeMoveObject, Spec, State};
use kube::api::PostParams;
use kube::{Resource, ResourceExt};
use operator_commands::args::MoveArgs;
use operator_terminal::output::print_line;

use super::waiting::{self, wait_unless_stuck};
use crate::cluster_handle::ClusterHandle;

pub(crate) async fn run(handle: &ClusterHandle, args: &MoveArgs, state: Option<State>) -> anyhow::Result<ExitCode> {
    let spec = Spec { cluster: handle.name.clone(), range: args.range.to_string(), to: args.to.to_string(), state };
    let mut range_move = RangeMoveObject::new("", spec);
    (range_move.metadata.name, range_move.metadata.generate_name) = (None, Some(format!("{}-", handle.name)));
    // The move is deleted with its cluster, because a later cluster of that name has other cells.
    range_move.metadata.owner_references = handle.cluster().await?.owner_ref(&()).map(|owner| vec![owner]);
    let api = handle.api::<RangeMoveObject>();
    let name =
        api.create(&PostParams::default(), &range_move).await.context("failed to create the RangeMove")?.name_any();
    if args.no_wait || state.is_some() {
        print_line(format_args!(
            "rangemove/{name} created; its status shows the progress. Set spec.state to Go, Hold (pause) or Back (roll back)"
        ))?;
        return Ok(ExitCode::SUCCESS);
    }
    wait_unless_stuck(handle, async |_| {
        let status = api.get(&name).await.context("failed to read the RangeMove")?.status.unwrap_or_default();
        Ok(match status.phase {
            Phase::Done => waiting::State::Done(status.message),
            Phase::Refused | Phase::WentBack => waiting::State::Failed(status.message),
            Phase::Blocked => {
                waiting::State::Failed(format!("{}; rangemove/{name} resumes once this is resolved", status.message))
            }
            Phase::Moving | Phase::Held => {
                waiting::State::in_progress(format!("{} {}", status.progress, status.message))
            }
        })
    })
    .await
}

//! `kubectl chat move`: moves a range of users to another cell.

use std::process::ExitCode;

use anyhow::Context;
use crds::range_move::{Phase, RangeMoveObject, Spec, State};
use kube::api::PostParams;
use kube::{Resource, ResourceExt};
use operator_show::output::say;

use super::waiting::{self, wait_unless_stuck};
use crate::cli::MoveArgs;
use crate::place::Place;

pub(crate) async fn run(place: &Place, args: &MoveArgs) -> anyhow::Result<ExitCode> {
    let state = args.hold.then_some(State::Hold);
    let spec = Spec { cluster: place.name.clone(), range: args.range.to_string(), to: args.to.to_string(), state };
    let mut wanted = RangeMoveObject::new("", spec);
    (wanted.metadata.name, wanted.metadata.generate_name) = (None, Some(format!("{}-", place.name)));
    // The move is deleted with its cluster, because a later cluster of that name has other cells.
    wanted.metadata.owner_references = place.cluster().await?.owner_ref(&()).map(|owner| vec![owner]);
    let api = place.api::<RangeMoveObject>();
    let name = api.create(&PostParams::default(), &wanted).await.context("failed to create the RangeMove")?.name_any();
    if args.no_wait || args.hold {
        say(format_args!(
            "rangemove/{name} created; its status shows the progress. Set spec.state to Go, Hold (pause) or Back (roll back)"
        ))?;
        return Ok(ExitCode::SUCCESS);
    }
    wait_unless_stuck(place, async |_| {
        let status = api.get(&name).await.context("failed to read the RangeMove")?.status.unwrap_or_default();
        Ok(match status.phase {
            Phase::Done => waiting::State::Done(status.message),
            Phase::Refused | Phase::WentBack => waiting::State::GivenUp(status.message),
            Phase::Blocked => {
                waiting::State::GivenUp(format!("{}; rangemove/{name} resumes once this is resolved", status.message))
            }
            Phase::Moving | Phase::Held => waiting::State::GoesOn(format!("{} {}", status.progress, status.message)),
        })
    })
    .await
}

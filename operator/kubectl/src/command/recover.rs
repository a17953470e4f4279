//! `kubectl chat recover`: a cell goes on from one volume, when most others are lost for good.

use std::process::ExitCode;

use anyhow::Context;
use crds::ChatCellObject;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use operator_show::output::say;
use serde_json::json;

use super::waiting::{State, refuse_if_paused, wait};
use crate::cli::RecoverArgs;
use crate::place::Place;

pub(crate) async fn run(place: &Place, args: &RecoverArgs) -> anyhow::Result<ExitCode> {
    refuse_if_paused(&place.cluster().await?)?;
    let cell = place.cell(&args.cell).await?;
    let before = cell.status.as_ref().and_then(|status| status.incarnation).unwrap_or(1);
    let empty: Vec<_> = args.empty.iter().map(ToString::to_string).collect();
    let recovery = json!({
        "incarnation": before + 1,
        "from": args.from,
        "empty": (!empty.is_empty()).then_some(empty),
        "without": (!args.without.is_empty()).then_some(&args.without),
    });
    let patch = Patch::Merge(json!({ "spec": { "recovery": recovery } }));
    let api = place.api::<ChatCellObject>();
    api.patch(&cell.name_any(), &PatchParams::default(), &patch).await.context("failed to change spec.recovery")?;
    if args.no_wait {
        say("the operator goes on; `kubectl chat status --watch` shows how far it is")?;
        return Ok(ExitCode::SUCCESS);
    }
    let name = &args.cell;
    wait(async || {
        let cell = api.get(&cell.name_any()).await.context("failed to read the ChatCell")?;
        let status = cell.status.unwrap_or_default();
        let is_recovered = status.incarnation.is_some_and(|incarnation| incarnation > before);
        Ok(match status.leader {
            Some(leader) if is_recovered => {
                State::Done(format!("{name} goes on, led by {leader}; its other replicas join with new volumes"))
            }
            _ if !is_recovered && cell.spec.recovery.is_none() => {
                let why = status.not_recovered.as_deref().unwrap_or("somebody has taken the wish back");
                State::GivenUp(format!("{name} is not recovered: {why}"))
            }
            _ => State::GoesOn(format!("{name} is being recovered")),
        })
    })
    .await
}

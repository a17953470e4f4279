//! `kubectl chat recover`: restores a cell from one surviving replica.

use std::process::ExitCode;

use operator_commands::args::RecoverArgs;
use serde_json::json;

use super::restore::{follow, pending, read, refuse_unless_reconciled, response, send};
use super::waiting::{State, wait};
use crate::cluster_handle::ClusterHandle;

pub(crate) async fn run(handle: &ClusterHandle, args: &RecoverArgs) -> anyhow::Result<ExitCode> {
    refuse_unless_reconciled(&handle.cluster().await?)?;
    let cell = handle.cell(&args.cell).await?;
    let before = cell.status.as_ref().and_then(|status| status.incarnation).unwrap_or(1);
    let empty: Vec<_> = args.empty.iter().map(ToString::to_string).collect();
    let recovery = json!({
        "incarnation": before + 1,
        "from": args.from,
        "empty": (!empty.is_empty()).then_some(empty),
        "without": (!args.without.is_empty()).then_some(&args.without),
    });
    let sent = send(handle, &cell, json!({ "recovery": recovery, "restore": null })).await?;
    if args.no_wait {
        return super::waiting::WAITER.accepted("recovery requested");
    }
    let name = &args.cell;
    let recovered = |leader: &str| {
        State::Done(format!("{name} is recovered with leader {leader}; its other replicas rejoin with new volumes"))
    };
    wait(async || {
        let cell = read(handle, &sent).await?;
        let status = cell.status.clone().unwrap_or_default();
        let is_recovered = status.incarnation.is_some_and(|incarnation| incarnation > before);
        let leader = status.leader.as_deref().filter(|_| is_recovered);
        if let Some(era) = response(&sent, &cell).and_then(|response| response.era) {
            return Ok(match (follow(handle, era).await?, leader) {
                (State::Done(_), Some(leader)) => recovered(leader),
                (state, _) => state,
            });
        }
        Ok(match leader {
            // A later request has replaced the response.
            Some(leader) => recovered(leader),
            None if !is_recovered && cell.spec.recovery.is_none() => {
                let why = status.not_recovered.as_deref().unwrap_or("the recovery request was withdrawn");
                State::Failed(format!("failed to recover {name}: {why}"))
            }
            None => pending(handle, &sent).await?,
        })
    })
    .await
}

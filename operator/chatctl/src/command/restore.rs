//! `chatctl restore CELL...`: checks a restore request against the running cluster, submits it to `up`, and waits until
//! it is done.

use std::process::ExitCode;
use std::time::Duration;

use cell_types::{CellName, Era};
use operator_commands::restore::{RestoreFlags, check};
use operator_terminal::output::print_line;
use planner::action::Gate;
use planner::restore::{Order, Phase};
use planner::view::{self, RestoreStatus};
use planner::{Action, Verb};
use tokio::time::{Instant, sleep};

use super::waiting::{State, wait_ignoring};
use super::{EXIT_NOT_RUNNING, print_accepted, print_not_running, request, usage_error};
use crate::cli::{DataArgs, RestoreArgs};
use crate::local::cells::LocalCells;
use crate::local::control::Request;
use crate::local::view::View;

/// A refusal is final after this time. It outlasts an election, and a leader that has not yet noticed the loss of its majority.
const REFUSAL_GRACE: Duration = Duration::from_secs(3);

/// The longer limit that applies while replicas are starting, as they are right after their directories were removed.
const REFUSAL_GRACE_WHILE_STARTING: Duration = Duration::from_secs(20);

const CHECK_INTERVAL: Duration = Duration::from_millis(300);

pub(crate) fn run(args: &RestoreArgs) -> anyhow::Result<ExitCode> {
    if args.store.store.is_some() {
        if !args.flags.from.is_empty() {
            return Ok(usage_error("--from cannot be used with --store"));
        }
        return super::runtime()?.block_on(super::restore_cluster::run(args));
    }
    let order = match args.flags.order(&args.cells) {
        Ok(order) => order,
        Err(usage) => return Ok(usage_error(usage)),
    };
    super::runtime()?.block_on(restore(&args.data, &args.flags, order))
}

/// Checks the order against each new observation of the cluster, until it passes.
async fn restore(data: &DataArgs, flags: &RestoreFlags, order: Order) -> anyhow::Result<ExitCode> {
    let began = Instant::now();
    let mut retry_until = began + REFUSAL_GRACE;
    let checked = loop {
        let Some((view, cells)) = super::observe(data).await?.zip(LocalCells::open(&data.data)?) else {
            print_not_running(data);
            return Ok(ExitCode::from(EXIT_NOT_RUNNING));
        };
        if is_starting(&view) {
            retry_until = (Instant::now() + REFUSAL_GRACE).min(began + REFUSAL_GRACE_WHILE_STARTING);
        }
        match check(&cells, &view.desired, &view.observed, &order).await {
            Ok(accepted) => break accepted,
            Err(refusal) if Instant::now() >= retry_until => return Err(refusal.into()),
            Err(_) => sleep(CHECK_INTERVAL).await,
        }
    };
    if flags.dry_run {
        print_line(&checked.report)?;
        return Ok(ExitCode::SUCCESS);
    }
    let era = checked.record.era;
    if request::submit(data, &Request::Restore { order, era }, "").await?.is_none() {
        return Ok(ExitCode::from(EXIT_NOT_RUNNING));
    }
    if flags.no_wait {
        return print_accepted();
    }
    let stored = super::existing(data)?.and_then(|(_, cluster)| cluster.restore);
    let era = stored.map_or(era, |record| record.era);
    let cells: Vec<CellName> = checked.record.order.cells.into_keys().collect();
    let is_being_resolved = |_: &View, action: &Action| match &action.verb {
        Verb::Blocked { gate: Gate::RestoreFailed, .. } => true,
        Verb::Blocked { object, .. } => object.cell().is_some_and(|cell| cells.contains(&cell)),
        _ => false,
    };
    wait_ignoring(data, is_being_resolved, |view, _| state(view, era)).await
}

/// Whether a replica does not respond yet, or is still running although its directory was removed.
fn is_starting(view: &View) -> bool {
    let mut slots = view.observed.cells.values().flat_map(|cell| cell.slots.values());
    view.observed.cells.is_empty() || slots.any(|slot| slot.status.is_none() || !slot.volume_exists)
}

fn state(view: &View, era: Era) -> State {
    let record = view.observed.restore.as_ref().filter(|record| record.era == era);
    let Some((record, status)) = record.zip(view::restore(&view.observed)) else {
        return State::Failed("another restore has replaced this one; see `chatctl status`".to_owned());
    };
    match record.phase {
        Phase::Done => State::Done(outcome(&status, record.message.clone())),
        Phase::Failed => State::Failed(format!("the restore failed: {}", status.message)),
        _ => State::InProgress { line: format!("{}: {}", status.phase, status.message), milestone: status.phase },
    }
}

fn outcome(status: &RestoreStatus, warning: Option<String>) -> String {
    let cells = status.restored_until.iter().map(|(cell, until)| match until {
        Some(until) => format!("restored {cell} until {until}"),
        None => format!("restored {cell} without data"),
    });
    let empty = status.empty_ranges.iter().map(|range| format!("{range} had no copy and has started empty"));
    cells
        .chain(empty)
        .chain(warning)
        .chain([format!("the restore is done (era {})", status.era)])
        .collect::<Vec<_>>()
        .join("\n")
}

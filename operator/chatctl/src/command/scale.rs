//! `chatctl scale`: changes the number of cells.

use std::process::ExitCode;

use operator_commands::args::ScaleArgs;
use operator_terminal::amount::counted;
use planner::Action;

use super::waiting::{State, converged, wait};
use super::{EXIT_NOT_RUNNING, print_accepted, request};
use crate::cli::DataArgs;
use crate::local::control::Request;
use crate::local::view::View;

pub(crate) fn run(args: &ScaleArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(scale(args, data))
}

async fn scale(args: &ScaleArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    let hint = format!("; run `chatctl up --cells {}` to start the cluster with that many cells", args.cells);
    if request::submit(data, &Request::Scale { cells: args.cells }, &hint).await?.is_none() {
        return Ok(ExitCode::from(EXIT_NOT_RUNNING));
    }
    if args.no_wait {
        return print_accepted();
    }
    let evaluate = |view: &View, actions: &[Action]| match view.desired.cells() {
        cells if cells == args.cells => converged(view, actions),
        cells => State::Failed(format!("another request scaled the cluster to {}", counted(cells, "cell"))),
    };
    wait(data, evaluate).await
}

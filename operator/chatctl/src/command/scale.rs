//! `chatctl scale`: changes the number of cells.

use std::process::ExitCode;

use operator_plan::Action;
use operator_show::amount::counted;

use super::waiting::{State, converged, wait};
use super::{EXIT_NOTHING_RUNS, asking, goes_on};
use crate::cli::ScaleArgs;
use crate::local::control::Request;
use crate::local::view::View;

pub(crate) fn run(args: &ScaleArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(scale(args))
}

async fn scale(args: &ScaleArgs) -> anyhow::Result<ExitCode> {
    let instead = format!("; run `chatctl up --cells {}` to start the cluster with that many cells", args.cells);
    if asking::ask(&args.data, &Request::Scale { cells: args.cells }, &instead).await?.is_none() {
        return Ok(ExitCode::from(EXIT_NOTHING_RUNS));
    }
    if args.no_wait {
        return goes_on();
    }
    let judge = |view: &View, actions: &[Action]| match view.desired.cells() {
        cells if cells == args.cells => converged(view, actions),
        cells => State::GivenUp(format!("another request scaled the cluster to {}", counted(cells, "cell"))),
    };
    wait(&args.data, judge).await
}

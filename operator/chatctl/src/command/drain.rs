//! `chatctl drain`: a cell gives its ranges away and then does nothing, until that is undone.

use std::process::ExitCode;

use operator_plan::Action;

use super::waiting::{State, converged, wait};
use super::{EXIT_NOTHING_RUNS, asking, goes_on};
use crate::cli::DrainArgs;
use crate::local::control::Request;
use crate::local::view::View;

pub(crate) fn run(args: &DrainArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(drain(args))
}

async fn drain(args: &DrainArgs) -> anyhow::Result<ExitCode> {
    let cell = args.cell.clone();
    let request = if args.undo { Request::Undrain { cell } } else { Request::Drain { cell } };
    if asking::ask(&args.data, &request, "").await?.is_none() {
        return Ok(ExitCode::from(EXIT_NOTHING_RUNS));
    }
    if args.no_wait {
        return goes_on();
    }
    let judge = |view: &View, actions: &[Action]| match converged(view, actions) {
        state if !view.observed.cells.contains_key(&args.cell) => {
            let ended = format!("{} was one too many, and has ended for good", args.cell);
            match state {
                _ if args.undo => State::GivenUp(format!("{ended}; `chatctl scale` makes a new cell")),
                State::Done(cells) => State::Done(format!("{ended}; {cells}")),
                state => state,
            }
        }
        _ if view.desired.offline.contains(&args.cell) == args.undo => {
            State::GivenUp(format!("somebody has asked for something else of {} meanwhile", args.cell))
        }
        State::Done(cells) if !args.undo => State::Done(format!("{} is offline and may stay so; {cells}", args.cell)),
        state => state,
    };
    wait(&args.data, judge).await
}

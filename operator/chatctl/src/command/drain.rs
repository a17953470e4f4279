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
    wait(&args.data, |view, actions| judge(args, view, actions)).await
}

fn judge(args: &DrainArgs, view: &View, actions: &[Action]) -> State {
    match converged(view, actions) {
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
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Data;
    use crate::local::example::cell;

    fn judged(name: &str, undo: bool, view: &View) -> State {
        judge(&DrainArgs { cell: cell(name), undo, no_wait: false, data: Data { data: "".into() } }, view, &[])
    }

    #[test]
    fn a_cell_that_has_ended_meanwhile_is_drained_and_cannot_be_brought_back() {
        let ended = "c1 was one too many, and has ended for good";
        assert_eq!(judged("c1", false, &View::example()), State::Done(format!("{ended}; 1 cell: c0 owns 1 range")));
        assert!(matches!(judged("c1", true, &View::example()), State::GivenUp(why) if why.starts_with(ended)));
    }

    #[test]
    fn a_wish_that_somebody_has_turned_round_is_given_up() {
        let mut view = View::example();
        assert!(matches!((judged("c0", false, &view), judged("c0", true, &view)), (State::GivenUp(_), State::Done(_))));
        view.desired.offline.insert(cell("c0"));
        assert!(matches!(judged("c0", true, &view), State::GivenUp(_)));
    }
}

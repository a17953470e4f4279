//! `chatctl drain`: moves all ranges off a cell, and keeps it empty until that is undone.

use std::process::ExitCode;

use cell_types::{CellName, MovePhase};
use operator_plan::{Action, Verb};

use super::waiting::{State, converged, in_words, wait_despite};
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
    // Undoing a drain does not depend on any other cell.
    let is_elsewhere = |view: &View, action: &Action| args.undo || is_elsewhere(action, &args.cell, view);
    wait_despite(&args.data, is_elsewhere, |view, actions| judge(args, view, actions)).await
}

/// Whether the action is a block at another cell that does not stop this drain: the cell is empty, or is moving ranges
/// elsewhere.
fn is_elsewhere(action: &Action, cell: &CellName, view: &View) -> bool {
    let Verb::Blocked { object, .. } = &action.verb else { return false };
    let Some(other) = object.cell().filter(|other| other != cell) else { return false };
    let leader = view.observed.cells.get(cell).and_then(|seen| seen.leader());
    is_empty(cell, view) || leader.is_some_and(|(_, status)| status.moves.iter().any(|one| one.to != other))
}

/// Whether the cell owns no range and is not the target of a move. A move's source knows of it first.
fn is_empty(cell: &CellName, view: &View) -> bool {
    let leader = view.observed.cells.get(cell).and_then(|seen| seen.serving_leader());
    let is_target =
        view.moves().any(|(_, of)| of.to == *cell && matches!(of.phase, MovePhase::Copying | MovePhase::HandingOver));
    !is_target
        && leader.is_some_and(|(_, status)| {
            status.ranges.is_empty() && status.moves.is_empty() && status.receives.is_empty()
        })
}

fn judge(args: &DrainArgs, view: &View, actions: &[Action]) -> State {
    match converged(view, actions) {
        state if !view.observed.cells.contains_key(&args.cell) => {
            let ended = format!("{} was decommissioned by a scale-down", args.cell);
            match state {
                _ if args.undo => State::GivenUp(format!("{ended}; use `chatctl scale` to add a new cell")),
                State::Done(cells) => State::Done(format!("{ended}; {cells}")),
                state => state,
            }
        }
        _ if view.desired.offline.contains(&args.cell) == args.undo => {
            State::GivenUp(format!("another request changed the drain state of {}", args.cell))
        }
        State::Done(cells) if !args.undo => State::Done(format!("{} is offline and drained; {cells}", args.cell)),
        // The planner would wait indefinitely for the unhealthy cell.
        State::GoesOn { .. } if (args.undo || is_empty(&args.cell, view)) && is_any_in_trouble(view, actions) => {
            let done = if args.undo { "accepts ranges again" } else { "is offline and drained" };
            State::Done(format!(
                "{} {done}; {}. The cluster is unhealthy: see `chatctl status`",
                args.cell,
                in_words(view)
            ))
        }
        state => state,
    }
}

fn is_any_in_trouble(view: &View, actions: &[Action]) -> bool {
    view.observed.cells.keys().any(|cell| !view.observed.serves(cell))
        || actions.iter().any(|action| matches!(action.verb, Verb::Blocked { .. }))
}

#[cfg(test)]
mod tests {
    use operator_plan::Object;
    use operator_plan::action::Gate;

    use super::*;
    use crate::cli::Data;
    use crate::local::example::{cell, observed, status, under_way};

    fn judged(name: &str, undo: bool, view: &View) -> State {
        judge(&DrainArgs { cell: cell(name), undo, no_wait: false, data: Data { data: "".into() } }, view, &[])
    }

    #[test]
    fn a_cell_that_has_ended_meanwhile_is_drained_and_cannot_be_brought_back() {
        let ended = "c1 was decommissioned by a scale-down";
        assert_eq!(judged("c1", false, &View::example()), State::Done(format!("{ended}; 1 cell: c0 owns 1 range")));
        assert!(matches!(judged("c1", true, &View::example()), State::GivenUp(why) if why.starts_with(ended)));
    }

    #[test]
    fn a_cell_is_drained_though_another_is_down_unless_that_is_why_nothing_moves() {
        let ends = |owner: &str| {
            let owns = |name| -> &[&str] { if name == owner { &["0-10"] } else { &[] } };
            let mut view = View::example();
            view.observed = observed(&["c0", "c1", "c2"].map(|name| (name, owns(name))));
            view.desired.offline.insert(cell("c1"));
            status(&mut view.observed, "c2").serving = false;
            let (object, clears) = (Object::Cell(cell("c2")), String::new());
            let blocked = Action { verb: Verb::Blocked { gate: Gate::QuorumLost, object, clears }, why: String::new() };
            let args = DrainArgs { cell: cell("c1"), undo: false, no_wait: false, data: Data { data: "".into() } };
            (is_elsewhere(&blocked, &args.cell, &view), judge(&args, &view, &[blocked]))
        };
        assert!(matches!(ends("c0"), (true, State::Done(said)) if said.contains("The cluster is unhealthy")));
        assert!(matches!(ends("c1"), (false, State::GoesOn { .. })));
    }

    #[test]
    fn a_source_that_is_down_in_mid_move_holds_up_the_drain_of_its_target_and_not_the_undoing() {
        let mut view = View::example();
        view.observed = observed(&[("c0", &["0-10"]), ("c1", &[])]);
        status(&mut view.observed, "c0").serving = false;
        status(&mut view.observed, "c0").moves = vec![under_way("0-10", "c1", MovePhase::Copying, 0)];
        assert!(matches!(judged("c1", true, &view), State::Done(said) if said.starts_with("c1 accepts ranges again")));
        view.desired.offline.insert(cell("c1"));
        assert!(matches!(judged("c1", false, &view), State::GoesOn { .. }));
    }

    #[test]
    fn a_wish_that_somebody_has_turned_round_is_given_up() {
        let mut view = View::example();
        assert!(matches!((judged("c0", false, &view), judged("c0", true, &view)), (State::GivenUp(_), State::Done(_))));
        view.desired.offline.insert(cell("c0"));
        assert!(matches!(judged("c0", true, &view), State::GivenUp(_)));
    }
}

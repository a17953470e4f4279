//! `chatctl drain`: moves all ranges off a cell, and keeps it empty until that is undone.

use std::process::ExitCode;

use cell_types::{CellName, MovePhase};
use operator_commands::args::DrainArgs;
use planner::{Action, Verb};

use super::waiting::{State, converged, summarize, wait_ignoring};
use super::{EXIT_NOT_RUNNING, print_accepted, request};
use crate::cli::DataArgs;
use crate::local::control::Request;
use crate::local::view::View;

pub(crate) fn run(args: &DrainArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(drain(args, data))
}

async fn drain(args: &DrainArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    let cell = args.cell.clone();
    let request = if args.undo { Request::Undrain { cell } } else { Request::Drain { cell } };
    if request::submit(data, &request, "").await?.is_none() {
        return Ok(ExitCode::from(EXIT_NOT_RUNNING));
    }
    if args.no_wait {
        return print_accepted();
    }
    // Undoing a drain does not depend on any other cell.
    let is_unrelated_block = |view: &View, action: &Action| args.undo || is_unrelated_block(action, &args.cell, view);
    wait_ignoring(data, is_unrelated_block, |view, actions| evaluate(args, view, actions)).await
}

/// Whether the action is a block at another cell that does not stop this drain: the cell is empty, or is moving ranges
/// elsewhere.
fn is_unrelated_block(action: &Action, cell: &CellName, view: &View) -> bool {
    let Verb::Blocked { object, .. } = &action.verb else { return false };
    let Some(other) = object.cell().filter(|other| other != cell) else { return false };
    let leader = view.observed.cells.get(cell).and_then(|observed_cell| observed_cell.leader());
    is_empty(cell, view)
        || leader.is_some_and(|(_, status)| status.moves.iter().any(|move_status| move_status.to != other))
}

/// Whether the cell owns no range and is not the target of a move. A move's source knows of it first.
fn is_empty(cell: &CellName, view: &View) -> bool {
    let leader = view.observed.cells.get(cell).and_then(|observed_cell| observed_cell.serving_leader());
    let is_target = view.moves().any(|(_, move_status)| {
        move_status.to == *cell && matches!(move_status.phase, MovePhase::Copying | MovePhase::HandingOver)
    });
    !is_target
        && leader.is_some_and(|(_, status)| {
            status.ranges.is_empty() && status.moves.is_empty() && status.incoming.is_empty()
        })
}

fn evaluate(args: &DrainArgs, view: &View, actions: &[Action]) -> State {
    match converged(view, actions) {
        state if !view.observed.cells.contains_key(&args.cell) => {
            let decommissioned = format!("{} was decommissioned by a scale-down", args.cell);
            match state {
                _ if args.undo => State::Failed(format!("{decommissioned}; use `chatctl scale` to add a new cell")),
                State::Done(cells) => State::Done(format!("{decommissioned}; {cells}")),
                state => state,
            }
        }
        _ if view.desired.offline.contains(&args.cell) == args.undo => {
            State::Failed(format!("another request changed the drain state of {}", args.cell))
        }
        State::Done(cells) if !args.undo => State::Done(format!("{} is offline and drained; {cells}", args.cell)),
        // The planner would wait indefinitely for the unhealthy cell.
        State::InProgress { .. } if (args.undo || is_empty(&args.cell, view)) && is_any_unhealthy(view, actions) => {
            let done = if args.undo { "accepts ranges again" } else { "is offline and drained" };
            State::Done(format!(
                "{} {done}; {}. The cluster is unhealthy: see `chatctl status`",
                args.cell,
                summarize(view)
            ))
        }
        state => state,
    }
}

fn is_any_unhealthy(view: &View, actions: &[Action]) -> bool {
    view.observed.cells.keys().any(|cell| !view.observed.serves(cell))
        || actions.iter().any(|action| matches!(action.verb, Verb::Blocked { .. }))
}

#[cfg(test)]
mod tests {
    use planner::Object;
    use planner::action::Gate;

    use super::*;
    use crate::local::example::{cell, in_flight, observed, status};

    fn evaluated(name: &str, undo: bool, view: &View) -> State {
        evaluate(&DrainArgs { cell: cell(name), undo, no_wait: false }, view, &[])
    }

    #[test]
    fn a_cell_decommissioned_meanwhile_counts_as_drained_and_cannot_be_undrained() {
        let decommissioned = "c1 was decommissioned by a scale-down";
        assert_eq!(
            evaluated("c1", false, &View::example()),
            State::Done(format!("{decommissioned}; 1 cell: c0 owns 1 range"))
        );
        assert!(
            matches!(evaluated("c1", true, &View::example()), State::Failed(why) if why.starts_with(decommissioned))
        );
    }

    #[test]
    fn a_drain_ignores_another_cells_outage_unless_it_blocks_the_moves() {
        let outcome = |owner: &str| {
            let owns = |name| -> &[&str] { if name == owner { &["0-10"] } else { &[] } };
            let mut view = View::example();
            view.observed = observed(&["c0", "c1", "c2"].map(|name| (name, owns(name))));
            view.desired.offline.insert(cell("c1"));
            status(&mut view.observed, "c2").serving = false;
            let (object, clears) = (Object::Cell(cell("c2")), String::new());
            let blocked =
                Action { verb: Verb::Blocked { gate: Gate::QuorumLost, object, remedy: clears }, why: String::new() };
            let args = DrainArgs { cell: cell("c1"), undo: false, no_wait: false };
            (is_unrelated_block(&blocked, &args.cell, &view), evaluate(&args, &view, &[blocked]))
        };
        assert!(matches!(outcome("c0"), (true, State::Done(message)) if message.contains("The cluster is unhealthy")));
        assert!(matches!(outcome("c1"), (false, State::InProgress { .. })));
    }

    #[test]
    fn a_source_that_fails_mid_move_delays_the_drain_of_its_target_but_not_the_undo() {
        let mut view = View::example();
        view.observed = observed(&[("c0", &["0-10"]), ("c1", &[])]);
        status(&mut view.observed, "c0").serving = false;
        status(&mut view.observed, "c0").moves = vec![in_flight("0-10", "c1", MovePhase::Copying, 0)];
        assert!(
            matches!(evaluated("c1", true, &view), State::Done(message) if message.starts_with("c1 accepts ranges again"))
        );
        view.desired.offline.insert(cell("c1"));
        assert!(matches!(evaluated("c1", false, &view), State::InProgress { .. }));
    }

    #[test]
    fn a_drain_that_another_request_reversed_fails() {
        let mut view = View::example();
        assert!(matches!(
            (evaluated("c0", false, &view), evaluated("c0", true, &view)),
            (State::Failed(_), State::Done(_))
        ));
        view.desired.offline.insert(cell("c0"));
        assert!(matches!(evaluated("c0", true, &view), State::Failed(_)));
    }
}

//! `chatctl move`: moves a range of users to another cell, without downtime.

use std::process::ExitCode;

use operator_commands::args::MoveArgs;
use operator_terminal::amount::{bar, percent};
use operator_terminal::output::print_line;
use planner::manual_moves::{RequestedMove, keeps_ranges, owners};
use planner::{Action, Desired, Observed, Policy, Verb};

use super::waiting::{State, blocked_message, wait_ignoring};
use super::{EXIT_NOT_RUNNING, print_accepted, request};
use crate::cli::DataArgs;
use crate::local::control::Request;
use crate::local::move_list::MoveList;
use crate::local::view::View;
use crate::show::moves;

pub(crate) fn run(args: &MoveArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(move_range(args, data))
}

async fn move_range(args: &MoveArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    let wanted = RequestedMove { range: args.range, to: args.to.clone() };
    let request = Request::Move { range: args.range, to: args.to.clone() };
    // Observes before submitting the request, because a small range moves within moments.
    let before = super::observe(data).await?;
    if request::submit(data, &request, "").await?.is_none() {
        return Ok(ExitCode::from(EXIT_NOT_RUNNING));
    }
    for cell in before.iter().flat_map(|view| wanted.refilled(&view.desired, &view.observed)) {
        print_line(format_args!(
            "this move leaves {cell} empty, and empty cells are refilled automatically, even with `balance: manual`; \
             use `chatctl drain {cell}` to keep it empty"
        ))?;
    }
    if args.no_wait {
        return print_accepted();
    }
    let evaluate = |view: &View| match evaluate(&wanted, &view.cluster.moves, (&view.desired, &view.observed)) {
        State::Done(done) if view.desired.balance == Policy::Automatic => {
            State::Done(format!("{done}; automatic rebalancing may move it again unless `balance` is `manual`"))
        }
        State::Done(done) if view.cluster.rebalancing => {
            State::Done(format!("{done}; the rebalance in progress may move it again"))
        }
        state => state,
    };
    // The earlier observation is unusable if a source had no leader to report its ranges.
    let before = before.filter(|view| owners(&view.observed, wanted.range).is_some());
    let is_unrelated_block =
        |now: &View, action: &Action| is_unrelated_block(action, &wanted, &before.as_ref().unwrap_or(now).observed);
    wait_ignoring(data, is_unrelated_block, |view, _| evaluate(view)).await
}

/// Whether the action is a block at a cell that is neither a source nor the target of the move.
fn is_unrelated_block(action: &Action, wanted: &RequestedMove, observed: &Observed) -> bool {
    let (Verb::Blocked { object, .. }, Some(owners)) = (&action.verb, owners(observed, wanted.range)) else {
        return false;
    };
    object.cell().is_some_and(|cell| cell != wanted.to && owners.iter().all(|owner| owner.to != cell))
}

/// Evaluates the move's progress. `moves` must have been read before the cells were observed.
fn evaluate(wanted: &RequestedMove, moves: &MoveList, (desired, observed): (&Desired, &Observed)) -> State {
    let RequestedMove { range, to } = wanted;
    let next = wanted.next(observed);
    let Some(first) = next.first().filter(|_| !moves.is_completed(wanted)) else {
        return State::Done(format!("{range} is in {to}"));
    };
    if matches!(first.verb, Verb::Blocked { .. }) {
        return State::Failed(blocked_message(first));
    }
    if !moves.wanted().iter().any(|queued| queued.to == *to && queued.range.overlaps(*range)) {
        let why = match keeps_ranges(desired, observed, to) {
            true => "a later request moves part of it to another cell".to_owned(),
            false => format!("{to} is being drained"),
        };
        return State::Failed(format!("failed to move all of {range} to {to}: {why}; see `chatctl status`"));
    }
    let active = observed.cells.iter().find_map(|(from, observation)| {
        let moves = &observation.leader()?.1.moves;
        moves
            .iter()
            .find(|active| active.range.overlaps(*range) && active.to == *to)
            .map(|active| moves::describe(from, active))
    });
    let active = active.filter(|_| wanted.can_arrive(observed));
    let (permille, what) = (wanted.permille(observed), active.unwrap_or_else(|| first.to_string()));
    State::InProgress {
        line: format!("{} {} {what}", bar(permille), percent(permille)),
        milestone: format!("{} {what}", permille / 100),
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Epoch, MovePhase};
    use planner::action::{Gate, Object};

    use super::*;
    use crate::local::example::{cell, in_flight, observed, range, status};

    const ALL: &str = "0-10000000000000000";

    /// Evaluates with two desired cells.
    fn evaluate(wanted: &RequestedMove, moves: &MoveList, observation: &Observed) -> State {
        evaluate_for(2, wanted, moves, observation)
    }

    fn evaluate_for(cells: u32, wanted: &RequestedMove, moves: &MoveList, observation: &Observed) -> State {
        let spec = crds::chat_cluster::Spec { cells: Some(cells), ..Default::default() };
        super::evaluate(wanted, moves, (&spec.over(&View::example().desired).unwrap(), observation))
    }

    #[test]
    fn a_move_is_followed_from_the_first_split_to_the_new_owner() {
        let wanted = RequestedMove { range: range(ALL), to: cell("c1") };
        let mut moves = MoveList::default();
        moves.add(wanted.clone()).unwrap();
        let mut observation = observed(&[("c0", &[ALL]), ("c1", &[])]);
        status(&mut observation, "c0").moves = vec![in_flight(ALL, "c1", MovePhase::Copying, 420)];
        let State::InProgress { line, milestone } = evaluate(&wanted, &moves, &observation) else {
            panic!("it goes on")
        };
        assert_eq!(line, format!("[####......] 42 % c0 to c1: copying {}", range(ALL)));
        assert!(milestone.starts_with("4 c0 to c1"));
        status(&mut observation, "c1").ranges = vec![(range(ALL), Epoch::new(2))];
        let done = State::Done(format!("{} is in c1", range(ALL)));
        assert_eq!(evaluate(&wanted, &MoveList::default(), &observation), done);
        status(&mut observation, "c1").ranges.clear();
        moves.complete(&wanted);
        assert_eq!(evaluate(&wanted, &moves, &observation), done, "it was there, and has gone on since");
    }

    #[test]
    fn only_a_block_at_another_cell_is_unrelated_to_the_move() {
        let wanted = RequestedMove { range: range("0-10"), to: cell("c1") };
        let observation = observed(&[("c0", &[ALL]), ("c1", &[]), ("c2", &[])]);
        let is_unrelated = |object| {
            let verb = Verb::Blocked { gate: Gate::QuorumLost, object, remedy: String::new() };
            is_unrelated_block(&Action { verb, why: String::new() }, &wanted, &observation)
        };
        assert_eq!(["c0", "c1", "c2"].map(cell).map(Object::Cell).map(is_unrelated), [false, false, true]);
        let replicas = ["c1-0", "c2-1"].map(|name| Object::Replica(name.parse().unwrap()));
        assert_eq!(replicas.map(is_unrelated), [false, true]);
        assert!(!is_unrelated(Object::Range(range("20-30"))));
    }

    #[test]
    fn a_move_that_is_no_longer_queued_fails() {
        let wanted = RequestedMove { range: range("0-10"), to: cell("c1") };
        let observation = observed(&[("c0", &[ALL]), ("c1", &[])]);
        let mut moves = MoveList::default();
        moves.add(wanted.clone()).unwrap();
        moves.add(RequestedMove { range: range("0-10"), to: cell("c2") }).unwrap();
        for (cells, words) in [(2, "a later request"), (1, "c1 is being drained")] {
            assert!(
                matches!(evaluate_for(cells, &wanted, &moves, &observation), State::Failed(why) if why.contains(words))
            );
        }
    }

    #[test]
    fn an_aborted_copy_is_not_shown_as_complete() {
        let (wanted, mut moves) = (RequestedMove { range: range(ALL), to: cell("c0") }, MoveList::default());
        moves.add(wanted.clone()).unwrap();
        let mut observation = observed(&[("c0", &[ALL]), ("c1", &[])]);
        status(&mut observation, "c0").moves = vec![in_flight(ALL, "c1", MovePhase::Copying, 150)];
        let State::InProgress { line, .. } = evaluate(&wanted, &moves, &observation) else { panic!("it goes on") };
        assert!(line.contains("% abort the move of "), "{line}");
    }

    #[test]
    fn a_copy_to_a_cell_that_is_down_is_shown_as_waiting_for_it() {
        let wanted = RequestedMove { range: range(ALL), to: cell("c1") };
        let mut moves = MoveList::default();
        moves.add(wanted.clone()).unwrap();
        let mut observation = observed(&[("c0", &[ALL]), ("c1", &[])]);
        status(&mut observation, "c0").moves = vec![in_flight(ALL, "c1", MovePhase::Copying, 0)];
        status(&mut observation, "c1").serving = false;
        let State::InProgress { line, .. } = evaluate(&wanted, &moves, &observation) else { panic!("it goes on") };
        assert!(line.contains("wait for c1: the target cell has no serving leader"), "{line}");
    }
}

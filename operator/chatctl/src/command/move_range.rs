//! `chatctl move`: moves a range of users to another cell, without downtime.

use std::process::ExitCode;

use operator_plan::asked::{WantedMove, keeps_ranges, owners};
use operator_plan::{Action, Desired, Observed, Policy, Verb};
use operator_show::amount::{bar, percent};
use operator_show::output::say;

use super::waiting::{State, stuck, wait_despite};
use super::{EXIT_NOTHING_RUNS, asking, goes_on};
use crate::cli::MoveArgs;
use crate::local::control::Request;
use crate::local::move_list::MoveList;
use crate::local::view::View;
use crate::show::moves;

pub(crate) fn run(args: &MoveArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(move_range(args))
}

async fn move_range(args: &MoveArgs) -> anyhow::Result<ExitCode> {
    let wanted = WantedMove { range: args.range, to: args.to.clone() };
    let request = Request::Move { range: args.range, to: args.to.clone() };
    // Observes before submitting the request, because a small range moves within moments.
    let before = super::look(&args.data).await?;
    if asking::ask(&args.data, &request, "").await?.is_none() {
        return Ok(ExitCode::from(EXIT_NOTHING_RUNS));
    }
    for cell in before.iter().flat_map(|view| wanted.refilled(&view.desired, &view.observed)) {
        say(format_args!(
            "this move leaves {cell} empty, and empty cells are refilled automatically, even with `balance: manual`; \
             use `chatctl drain {cell}` to keep it empty"
        ))?;
    }
    if args.no_wait {
        return goes_on();
    }
    let judge = |view: &View| match judge(&wanted, &view.cluster.moves, (&view.desired, &view.observed)) {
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
    let is_elsewhere =
        |now: &View, action: &Action| is_elsewhere(action, &wanted, &before.as_ref().unwrap_or(now).observed);
    wait_despite(&args.data, is_elsewhere, |view, _| judge(view)).await
}

/// Whether the action is a block at a cell that is neither a source nor the target of the move.
fn is_elsewhere(action: &Action, wanted: &WantedMove, observed: &Observed) -> bool {
    let (Verb::Blocked { object, .. }, Some(owners)) = (&action.verb, owners(observed, wanted.range)) else {
        return false;
    };
    object.cell().is_some_and(|cell| cell != wanted.to && owners.iter().all(|owner| owner.to != cell))
}

/// Evaluates the move's progress. `moves` must have been read before the cells were observed.
fn judge(wanted: &WantedMove, moves: &MoveList, (desired, observed): (&Desired, &Observed)) -> State {
    let WantedMove { range, to } = wanted;
    let next = wanted.next(observed);
    let Some(first) = next.first().filter(|_| !moves.has_arrived(wanted)) else {
        return State::Done(format!("{range} is in {to}"));
    };
    if matches!(first.verb, Verb::Blocked { .. }) {
        return State::GivenUp(stuck(first));
    }
    if !moves.wanted().iter().any(|move_on| move_on.to == *to && move_on.range.overlaps(*range)) {
        let why = match keeps_ranges(desired, observed, to) {
            true => "a later request moves part of it to another cell".to_owned(),
            false => format!("{to} is being drained"),
        };
        return State::GivenUp(format!("failed to move all of {range} to {to}: {why}; see `chatctl status`"));
    }
    let under_way = observed.cells.iter().find_map(|(from, seen)| {
        let moves = &seen.leader()?.1.moves;
        moves
            .iter()
            .find(|under_way| under_way.range.overlaps(*range) && under_way.to == *to)
            .map(|under_way| moves::in_words(from, under_way))
    });
    let under_way = under_way.filter(|_| wanted.can_arrive(observed));
    let (permille, what) = (wanted.permille(observed), under_way.unwrap_or_else(|| first.to_string()));
    State::GoesOn {
        line: format!("{} {} {what}", bar(permille), percent(permille)),
        milestone: format!("{} {what}", permille / 100),
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Epoch, MovePhase};
    use operator_plan::action::{Gate, Object};

    use super::*;
    use crate::local::example::{cell, observed, range, status, under_way};

    const ALL: &str = "0-10000000000000000";

    /// Evaluates with two desired cells.
    fn judge(wanted: &WantedMove, moves: &MoveList, seen: &Observed) -> State {
        judge_for(2, wanted, moves, seen)
    }

    fn judge_for(cells: u32, wanted: &WantedMove, moves: &MoveList, seen: &Observed) -> State {
        let spec = crds::chat_cluster::Spec { cells: Some(cells), ..Default::default() };
        super::judge(wanted, moves, (&spec.over(&View::example().desired).unwrap(), seen))
    }

    #[test]
    fn a_move_is_followed_from_the_first_split_to_the_new_owner() {
        let wanted = WantedMove { range: range(ALL), to: cell("c1") };
        let mut moves = MoveList::default();
        moves.add(wanted.clone()).unwrap();
        let mut seen = observed(&[("c0", &[ALL]), ("c1", &[])]);
        status(&mut seen, "c0").moves = vec![under_way(ALL, "c1", MovePhase::Copying, 420)];
        let State::GoesOn { line, milestone } = judge(&wanted, &moves, &seen) else { panic!("it goes on") };
        assert_eq!(line, format!("[####......] 42 % c0 to c1: copying {}", range(ALL)));
        assert!(milestone.starts_with("4 c0 to c1"));
        status(&mut seen, "c1").ranges = vec![(range(ALL), Epoch::new(2))];
        let done = State::Done(format!("{} is in c1", range(ALL)));
        assert_eq!(judge(&wanted, &MoveList::default(), &seen), done);
        status(&mut seen, "c1").ranges.clear();
        moves.arrive(&wanted);
        assert_eq!(judge(&wanted, &moves, &seen), done, "it was there, and has gone on since");
    }

    #[test]
    fn only_a_block_at_another_cell_is_none_of_the_move() {
        let wanted = WantedMove { range: range("0-10"), to: cell("c1") };
        let seen = observed(&[("c0", &[ALL]), ("c1", &[]), ("c2", &[])]);
        let is_elsewhere = |object| {
            let verb = Verb::Blocked { gate: Gate::QuorumLost, object, clears: String::new() };
            is_elsewhere(&Action { verb, why: String::new() }, &wanted, &seen)
        };
        assert_eq!(["c0", "c1", "c2"].map(cell).map(Object::Cell).map(is_elsewhere), [false, false, true]);
        let replicas = ["c1-0", "c2-1"].map(|name| Object::Replica(name.parse().unwrap()));
        assert_eq!(replicas.map(is_elsewhere), [false, true]);
        assert!(!is_elsewhere(Object::Range(range("20-30"))));
    }

    #[test]
    fn a_move_that_nobody_works_on_any_more_is_given_up() {
        let wanted = WantedMove { range: range("0-10"), to: cell("c1") };
        let seen = observed(&[("c0", &[ALL]), ("c1", &[])]);
        let mut moves = MoveList::default();
        moves.add(wanted.clone()).unwrap();
        moves.add(WantedMove { range: range("0-10"), to: cell("c2") }).unwrap();
        for (cells, words) in [(2, "a later request"), (1, "c1 is being drained")] {
            assert!(matches!(judge_for(cells, &wanted, &moves, &seen), State::GivenUp(why) if why.contains(words)));
        }
    }

    #[test]
    fn a_copy_that_is_taken_back_is_not_shown_as_complete() {
        let (wanted, mut moves) = (WantedMove { range: range(ALL), to: cell("c0") }, MoveList::default());
        moves.add(wanted.clone()).unwrap();
        let mut seen = observed(&[("c0", &[ALL]), ("c1", &[])]);
        status(&mut seen, "c0").moves = vec![under_way(ALL, "c1", MovePhase::Copying, 150)];
        let State::GoesOn { line, .. } = judge(&wanted, &moves, &seen) else { panic!("it goes on") };
        assert!(line.contains("% abort the move of "), "{line}");
    }

    #[test]
    fn a_copy_to_a_cell_that_is_down_is_shown_as_waiting_for_it() {
        let wanted = WantedMove { range: range(ALL), to: cell("c1") };
        let mut moves = MoveList::default();
        moves.add(wanted.clone()).unwrap();
        let mut seen = observed(&[("c0", &[ALL]), ("c1", &[])]);
        status(&mut seen, "c0").moves = vec![under_way(ALL, "c1", MovePhase::Copying, 0)];
        status(&mut seen, "c1").serving = false;
        let State::GoesOn { line, .. } = judge(&wanted, &moves, &seen) else { panic!("it goes on") };
        assert!(line.contains("wait for c1: the target cell has no serving leader"), "{line}");
    }
}

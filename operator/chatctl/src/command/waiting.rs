//! Waits for a request to complete. It polls the cluster, and prints each action with its reason.

use std::process::ExitCode;
use std::time::Duration;

use cell_types::CellName;
pub(super) use operator_commands::waiting::State;
use operator_commands::waiting::{Poll, Waiter};
use operator_terminal::amount::counted;
use planner::{Action, Object, Observed, ObservedCell, Verb, plan};

use super::EXIT_NOT_RUNNING;
use crate::cli::DataArgs;
use crate::local::view::View;
use crate::show::moves;

/// Replicas are not observed atomically, so one poll between two steps can show no remaining work.
pub(super) const WAITER: Waiter = Waiter { program: "chatctl", confirmations: 2, blocked_max: Duration::from_secs(10) };

#[derive(Debug, thiserror::Error)]
#[error("the cluster was stopped; the next `chatctl up` resumes the operation")]
struct Stopped;

/// Waits until `evaluate` reports a final state. Meanwhile it prints the planner's actions, and those that `up` failed
/// to perform.
pub(super) async fn wait(data: &DataArgs, evaluate: impl Fn(&View, &[Action]) -> State) -> anyhow::Result<ExitCode> {
    wait_ignoring(data, |_, _| false, evaluate).await
}

/// Like [`wait`], but a blocked action for which `is_ignored` returns true does not end the wait.
pub(super) async fn wait_ignoring(
    data: &DataArgs,
    is_ignored: impl Fn(&View, &Action) -> bool,
    evaluate: impl Fn(&View, &[Action]) -> State,
) -> anyhow::Result<ExitCode> {
    let poll = async || {
        let view = super::observe(data).await?.ok_or(Stopped)?;
        let actions = plan(&view.desired, &view.observed);
        let performed = view.cluster.moves.merge_into(actions.clone(), &view.desired, &view.observed);
        let performed = performed
            .iter()
            .filter(|action| is_step(&action.verb))
            .map(|action| (action.verb.to_string(), action.to_string()));
        let steps = view.failed.iter().map(|failed| (failed.clone(), failed.clone())).chain(performed).collect();
        let blocked =
            actions.iter().find(|action| matches!(action.verb, Verb::Blocked { .. }) && !is_ignored(&view, action));
        Ok(Poll { state: prefer_block(evaluate(&view, &actions), blocked), steps, block: blocked.map(blocked_message) })
    };
    match WAITER.wait(poll).await {
        Err(error) if error.is::<Stopped>() => {
            eprintln!("chatctl: {error}");
            Ok(ExitCode::from(EXIT_NOT_RUNNING))
        }
        ended => ended,
    }
}

/// The error of a command that stops waiting for a blocked action. `up` keeps the request.
pub(super) fn blocked_message(blocked: &Action) -> String {
    format!("manual action required: {blocked}. The request is saved and resumes once this is resolved")
}

/// Shows a block in place of the progress line, because it needs an administrator.
fn prefer_block(state: State, blocked: Option<&Action>) -> State {
    match (state, blocked) {
        (State::InProgress { .. }, Some(action)) => {
            State::InProgress { line: action.to_string(), milestone: action.verb.to_string() }
        }
        (state, _) => state,
    }
}

/// Whether the action is printed as a step. Waits and blocks are not steps. Replica starts are omitted because `up`
/// learns earlier which processes are running, and restore steps because they are shown as phases.
fn is_step(verb: &Verb) -> bool {
    let is_restore = matches!(verb, Verb::RecordRestore(_) | Verb::RestoreStep { .. } | Verb::Load { .. });
    !is_restore && !matches!(verb, Verb::Wait { .. } | Verb::Blocked { .. } | Verb::StartReplica { .. })
}

/// Reports `Done` once the planner has no work left on cells and ranges.
pub(super) fn converged(view: &View, actions: &[Action]) -> State {
    let mut active = view.moves();
    if let Some((from, first)) = active.next() {
        let more = active.count();
        let more = if more == 0 { String::new() } else { format!(", and {more} more") };
        let milestone = format!("{} {} {}", first.range, first.phase, first.permille / 250);
        return State::InProgress { line: format!("{}{more}", moves::line(from, first)), milestone };
    }
    let remaining: Vec<&Action> =
        actions.iter().filter(|action| !affects_one_replica(&action.verb, &view.observed)).collect();
    match remaining.iter().find(|action| matches!(action.verb, Verb::Wait { .. })) {
        _ if remaining.is_empty() => State::Done(summarize(view)),
        Some(action) => State::InProgress { line: action.to_string(), milestone: action.verb.to_string() },
        None => State::InProgress { line: String::new(), milestone: String::new() },
    }
}

/// Whether the action concerns only a replica that is down or catching up in a serving cell. Commands do not wait for
/// that.
fn affects_one_replica(verb: &Verb, observed: &Observed) -> bool {
    let cell = match verb {
        Verb::Wait { object: Object::Replica(replica) } | Verb::StartReplica { replica } => replica.cell(),
        _ => None,
    };
    cell.is_some_and(|cell| observed.serves(&cell))
}

/// Summarizes the cells, as in `2 cells: c0 owns 1 range, c1 owns 3 ranges`.
pub(super) fn summarize(view: &View) -> String {
    let owns = |(cell, observed_cell): (&CellName, &ObservedCell)| match observed_cell.leader() {
        Some((_, status)) => format!("{cell} owns {}", counted(status.ranges.len(), "range")),
        None => observed_cell.why_leaderless(cell),
    };
    let cells: Vec<String> = view.observed.cells.iter().map(owns).collect();
    format!("{}: {}", counted(cells.len(), "cell"), cells.join(", "))
}

#[cfg(test)]
mod tests {
    use planner::action::Gate;

    use super::*;
    use crate::local::example::{cell, observed, range, status};

    fn replica(name: &str) -> Object {
        Object::Replica(name.parse().unwrap())
    }

    #[test]
    fn a_replica_that_is_down_is_awaited_only_if_its_cell_is_down_too() {
        let mut observation = observed(&[("c0", &["0-10000000000000000"]), ("c1", &[])]);
        status(&mut observation, "c1").serving = false;
        let wait = |object| affects_one_replica(&Verb::Wait { object }, &observation);
        assert!(
            wait(replica("c0-2"))
                && affects_one_replica(&Verb::StartReplica { replica: "c0-2".parse().unwrap() }, &observation)
        );
        assert!(!wait(replica("c1-0")) && !wait(Object::Cell(cell("c0"))) && !wait(Object::Range(range("0-10"))));
        assert!(!affects_one_replica(&Verb::ForgetCell { cell: "c0".parse().unwrap() }, &observation));
    }

    #[test]
    fn a_leader_without_a_majority_is_waited_for() {
        let mut observation = observed(&[("c0", &["0-10000000000000000"])]);
        status(&mut observation, "c0").voters.extend(["c0-1", "c0-2"].map(|name| name.parse().unwrap()));
        assert!(!affects_one_replica(&Verb::Wait { object: replica("c0-1") }, &observation));
    }

    #[test]
    fn a_block_is_shown_in_place_of_what_is_waited_for() {
        let verb =
            Verb::Blocked { gate: Gate::QuorumLost, object: Object::Cell(cell("c1")), remedy: "Put it back".into() };
        let blocked = Action { verb, why: "its volume is gone".into() };
        let waits = || State::InProgress { line: "wait for c1-0".into(), milestone: String::new() };
        let State::InProgress { line, .. } = prefer_block(waits(), Some(&blocked)) else { panic!("it goes on") };
        assert_eq!(line, "blocked at c1: its volume is gone. Put it back");
        assert_eq!(prefer_block(waits(), None), waits());
        assert_eq!(prefer_block(State::Done("done".into()), Some(&blocked)), State::Done("done".into()));
    }
}

//! Waits for a request to complete. It polls the cluster, and prints each action with its reason.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;
use cell_types::CellName;
use operator_plan::{Action, Object, Observed, ObservedCell, Verb, plan};
use operator_show::amount::counted;
use operator_show::output::say;
use operator_show::progress::Progress;
use tokio::time::Instant;

use super::EXIT_NOTHING_RUNS;
use crate::cli::Data;
use crate::local::view::View;
use crate::show::moves;

const BETWEEN_LOOKS: Duration = Duration::from_millis(300);

/// A long wait backs off to this interval, because each poll connects to every replica and competes with messages for
/// CPU.
const BETWEEN_LOOKS_MAX: Duration = Duration::from_secs(1);

/// Consecutive polls that must report a final state. Replicas are not observed atomically, so one poll between two
/// steps can show no remaining work.
const LOOKS_TO_BE_SURE: u32 = 2;

/// How long a block must last to count. Some clear by themselves, for example after an election.
const BLOCKED_MAX: Duration = Duration::from_secs(10);

/// The shell's conventional exit code for Ctrl-C.
const EXIT_INTERRUPTED: u8 = 130;

/// The state of the awaited operation.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum State {
    Done(String),
    GoesOn {
        line: String,
        /// If the output cannot be redrawn, the line is printed again whenever this value changes.
        milestone: String,
    },
    /// The operation cannot complete any more.
    GivenUp(String),
}

/// Waits until `evaluate` reports a final state. Meanwhile it prints the planner's actions, and those that `up` failed
/// to perform.
pub(super) async fn wait(data: &Data, judge: impl Fn(&View, &[Action]) -> State) -> anyhow::Result<ExitCode> {
    wait_despite(data, |_, _| false, judge).await
}

/// Like [`wait`], but a blocked action for which `is_ignored` returns true does not end the wait.
pub(super) async fn wait_despite(
    data: &Data,
    is_beside_the_point: impl Fn(&View, &Action) -> bool,
    judge: impl Fn(&View, &[Action]) -> State,
) -> anyhow::Result<ExitCode> {
    let mut progress = Progress::to_stdout();
    let ended = tokio::select! {
        ended = follow(data, is_beside_the_point, judge, &mut progress) => ended,
        interrupted = tokio::signal::ctrl_c() => {
            interrupted?;
            progress.close()?;
            say("stopped waiting; the operation continues, follow it with `chatctl status --watch`")?;
            return Ok(ExitCode::from(EXIT_INTERRUPTED));
        }
    };
    progress.close()?;
    let Some(done) = ended? else {
        eprintln!("chatctl: the cluster was stopped; the next `chatctl up` resumes the operation");
        return Ok(ExitCode::from(EXIT_NOTHING_RUNS));
    };
    say(done)?;
    Ok(ExitCode::SUCCESS)
}

/// Polls until the operation is done. Returns `None` if the cluster was stopped.
async fn follow(
    data: &Data,
    is_beside_the_point: impl Fn(&View, &Action) -> bool,
    judge: impl Fn(&View, &[Action]) -> State,
    progress: &mut Progress<std::io::Stdout>,
) -> anyhow::Result<Option<String>> {
    let (mut sure, mut blocked_since, began) = (0, None, Instant::now());
    loop {
        let Some(view) = super::look(data).await? else { return Ok(None) };
        let actions = plan(&view.desired, &view.observed);
        for failed in &view.failed {
            progress.say(failed, failed)?;
        }
        let performed = view.cluster.moves.over(actions.clone(), &view.desired, &view.observed);
        for action in performed.iter().filter(|action| is_step(&action.verb)) {
            progress.say(&action.verb.to_string(), &action.to_string())?;
        }
        let blocked = actions
            .iter()
            .find(|action| matches!(action.verb, Verb::Blocked { .. }) && !is_beside_the_point(&view, action));
        match blocked {
            None => blocked_since = None,
            Some(action) => {
                let since: Instant = *blocked_since.get_or_insert_with(Instant::now);
                if since.elapsed() > BLOCKED_MAX {
                    bail!("{}", stuck(action));
                }
            }
        }
        let state = shown(judge(&view, &actions), blocked);
        sure = if matches!(state, State::GoesOn { .. }) { 0 } else { sure + 1 };
        match state {
            State::GoesOn { line, milestone } => progress.draw(&line, &milestone)?,
            State::Done(done) if sure >= LOOKS_TO_BE_SURE => return Ok(Some(done)),
            State::GivenUp(why) if sure >= LOOKS_TO_BE_SURE => bail!("{why}"),
            State::Done(_) | State::GivenUp(_) => {}
        }
        let pause_max = if sure == 0 { BETWEEN_LOOKS_MAX } else { BETWEEN_LOOKS };
        tokio::time::sleep((began.elapsed() / 10).clamp(BETWEEN_LOOKS, pause_max)).await;
    }
}

/// The error of a command that stops waiting for a blocked action. `up` keeps the request.
pub(super) fn stuck(blocked: &Action) -> String {
    format!("manual action required: {blocked}. The request is saved and resumes once this is resolved")
}

/// Shows a block in place of the progress line, because it needs an administrator.
fn shown(state: State, blocked: Option<&Action>) -> State {
    match (state, blocked) {
        (State::GoesOn { .. }, Some(action)) => {
            State::GoesOn { line: action.to_string(), milestone: action.verb.to_string() }
        }
        (state, _) => state,
    }
}

/// Whether the action is printed as a step. Waits and blocks are not steps. Replica starts are omitted because `up`
/// learns earlier which processes are running, and restore steps because they are shown as phases.
fn is_step(verb: &Verb) -> bool {
    let is_of_restore = matches!(verb, Verb::RecordRestore(_) | Verb::RestoreStep { .. } | Verb::Load { .. });
    !is_of_restore && !matches!(verb, Verb::Wait { .. } | Verb::Blocked { .. } | Verb::StartReplica { .. })
}

/// Reports `Done` once the planner has no work left on cells and ranges.
pub(super) fn converged(view: &View, actions: &[Action]) -> State {
    let mut under_way = view.moves();
    if let Some((from, first)) = under_way.next() {
        let more = under_way.count();
        let more = if more == 0 { String::new() } else { format!(", and {more} more") };
        let milestone = format!("{} {} {}", first.range, first.phase, first.permille / 250);
        return State::GoesOn { line: format!("{}{more}", moves::line(from, first)), milestone };
    }
    let left: Vec<&Action> = actions.iter().filter(|action| !is_of_one_replica(&action.verb, &view.observed)).collect();
    match left.iter().find(|action| matches!(action.verb, Verb::Wait { .. })) {
        _ if left.is_empty() => State::Done(in_words(view)),
        Some(action) => State::GoesOn { line: action.to_string(), milestone: action.verb.to_string() },
        None => State::GoesOn { line: String::new(), milestone: String::new() },
    }
}

/// Whether the action concerns only a replica that is down or catching up in a serving cell. Commands do not wait for
/// that.
fn is_of_one_replica(verb: &Verb, observed: &Observed) -> bool {
    let cell = match verb {
        Verb::Wait { object: Object::Replica(replica) } | Verb::StartReplica { replica } => replica.cell(),
        _ => None,
    };
    cell.is_some_and(|cell| observed.serves(&cell))
}

/// Summarizes the cells, as in `2 cells: c0 owns 1 range, c1 owns 3 ranges`.
pub(super) fn in_words(view: &View) -> String {
    let owns = |(cell, seen): (&CellName, &ObservedCell)| match seen.leader() {
        Some((_, status)) => format!("{cell} owns {}", counted(status.ranges.len(), "range")),
        None => format!("{cell} has no leader"),
    };
    let cells: Vec<String> = view.observed.cells.iter().map(owns).collect();
    format!("{}: {}", counted(cells.len(), "cell"), cells.join(", "))
}

#[cfg(test)]
mod tests {
    use operator_plan::action::Gate;

    use super::*;
    use crate::local::example::{cell, observed, range, status};

    fn replica(name: &str) -> Object {
        Object::Replica(name.parse().unwrap())
    }

    #[test]
    fn a_replica_that_is_down_holds_nobody_up_unless_its_cell_is_down_too() {
        let mut seen = observed(&[("c0", &["0-10000000000000000"]), ("c1", &[])]);
        status(&mut seen, "c1").serving = false;
        let wait = |object| is_of_one_replica(&Verb::Wait { object }, &seen);
        assert!(
            wait(replica("c0-2")) && is_of_one_replica(&Verb::StartReplica { replica: "c0-2".parse().unwrap() }, &seen)
        );
        assert!(!wait(replica("c1-0")) && !wait(Object::Cell(cell("c0"))) && !wait(Object::Range(range("0-10"))));
        assert!(!is_of_one_replica(&Verb::ForgetCell { cell: "c0".parse().unwrap() }, &seen));
    }

    #[test]
    fn a_leader_without_a_majority_is_waited_for() {
        let mut seen = observed(&[("c0", &["0-10000000000000000"])]);
        status(&mut seen, "c0").voters.extend(["c0-1", "c0-2"].map(|name| name.parse().unwrap()));
        assert!(!is_of_one_replica(&Verb::Wait { object: replica("c0-1") }, &seen));
    }

    #[test]
    fn a_block_is_shown_in_place_of_what_is_waited_for() {
        let verb =
            Verb::Blocked { gate: Gate::QuorumLost, object: Object::Cell(cell("c1")), clears: "Put it back".into() };
        let blocked = Action { verb, why: "its volume is gone".into() };
        let waits = || State::GoesOn { line: "wait for c1-0".into(), milestone: String::new() };
        let State::GoesOn { line, .. } = shown(waits(), Some(&blocked)) else { panic!("it goes on") };
        assert_eq!(line, "blocked at c1: its volume is gone. Put it back");
        assert_eq!(shown(waits(), None), waits());
        assert_eq!(shown(State::Done("done".into()), Some(&blocked)), State::Done("done".into()));
    }
}

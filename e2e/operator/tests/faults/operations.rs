//! Runs each operation separately from a copy of the preceding state, which is fast enough to inject a fault at each of
//! its calls.

use std::num::NonZeroUsize;
use std::thread;

use crate::fault::{Fault, Mode, Server, ServerState};
use crate::lifecycle::{Run, STEPS, Step};
use crate::restoring;

/// One in this many faults is tried. `FAULTS_EVERY=1` tries all of them, which takes 13 minutes on two slow cores.
const EVERY: usize = 101;

#[test]
fn each_operation_tolerates_a_fault_at_every_call() {
    with_faults(&STEPS);
}

#[test]
#[ignore = "long"]
fn the_restore_of_a_cell_tolerates_a_fault_at_every_call() {
    with_faults(&restoring::OF_A_CELL);
}

#[test]
#[ignore = "long"]
fn the_restore_of_a_cluster_tolerates_a_fault_at_every_call() {
    with_faults(&restoring::OF_A_CLUSTER);
}

fn with_faults(operations: &[Step]) {
    let (modes, mut before, mut failures) = (wanted_modes(), ServerState::default(), Vec::new());
    for (number, steps) in operations.split_inclusive(|step| !matches!(step, Step::HalfWay(_))).enumerate() {
        let server = copy(&before, None);
        let Run { calls, writes, violations: baseline, .. } = Run::of_steps(&server, steps);
        assert_eq!(baseline, [""; 0], "operation {number} without a fault");
        let all = (1..=calls).flat_map(|at| Mode::ALL.map(|mode| Fault { at, mode }));
        let hitting = all.filter(|fault| modes.contains(&fault.mode) && fault.mode.can_hit(writes.contains(&fault.at)));
        let faults: Vec<Fault> = hitting.step_by(crate::every().unwrap_or(EVERY)).collect();
        failures.extend(in_parallel(&faults, |fault| {
            let run = Run::of_steps(&copy(&before, Some(fault)), steps);
            assert!(!run.hit.is_empty(), "{fault:?} hit nothing in operation {number}");
            run.violations.first().map(|what| format!("operation {number}, {fault:?}, {}: {what}", run.hit))
        }));
        println!("operation {number}: {calls} calls, {} faults, {} broken so far", faults.len(), failures.len());
        before = server.state().clone();
    }
    assert!(failures.is_empty(), "{} broken: {:#?}", failures.len(), &failures[..failures.len().min(5)]);
}

/// The fault modes to try. `FAULTS=Stale,Late` selects only those two.
fn wanted_modes() -> Vec<Mode> {
    let Ok(names) = std::env::var("FAULTS") else { return Mode::ALL.to_vec() };
    let named = |name: &str| Mode::ALL.into_iter().find(|mode| format!("{mode:?}") == name);
    names
        .split(',')
        .map(|name| named(name).unwrap_or_else(|| panic!("FAULTS: {name} is none of {:?}", Mode::ALL)))
        .collect()
}

/// Copies a server's state, and resets its call count.
fn copy(state: &ServerState, fault: Option<Fault>) -> Server {
    let (server, mut state) = (Server::default(), state.clone());
    (state.calls, state.writes, state.fault) = (0, Vec::new(), fault);
    *server.state() = state;
    server
}

fn in_parallel(faults: &[Fault], run: impl Fn(Fault) -> Option<String> + Sync) -> Vec<String> {
    let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let share = |core| faults.iter().copied().skip(core).step_by(cores).filter_map(&run).collect::<Vec<_>>();
    thread::scope(|scope| {
        let threads: Vec<_> = (0..cores).map(|core| scope.spawn(move || share(core))).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    })
}

//! Runs the real operator against an in-memory Kubernetes whose pods are simulated machines, while users chat.
#![cfg(simulation)]

use std::sync::atomic::{AtomicUsize, Ordering};

use e2e_sim::plan::{Errand, Plan, Scale, Sizes, Task};
use e2e_sim::world::{self, Telling};

/// An operation on a cluster of two cells, or a failure in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operation {
    ScaleOut,
    ScaleIn,
    /// Scales out, and back in before the new cells are ready.
    Reverse,
    Other(Task),
}

const OPERATIONS: [Operation; 9] = [
    Operation::ScaleOut,
    Operation::ScaleIn,
    Operation::Reverse,
    Operation::Other(Task::Upgrade),
    Operation::Other(Task::Drain),
    Operation::Other(Task::LoseNode),
    Operation::Other(Task::LoseVolume),
    Operation::Other(Task::RestartOperator),
    Operation::Other(Task::Move),
];

/// The second operation begins within this time after the first.
const BETWEEN_MS: u64 = 12_000;

/// A plan with both operations, separated by a delay that derives from the seed.
fn pair(one: Operation, other: Operation, seed: u64) -> Plan {
    let (mut scales, mut errands) = (vec![Scale { at_ms: 0, cells: 2 }], Vec::new());
    let later = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) % BETWEEN_MS;
    for (operation, at_ms) in [(one, 5_000), (other, 5_000 + later)] {
        match operation {
            Operation::ScaleOut => scales.push(Scale { at_ms, cells: 3 }),
            Operation::ScaleIn => scales.push(Scale { at_ms, cells: 1 }),
            Operation::Reverse => {
                scales.extend([Scale { at_ms, cells: 4 }, Scale { at_ms: at_ms + 2_000, cells: 2 }]);
            }
            Operation::Other(what) => errands.push(Errand { at_ms, what }),
        }
    }
    scales.sort_by_key(|scale| scale.at_ms);
    let sizes = Sizes { cells: 8, scales, errands: Some(errands), users: 6, chaos_ms: 20_000, ..Sizes::usual() };
    Plan::calm(seed, sizes)
}

#[test]
#[ignore = "long"]
fn any_two_operations_go_together_while_people_chat() {
    let pairs: Vec<_> = OPERATIONS.into_iter().flat_map(|one| OPERATIONS.map(|other| (one, other))).collect();
    let (next, threads) = (AtomicUsize::new(0), std::thread::available_parallelism().map_or(1, usize::from));
    let live = || {
        let mut broken = Vec::new();
        loop {
            let place = next.fetch_add(1, Ordering::Relaxed);
            let Some((one, other)) = pairs.get(place) else { return broken };
            let outcome = world::run(&pair(*one, *other, place as u64), &Telling::Silent);
            broken.extend(outcome.findings.first().map(|finding| format!("{one:?}, {other:?}: {finding}")));
        }
    };
    let broken: Vec<String> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..threads).map(|_| scope.spawn(live)).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    assert!(
        broken.is_empty(),
        "{} of {} pairs broken: {:#?}",
        broken.len(),
        pairs.len(),
        &broken[..broken.len().min(5)]
    );
}

#[test]
fn an_operator_that_meets_faults_ends_up_with_what_is_wished() {
    for seed in 1..4 {
        let plan = Plan::of(seed).under_an_operator();
        let outcome = world::run(&plan, &Telling::Silent);
        assert_eq!(outcome.findings, [], "{plan:?}");
    }
}

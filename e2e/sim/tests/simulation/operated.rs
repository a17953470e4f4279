//! Runs the real operator against an in-memory Kubernetes whose pods are simulated machines, while users chat.

use std::sync::atomic::{AtomicUsize, Ordering};

use e2e_sim::plan::{AdminAction, AdminActionKind, Plan, Scale, Sizes};
use e2e_sim::simulation::{self, TraceMode};

/// An operation on a cluster of two cells, or a failure in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operation {
    ScaleOut,
    ScaleIn,
    /// Scales out, and back in before the new cells are ready.
    Reverse,
    Other(AdminActionKind),
}

const OPERATIONS: [Operation; 9] = [
    Operation::ScaleOut,
    Operation::ScaleIn,
    Operation::Reverse,
    Operation::Other(AdminActionKind::Upgrade),
    Operation::Other(AdminActionKind::Drain),
    Operation::Other(AdminActionKind::LoseNode),
    Operation::Other(AdminActionKind::LoseVolume),
    Operation::Other(AdminActionKind::RestartOperator),
    Operation::Other(AdminActionKind::Move),
];

/// The second operation begins within this time after the first.
const BETWEEN_MS: u64 = 12_000;

/// A plan with both operations, separated by a delay that derives from the seed.
fn pair(one: Operation, other: Operation, seed: u64) -> Plan {
    let (mut scales, mut admin_actions) = (vec![Scale { at_ms: 0, cells: 2 }], Vec::new());
    let later = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) % BETWEEN_MS;
    for (operation, at_ms) in [(one, 5_000), (other, 5_000 + later)] {
        match operation {
            Operation::ScaleOut => scales.push(Scale { at_ms, cells: 3 }),
            Operation::ScaleIn => scales.push(Scale { at_ms, cells: 1 }),
            Operation::Reverse => {
                scales.extend([Scale { at_ms, cells: 4 }, Scale { at_ms: at_ms + 2_000, cells: 2 }]);
            }
            Operation::Other(what) => admin_actions.push(AdminAction { at_ms, what }),
        }
    }
    scales.sort_by_key(|scale| scale.at_ms);
    let sizes =
        Sizes { cells: 8, scales, admin_actions: Some(admin_actions), users: 6, chaos_ms: 20_000, ..Sizes::typical() };
    Plan::without_faults(seed, sizes)
}

#[test]
#[ignore = "long"]
fn any_two_operations_can_overlap_while_users_chat() {
    let pairs: Vec<_> = OPERATIONS.into_iter().flat_map(|one| OPERATIONS.map(|other| (one, other))).collect();
    let (next, threads) = (AtomicUsize::new(0), std::thread::available_parallelism().map_or(1, usize::from));
    let worker = || {
        let mut failures = Vec::new();
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some((one, other)) = pairs.get(index) else { return failures };
            let outcome = simulation::run(&pair(*one, *other, index as u64), &TraceMode::Silent);
            failures.extend(outcome.findings.first().map(|finding| format!("{one:?}, {other:?}: {finding}")));
        }
    };
    let failures: Vec<String> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..threads).map(|_| scope.spawn(worker)).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    assert!(
        failures.is_empty(),
        "{} of {} pairs broken: {:#?}",
        failures.len(),
        pairs.len(),
        &failures[..failures.len().min(5)]
    );
}

#[test]
#[ignore = "long"]
fn the_operator_converges_to_the_spec_despite_faults() {
    for seed in 1..4 {
        let plan = Plan::of(seed).with_operator();
        let outcome = simulation::run(&plan, &TraceMode::Silent);
        assert_eq!(outcome.findings, [], "{plan:?}");
    }
}

//! Shrinks a plan to a minimal one that still violates the same guarantee.

use crate::plan::{Plan, Sizes};
use crate::simulation::{self, TraceMode};

/// Replaces the plan with a smaller one until no candidate fails `check`. Calls `on_progress` after each step.
pub fn shrink(mut plan: Plan, check: &str, mut on_progress: impl FnMut(&Plan)) -> Plan {
    let fails = |plan: &Plan| {
        let findings = simulation::run(plan, &TraceMode::Silent).findings;
        findings.iter().any(|finding| finding.check == check)
    };
    while let Some(smaller) = smaller(&plan).into_iter().find(fails) {
        plan = smaller;
        on_progress(&plan);
    }
    plan
}

/// Returns the smaller candidates, with the largest reductions first.
fn smaller(plan: &Plan) -> Vec<Plan> {
    let mut candidates = Vec::new();
    // Removes halves of the faults, then quarters, and so on down to single faults.
    let mut len = plan.faults.len();
    while len > 0 {
        for start in (0..plan.faults.len()).step_by(len) {
            let mut fewer = plan.clone();
            fewer.faults.drain(start..(start + len).min(plan.faults.len()));
            candidates.push(fewer);
        }
        len /= 2;
    }
    let sizes = &plan.sizes;
    candidates.extend((1..sizes.scales.len()).map(|index| {
        let mut steadier = plan.clone();
        steadier.sizes.scales.remove(index);
        steadier
    }));
    let last_ms = plan.faults.iter().map(|fault| fault.at_ms + fault.for_ms).max().unwrap_or_default();
    let simpler = [
        Sizes { cells: sizes.cells.max(2) - 1, ..sizes.clone() },
        Sizes { moves: None, ..sizes.clone() },
        Sizes { users: sizes.users.div_ceil(2).max(2), ..sizes.clone() },
        Sizes { devices_max: 1, ..sizes.clone() },
        Sizes { rates: None, ..sizes.clone() },
        Sizes { omits_after: false, ..sizes.clone() },
        Sizes { twins: false, ..sizes.clone() },
        Sizes { chaos_ms: (sizes.chaos_ms / 2).max(last_ms + 1_000).min(sizes.chaos_ms), ..sizes.clone() },
        Sizes { yields: 0.0, ..sizes.clone() },
        Sizes { late_ms: 0, ..sizes.clone() },
        Sizes { body_len_max: sizes.body_len_max.min(60), ..sizes.clone() },
    ];
    candidates
        .extend(simpler.into_iter().filter(|simpler| simpler != sizes).map(|sizes| Plan { sizes, ..plan.clone() }));
    candidates
}

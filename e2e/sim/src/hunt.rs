//! Measures how many runs it takes until a checker detects each planted bug.

use std::ops::Range;
use std::sync::Mutex;
use std::time::Duration;

use cell_types::planted::Planted;

use crate::check::Finding;
use crate::plan::{MOVE_BUGS, Plan};
use crate::restore::{self, RESTORE_BUGS, Scenario};
use crate::simulation::{self, TraceMode};

/// The result for one bug.
#[derive(Debug, Clone)]
pub struct Hunt {
    pub bug: Planted,
    /// The number of runs, including the last one.
    pub runs: u64,
    /// Their total simulated time.
    pub simulated: Duration,
    /// The seed of the run that detected the bug, and its finding.
    pub detection: Option<(u64, Finding)>,
}

/// Plants each bug in the runs of its seeds, in order, until it is detected. Works on `jobs` bugs in parallel.
pub fn hunt(bugs: &[(Planted, Range<u64>)], jobs: usize, on_result: impl Fn(&Hunt) + Sync) -> Vec<Hunt> {
    let waiting = Mutex::new(bugs.iter());
    let hunts = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            scope.spawn(|| {
                let next = || waiting.lock().expect("nobody panics meanwhile").next().cloned();
                while let Some((bug, seeds)) = next() {
                    let hunt = search(bug, seeds);
                    on_result(&hunt);
                    hunts.lock().expect("nobody panics meanwhile").push(hunt);
                }
            });
        }
    });
    let mut hunts = hunts.into_inner().expect("nobody panicked");
    hunts.sort_by_key(|hunt| hunt.bug);
    hunts
}

fn search(bug: Planted, seeds: Range<u64>) -> Hunt {
    let mut hunt = Hunt { bug, runs: 0, simulated: Duration::ZERO, detection: None };
    for seed in seeds {
        let outcome = if RESTORE_BUGS.contains(&bug) {
            restore::run(&Scenario::of(seed).with_bug(bug), &TraceMode::Silent)
        } else {
            simulation::run(&Plan::of(seed).with_bug(bug), &TraceMode::Silent)
        };
        hunt.runs += 1;
        hunt.simulated += outcome.simulated;
        if let Some(finding) = outcome.findings.into_iter().next().filter(|finding| shows_harm(bug, finding)) {
            hunt.detection = Some((seed, finding));
            break;
        }
    }
    hunt
}

/// Whether a finding counts as a detection. If a bug in moves only stops a replica or gets a copy rejected, that does
/// not prove that its harm to users would be detected.
fn shows_harm(bug: Planted, finding: &Finding) -> bool {
    match &*finding.check {
        "copies are equal" => bug == Planted::CopyLacksRows,
        "replicas go on" | "no panics" => !MOVE_BUGS.contains(&bug) && !RESTORE_BUGS.contains(&bug),
        _ => true,
    }
}

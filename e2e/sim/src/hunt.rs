//! Measures how many runs it takes until a checker detects each planted bug.

use std::ops::Range;
use std::sync::Mutex;
use std::time::Duration;

use cell_types::planted::Planted;

use crate::check::Finding;
use crate::plan::{BUGS_OF_MOVES, Plan};
use crate::restore::{self, BUGS_OF_RESTORES, Scenario};
use crate::world::{self, Telling};

/// The result for one bug.
#[derive(Debug, Clone)]
pub struct Hunt {
    pub bug: Planted,
    /// The number of runs, including the last one.
    pub worlds: u64,
    /// Their total simulated time.
    pub simulated: Duration,
    /// The seed of the run that detected the bug, and its finding.
    pub found: Option<(u64, Finding)>,
}

/// Plants each bug in the runs of its seeds, in order, until it is detected. Works on `jobs` bugs in parallel.
pub fn hunt(bugs: &[(Planted, Range<u64>)], jobs: usize, told: impl Fn(&Hunt) + Sync) -> Vec<Hunt> {
    let waiting = Mutex::new(bugs.iter());
    let hunts = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            scope.spawn(|| {
                let next = || waiting.lock().expect("nobody panics meanwhile").next().cloned();
                while let Some((bug, seeds)) = next() {
                    let hunt = look_for(bug, seeds);
                    told(&hunt);
                    hunts.lock().expect("nobody panics meanwhile").push(hunt);
                }
            });
        }
    });
    let mut hunts = hunts.into_inner().expect("nobody panicked");
    hunts.sort_by_key(|hunt| hunt.bug);
    hunts
}

fn look_for(bug: Planted, seeds: Range<u64>) -> Hunt {
    let mut hunt = Hunt { bug, worlds: 0, simulated: Duration::ZERO, found: None };
    for seed in seeds {
        let outcome = if BUGS_OF_RESTORES.contains(&bug) {
            restore::run(&Scenario::of(seed).with_bug(bug), &Telling::Silent)
        } else {
            world::run(&Plan::of(seed).with_bug(bug), &Telling::Silent)
        };
        hunt.worlds += 1;
        hunt.simulated += outcome.simulated;
        if let Some(finding) = outcome.findings.into_iter().next().filter(|finding| shows_harm(bug, finding)) {
            hunt.found = Some((seed, finding));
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
        "replicas go on" | "no panics" => !BUGS_OF_MOVES.contains(&bug) && !BUGS_OF_RESTORES.contains(&bug),
        _ => true,
    }
}

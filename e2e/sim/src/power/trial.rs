//! One trial: processes use a disk through repeated power losses.

use std::fmt::Display;
use std::sync::Arc;

use cell_raft::seams::Volume;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::in_place::InPlace;
use super::{Bug, Report, Violation};
use crate::disk::Disk;

/// A store under test, which tracks the writes that it has acknowledged.
pub(super) trait Store {
    /// Runs one process until it exits or is killed. The process opens the store, verifies it, and continues writing.
    fn process(&mut self, machine: &mut Machine, report: &mut Report) -> Result<(), Failure>;
}

/// The machine on which the processes run.
pub(super) struct Machine {
    pub(super) random: StdRng,
    pub(super) disk: Disk,
    /// The current activity, for the report.
    pub(super) activity: Activity,
    bug: Option<Bug>,
}

/// The activity that a power loss interrupts.
#[derive(Debug, Clone, Copy)]
pub(super) enum Activity {
    Creating,
    Opening,
    Writing,
    Closing,
}

/// Why a process failed.
pub(super) enum Failure {
    PowerLost,
    Violation(String),
}

impl Machine {
    pub(super) fn new(seed: u64, bug: Option<Bug>) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let disk = Disk::new(random.random());
        if bug == Some(Bug::LyingDisk) {
            disk.start_lying();
        }
        Self { random, disk, activity: Activity::Creating, bug }
    }

    /// Mounts the disk for a new process.
    pub(super) fn volume(&self) -> Arc<dyn Volume> {
        match self.bug {
            Some(Bug::CreationInPlace) => Arc::new(InPlace(self.disk.mount())),
            _ => self.disk.mount(),
        }
    }

    /// Classifies an error. It is a violation unless the power has failed.
    pub(super) fn classify(&self, what: &str, error: impl Display) -> Failure {
        if self.disk.has_lost_power() { Failure::PowerLost } else { Failure::Violation(format!("{what}: {error}")) }
    }
}

/// Cuts the power `cuts` times, or until a guarantee is violated.
pub(super) fn run(seed: u64, mut machine: Machine, store: &mut dyn Store, cuts: u64, report: &mut Report) {
    for _ in 0..cuts {
        machine.disk.cut_power_after(changes_until_cut(&mut machine.random));
        let failure = loop {
            if let Err(failure) = store.process(&mut machine, report) {
                break failure;
            }
        };
        match failure {
            Failure::PowerLost => machine.disk.cut_power(),
            Failure::Violation(what) => {
                report.violations.push(Violation { seed, what });
                break;
            }
        }
        let cuts = match machine.activity {
            Activity::Creating => &mut report.cuts.creating,
            Activity::Opening => &mut report.cuts.opening,
            Activity::Writing => &mut report.cuts.writing,
            Activity::Closing => &mut report.cuts.closing,
        };
        *cuts += 1;
    }
    report.torn_sectors += machine.disk.counts().torn_sectors;
}

/// Draws the number of disk changes until the power fails, from ranges that cover every activity.
fn changes_until_cut(random: &mut StdRng) -> u64 {
    match random.random_range(0..3) {
        0 => random.random_range(1..20),
        1 => random.random_range(20..100),
        _ => random.random_range(100..300),
    }
}

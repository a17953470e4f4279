//! Tests the store under power loss, with databases opened as a cell opens them, on disks that tear unsynced writes.
//!
//! Hundreds of databases and checkpointed cell states repeatedly lose power while they are created, opened, repaired,
//! written and closed. After each cut, they must open and contain every acknowledged write in full.

mod checkpoints;
mod contents;
mod expected;
mod in_place;
mod tables;
mod trial;

use std::fmt;
use std::thread;

use checkpoints::Checkpoints;
use tables::Tables;
use trial::{Machine, Store};

/// The power cuts per trial. They are enough for a database to grow and shrink several times.
const CUTS_PER_TRIAL: u64 = 50;

/// One in this many trials tests a cell's whole state, which takes five times as long as a plain database.
const TRIALS_PER_STATE: u64 = 8;

/// The most violations that a report prints.
const VIOLATIONS_SHOWN_MAX: usize = 10;

/// The options of `cargo sim power`.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Total number of power cuts, rounded up to a multiple of 50
    #[arg(long, default_value_t = 30_000)]
    pub cuts: u64,
    /// Seed of the first database. Each further database uses the next seed
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
    /// Number of threads
    #[arg(long, default_value_t = 1)]
    pub jobs: u64,
    /// Plant this bug, to verify that it is detected
    #[arg(long, value_enum)]
    pub bug: Option<Bug>,
}

/// Planted bugs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Bug {
    /// Syncs succeed without making anything durable.
    LyingDisk,
    /// A database is created directly under its final name.
    CreationInPlace,
}

/// The statistics and violations of all trials. The same options produce the same report.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Report {
    pub cuts: Cuts,
    /// Transactions and checkpoints that were acknowledged as durable.
    pub commits: u64,
    pub torn_sectors: u64,
    pub violations: Vec<Violation>,
}

/// The number of power cuts, by the activity that they interrupted.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Cuts {
    pub creating: u64,
    pub opening: u64,
    pub writing: u64,
    pub closing: u64,
}

/// A guarantee that a database violated. It ends the trial.
#[derive(Debug, PartialEq, Eq)]
pub struct Violation {
    pub seed: u64,
    pub what: String,
}

/// Runs as many trials as the requested number of cuts needs.
pub fn run(options: &Options) -> Report {
    let seeds = options.seed..options.seed + options.cuts.div_ceil(CUTS_PER_TRIAL);
    let jobs = options.jobs.max(1);
    let share = |job: u64| {
        let mut report = Report::default();
        for seed in seeds.clone().filter(|seed| seed % jobs == job) {
            let store: &mut dyn Store =
                if seed % TRIALS_PER_STATE == 0 { &mut Checkpoints::new() } else { &mut Tables::default() };
            trial::run(seed, Machine::new(seed, options.bug), store, CUTS_PER_TRIAL, &mut report);
        }
        report
    };
    let mut report = Report::default();
    thread::scope(|scope| {
        let threads: Vec<_> = (0..jobs).map(|job| scope.spawn(move || share(job))).collect();
        for thread in threads {
            report.add(thread.join().expect("a broken promise is a violation, no panic"));
        }
    });
    report.violations.sort_by_key(|violation| violation.seed);
    report
}

impl Cuts {
    pub fn all(&self) -> u64 {
        let Self { creating, opening, writing, closing } = self;
        creating + opening + writing + closing
    }
}

impl Report {
    fn add(&mut self, other: Self) {
        let Self { cuts, commits, torn_sectors, violations } = other;
        self.cuts.creating += cuts.creating;
        self.cuts.opening += cuts.opening;
        self.cuts.writing += cuts.writing;
        self.cuts.closing += cuts.closing;
        self.commits += commits;
        self.torn_sectors += torn_sectors;
        self.violations.extend(violations);
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cuts, commits, torn_sectors, violations } = self;
        let Cuts { creating, opening, writing, closing } = cuts;
        write!(
            f,
            "{} power cuts ({creating} while creating, {opening} while opening, {writing} while writing, {closing} \
             while closing), {torn_sectors} torn sectors, {commits} acknowledged transactions: {} violations",
            cuts.all(),
            violations.len()
        )?;
        for Violation { seed, what } in violations.iter().take(VIOLATIONS_SHOWN_MAX) {
            write!(f, "\nseed {seed}: {what}\n  cargo sim power --cuts 1 --seed {seed}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(cuts: u64, bug: Option<Bug>) -> Options {
        Options { cuts, seed: 0, jobs: 1, bug }
    }

    #[test]
    fn no_power_cut_loses_what_was_acknowledged() {
        let report = run(&options(2_000, None));

        assert_eq!(report.violations, [], "{report}");
        let Cuts { creating, opening, writing, closing } = report.cuts;
        assert_eq!(report.cuts.all(), 2_000);
        assert!([creating, opening, writing, closing].iter().all(|cuts| *cuts > 10), "{report}");
    }

    #[test]
    fn a_lying_disk_is_detected_in_every_trial() {
        let report = run(&options(TRIALS_PER_STATE * CUTS_PER_TRIAL, Some(Bug::LyingDisk)));

        assert_eq!(report.violations.len() as u64, TRIALS_PER_STATE, "{report}");
    }

    #[test]
    fn creating_a_database_under_its_final_name_is_detected() {
        assert!(!run(&options(1_000, Some(Bug::CreationInPlace))).violations.is_empty());
    }

    #[test]
    fn the_report_does_not_depend_on_the_number_of_threads() {
        let options = options(500, Some(Bug::CreationInPlace));

        assert_eq!(run(&options), run(&Options { jobs: 3, ..options }));
    }
}

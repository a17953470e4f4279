//! Executes many runs in parallel and aggregates their results.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use crate::check::Finding;
use crate::plan::{FaultKind, Plan};
use crate::reached::{Counts, Reached};
use crate::simulation::{self, Outcome, TraceMode};

/// The aggregated results of several runs.
#[derive(Debug, Default)]
pub struct Totals {
    pub runs: u64,
    pub simulated: Duration,
    pub messages: u64,
    /// The longest time from healing to the first served read.
    pub served_after: Duration,
    pub faults: BTreeMap<&'static str, u64>,
    pub reached: Counts,
    pub failures: Vec<Failure>,
    /// The faults and states of each seed.
    covered: BTreeMap<u64, BTreeSet<&'static str>>,
}

/// A violated guarantee, and the data to replay it.
#[derive(Debug)]
pub struct Failure {
    seed: u64,
    variant: Variant,
    finding: Finding,
}

/// Options that are added to the plan of every seed.
#[derive(Debug, Clone, Copy, clap::Args)]
pub struct Variant {
    /// The operator bootstraps and decommissions cells, on a Kubernetes in memory
    #[arg(long)]
    operated: bool,
    /// An application's backend uses the server API
    #[arg(long)]
    backend: bool,
    /// Some clients connect through gateways without storage
    #[arg(long)]
    gateways: bool,
}

impl Variant {
    pub fn of(self, plan: Plan) -> Plan {
        let plan = if self.operated { plan.with_operator() } else { plan };
        let plan = if self.gateways { plan.with_gateways() } else { plan };
        if self.backend { plan.with_backend() } else { plan }
    }
}

/// Executes the runs of these seeds on `jobs` threads. `is_enough` is called after each run, and runs that have started
/// always finish.
pub fn run(
    seeds: impl Iterator<Item = u64> + Send,
    variant: Variant,
    jobs: usize,
    mut is_enough: impl FnMut(&Totals) -> bool,
) -> Totals {
    let plan = |seed| variant.of(Plan::of(seed));
    let (next, is_over) = (Mutex::new(seeds), AtomicBool::new(false));
    let (ended, outcomes) = mpsc::channel();
    let mut totals = Totals::default();
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            let (ended, next, is_over) = (ended.clone(), &next, &is_over);
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    let Some(seed) = next.lock().expect("no panic happens under this lock").next() else { return };
                    if ended.send((seed, simulation::run(&plan(seed), &TraceMode::Silent))).is_err() {
                        return;
                    }
                }
            });
        }
        drop(ended);
        for (seed, outcome) in outcomes {
            let known = totals.failures.len();
            totals.add(seed, variant, outcome);
            totals.failures[known..].iter().for_each(|failure| println!("{failure}"));
            if is_enough(&totals) {
                is_over.store(true, Ordering::Relaxed);
            }
        }
    });
    totals.failures.sort_by_key(|failure| failure.seed);
    totals
}

impl Totals {
    fn add(&mut self, seed: u64, variant: Variant, outcome: Outcome) {
        self.runs += 1;
        self.simulated += outcome.simulated;
        self.messages += outcome.messages;
        self.served_after = self.served_after.max(outcome.served_after);
        let states = Reached::ALL.iter().filter(|state| outcome.reached.of(**state) > 0).map(|state| state.text());
        self.covered.insert(seed, states.chain(outcome.faults.iter().copied()).collect());
        for kind in outcome.faults {
            *self.faults.entry(kind).or_default() += 1;
        }
        self.reached.merge(outcome.reached);
        self.failures.extend(outcome.findings.into_iter().map(|finding| Failure { seed, variant, finding }));
    }

    fn hours(&self) -> f64 {
        self.simulated.as_secs_f64() / 3_600.0
    }

    /// Formats a progress line.
    pub fn line(&self) -> String {
        format!(
            "{} worlds, {:.2} simulated hours, {} messages, {} faults, {} new leaders, {} snapshots, {} joins, {} \
             trims, {} repeats, {} moves, {} broken promises",
            self.runs,
            self.hours(),
            self.messages,
            self.faults.values().sum::<u64>(),
            self.reached.of(Reached::LeaderChanged),
            self.reached.of(Reached::SnapshotInstalled),
            self.reached.of(Reached::ReplicaJoined),
            self.reached.of(Reached::MailboxTrimmed),
            self.reached.of(Reached::SendRepeated),
            self.reached.of(Reached::RangeMoved),
            self.failures.len(),
        )
    }

    /// The faults and states that no run has covered.
    pub fn coverage_gaps(&self) -> Vec<&'static str> {
        let faults = FaultKind::KINDS.into_iter().filter(|kind| !self.faults.contains_key(kind));
        let states = Reached::ALL.iter().filter(|state| self.reached.of(**state) == 0).map(|state| state.text());
        faults.chain(states).collect()
    }

    /// A few seeds that together cover all that these runs have covered. Each is the one that adds the most.
    pub fn covering_seeds(&self) -> BTreeSet<u64> {
        let mut missing: BTreeSet<_> = self.covered.values().flatten().copied().collect();
        let mut seeds = BTreeSet::new();
        while !missing.is_empty()
            && let Some((seed, covered)) = self.covered.iter().max_by_key(|(_, it)| it.intersection(&missing).count())
        {
            seeds.insert(*seed);
            missing = &missing - covered;
        }
        seeds
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut row = |name: &str, count: u64| {
            let count = if count == 0 { "NEVER".to_owned() } else { count.to_string() };
            writeln!(f, "  {name:<34}{count:>9}")
        };
        row("FAULTS", self.faults.values().sum())?;
        for kind in FaultKind::KINDS {
            row(kind, self.faults.get(kind).copied().unwrap_or_default())?;
        }
        row("STATES", self.reached.total())?;
        for state in Reached::ALL {
            row(state.text(), self.reached.of(*state))?;
        }
        writeln!(f, "{}", self.line())?;
        write!(f, "a healed cell answered after {} ms at the latest", self.served_after.as_millis())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flag = |is_set, flag| if is_set { flag } else { "" };
        let Variant { operated, backend, gateways } = self.variant;
        let which =
            [flag(operated, " --operated"), flag(backend, " --backend"), flag(gateways, " --gateways")].concat();
        write!(f, "BROKEN  {}\n        cargo sim replay --trace{which} --seed {}", self.finding, self.seed)
    }
}

//! `restore`: simulation runs in which cells are lost and restored.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::Args;
use e2e_sim::restore::{self, RESTORE_BUGS, Scenario};
use e2e_sim::simulation::TraceMode;

use super::run::parse_seeds;
use super::time::Stopwatch;

#[derive(Debug, Args)]
pub(super) struct Options {
    /// Seeds, such as 1..100 (the end excluded)
    #[arg(long, value_parser = parse_seeds)]
    seeds: Range<u64>,
    /// Runs at the same time
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Print each run's scenario and trace
    #[arg(long)]
    trace: bool,
    /// Add the processes' logs to the trace, with this filter
    #[arg(long, default_value = "warn,openraft=error")]
    logs: String,
    /// Add an application's backend to each run
    #[arg(long)]
    backend: bool,
    /// Add cold storage to each run
    #[arg(long)]
    cold: bool,
    /// Plant this bug
    #[arg(long)]
    bug: Option<String>,
}

/// Returns true if no guarantee was violated.
pub(super) fn run(options: &Options) -> anyhow::Result<bool> {
    ensure!(options.jobs > 0, "--jobs must be at least 1");
    let named = |name: &String| {
        let bug = RESTORE_BUGS.into_iter().find(|bug| bug.name() == name);
        bug.with_context(|| format!("there is no planted bug of restores called {name}"))
    };
    let bug = options.bug.as_ref().map(named).transpose()?;
    let mut flag = bug.map(|bug| format!(" --bug {}", bug.name())).unwrap_or_default();
    let scenarios = options.seeds.clone().map(|seed| bug.into_iter().fold(Scenario::of(seed), Scenario::with_bug));
    let scenarios = scenarios.map(|scenario| if options.backend { scenario.with_backend() } else { scenario });
    let scenarios = scenarios.map(|scenario| if options.cold { scenario.with_cold() } else { scenario });
    flag += if options.cold { " --cold" } else { "" };
    flag += if options.backend { " --backend" } else { "" };
    let trace_mode = if options.trace { TraceMode::Verbose { logs: options.logs.clone() } } else { TraceMode::Silent };
    let (began, mut happened) = (Stopwatch::start(), BTreeMap::<_, u64>::new());
    let (mut runs, mut failed, mut messages, mut simulated) = (0, 0, 0, Duration::ZERO);
    restore::run_all(scenarios, options.jobs, &trace_mode, |scenario, outcome| {
        if options.trace {
            println!("{scenario:?}\n{}\ntrace {:016x}", outcome.trace.join("\n"), outcome.hash);
        }
        for finding in &outcome.findings {
            let seed = scenario.seed;
            println!("BROKEN  {finding}\n        cargo sim restore --trace{flag} --seeds {seed}..{}", seed + 1);
        }
        outcome.faults.iter().for_each(|what| *happened.entry(*what).or_default() += 1);
        (runs, failed) = (runs + 1, failed + u64::from(!outcome.findings.is_empty()));
        (messages, simulated) = (messages + outcome.messages, simulated + outcome.simulated);
    });
    happened.iter().for_each(|(what, count)| println!("  {what:<34}{count:>9}"));
    let (simulated, real) = (simulated.as_secs(), began.elapsed().as_secs());
    println!("{runs} runs, {failed} failed, {messages} messages, {simulated} simulated seconds, {real} s of real time");
    Ok(failed == 0)
}

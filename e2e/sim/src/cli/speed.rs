//! `speed`: measures simulated time per second of CPU time.

use std::time::Duration;

use clap::Args;
use e2e_sim::plan::{Plan, Sizes};
use e2e_sim::simulation::{self, TraceMode};

use super::time::cpu;

#[derive(Debug, Args)]
pub(super) struct Options {
    /// Number of runs
    #[arg(long, default_value_t = 5)]
    worlds: u64,
    /// Cells per run
    #[arg(long, default_value_t = 1)]
    cells: u32,
    /// Replicas per cell
    #[arg(long, default_value_t = 3)]
    replicas: u32,
    /// Fail below this many simulated seconds per CPU second
    #[arg(long, default_value_t = 0.0)]
    least: f64,
}

/// Returns true if the simulation reaches the required speed.
pub(super) fn run(options: &Options) -> bool {
    let (mut simulated, mut messages, began) = (Duration::ZERO, 0, cpu());
    let sizes = Sizes { cells: options.cells, replicas: options.replicas, ..Sizes::typical() };
    for seed in 0..options.worlds {
        let outcome = simulation::run(&Plan::without_faults(seed, sizes.clone()), &TraceMode::Silent);
        assert!(outcome.findings.is_empty(), "nothing goes wrong in this world, but {:?}", outcome.findings);
        simulated += outcome.simulated;
        messages += outcome.messages;
    }
    let used = cpu() - began;
    let rate = simulated.as_secs_f64() / used.as_secs_f64();
    let Sizes { cells, replicas, users, .. } = sizes;
    println!(
        "{cells} x {replicas} replicas, {users} users, {messages} messages: {:.0} simulated seconds in {:.1} CPU seconds, {rate:.0} to 1",
        simulated.as_secs_f64(),
        used.as_secs_f64()
    );
    rate >= options.least
}

//! `planted`: prints a table of the planted bugs, the checker that detects each, and how many runs that takes.

use cell_types::planted::Planted;
use clap::Args;
use e2e_sim::hunt::{Hunt, hunt};

#[derive(Debug, Args)]
pub(super) struct Options {
    /// Count a bug as missed after this many runs
    #[arg(long, default_value_t = 200)]
    worlds: u64,
    /// Seed of the first run
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of bugs to test in parallel
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Test only this bug (repeatable)
    #[arg(long)]
    only: Vec<String>,
}

/// Returns true if every bug was detected.
pub(super) fn run(options: &Options) -> anyhow::Result<bool> {
    for name in &options.only {
        let is_known = Planted::ALL.iter().any(|bug| bug.name() == name);
        anyhow::ensure!(is_known, "there is no planted bug called {name}");
    }
    let is_wanted = |bug: &&Planted| options.only.is_empty() || options.only.iter().any(|name| name == bug.name());
    let seeds = options.seed..options.seed + options.worlds;
    let bugs: Vec<_> = Planted::ALL.iter().filter(is_wanted).map(|bug| (*bug, seeds.clone())).collect();
    println!("| planted bug | what it does | found by | worlds | simulated seconds |\n|---|---|---|---|---|");
    let hunts = hunt(&bugs, options.jobs, |hunt| println!("{}", row(hunt)));
    let missed: Vec<_> = hunts.iter().filter(|hunt| hunt.detection.is_none()).map(|hunt| hunt.bug.name()).collect();
    if !missed.is_empty() {
        println!("not found: {}", missed.join(", "));
    }
    Ok(missed.is_empty())
}

fn row(hunt: &Hunt) -> String {
    let Hunt { bug, runs, simulated, detection } = hunt;
    let check = detection.as_ref().map_or("NOBODY", |(_, finding)| &finding.check);
    format!("| {} | {} | {check} | {runs} | {:.0} |", bug.name(), bug.what(), simulated.as_secs_f64())
}

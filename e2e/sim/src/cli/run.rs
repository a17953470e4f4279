//! `run`: executes many runs in parallel, with progress lines and a final table.

use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::Args;
use e2e_sim::swarm::{self, Totals, Variant};

use super::time::{Stopwatch, parse};

/// The interval between progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
pub(super) struct Options {
    /// Seeds, such as 1..100 (the end excluded) or 3,17,20..25. By default, new seeds are drawn and printed
    #[arg(long, value_parser = parse_seeds, value_delimiter = ',')]
    seeds: Vec<Range<u64>>,
    /// Stop after this much real time, such as 10m
    #[arg(long = "for", value_parser = parse)]
    real: Option<Duration>,
    /// Stop after this much simulated time, such as 3h
    #[arg(long, value_parser = parse)]
    simulated: Option<Duration>,
    #[command(flatten)]
    variant: Variant,
    /// Number of parallel runs
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Also fail if a kind of fault or a state was never reached
    #[arg(long)]
    no_holes: bool,
}

/// Returns true if no guarantee was violated.
pub(super) fn run(options: &Options) -> anyhow::Result<bool> {
    let seeds = match options.seeds.is_empty() {
        false => options.seeds.clone(),
        true => {
            ensure!(options.real.or(options.simulated).is_some(), "say how long: --seeds, --for or --simulated");
            let first = new_seed();
            println!("new seeds from {first} on");
            Vec::from_iter(std::iter::once(first..u64::MAX))
        }
    };
    let (began, mut reported_at) = (Stopwatch::start(), Duration::ZERO);
    let totals = swarm::run(seeds.into_iter().flatten(), options.variant, options.jobs, |totals| {
        let elapsed = began.elapsed();
        if elapsed - reported_at >= PROGRESS_INTERVAL {
            reported_at = elapsed;
            println!("{:>5.0} s  {}", elapsed.as_secs_f64(), totals.line());
        }
        options.real.is_some_and(|most| elapsed >= most)
            || options.simulated.is_some_and(|most| totals.simulated >= most)
    });
    println!("{totals}");
    let covering: Vec<_> = totals.covering_seeds().iter().map(u64::to_string).collect();
    println!("these seeds cover as much: {}", covering.join(","));
    println!("{:.0} s of real time", began.elapsed().as_secs_f64());
    // Repeats the violations, because only the last lines of a long log may be available.
    totals.failures.iter().for_each(|broken| println!("{broken}"));
    Ok(totals.failures.is_empty() && !(options.no_holes && has_coverage_gaps(&totals)))
}

fn has_coverage_gaps(totals: &Totals) -> bool {
    let gaps = totals.coverage_gaps();
    if !gaps.is_empty() {
        println!("never reached: {}", gaps.join(", "));
    }
    !gaps.is_empty()
}

/// Returns a random seed that is short enough to type.
fn new_seed() -> u64 {
    u64::from(rand::random::<u32>()) * 1_000
}

pub(super) fn parse_seeds(text: &str) -> anyhow::Result<Range<u64>> {
    let Some((first, end)) = text.split_once("..") else {
        let seed: u64 = text.parse().context("expected a number, or two such as 1..100")?;
        return Ok(seed..seed.saturating_add(1));
    };
    let seeds = first.parse()?..end.parse()?;
    ensure!(!seeds.is_empty(), "there is no seed from {first} up to {end}");
    Ok(seeds)
}

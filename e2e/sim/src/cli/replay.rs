//! `replay`: repeats a run, optionally with a trace.

use clap::Args;
use e2e_sim::simulation::{self, TraceMode};

use super::source::Source;

#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    source: Source,
    /// Print a trace of the run
    #[arg(long)]
    trace: bool,
    /// Add the processes' logs to the trace, with this filter
    #[arg(long, default_value = "warn,openraft=error")]
    logs: String,
}

/// Returns true if no guarantee was violated.
pub(super) fn run(options: &Options) -> anyhow::Result<bool> {
    let plan = options.source.plan()?;
    let trace_mode = if options.trace { TraceMode::Verbose { logs: options.logs.clone() } } else { TraceMode::Silent };
    println!("{}", serde_json::to_string_pretty(&plan)?);
    let outcome = simulation::run(&plan, &trace_mode);
    outcome.trace.iter().for_each(|line| println!("{line}"));
    println!(
        "{} messages in {:.1} simulated seconds, trace {:016x}",
        outcome.messages,
        outcome.simulated.as_secs_f64(),
        outcome.hash
    );
    for finding in &outcome.findings {
        println!("BROKEN  {finding}");
    }
    Ok(outcome.findings.is_empty())
}

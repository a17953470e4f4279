//! `shrink`: reduces a failing plan to a minimal one that can be saved.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use e2e_sim::plan::SavedPlan;
use e2e_sim::shrink::shrink;
use e2e_sim::simulation::{self, TraceMode};

use super::source::Source;

#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    source: Source,
    /// Save the shrunk plan to this file
    #[arg(long)]
    keep: Option<PathBuf>,
}

/// Returns true if the plan violates a guarantee, and could thus be shrunk.
pub(super) fn run(options: &Options) -> anyhow::Result<bool> {
    let plan = options.source.plan()?;
    let findings = simulation::run(&plan, &TraceMode::Silent).findings;
    let Some(finding) = findings.first() else {
        println!("this world breaks no promise");
        return Ok(false);
    };
    println!("BROKEN  {finding}");
    let small =
        shrink(plan, &finding.check, |plan| println!("{} faults, {} users", plan.faults.len(), plan.sizes.users));
    let saved = SavedPlan { why: format!("broke the promise \"{}\"", finding.check), plan: small };
    match &options.keep {
        Some(path) => {
            std::fs::write(path, saved.write()).with_context(|| format!("failed to write {}", path.display()))?;
            println!("kept in {}: say there what it shows", path.display());
        }
        None => print!("{}", saved.write()),
    }
    Ok(true)
}

//! Selects a plan by its seed or from a saved file.

use std::path::PathBuf;

use anyhow::Context;
use cell_types::planted::Planted;
use clap::Args;
use e2e_sim::plan::{Plan, SavedPlan};
use e2e_sim::swarm::Variant;

#[derive(Debug, Clone, Args)]
#[group(required = true, multiple = false)]
struct SeedOrFile {
    /// Use the plan of this seed
    #[arg(long)]
    seed: Option<u64>,
    /// Use the plan in this file
    #[arg(long)]
    plan: Option<PathBuf>,
}

/// Selects a run.
#[derive(Debug, Clone, Args)]
pub(super) struct Source {
    #[command(flatten)]
    which: SeedOrFile,
    #[command(flatten)]
    variant: Variant,
    /// Plant this bug
    #[arg(long)]
    bug: Option<String>,
}

impl Source {
    pub(super) fn plan(&self) -> anyhow::Result<Plan> {
        let mut plan = match (&self.which.seed, &self.which.plan) {
            (Some(seed), _) => Plan::of(*seed),
            (None, Some(path)) => {
                let text =
                    std::fs::read_to_string(path).with_context(|| format!("failed to read {}", path.display()))?;
                SavedPlan::read(&text).with_context(|| format!("{} is no kept plan", path.display()))?.plan
            }
            (None, None) => unreachable!("the command line asks for one of them"),
        };
        plan = self.variant.of(plan);
        if let Some(name) = &self.bug {
            let bug = Planted::ALL.iter().copied().find(|bug| bug.name() == name);
            plan = plan.with_bug(bug.with_context(|| format!("there is no planted bug called {name}"))?);
        }
        plan.planted().map_err(anyhow::Error::msg)?;
        Ok(plan)
    }
}

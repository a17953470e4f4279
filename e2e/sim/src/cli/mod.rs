//! The command line, with one file per command.

mod cells;
mod planted;
mod replay;
mod restore;
mod run;
mod shrink;
mod source;
mod speed;
mod time;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use e2e_sim::power;

/// Deterministic simulation of the real server and client: a seed determines time, network, disks, crashes and
/// scheduling.
#[derive(Debug, Parser)]
#[command(name = "cargo sim", version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Executes many runs, each with its own mix of faults, and prints the faults and states that they covered
    Run(run::Options),
    /// Replays one run
    Replay(replay::Options),
    /// Shrinks a failing run to a minimal plan that still fails
    Shrink(shrink::Options),
    /// Plants each known bug and measures how soon a checker detects it
    Planted(planted::Options),
    /// Loses cells and restores them, one simulation run for each seed
    Restore(restore::Options),
    /// Tests the store under thousands of power cuts
    Power(power::Options),
    /// Measures simulated seconds per CPU second in a typical run
    Speed(speed::Options),
    /// Measures how control traffic, range moves and CPU per message grow with the number of cells
    Cells(cells::Options),
}

/// Exits with 1 if a guarantee was violated, and with 2 for a usage error.
pub(crate) fn run() -> anyhow::Result<ExitCode> {
    let has_passed = match Cli::parse().command {
        Command::Run(options) => run::run(&options)?,
        Command::Replay(options) => replay::run(&options)?,
        Command::Shrink(options) => shrink::run(&options)?,
        Command::Planted(options) => planted::run(&options)?,
        Command::Restore(options) => restore::run(&options)?,
        Command::Power(options) => {
            let report = power::run(&options);
            println!("{report}");
            report.violations.is_empty()
        }
        Command::Speed(options) => speed::run(&options),
        Command::Cells(options) => cells::run(&options)?,
    };
    Ok(if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

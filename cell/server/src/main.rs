//! The binary `cell`: one replica of one cell.

use std::path::Path;

use cell_server::os::drain::Drain;
use cell_server::os::volume;
use clap::{Parser, Subcommand};

/// Rows are made by the thread that applies and freed by the one that writes checkpoints: with glibc's allocator they wait for each other.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// One replica of a Chatcells cell.
#[derive(Debug, Parser)]
#[command(name = "cell", version, args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
struct Cli {
    #[command(flatten)]
    options: Option<cell_server::Options>,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Has a running replica hand its leadership over and send its clients away, before it is ended.
    Drain(Drain),
}

fn main() -> anyhow::Result<()> {
    let Cli { options, command } = Cli::parse();
    match command {
        Some(Command::Drain(drain)) => drain.run(),
        None => {
            let options = options.expect("without a command the flags are required");
            let data = options.data.clone();
            cell_server::run(options).map_err(|error| last_words(&error, &data))
        }
    }
}

/// In one line, which Kubernetes keeps and the operator reads: nobody can ask a process that has ended whether it needs more room.
fn last_words(error: &anyhow::Error, data: &Path) -> anyhow::Error {
    let space = volume::space(data).map(|space| format!(" ({space})")).unwrap_or_default();
    anyhow::anyhow!("{error:#}{space}")
}

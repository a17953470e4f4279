//! The binary `cell`: one replica of one cell.

use cell_server::os::drain::Drain;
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
        None => cell_server::run(options.expect("without a command the flags are required")),
    }
}

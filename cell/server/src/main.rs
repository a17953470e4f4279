//! The binary `cell`: one replica of one cell, or a gateway without storage.

use std::path::Path;

use cell_allocator as _;
use cell_server::process::os::drain::Drain;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};

/// Runs one replica of a Chatcells cell (shard).
///
/// The Kubernetes operator and `chatctl up` start this program for you and set its flags.
#[derive(Debug, Parser)]
#[command(name = "cell", version, args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
struct Cli {
    // Only declares the flags: clap leaves an optional struct `None` if that struct flattens others.
    #[command(flatten)]
    _options: Option<cell_server::Options>,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Drain a running replica or gateway before shutdown: transfer its leadership and ask its clients to reconnect elsewhere.
    Drain(Drain),
    /// Run a gateway without storage: it holds client connections and routes them to the cells.
    Gateway(Box<cell_server::GatewayOptions>),
}

fn main() -> anyhow::Result<()> {
    let matches = Cli::command().get_matches();
    match Cli::from_arg_matches(&matches)?.command {
        Some(Command::Drain(drain)) => drain.run(),
        Some(Command::Gateway(options)) => cell_server::run_gateway(*options),
        None => {
            let options = cell_server::Options::from_arg_matches(&matches)?;
            let data = options.data.clone();
            cell_server::run(options).map_err(|error| termination_message(&error, &data))
        }
    }
}

/// Formats the error as one line with the volume's free space. Kubernetes keeps that line and the operator reads it,
/// because a process that has exited cannot report whether it needs more space.
fn termination_message(error: &anyhow::Error, data: &Path) -> anyhow::Error {
    let space = cell_backup::files::space(data).map(|space| format!(" ({space})")).unwrap_or_default();
    anyhow::anyhow!("{error:#}{space}")
}

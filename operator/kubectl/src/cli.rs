//! The command line. What a command means is in its own file under `command/`.

use std::path::PathBuf;

use cell_types::{CellName, KeyRange, ReplicaName};
use clap::{Args, Parser, Subcommand};

/// A chat cluster on Kubernetes.
#[derive(Debug, Parser)]
#[command(name = "kubectl chat", bin_name = "kubectl chat", version, about, arg_required_else_help = true)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) place: PlaceArgs,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Which ChatCluster.
#[derive(Debug, Args)]
pub(crate) struct PlaceArgs {
    /// Namespace of the ChatCluster; the context's own if none
    #[arg(short, long, global = true)]
    pub(crate) namespace: Option<String>,
    /// Context of the kubeconfig; the current one if none
    #[arg(long, global = true)]
    pub(crate) context: Option<String>,
    /// The ChatCluster; not needed where there is only one
    #[arg(short, long, global = true)]
    pub(crate) cluster: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Shows how the cluster is, and the load of each cell: exit code 0 when ready, 3 when not
    Status(StatusArgs),
    /// Shows the same again every second; Ctrl-C ends
    Top,
    /// Changes the number of cells while people chat
    Scale(ScaleArgs),
    /// Empties a cell, which then takes no users until that is undone
    Drain(DrainArgs),
    /// Goes on with a cell that has lost most of its volumes for good, without what only they had
    Recover(RecoverArgs),
    /// Moves a range of users to another cell while they chat
    Move(MoveArgs),
    /// Evens out the load once, also with `balance: manual`
    Rebalance(RebalanceArgs),
    /// What an administrator does to one user
    #[command(subcommand)]
    Users(operator_users::UsersCommand),
    /// Writes what somebody needs who is to help: objects, events, logs and metrics, and no secrets
    Bundle(BundleArgs),
}

#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    /// Prints again every second
    #[arg(long, short)]
    pub(crate) watch: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ScaleArgs {
    /// How many there are to be
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) cells: u32,
    /// Does not wait for the end
    #[arg(long)]
    pub(crate) no_wait: bool,
}

#[derive(Debug, Args)]
pub(crate) struct DrainArgs {
    /// For example c1
    pub(crate) cell: CellName,
    /// The cell takes users again
    #[arg(long)]
    pub(crate) undo: bool,
    /// Does not wait for the end
    #[arg(long)]
    pub(crate) no_wait: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    /// The cell that cannot go on by itself, for example c1
    pub(crate) cell: CellName,
    /// What only lost volumes had may be messages that people were told are stored; everybody's devices start over
    #[arg(long, required = true)]
    pub(crate) accept_loss: bool,
    /// The replica to go on from, for example c1-2; not needed where only one is left
    #[arg(long, value_name = "REPLICA")]
    pub(crate) from: Option<ReplicaName>,
    /// A range that no replica has any more begins without its history; a refusal names those that have to
    #[arg(long, value_name = "RANGE")]
    pub(crate) empty: Vec<KeyRange>,
    /// Another cell, of which nothing is left, is given up; `recover` of that cell says the whole command
    #[arg(long, value_name = "CELL")]
    pub(crate) without: Vec<CellName>,
    /// Does not wait for the end
    #[arg(long)]
    pub(crate) no_wait: bool,
}

#[derive(Debug, Args)]
pub(crate) struct MoveArgs {
    /// START-END in hexadecimal, the end exclusive; all is 0-10000000000000000
    pub(crate) range: KeyRange,
    /// The cell that is to have it
    #[arg(long)]
    pub(crate) to: CellName,
    /// Nothing begins before somebody sets the RangeMove's spec.state to Go
    #[arg(long)]
    pub(crate) hold: bool,
    /// Does not wait for the end
    #[arg(long)]
    pub(crate) no_wait: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RebalanceArgs {
    /// Only shows what would be done
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Ends the one that is under way; a range that is on its way still arrives
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) cancel: bool,
    /// Does not wait for the end
    #[arg(long)]
    pub(crate) no_wait: bool,
}

#[derive(Debug, Args)]
pub(crate) struct BundleArgs {
    /// A folder that does not exist yet
    #[arg(default_value = "chat-bundle")]
    pub(crate) folder: PathBuf,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }
}

//! The command line. What a command means is in its own file under `command/`.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use cell_types::{CellName, KeyRange, Origin, ReplicaCount, ReplicaName, UserId};
use clap::{Args, Parser, Subcommand, ValueEnum};

use crate::duration;

/// A chat cluster on this machine.
#[derive(Debug, Parser)]
#[command(name = "chatctl", version, about, arg_required_else_help = true)]
#[command(
    after_help = "With -n NAMESPACE or --context CONTEXT a command is about a cluster on Kubernetes, as `kubectl chat`."
)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Runs a cluster in the foreground; Ctrl-C stops it, and the next `up` goes on from its data
    Up(UpArgs),
    /// Stops the cluster that `up` runs, and waits for it
    Down(Data),
    /// Shows how the cluster is: exit code 0 when ready, 3 when not, 4 when nothing runs
    Status(StatusArgs),
    /// Prints a token for a user of the local cluster
    Token(TokenArgs),
    /// Chats in this terminal
    Chat(ChatArgs),
    /// Changes the number of cells while people chat
    Scale(ScaleArgs),
    /// Moves a range of users to another cell while they chat
    Move(MoveArgs),
    /// Evens out the load of the cells once
    Rebalance(RebalanceArgs),
    /// Empties a cell, which then takes no users until that is undone
    Drain(DrainArgs),
    /// Goes on with a cell that has lost most of its volumes for good, without what only they had
    Recover(RecoverArgs),
    /// Shows the load of each cell as it changes; q ends
    Top(Data),
    /// What an administrator does to one user
    Users(UsersArgs),
    /// One replica; started by `up`
    #[command(hide = true)]
    Cell(Box<cell_server::Options>),
}

/// Which local cluster.
#[derive(Debug, Clone, Args)]
pub(crate) struct Data {
    /// Folder of the local cluster
    #[arg(long, value_name = "DIR", default_value = "./.chatcells")]
    pub(crate) data: PathBuf,
}

#[derive(Debug, Args)]
pub(crate) struct UsersArgs {
    #[command(subcommand)]
    pub(crate) command: operator_users::UsersCommand,
    /// Folder of the local cluster
    #[arg(long, value_name = "DIR", default_value = "./.chatcells", global = true)]
    pub(crate) data: PathBuf,
}

#[derive(Debug, Args)]
pub(crate) struct UpArgs {
    /// A ChatCluster; flags win over it, and what neither says stays as it was
    #[arg(short = 'f', long = "file", value_name = "cluster.yaml")]
    pub(crate) file: Option<PathBuf>,
    /// Number of cells; the users are spread over them
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) cells: Option<u32>,
    /// Replicas of each cell: 1, 3 or 5
    #[arg(long, value_name = "1|3|5", value_parser = replica_count)]
    pub(crate) replicas: Option<ReplicaCount>,
    /// Client connections of each replica at one time
    #[arg(long, value_name = "N")]
    pub(crate) connections_max: Option<NonZeroU32>,
    /// Megabytes per second at which a cell copies ranges to others [default: 10, and less while they are busy]
    #[arg(long, value_name = "N")]
    pub(crate) move_rate_mb: Option<NonZeroU32>,
    /// Whose web pages may connect, for example https://chat.example [default: any]
    #[arg(long, value_name = "ORIGIN", value_delimiter = ',')]
    pub(crate) origins: Option<Vec<Origin>>,
    /// Settings of push providers (JSON), which tell devices of users who are away
    #[arg(long, value_name = "push.json")]
    pub(crate) push: Option<PathBuf>,
    /// Client address of the first replica; the others take the next free ports; port 0 takes free ones
    /// [default: 127.0.0.1:8080]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) listen: Option<SocketAddr>,
    /// Shows the replicas' logs here too, for example warn or cell_raft=debug; info if no level is named
    #[arg(long, value_name = "LEVEL", num_args = 0..=1, default_missing_value = "info")]
    pub(crate) log: Option<String>,
    #[command(flatten)]
    pub(crate) data: Data,
}

#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    /// How to print
    #[arg(short = 'o', long = "output", value_enum, default_value_t = Output::Table)]
    pub(crate) output: Output,
    /// Prints again every second
    #[arg(long)]
    pub(crate) watch: bool,
    #[command(flatten)]
    pub(crate) data: Data,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Output {
    Table,
    Json,
}

#[derive(Debug, Args)]
pub(crate) struct TokenArgs {
    /// Whose token
    pub(crate) user: UserId,
    /// How long it is valid: 30s, 15m, 1h, 7d
    #[arg(long, default_value = "1h", value_parser = duration::parse)]
    pub(crate) ttl: Duration,
    #[command(flatten)]
    pub(crate) data: Data,
}

#[derive(Debug, Args)]
pub(crate) struct ChatArgs {
    /// Who you are
    pub(crate) user: UserId,
    /// Whom to talk to first
    #[arg(long, value_name = "PEER")]
    pub(crate) to: Option<UserId>,
    #[command(flatten)]
    pub(crate) data: Data,
}

#[derive(Debug, Args)]
pub(crate) struct ScaleArgs {
    /// How many there are to be
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) cells: u32,
    /// Does not wait for the end
    #[arg(long)]
    pub(crate) no_wait: bool,
    #[command(flatten)]
    pub(crate) data: Data,
}

#[derive(Debug, Args)]
pub(crate) struct MoveArgs {
    /// Hexadecimal, as `status` shows them; the end is exclusive
    #[arg(value_name = "START-END")]
    pub(crate) range: KeyRange,
    /// The cell that is to have it
    #[arg(long, value_name = "CELL")]
    pub(crate) to: CellName,
    /// Does not wait for the end
    #[arg(long)]
    pub(crate) no_wait: bool,
    #[command(flatten)]
    pub(crate) data: Data,
}

#[derive(Debug, Args)]
pub(crate) struct RebalanceArgs {
    /// Only shows what would be done, and why
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Ends the one that is under way; a range that is on its way still arrives
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) cancel: bool,
    #[command(flatten)]
    pub(crate) data: Data,
}

#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    /// The cell that cannot go on by itself
    pub(crate) cell: CellName,
    /// What only lost volumes had may be messages that people were told are stored; everybody's devices start over
    #[arg(long, required = true)]
    pub(crate) accept_loss: bool,
    /// The replica to go on from; not needed where only one is left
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
    #[command(flatten)]
    pub(crate) data: Data,
}

#[derive(Debug, Args)]
pub(crate) struct DrainArgs {
    /// The cell that gives its users away
    pub(crate) cell: CellName,
    /// Lets the cell take users again
    #[arg(long)]
    pub(crate) undo: bool,
    /// Does not wait for the end
    #[arg(long)]
    pub(crate) no_wait: bool,
    #[command(flatten)]
    pub(crate) data: Data,
}

fn replica_count(text: &str) -> Result<ReplicaCount, String> {
    let expected = || "expected 1, 3 or 5".to_owned();
    text.parse::<u32>().ok().and_then(|count| count.try_into().ok()).ok_or_else(expected)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn a_replica_count_that_a_cell_cannot_have_is_refused() {
        let up = |replicas| Cli::try_parse_from(["chatctl", "up", "--replicas", replicas]);
        assert!(up("3").is_ok());
        for wrong in ["0", "2", "4", "x", "-1"] {
            assert!(up(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn numbers_ranges_and_cells_that_cannot_be_are_refused() {
        let is_taken = |line: &str| Cli::try_parse_from(line.split(' ')).is_ok();
        assert!(is_taken("chatctl scale 4") && is_taken("chatctl up --cells 4"));
        assert!(is_taken("chatctl move 0-8000000000000000 --to c1 --no-wait"));
        for wrong in [
            "chatctl scale 0",
            "chatctl scale -1",
            "chatctl up --cells 0",
            "chatctl move 8-4 --to c1",
            "chatctl move 0-8",
            "chatctl move 0-8 --to C1",
            "chatctl drain",
        ] {
            assert!(!is_taken(wrong), "{wrong}");
        }
    }

    #[test]
    fn the_commands_of_people_are_shown_and_the_inner_one_is_not() {
        let help = Cli::command().render_help().to_string();
        for shown in ["scale", "move", "rebalance", "drain", "top"] {
            assert!(help.contains(&format!("\n  {shown} ")), "{help}");
        }
        assert!(!help.contains("\n  cell "), "{help}");
    }
}

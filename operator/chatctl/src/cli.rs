//! The command-line arguments. Each command is implemented in its own file under `command/`.

mod backup;

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;

use cell_backup::Location;
use cell_types::{Origin, ReplicaCount, UserId};
use clap::{Args, Parser, Subcommand};
use operator_commands::args::{DrainArgs, MoveArgs, RebalanceArgs, RotateFlags, ScaleArgs, TokenArgs};
pub(crate) use operator_commands::status::Output;
use operator_commands::status::StatusArgs;

use crate::command::keys::KeysArgs;
use crate::listen;
use crate::local::keys::Key;

pub(crate) use backup::{BackupArgs, RestoreArgs, StoreArgs};

/// Run and manage a Chatcells cluster on this machine.
#[derive(Debug, Parser)]
#[command(name = "chatctl", version, arg_required_else_help = true)]
#[command(after_help = "Examples:
  chatctl up
  chatctl send alice --to bob \"hello\"
  chatctl chat bob --to alice

With -n NAMESPACE or --context CONTEXT, chatctl passes the command to `kubectl chat`, which manages a cluster on Kubernetes.")]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a local cluster in the foreground
    ///
    /// Ctrl-C stops it. The next `up` reuses its data and settings.
    #[command(after_help = "Examples:
  chatctl up
  chatctl up --cells 2 --listen 9000
  chatctl up -f cluster.yaml")]
    Up(UpArgs),
    /// Stop the local cluster and wait until it has exited
    #[command(after_help = "Examples:
  chatctl down")]
    Down(DataArgs),
    /// Show the health of the cluster
    ///
    /// The exit code is 0 if the cluster is ready, 3 if it is not, and 4 if no cluster is running.
    #[command(after_help = "Examples:
  chatctl status
  chatctl status -o json")]
    Status(Local<StatusArgs>),
    /// Estimate the cells, gateways and disk that a workload needs
    ///
    /// It calculates from benchmark results, and needs no cluster.
    #[command(after_help = "Examples:
  chatctl capacity --users 500M --online 20% --messages-per-day 20G --bytes 100 --years 5
  chatctl capacity --users 50k --messages-per-day 2M -o json")]
    Capacity(crate::command::capacity::CapacityArgs),
    /// Print a sign-in token (JWT) for a user
    #[command(after_help = "Examples:
  chatctl token alice --ttl 15m")]
    Token(Local<TokenArgs>),
    /// Chat interactively in the terminal
    #[command(after_help = "Examples:
  chatctl chat alice --to bob")]
    Chat(ChatArgs),
    /// Send one message and wait until it is stored
    #[command(after_help = "Examples:
  chatctl send alice --to bob \"hello\"
  date | chatctl send alice --to bob")]
    Send(SendArgs),
    /// Print the logs of the replicas and gateways
    #[command(after_help = "Examples:
  chatctl logs --tail 20
  chatctl logs c0-1 --follow")]
    Logs(LogsArgs),
    /// Change the number of cells without downtime
    #[command(after_help = "Examples:
  chatctl scale 3")]
    Scale(Local<ScaleArgs>),
    /// Move a range of users to another cell without downtime
    #[command(after_help = "Examples:
  chatctl move 0-4000000000000000 --to c1")]
    Move(Local<MoveArgs>),
    /// Rebalance the load between cells once
    #[command(after_help = "Examples:
  chatctl rebalance --dry-run
  chatctl rebalance")]
    Rebalance(Local<RebalanceArgs>),
    /// Move all users off a cell and keep it empty
    #[command(after_help = "Examples:
  chatctl drain c1
  chatctl drain c1 --undo")]
    Drain(Local<DrainArgs>),
    /// Write, list or verify backups
    #[command(after_help = "Examples:
  chatctl backup now
  chatctl backup list --store file:///var/backups/chat --key-file backup.key")]
    Backup(BackupArgs),
    /// Restore lost cells, or a whole cluster
    ///
    /// With CELL, it restores those cells into the running cluster. With --store, it prepares an empty data directory, and the next
    /// `up` restores the whole cluster.
    #[command(after_help = "Examples:
  chatctl restore c2 --dry-run
  chatctl restore c2 --accept-loss
  chatctl restore c1 c2 --accept-loss --from c1-0
  chatctl restore --store s3://backups/chat --key-file backup.key --at 2027-01-04T12:00:00Z")]
    Restore(RestoreArgs),
    /// Show the live load of each cell; press q to quit
    #[command(after_help = "Examples:
  chatctl top")]
    Top(DataArgs),
    /// Locate, export or erase a user's data, or revoke their tokens
    #[command(after_help = "Examples:
  chatctl users export alice --out alice.jsonl")]
    Users(UsersArgs),
    /// Return the free space in the replicas' state files to the disk, without downtime
    ///
    /// Replicas also compact by themselves after large deletions. The exit code is 1 if a replica was not compacted.
    #[command(after_help = "Examples:
  chatctl compact
  chatctl compact c0 -o json")]
    Compact(Local<operator_commands::compact::CompactOptions>),
    /// Seal old history into cold storage, or verify what is sealed
    #[command(after_help = "Examples:
  chatctl cold seal
  chatctl cold verify")]
    Cold(crate::command::cold::ColdArgs),
    /// Make a restored or copied cluster replace its original
    ///
    /// The cluster takes over its stores, and begins to call push providers, the hook and webhooks. The original stops serving when it
    /// finds that in a store, and this cannot be undone.
    #[command(after_help = "Examples:
  chatctl promote --data restored")]
    Promote(DataArgs),
    /// Check the attachment store for orphaned and missing objects
    #[command(after_help = "Examples:
  chatctl files check")]
    Files(crate::command::files::FilesArgs),
    /// Import chat history from a Slack or Telegram export
    ///
    /// It can be interrupted and run again, and then adds only what is missing. The exit code is 1 if a record is unreadable or a
    /// conversation has failed.
    #[command(after_help = "Examples:
  chatctl import slack export.zip --dry-run
  chatctl import telegram result.json --prefix tg-
  chatctl import slack export.zip --url https://chat-api.example --key-file import.key")]
    Import(crate::command::import::ImportArgs),
    /// Create, list or revoke keys for the server API
    #[command(after_help = "Examples:
  chatctl keys create backend --scopes read,write
  chatctl keys list
  chatctl keys revoke backend")]
    Keys(KeysArgs),
    /// Replace the token key or the peer token without restarting a replica
    ///
    /// The previous value stays valid for spec.keyRotation.overlapS. Editing the key's file in the data directory has the same effect.
    #[command(after_help = "Examples:
  chatctl rotate token-key
  chatctl rotate peer-token --now")]
    Rotate(Local<RotateArgs>),
    /// Print the version
    #[command(after_help = "Examples:
  chatctl version")]
    Version,
    /// Print a shell completion script
    #[command(after_help = "Examples:
  source <(chatctl completion bash)
  chatctl completion fish > ~/.config/fish/completions/chatctl.fish")]
    Completion(CompletionArgs),
    /// Run one replica; `up` starts these
    #[command(hide = true)]
    Cell(Box<cell_server::Options>),
    /// Run one gateway; `up` starts these
    #[command(hide = true)]
    Gateway(Box<cell_server::GatewayOptions>),
}

/// The arguments of a command that `kubectl chat` has too, and the cluster.
#[derive(Debug, Args)]
pub(crate) struct Local<A: Args> {
    #[command(flatten)]
    pub(crate) args: A,
    #[command(flatten)]
    pub(crate) data: DataArgs,
}

/// Which local cluster.
#[derive(Debug, Clone, Args)]
pub(crate) struct DataArgs {
    /// Data directory of the local cluster
    #[arg(long, value_name = "DIR", default_value = "./.chatcells")]
    pub(crate) data: PathBuf,
}

#[derive(Debug, Args)]
pub(crate) struct RotateArgs {
    /// What to replace
    pub(crate) key: Key,
    #[command(flatten)]
    pub(crate) flags: RotateFlags,
}

#[derive(Debug, Args)]
pub(crate) struct UsersArgs {
    #[command(subcommand)]
    pub(crate) command: operator_commands::UsersCommand,
    /// Data directory of the local cluster
    #[arg(long, value_name = "DIR", default_value = "./.chatcells", global = true)]
    pub(crate) data: PathBuf,
}

#[derive(Debug, Args)]
pub(crate) struct UpArgs {
    /// ChatCluster manifest; flags override it, and settings in neither keep their previous values
    ///
    /// YAML or JSON of at most 4 MiB, which may contain other objects too. `null` or `{}` resets a setting to its default.
    #[arg(short = 'f', long = "file", value_name = "cluster.yaml")]
    pub(crate) file: Option<PathBuf>,
    /// Number of cells (shards) [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) cells: Option<u32>,
    /// Replicas per cell [default: 3]
    #[arg(long, value_name = "1|3|5", value_parser = replica_count)]
    pub(crate) replicas: Option<ReplicaCount>,
    /// Gateways: further processes that hold client connections and store nothing [default: 0]
    #[arg(long, value_name = "N")]
    pub(crate) gateways: Option<u32>,
    /// Maximum client connections per replica or gateway [default: 50000]
    #[arg(long, value_name = "N")]
    pub(crate) connections_max: Option<NonZeroU32>,
    /// Copy rate of range moves in MB/s [default: 10, less while the destination is busy]
    #[arg(long, value_name = "N")]
    pub(crate) move_rate_mb: Option<NonZeroU32>,
    /// Web origins that may connect, for example https://chat.example [default: any]
    #[arg(long, value_name = "ORIGIN", value_delimiter = ',')]
    pub(crate) origins: Option<Vec<Origin>>,
    /// Push provider settings (JSON), for notifying offline users
    #[arg(long, value_name = "push.json")]
    pub(crate) push: Option<PathBuf>,
    /// Back up continuously to s3://BUCKET/PREFIX, file:///FOLDER or `cells` (other cells' volumes); `none` turns backups off
    #[arg(long, value_name = "STORE")]
    pub(crate) backup: Option<Location>,
    /// File with the backup's encryption key, as made by `openssl rand -hex 32`; without the key the backup is lost
    #[arg(long, value_name = "FILE")]
    pub(crate) backup_key_file: Option<PathBuf>,
    /// Seal old history into s3://BUCKET/PREFIX, file:///FOLDER or `cells` (pieces on other cells' volumes) [default: none]
    #[arg(long, value_name = "STORE")]
    pub(crate) cold_storage: Option<Location>,
    /// Turn off the development sign-in, which lets anyone sign in as any user (sets `tokens.signIn: false`)
    #[arg(long)]
    pub(crate) no_sign_in: bool,
    /// Serve the development sign-in beyond loopback too, for a trusted network (sets `tokens.signIn: true`)
    #[arg(long, conflicts_with = "no_sign_in")]
    pub(crate) sign_in: bool,
    /// Client address of the first replica: IP:PORT, localhost:PORT, PORT or :PORT [default: 127.0.0.1:8080]
    ///
    /// The other replicas use the next free ports, and port 0 picks any free ports. PORT alone listens on loopback.
    /// :PORT listens on all IPv4 interfaces: while the development sign-in is on, anyone who can reach it can sign in as any user.
    #[arg(long, value_name = "ADDRESS", value_parser = listen::parse)]
    pub(crate) listen: Option<SocketAddr>,
    /// Also print the replicas' logs, with an optional filter such as warn or cell_raft=debug (info if omitted)
    #[arg(long, value_name = "LEVEL", num_args = 0..=1, default_missing_value = "info")]
    pub(crate) log: Option<String>,
    #[command(flatten)]
    pub(crate) data: DataArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ChatArgs {
    /// User id to sign in as
    pub(crate) user: UserId,
    /// Open the conversation with this user
    #[arg(long, value_name = "PEER")]
    pub(crate) to: Option<UserId>,
    #[command(flatten)]
    pub(crate) data: DataArgs,
}

#[derive(Debug, Args)]
pub(crate) struct SendArgs {
    /// User id of the sender
    pub(crate) user: UserId,
    /// User id of the recipient
    #[arg(long, value_name = "PEER")]
    pub(crate) to: UserId,
    /// Text of the message, at most 64 KiB as JSON [default: read from standard input]
    pub(crate) text: Option<String>,
    #[command(flatten)]
    pub(crate) data: DataArgs,
}

#[derive(Debug, Args)]
pub(crate) struct LogsArgs {
    /// A cell such as c0, a replica such as c0-1, a gateway such as gateway-0, or `gateway` for all of them [default: all]
    #[arg(value_name = "CELL|REPLICA")]
    pub(crate) source: Option<String>,
    /// Keep printing new lines until Ctrl-C
    #[arg(short, long)]
    pub(crate) follow: bool,
    /// Print only the last N lines of each replica
    #[arg(long, value_name = "N")]
    pub(crate) tail: Option<usize>,
    #[command(flatten)]
    pub(crate) data: DataArgs,
}

#[derive(Debug, Args)]
pub(crate) struct CompletionArgs {
    /// Shell to generate the script for
    pub(crate) shell: clap_complete::Shell,
}

pub(crate) fn replica_count(text: &str) -> Result<ReplicaCount, String> {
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
    fn invalid_replica_counts_are_refused() {
        let up = |replicas| Cli::try_parse_from(["chatctl", "up", "--replicas", replicas]);
        assert!(up("3").is_ok());
        for invalid in ["0", "2", "4", "x", "-1"] {
            assert!(up(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn invalid_numbers_ranges_and_cells_are_refused() {
        let is_accepted = |line: &str| Cli::try_parse_from(line.split(' ')).is_ok();
        assert!(is_accepted("chatctl scale 4") && is_accepted("chatctl up --cells 4"));
        assert!(is_accepted("chatctl move 0-8000000000000000 --to c1 --no-wait"));
        for invalid in [
            "chatctl scale 0",
            "chatctl scale -1",
            "chatctl up --cells 0",
            "chatctl move 8-4 --to c1",
            "chatctl move 0-8",
            "chatctl move 0-8 --to C1",
            "chatctl drain",
        ] {
            assert!(!is_accepted(invalid), "{invalid}");
        }
    }

    #[test]
    fn a_restore_names_cells_and_accepts_the_loss_or_names_a_store_and_its_key() {
        let is_accepted = |line: &str| Cli::try_parse_from(format!("chatctl {line}").split(' ')).is_ok();
        for valid in [
            "restore c1 c2 --accept-loss --from c1-0 --from nothing --allow-empty --no-wait",
            "restore c1 --dry-run --at 2027-01-04T12:00:00Z",
            "restore --store s3://abc/d --key-file k --endpoint http://h --data d",
            "backup now --data d",
            "backup list -o json --store file:///b --key-file k",
            "backup verify --cell c1",
        ] {
            assert!(is_accepted(valid), "{valid}");
        }
        for invalid in [
            "restore c1",
            "restore --accept-loss",
            "restore c1 --accept-loss --at noon",
            "restore c1 --store file:///b --key-file k",
            "restore --store file:///b",
            "backup list --store file:///b",
            "backup verify --key-file k",
            "up --backup /b",
        ] {
            assert!(!is_accepted(invalid), "{invalid}");
        }
    }

    #[test]
    fn help_lists_user_commands_and_hides_internal_ones() {
        let help = Cli::command().render_help().to_string();
        for shown in ["scale", "move", "rebalance", "drain", "top"] {
            assert!(help.contains(&format!("\n  {shown} ")), "{help}");
        }
        assert!(!help.contains("\n  cell "), "{help}");
    }
}

//! The command-line arguments. Each command is implemented in its own file under `command/`.

use std::path::PathBuf;

use cell_types::CellName;
use clap::{Args, Parser, Subcommand, ValueEnum};
use operator_commands::args::{DrainArgs, MoveArgs, RebalanceArgs, RotateFlags, ScaleArgs, TokenArgs};
use operator_commands::status::StatusArgs;

/// Manage a Chatcells cluster on Kubernetes.
#[derive(Debug, Parser)]
#[command(name = "kubectl chat", bin_name = "kubectl chat", version, arg_required_else_help = true)]
#[command(after_help = "Examples:
  kubectl chat status -n chat
  kubectl chat open alice -n chat")]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Which ChatCluster.
#[derive(Debug, Args)]
pub(crate) struct ClusterArgs {
    /// Namespace of the ChatCluster [default: the context's namespace]
    #[arg(short, long, global = true)]
    pub(crate) namespace: Option<String>,
    /// Kubeconfig context [default: the current context]
    #[arg(long, global = true)]
    pub(crate) context: Option<String>,
    /// Name of the ChatCluster; optional if the namespace has only one
    #[arg(short, long, global = true)]
    pub(crate) cluster: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the health of the cluster and the load of each cell
    ///
    /// The exit code is 0 if the cluster is ready, and 3 if it is not.
    #[command(after_help = "Examples:
  kubectl chat status -n chat")]
    Status(StatusArgs),
    /// Show the status and refresh it every second until Ctrl-C
    #[command(after_help = "Examples:
  kubectl chat top -n chat")]
    Top,
    /// Print a sign-in token (JWT) for a user
    ///
    /// The token is signed with the key in the Secret NAME-keys, which is a copy if spec.tokens.keySecret is set. This command needs
    /// permission to read that Secret. It does not work for a cluster that uses an identity provider.
    #[command(after_help = "Examples:
  kubectl chat token alice -n chat --ttl 15m")]
    Token(TokenArgs),
    /// Forward a local port and print the URL of the chat page, signed in as a user
    ///
    /// The command runs until Ctrl-C. It needs permission to read the Secret NAME-keys and to port-forward to the cluster's pods.
    #[command(after_help = "Examples:
  kubectl chat open alice -n chat
  kubectl chat open bob -n chat --port 8080")]
    Open(OpenArgs),
    /// Forward a local port to the console for moderators, and print its URL
    ///
    /// The command runs until Ctrl-C. It needs the server API, and permission to port-forward to the cluster's pods.
    #[command(after_help = "Examples:
  kubectl chat console -n chat --port 8081")]
    Console {
        /// Local port to listen on [default: any free port]
        #[arg(long)]
        port: Option<u16>,
    },
    /// Change the number of cells without downtime
    #[command(after_help = "Examples:
  kubectl chat scale 3 -n chat")]
    Scale(ScaleArgs),
    /// Move all users off a cell and keep it empty
    #[command(after_help = "Examples:
  kubectl chat drain c1 -n chat
  kubectl chat drain c1 --undo -n chat")]
    Drain(DrainArgs),
    /// Write, list or verify backups
    ///
    /// These commands need permission to read the Secret NAME-keys and to port-forward to the cluster's pods.
    #[command(
        subcommand,
        after_help = "Examples:
  kubectl chat backup now -n chat
  kubectl chat backup list -o json -n chat"
    )]
    Backup(operator_commands::backup::BackupCommand),
    /// Restore cells that have lost their data, while the other cells keep serving
    ///
    /// To restore a whole cluster, create a ChatCluster with `spec.restore` instead. The exit code is 1 if the restore is refused or
    /// fails, and 4 if there is no ChatCluster.
    #[command(after_help = "Examples:
  kubectl chat restore c1 --accept-loss --dry-run -n chat
  kubectl chat restore c1 c2 --accept-loss --from c2-0 -n chat")]
    Restore(RestoreArgs),
    /// Move a range of users to another cell without downtime
    #[command(after_help = "Examples:
  kubectl chat move 0-4000000000000000 --to c1 -n chat")]
    Move {
        #[command(flatten)]
        args: MoveArgs,
        /// Create the RangeMove on hold; it starts when its spec.state is set to Go
        #[arg(long)]
        hold: bool,
    },
    /// Rebalance the load between cells once, even with `balance: manual`
    #[command(after_help = "Examples:
  kubectl chat rebalance --dry-run -n chat")]
    Rebalance {
        #[command(flatten)]
        args: RebalanceArgs,
        /// Return once the request is accepted
        #[arg(long)]
        no_wait: bool,
    },
    /// Locate, export or erase a user's data, or revoke their tokens
    #[command(
        subcommand,
        after_help = "Examples:
  kubectl chat users export alice --out alice.jsonl -n chat"
    )]
    Users(operator_commands::UsersCommand),
    /// Return the free space in the replicas' state files to their volumes, without downtime
    ///
    /// Replicas also compact by themselves after large deletions. The exit code is 1 if a replica was not compacted.
    #[command(after_help = "Examples:
  kubectl chat compact -n chat
  kubectl chat compact c0 -o json -n chat")]
    Compact(operator_commands::compact::CompactOptions),
    /// Seal old history into cold storage, or verify what is sealed
    #[command(
        subcommand,
        after_help = "Examples:
  kubectl chat cold seal -n chat
  kubectl chat cold verify -n chat"
    )]
    Cold(operator_commands::cold::ColdCommand),
    /// Make a restored or copied cluster replace its original
    ///
    /// The cluster takes over its stores, and begins to call push providers, the hook and webhooks. The original stops serving when it
    /// finds that in a store, and this cannot be undone.
    #[command(after_help = "Examples:
  kubectl chat promote -n chat")]
    Promote,
    /// Check the attachment store for orphaned and missing objects
    #[command(
        subcommand,
        after_help = "Examples:
  kubectl chat files check -n chat"
    )]
    Files(operator_commands::files::FilesCommand),
    /// Create, list or revoke keys for the server API
    ///
    /// These commands need permission to get, create and update the Secret NAME-api-keys. Replicas load a change within two minutes.
    #[command(
        subcommand,
        after_help = "Examples:
  kubectl chat keys create backend --scopes read,write -n chat
  kubectl chat keys revoke backend -n chat"
    )]
    Keys(operator_commands::api_keys::KeysCommand),
    /// Replace a key or a certificate without restarting a pod
    ///
    /// The previous token key or peer token stays valid for spec.keyRotation.overlapS. This command needs permission to read and
    /// update the Secret NAME-keys; for certificates, to patch the ChatCluster.
    #[command(after_help = "Examples:
  kubectl chat rotate token-key -n chat
  kubectl chat rotate peer-token --now -n chat
  kubectl chat rotate ca -n chat")]
    Rotate(RotateArgs),
    /// Write a support bundle: objects, events, logs and metrics, without secrets
    #[command(after_help = "Examples:
  kubectl chat bundle -n chat")]
    Bundle(BundleArgs),
}

#[derive(Debug, Args)]
pub(crate) struct OpenArgs {
    #[command(flatten)]
    pub(crate) token: TokenArgs,
    /// Local port to listen on [default: any free port]
    #[arg(long)]
    pub(crate) port: Option<u16>,
}

#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// The cells to restore, for example c1
    #[arg(required = true, value_name = "CELL")]
    pub(crate) cells: Vec<CellName>,
    /// Confirm that acknowledged messages may be lost, and that devices resynchronize from a snapshot
    #[arg(long, required_unless_present = "dry_run")]
    pub(crate) accept_loss: bool,
    #[command(flatten)]
    pub(crate) flags: operator_commands::restore::RestoreFlags,
}

#[derive(Debug, Args)]
pub(crate) struct RotateArgs {
    /// What to replace
    pub(crate) target: RotateTarget,
    #[command(flatten)]
    pub(crate) flags: RotateFlags,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum RotateTarget {
    /// The HS256 key of user tokens
    TokenKey,
    /// The secret with which replicas and the operator authenticate
    PeerToken,
    /// The certificate authority of mutual TLS
    Ca,
    /// The certificate of mutual TLS
    Certificate,
}

#[derive(Debug, Args)]
pub(crate) struct BundleArgs {
    /// Directory to create; it must not exist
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

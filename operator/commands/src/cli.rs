//! The arguments of the `users` commands.

use std::path::PathBuf;

use cell_types::{DeviceId, UserId};
use clap::{Args, Subcommand};

/// Administrative commands for a single user.
#[derive(Debug, Subcommand)]
pub enum UsersCommand {
    /// Show a user's home cell, its leader and the user's placement key
    #[command(after_help = "Examples:
  chatctl users locate alice
  kubectl chat -n chat users locate alice")]
    Locate(LocateArgs),
    /// Revoke all tokens issued to a user so far and close the user's sessions
    #[command(after_help = "Examples:
  chatctl users revoke alice
  chatctl users revoke alice --device phone
  kubectl chat -n chat users revoke alice")]
    Revoke(RevokeArgs),
    /// Export all data stored about a user to a JSON Lines file
    #[command(after_help = "Examples:
  chatctl users export alice --out alice.jsonl
  kubectl chat -n chat users export alice --out alice.jsonl")]
    Export(ExportArgs),
    /// Check that an export file is complete and matches its checksum
    #[command(after_help = "Examples:
  chatctl users verify alice.jsonl
  kubectl chat users verify alice.jsonl")]
    Verify(VerifyArgs),
    /// Permanently delete a user's messages, for all participants, and the data stored about the user
    #[command(after_help = "Examples:
  chatctl users erase alice --yes
  kubectl chat -n chat users erase alice --yes")]
    Erase(EraseArgs),
    /// List a user's failed push notifications, and optionally retry them
    #[command(after_help = "Examples:
  chatctl users pushes alice
  chatctl users pushes alice --replay
  kubectl chat -n chat users pushes alice")]
    Pushes(PushesArgs),
}

#[derive(Debug, Args)]
pub struct LocateArgs {
    /// User ID; every ID has a home cell, even one that has never been used
    pub(crate) user: UserId,
}

#[derive(Debug, Args)]
pub struct RevokeArgs {
    /// User whose tokens to revoke
    pub(crate) user: UserId,
    /// Revoke tokens only for this device; a stolen JWT still works under another device ID
    #[arg(long, value_name = "DEVICE")]
    pub(crate) device: Option<DeviceId>,
}

#[derive(Debug, Args)]
pub struct ExportArgs {
    /// User whose data to export
    pub(crate) user: UserId,
    /// File to create, with mode 0600; it must not exist
    #[arg(long, value_name = "FILE")]
    pub(crate) out: PathBuf,
    /// Also scan every conversation in the cluster (slow); finds data from before release 0.3.0 that no index has
    #[arg(long)]
    pub(crate) search: bool,
}

#[derive(Debug, Args)]
pub struct VerifyArgs {
    /// File written by `users export`
    pub(crate) file: PathBuf,
}

#[derive(Debug, Args)]
pub struct EraseArgs {
    /// User whose data to erase
    pub(crate) user: UserId,
    /// Confirm the erasure; it affects all participants and cannot be undone
    #[arg(long, required = true)]
    pub(crate) yes: bool,
    /// Also scan every conversation in the cluster (slow); finds data from before release 0.3.0 that no index has
    #[arg(long)]
    pub(crate) search: bool,
}

#[derive(Debug, Args)]
pub struct PushesArgs {
    /// User whose failed notifications to list
    pub(crate) user: UserId,
    /// Retry the failed notifications whose messages are undelivered and less than a day old
    #[arg(long)]
    pub(crate) replay: bool,
}

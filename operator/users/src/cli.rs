//! The arguments.

use std::path::PathBuf;

use cell_types::{DeviceId, UserId};
use clap::{Args, Subcommand};

/// What to do to whom.
#[derive(Debug, Subcommand)]
pub enum UsersCommand {
    /// Says in which cell a user is at home, and by which key
    Locate(LocateArgs),
    /// Refuses every token that a user was given so far, and ends the sessions that they opened
    Revoke(RevokeArgs),
    /// Writes everything that the cluster keeps of a user into a file
    Export(ExportArgs),
    /// Says whether such a file is complete and as it was written
    Verify(VerifyArgs),
    /// Deletes what a user has said, for everybody, and everything that the cluster keeps of the user
    Erase(EraseArgs),
    /// Shows the push notifications to a user that were given up, and tries them again
    Pushes(PushesArgs),
}

#[derive(Debug, Args)]
pub struct LocateArgs {
    /// Whom to look for; any id has a home, also one that was never used
    pub(crate) user: UserId,
}

#[derive(Debug, Args)]
pub struct RevokeArgs {
    /// Whose tokens
    pub(crate) user: UserId,
    /// Only where this device shows them
    #[arg(long, value_name = "DEVICE")]
    pub(crate) device: Option<DeviceId>,
}

#[derive(Debug, Args)]
pub struct ExportArgs {
    /// Whose data
    pub(crate) user: UserId,
    /// A file that is not there yet; only you can read it
    #[arg(long, value_name = "FILE")]
    pub(crate) out: PathBuf,
    /// Also looks through all conversations of the cluster, which takes long: after a recovery the user's cell may not know them all
    #[arg(long)]
    pub(crate) search: bool,
}

#[derive(Debug, Args)]
pub struct VerifyArgs {
    /// What `users export` wrote
    pub(crate) file: PathBuf,
}

#[derive(Debug, Args)]
pub struct EraseArgs {
    /// Whose data
    pub(crate) user: UserId,
    /// It cannot be undone: what is erased is gone for everybody
    #[arg(long, required = true)]
    pub(crate) yes: bool,
    /// Also looks through all conversations of the cluster, which takes long: after a recovery the user's cell may not know them all
    #[arg(long)]
    pub(crate) search: bool,
}

#[derive(Debug, Args)]
pub struct PushesArgs {
    /// Whose
    pub(crate) user: UserId,
    /// Tries them again
    #[arg(long)]
    pub(crate) replay: bool,
}

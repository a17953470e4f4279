//! The arguments of `backup` and `restore`.

use std::path::PathBuf;

use cell_backup::Location;
use cell_types::CellName;
use clap::Args;
use operator_commands::backup::BackupCommand;
use operator_commands::restore::RestoreFlags;

use super::DataArgs;

#[derive(Debug, Args)]
#[command(mut_args(|arg| arg.global(true)))]
pub(crate) struct BackupArgs {
    #[command(subcommand)]
    pub(crate) command: BackupCommand,
    #[command(flatten)]
    pub(crate) store: StoreArgs,
    #[command(flatten)]
    pub(crate) data: DataArgs,
}

#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// The cells to restore into the running cluster; name every cell that has lost its quorum
    #[arg(value_name = "CELL", required_unless_present = "store", conflicts_with = "store")]
    pub(crate) cells: Vec<CellName>,
    /// Confirm that messages after the restore point are lost, and that the users' devices resynchronize
    #[arg(long, required_unless_present_any = ["store", "dry_run"])]
    pub(crate) accept_loss: bool,
    #[command(flatten)]
    pub(crate) flags: RestoreFlags,
    #[command(flatten)]
    pub(crate) store: StoreArgs,
    #[command(flatten)]
    pub(crate) data: DataArgs,
}

#[derive(Debug, Args)]
pub(crate) struct StoreArgs {
    /// Read this store, without a running cluster: s3://BUCKET/PREFIX or file:///FOLDER
    #[arg(long, value_name = "URL", requires = "key_file")]
    pub(crate) store: Option<Location>,
    /// File with the store's key; S3 credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
    #[arg(long, value_name = "FILE", requires = "store")]
    pub(crate) key_file: Option<PathBuf>,
    /// URL of an S3-compatible server [default: Amazon S3]
    #[arg(long, value_name = "URL", requires = "store")]
    pub(crate) endpoint: Option<String>,
    /// Region of the bucket [default: AWS_REGION, or us-east-1]
    #[arg(long, value_name = "REGION", requires = "store")]
    pub(crate) region: Option<String>,
}

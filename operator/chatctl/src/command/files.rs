//! `chatctl files`: checks the attachment store.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use operator_commands::files::FilesCommand;

use super::{EXIT_NOT_RUNNING, print_not_running};
use crate::cli::DataArgs;
use crate::local::cells::LocalCells;

#[derive(Debug, Args)]
pub(crate) struct FilesArgs {
    #[command(subcommand)]
    command: FilesCommand,
    /// Data directory of the local cluster
    #[arg(long, value_name = "DIR", default_value = "./.chatcells", global = true)]
    data: PathBuf,
}

pub(crate) fn run(FilesArgs { command, data }: FilesArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(async {
        let Some(cells) = LocalCells::open(&data)? else {
            print_not_running(&DataArgs { data });
            return Ok(ExitCode::from(EXIT_NOT_RUNNING));
        };
        operator_commands::files::run(command, cells).await.map(|()| ExitCode::SUCCESS)
    })
}

//! `chatctl cold`: seals old history, or verifies what is sealed.

use std::process::ExitCode;

use clap::Args;
use operator_commands::cold::{self, ColdCommand};

use super::{EXIT_NOT_RUNNING, print_not_running};
use crate::cli::DataArgs;
use crate::local::cells::LocalCells;

#[derive(Debug, Args)]
#[command(mut_args(|arg| arg.global(true)))]
pub(crate) struct ColdArgs {
    #[command(subcommand)]
    command: ColdCommand,
    #[command(flatten)]
    data: DataArgs,
}

pub(crate) fn run(ColdArgs { command, data }: &ColdArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(async {
        let Some((view, cells)) = super::observe(data).await?.zip(LocalCells::open(&data.data)?) else {
            print_not_running(data);
            return Ok(ExitCode::from(EXIT_NOT_RUNNING));
        };
        cold::run(*command, cells, &super::backup::existing_cells(&view.observed)).await?;
        Ok(ExitCode::SUCCESS)
    })
}

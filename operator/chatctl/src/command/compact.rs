//! `chatctl compact`: returns the free space in the replicas' state files to the disk.

use std::process::ExitCode;

use operator_commands::compact::CompactOptions;

use super::{EXIT_NOT_RUNNING, print_not_running};
use crate::cli::DataArgs;
use crate::local::cells::LocalCells;

pub(crate) fn run(compact: &CompactOptions, data: &DataArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(async {
        let Some((view, cells)) = super::observe(data).await?.zip(LocalCells::open(&data.data)?) else {
            print_not_running(data);
            return Ok(ExitCode::from(EXIT_NOT_RUNNING));
        };
        operator_commands::compact::run(compact, cells, &super::backup::existing_cells(&view.observed)).await?;
        Ok(ExitCode::SUCCESS)
    })
}

//! `chatctl promote`: makes a restored or copied cluster replace its original.

use std::process::ExitCode;

use super::{EXIT_NOT_RUNNING, print_not_running};
use crate::cli::DataArgs;
use crate::local::cells::LocalCells;

pub(crate) fn run(data: &DataArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(async {
        let Some(cells) = LocalCells::open(&data.data)? else {
            print_not_running(data);
            return Ok(ExitCode::from(EXIT_NOT_RUNNING));
        };
        operator_commands::promote::run(cells).await.map(|()| ExitCode::SUCCESS)
    })
}

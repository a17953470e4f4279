//! `chatctl users`: administrative operations on one user.

use std::process::ExitCode;

use operator_commands::Outcome;

use super::{EXIT_NOT_RUNNING, print_not_running};
use crate::cli::{DataArgs, UsersArgs};
use crate::local::cells::LocalCells;

pub(crate) fn run(args: UsersArgs) -> anyhow::Result<ExitCode> {
    let UsersArgs { command, data } = args;
    let cells = async || LocalCells::open(&data);
    let done = super::runtime()?.block_on(operator_commands::run(command, cells))?;
    if done == Outcome::NoCluster {
        print_not_running(&DataArgs { data });
        return Ok(ExitCode::from(EXIT_NOT_RUNNING));
    }
    Ok(ExitCode::SUCCESS)
}

//! `chatctl users`: administrative operations on one user.

use std::process::ExitCode;

use operator_users::Done;

use super::{EXIT_NOTHING_RUNS, say_that_nothing_runs};
use crate::cli::{Data, UsersArgs};
use crate::local::cells::LocalCells;

pub(crate) fn run(args: UsersArgs) -> anyhow::Result<ExitCode> {
    let UsersArgs { command, data } = args;
    let cells = async || LocalCells::open(&data);
    let done = super::runtime()?.block_on(operator_users::run(command, cells))?;
    if done == Done::NoCluster {
        say_that_nothing_runs(&Data { data });
        return Ok(ExitCode::from(EXIT_NOTHING_RUNS));
    }
    Ok(ExitCode::SUCCESS)
}

//! `chatctl token`: prints a JWT for a user of the local cluster, and nothing else, to standard output.

use std::process::ExitCode;

use operator_commands::args::TokenArgs;
use operator_terminal::output::print_line;

use crate::cli::DataArgs;
use crate::local::data_dir::DataDir;
use crate::local::user_token;

pub(crate) fn run(args: &TokenArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    let dir = DataDir::open(&data.data)?.ok_or(user_token::Error::NoCluster)?;
    print_line(user_token::issue(&dir, &args.user, args.ttl)?)?;
    Ok(ExitCode::SUCCESS)
}

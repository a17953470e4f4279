//! `chatctl keys`: creates, lists and revokes the keys of the server API, whether or not the cluster is running.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use operator_commands::api_keys::{KeysCommand, revoke};
use operator_terminal::output::print_line;

use crate::cli::DataArgs;
use crate::local::user_token::Error::NoCluster;
use crate::local::{api_keys, secrets};

#[derive(Debug, Args)]
pub(crate) struct KeysArgs {
    #[command(subcommand)]
    command: KeysCommand,
    /// Data directory of the local cluster
    #[arg(long, value_name = "DIR", default_value = "./.chatcells", global = true)]
    data: PathBuf,
}

pub(crate) fn run(KeysArgs { command, data }: KeysArgs) -> anyhow::Result<ExitCode> {
    let (dir, cluster) = super::existing(&DataArgs { data })?.context(NoCluster)?;
    match command {
        KeysCommand::Create(args) => {
            let key = args.key(&secrets::random());
            api_keys::change(&dir, |keys| args.store(&key, keys))?;
            args.print(&key)?;
            api_keys::wait_until_loaded(&dir, &cluster, &key)?;
        }
        KeysCommand::List(args) => args.print(&api_keys::read(&dir)?)?,
        KeysCommand::Revoke(args) => {
            api_keys::change(&dir, |keys| revoke(keys, &args.name))?;
            print_line(format_args!("revoked {}; replicas refuse it within 5 s", args.name))?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

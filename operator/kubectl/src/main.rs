//! `kubectl chat`: manages a chat cluster on Kubernetes. All of its reads and changes go through the API server.

// `println!` panics on a closed pipe, and `operator_terminal::output::print_line` does not.
#![warn(clippy::print_stdout)]

mod cli;
mod cluster_handle;
mod command;
mod forward;
mod keys;
mod pods;

use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{CommandFactory, Parser};
use operator_commands::status::{Output, StatusArgs};

use cli::{Cli, Command};
use cluster_handle::{ClusterHandle, NoCluster};

/// The exit code of `backup` and `restore` if there is no `ChatCluster`. The older commands exit with 1.
const EXIT_NO_CLUSTER: u8 = 4;

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let Cli { cluster, command } = Cli::parse();
    let reports_no_cluster = matches!(command, Command::Backup(_) | Command::Restore(_));
    match run(&cluster, command).await {
        Ok(code) => code,
        Err(error) => {
            eprintln!("kubectl chat: {}", format_error(&error));
            if reports_no_cluster && error.is::<NoCluster>() {
                ExitCode::from(EXIT_NO_CLUSTER)
            } else {
                ExitCode::FAILURE
            }
        }
    }
}

async fn run(cluster: &cli::ClusterArgs, command: Command) -> anyhow::Result<ExitCode> {
    let connect = async || ClusterHandle::find(cluster).await;
    match command {
        Command::Status(args) => command::status::run(&connect().await?, &args).await,
        Command::Top => {
            command::status::run(&connect().await?, &StatusArgs { watch: true, output: Output::Table }).await
        }
        Command::Token(args) => command::token::run(&connect().await?, &args).await,
        Command::Open(args) => command::open::run(&connect().await?, &args).await,
        Command::Console { port } => command::open::console(&connect().await?, port).await,
        Command::Scale(args) => command::scale::run(&connect().await?, &args).await,
        Command::Backup(command) => command::backup::run(connect().await?, command).await,
        Command::Restore(args) => match args.flags.order(&args.cells) {
            Ok(order) => command::restore::run(&connect().await?, &order, &args.flags).await,
            Err(usage) => Cli::command().error(ErrorKind::ArgumentConflict, usage).exit(),
        },
        Command::Drain(args) => command::drain::run(&connect().await?, &args).await,
        Command::Move { args, hold } => {
            command::move_range::run(&connect().await?, &args, hold.then_some(crds::range_move::State::Hold)).await
        }
        Command::Rebalance { args, no_wait } => command::rebalance::run(&connect().await?, &args, no_wait).await,
        Command::Keys(command) => command::keys::run(&connect().await?, command).await,
        Command::Rotate(args) => command::rotate::run(&connect().await?, &args).await,
        Command::Users(command) => command::users::run(connect, command).await,
        Command::Files(command) => command::files::run(connect().await?, command).await,
        Command::Compact(args) => command::compact::run(connect().await?, &args).await,
        Command::Promote => command::promote::run(connect().await?).await,
        Command::Cold(command) => command::cold::run(connect().await?, command).await,
        Command::Bundle(args) => command::bundle::run(&connect().await?, &args).await,
    }
}

/// Formats an error with its causes. For an API error it keeps only the server's message, because the library would add
/// every field of the response, and print it all twice.
fn format_error(error: &anyhow::Error) -> String {
    let mut causes = Vec::new();
    for cause in error.chain() {
        if let Some(kube::Error::Api(refusal)) = cause.downcast_ref() {
            causes.push(refusal.message.clone());
            break;
        }
        causes.push(cause.to_string());
    }
    causes.join(": ")
}

#[cfg(test)]
mod tests {
    use kube::core::Status;

    use super::*;

    #[test]
    fn an_api_error_is_printed_once_as_its_message() {
        let refusal = kube::Error::Api(Status::failure("spec.cells is too large", "Invalid").with_code(422).boxed());
        let error = anyhow::Error::from(refusal).context("failed to scale");
        assert_eq!(format_error(&error), "failed to scale: spec.cells is too large");
    }
}

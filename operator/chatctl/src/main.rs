//! `chatctl`: runs a whole chat cluster on one machine, with commands to inspect it and to chat through it.

// `println!` panics on a closed pipe, and `operator_terminal::output::print_line` does not.
#![warn(clippy::print_stdout)]

mod chat;
mod cli;
mod command;
mod listen;
mod local;
mod show;
mod signals;

use std::process::ExitCode;

use cell_allocator as _;
use clap::Parser;

use cli::{Cli, Command, Local};

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    let outcome = match Cli::try_parse() {
        Ok(cli) => run(cli.command),
        Err(_) if command::kubernetes::is_requested(&arguments) => command::kubernetes::run(&arguments),
        Err(error) => error.exit(),
    };
    match outcome {
        Ok(code) => code,
        Err(error) => {
            eprintln!("chatctl: {}", format_error(&error));
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        // A replica builds its own runtime, and ties its lifetime to its parent's from the main thread.
        Command::Cell(options) => cell_server::run(*options).map(|()| ExitCode::SUCCESS),
        Command::Gateway(options) => cell_server::run_gateway(*options).map(|()| ExitCode::SUCCESS),
        Command::Up(args) => command::up::run(args),
        Command::Down(args) => command::down::run(&args),
        Command::Status(Local { args, data }) => command::status::run(&args, &data),
        Command::Capacity(args) => command::capacity::run(&args),
        Command::Token(Local { args, data }) => command::token::run(&args, &data),
        Command::Chat(args) => command::chat::run(args),
        Command::Send(args) => command::send::run(args),
        Command::Logs(args) => command::logs::run(&args),
        Command::Scale(Local { args, data }) => command::scale::run(&args, &data),
        Command::Move(Local { args, data }) => command::move_range::run(&args, &data),
        Command::Rebalance(Local { args, data }) => command::rebalance::run(&args, &data),
        Command::Backup(args) => command::backup::run(args),
        Command::Restore(args) => command::restore::run(&args),
        Command::Drain(Local { args, data }) => command::drain::run(&args, &data),
        Command::Keys(args) => command::keys::run(args),
        Command::Rotate(Local { args, data }) => command::rotate::run(&args, &data),
        Command::Compact(Local { args, data }) => command::compact::run(&args, &data),
        Command::Promote(data) => command::promote::run(&data),
        Command::Cold(args) => command::cold::run(&args),
        Command::Top(args) => command::top::run(&args),
        Command::Users(command) => command::users::run(command),
        Command::Files(args) => command::files::run(args),
        Command::Import(args) => command::import::run(&args),
        Command::Version => command::about::version(),
        Command::Completion(args) => command::about::completion(&args),
    }
}

/// Formats an error with its causes, and omits a cause that the message already ends with.
fn format_error(error: &anyhow::Error) -> String {
    error.chain().map(ToString::to_string).fold(String::new(), |message, cause| match &*message {
        "" => cause,
        _ if message.ends_with(&cause) => message,
        _ => format!("{message}: {cause}"),
    })
}

#[cfg(test)]
mod tests {
    use anyhow::Context;

    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("failed to read: {source}")]
    struct ErrorWithCause {
        source: std::fmt::Error,
    }

    #[test]
    fn every_cause_is_printed_once() {
        let cause = std::fmt::Error.to_string();
        let error = Err::<(), _>(ErrorWithCause { source: std::fmt::Error }).context("failed to start").unwrap_err();
        assert_eq!(format_error(&error), format!("failed to start: failed to read: {cause}"));
        let error = Err::<(), _>(std::fmt::Error).context("failed to start").unwrap_err();
        assert_eq!(format_error(&error), format!("failed to start: {cause}"));
    }
}

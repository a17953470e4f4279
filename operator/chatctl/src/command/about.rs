//! `chatctl version` and `chatctl completion`: output that describes the program itself.

use std::process::ExitCode;

use clap::CommandFactory;
use operator_terminal::output::print_line;

use crate::cli::{Cli, CompletionArgs};

pub(crate) fn version() -> anyhow::Result<ExitCode> {
    print_line(Cli::command().render_version().trim_end())?;
    Ok(ExitCode::SUCCESS)
}

pub(crate) fn completion(args: &CompletionArgs) -> anyhow::Result<ExitCode> {
    // Generates into a buffer, because the generator panics on a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "chatctl", &mut script);
    print_line(String::from_utf8(script)?.trim_end())?;
    Ok(ExitCode::SUCCESS)
}

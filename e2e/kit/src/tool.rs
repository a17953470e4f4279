//! Runs a system tool to completion.

use std::process::Command;

use anyhow::Context;

/// An error includes the command and its standard error.
pub(crate) fn run(command: &mut Command) -> anyhow::Result<()> {
    let output = command.output().with_context(|| format!("failed to start {command:?}; ./test installs it"))?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    anyhow::ensure!(output.status.success(), "{command:?} failed: {stderr}");
    Ok(())
}

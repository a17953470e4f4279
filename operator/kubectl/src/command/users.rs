//! `kubectl chat users`: administrative operations on one user.

use std::process::ExitCode;

use operator_commands::UsersCommand;

use crate::cluster_handle::ClusterHandle;
use crate::pods::Pods;

/// Connects lazily, because `verify` only reads a file and needs no cluster.
pub(crate) async fn run(
    connect: impl AsyncFnOnce() -> anyhow::Result<ClusterHandle>,
    command: UsersCommand,
) -> anyhow::Result<ExitCode> {
    operator_commands::run(command, async || Pods::of(connect().await?).await.map(Some)).await?;
    Ok(ExitCode::SUCCESS)
}

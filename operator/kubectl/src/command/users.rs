//! `kubectl chat users`: administrative operations on one user.

use std::process::ExitCode;

use operator_users::UsersCommand;

use crate::place::Place;
use crate::pods::Pods;

/// Connects lazily, because `verify` only reads a file and needs no cluster.
pub(crate) async fn run(
    place: impl AsyncFnOnce() -> anyhow::Result<Place>,
    command: UsersCommand,
) -> anyhow::Result<ExitCode> {
    operator_users::run(command, async || Pods::of(place().await?).await.map(Some)).await?;
    Ok(ExitCode::SUCCESS)
}

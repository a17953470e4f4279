//! `kubectl chat users`: what an administrator does to one user.

use std::process::ExitCode;

use operator_users::UsersCommand;

use crate::place::Place;
use crate::pods::Pods;

/// `verify` reads a file, and needs no place.
pub(crate) async fn run(
    place: impl AsyncFnOnce() -> anyhow::Result<Place>,
    command: UsersCommand,
) -> anyhow::Result<ExitCode> {
    operator_users::run(command, async || Pods::of(place().await?).await.map(Some)).await?;
    Ok(ExitCode::SUCCESS)
}

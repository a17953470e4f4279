//! `kubectl chat cold`: seals old history, or verifies what is sealed.

use std::process::ExitCode;

use operator_commands::cold::{self, ColdCommand};

use crate::cluster_handle::ClusterHandle;
use crate::pods::Pods;

pub(crate) async fn run(handle: ClusterHandle, command: ColdCommand) -> anyhow::Result<ExitCode> {
    let existing = super::backup::expected(&handle).await?;
    cold::run(command, Pods::of(handle).await?, &existing).await?;
    Ok(ExitCode::SUCCESS)
}

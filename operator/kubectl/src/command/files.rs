//! `kubectl chat files`: checks the attachment store.

use std::process::ExitCode;

use operator_commands::files::FilesCommand;

use crate::cluster_handle::ClusterHandle;
use crate::pods::Pods;

pub(crate) async fn run(handle: ClusterHandle, command: FilesCommand) -> anyhow::Result<ExitCode> {
    operator_commands::files::run(command, Pods::of(handle).await?).await?;
    Ok(ExitCode::SUCCESS)
}

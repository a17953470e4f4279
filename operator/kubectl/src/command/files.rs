//! `kubectl chat files`: checks the attachment store.

use std::process::ExitCode;

use operator_users::files::FilesCommand;

use crate::cluster_handle::ClusterHandle;
use crate::pods::Pods;

pub(crate) async fn run(handle: ClusterHandle, command: FilesCommand) -> anyhow::Result<ExitCode> {
    operator_users::files::run(command, Pods::of(handle).await?).await?;
    Ok(ExitCode::SUCCESS)
}

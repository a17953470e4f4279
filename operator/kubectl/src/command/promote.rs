//! `kubectl chat promote`: makes a restored or copied cluster replace its original.

use std::process::ExitCode;

use crate::cluster_handle::ClusterHandle;
use crate::pods::Pods;

pub(crate) async fn run(handle: ClusterHandle) -> anyhow::Result<ExitCode> {
    operator_commands::promote::run(Pods::of(handle).await?).await.map(|()| ExitCode::SUCCESS)
}

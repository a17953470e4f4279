//! `kubectl chat compact`: returns the free space in the replicas' state files to their volumes.

use std::process::ExitCode;

use operator_commands::compact::{self, CompactOptions};

use crate::cluster_handle::ClusterHandle;
use crate::pods::Pods;

pub(crate) async fn run(handle: ClusterHandle, args: &CompactOptions) -> anyhow::Result<ExitCode> {
    let existing = super::backup::expected(&handle).await?;
    compact::run(args, Pods::of(handle).await?, &existing).await?;
    Ok(ExitCode::SUCCESS)
}

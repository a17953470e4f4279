//! `kubectl chat backup`: writes, lists and verifies backups by calling each cell's leader.

use std::collections::BTreeSet;
use std::process::ExitCode;

use cell_types::CellName;
use operator_commands::backup::{self, BackupCommand};

use crate::cluster_handle::ClusterHandle;
use crate::pods::Pods;

pub(crate) async fn run(handle: ClusterHandle, command: BackupCommand) -> anyhow::Result<ExitCode> {
    let cluster = handle.raw_cluster().await?;
    let store = cluster.data["spec"]["backup"]["store"].as_str().filter(|store| *store != "none");
    let expected = expected(&handle).await?;
    backup::run(command, Pods::of(handle).await?, &expected, store).await?;
    Ok(ExitCode::SUCCESS)
}

/// The cells that must answer. The status leaves out decommissioned cells, but lists only the first thousand.
pub(super) async fn expected(handle: &ClusterHandle) -> anyhow::Result<BTreeSet<CellName>> {
    let status = handle.cluster().await?.status.unwrap_or_default();
    let mut names: Vec<String> = status.members.into_iter().map(|member| member.name).collect();
    if usize::try_from(status.cells.unwrap_or_default()).is_ok_and(|cells| cells > names.len()) {
        names = handle.cells().await?.into_iter().map(|cell| cell.spec.cell).collect();
    }
    Ok(names.iter().map(|name| name.parse()).collect::<Result<_, _>>()?)
}

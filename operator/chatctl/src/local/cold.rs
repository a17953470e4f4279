//! Refuses a start with cold storage settings that cannot work, or that would cut off sealed history.

use std::io::ErrorKind;

use anyhow::{Context, ensure};
use cell_backup::{Credentials, Location};
use cell_server::durability::cold::STORE_FILE;
use operator_plan::Desired;

use super::data_dir::DataDir;

/// Accesses no store.
pub(crate) fn check(dir: &DataDir, desired: &Desired) -> anyhow::Result<()> {
    let location = desired
        .cold_storage
        .as_ref()
        .map(|cold| Location::new(&cold.store, cold.endpoint.as_deref(), cold.region.as_deref()));
    let location = location.transpose()?;
    for replica in dir.volumes()? {
        let path = dir.volume(&replica).join(STORE_FILE);
        let in_use = match std::fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            read => read.with_context(|| format!("failed to read {}", path.display()))?,
        };
        ensure!(
            location.as_ref().is_some_and(|location| location.to_string() == in_use),
            "spec.coldStorage.store cannot be changed or removed: segments with sealed history exist in {in_use}"
        );
    }
    if let Some(bucket @ Location::S3(_)) = location {
        bucket.open(&Credentials::from_env()).context("invalid cold storage settings")?;
    }
    Ok(())
}

//! Refuses a start with cold storage settings that cannot work, or that would cut off sealed history.

use std::io::ErrorKind;

use anyhow::{Context, ensure};
use cell_backup::{Credentials, Location};
use cell_server::durability::cold::STORE_FILE;
use planner::Desired;

use super::data_dir::DataDir;

/// The replicas check that a bucket has every segment, and write nothing to it until it has.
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
        let may_be_copy = match (&location, in_use.parse()) {
            (Some(new), _) if new.to_string() == in_use => true,
            (Some(Location::Folder(new)), Ok(Location::Folder(_) | Location::S3(_))) => {
                new.join("cluster.json").exists()
            }
            (Some(Location::S3(_)), Ok(Location::Folder(_) | Location::S3(_))) => true,
            _ => false,
        };
        ensure!(
            may_be_copy,
            "spec.coldStorage.store cannot be changed or removed: segments with sealed history exist in {in_use}. Only a complete \
             copy of that store can replace it"
        );
    }
    if let Some(bucket @ Location::S3(_)) = location {
        bucket.open(&Credentials::from_env()).context("invalid cold storage settings")?;
    }
    Ok(())
}

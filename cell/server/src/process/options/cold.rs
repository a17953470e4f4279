//! The options for cold storage.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use cell_backup::{ClusterFile, Location};
use cell_types::ClusterId;
use clap::{Args, value_parser};

use super::backup::{BackupOptions, locate, open};
use crate::durability::cold::{Destination, Settings};
use crate::process::os::key_files::KeyFiles;

const DAY: Duration = Duration::from_hours(24);

/// Beyond the days that a backup can go back: one for a backup that is behind, and one for its old objects to be deleted.
const KEEP_MARGIN_DAYS: u32 = 2;

/// A leader that has just been elected has other work.
const FIRST_WALK_AFTER: Duration = Duration::from_mins(10);

/// Longer than a pod takes to restart or to move.
const REPLACE_AFTER: Duration = Duration::from_mins(5);

#[derive(Debug, Clone, Args)]
pub struct ColdOptions {
    /// Where old history is sealed: s3://BUCKET/PREFIX, file:///FOLDER, cells or none. Default: none.
    #[arg(long, env = "CHATCELLS_COLD_STORE", value_name = "STORE")]
    pub cold_store: Option<Location>,

    /// URL of an S3-compatible server for cold storage.
    #[arg(long, env = "CHATCELLS_COLD_ENDPOINT", value_name = "URL")]
    pub cold_endpoint: Option<String>,

    /// Region of the bucket for cold storage. Default: AWS_REGION, or us-east-1.
    #[arg(long, env = "CHATCELLS_COLD_REGION", value_name = "REGION")]
    pub cold_region: Option<String>,

    /// Directory with S3 credentials for cold storage, as for backups. Default: the environment.
    #[arg(long, env = "CHATCELLS_COLD_CREDENTIALS_DIR", value_name = "DIR")]
    pub cold_credentials_dir: Option<PathBuf>,

    /// Age in days at which messages are sealed.
    #[arg(long, env = "CHATCELLS_COLD_AFTER_DAYS", value_name = "DAYS", default_value_t = 35)]
    #[arg(value_parser = value_parser!(u32).range(1..))]
    pub cold_after_days: u32,
}

impl ColdOptions {
    /// `None` if cold storage is off. Accesses no store.
    pub(crate) fn settings(
        &self,
        key_files: &KeyFiles,
        cluster: &ClusterId,
        uid: Option<u128>,
        backup: &BackupOptions,
    ) -> anyhow::Result<Option<Settings>> {
        let Some(named) = self.cold_store.clone().filter(|store| *store != Location::None) else { return Ok(None) };
        let store = match locate(named.clone(), &self.cold_endpoint, &self.cold_region)? {
            Location::Cells => Destination::Cells,
            location => {
                let uid = uid.context("--backup-uid-file must name a file with 32 hexadecimal digits")?;
                let store = open(&location, self.cold_credentials_dir.as_deref(), key_files)?;
                Destination::External { store, cluster: ClusterFile { cluster: cluster.clone(), uid } }
            }
        };
        Ok(Some(Settings {
            name: named.to_string(),
            store,
            after: DAY * self.cold_after_days,
            keep: DAY * (backup.backup_keep_days + KEEP_MARGIN_DAYS),
            seal_within: Duration::from_hours(1),
            first_walk_after: FIRST_WALK_AFTER,
            walk_period: DAY,
            replace_after: REPLACE_AFTER,
        }))
    }
}

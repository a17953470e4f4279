//! The options for backups, and for the restore of a whole cluster.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use cell_backup::store::AccessKey;
use cell_backup::{ClusterSettings, Location, Store};
use cell_types::custody::Standing;
use clap::{Args, value_parser};
use tokio::sync::watch;

use crate::common::standing::SharedStanding;
use crate::durability::backup::{Destination, Settings, Stores};
use crate::durability::restore::{OpenSource, Source, SourceKind};
use crate::process::os::key_files::KeyFiles;
use crate::process::os::stores::{follow_credentials, follow_key, read_key};

#[derive(Debug, Clone, Args)]
pub struct BackupOptions {
    /// Where backups are stored: s3://BUCKET/PREFIX, file:///FOLDER, cells or none. Default: none.
    #[arg(long, env = "CHATCELLS_BACKUP_STORE", value_name = "STORE")]
    pub backup_store: Option<Location>,
    /// URL of an S3-compatible server for the backup store.
    #[arg(long, env = "CHATCELLS_BACKUP_ENDPOINT", value_name = "URL")]
    pub backup_endpoint: Option<String>,
    /// Region of the backup store's bucket. Default: AWS_REGION, or us-east-1.
    #[arg(long, env = "CHATCELLS_BACKUP_REGION", value_name = "REGION")]
    pub backup_region: Option<String>,
    /// File with the key that encrypts backups: 64 hexadecimal digits. It is reloaded every second.
    #[arg(long, env = "CHATCELLS_BACKUP_KEY_FILE", value_name = "FILE")]
    pub backup_key_file: Option<PathBuf>,
    /// File with the cluster's uid, 32 hexadecimal digits, by which stores and volumes know their owner. Default:
    /// backup-uid beside the peer token.
    #[arg(long, env = "CHATCELLS_BACKUP_UID_FILE", value_name = "FILE")]
    pub backup_uid_file: Option<PathBuf>,
    /// For a restored or copied cluster: guest, or heir for a guest that takes over once the owner of the backup has stopped.
    #[arg(long, env = "CHATCELLS_STANDING", value_name = "STANDING", default_value_t)]
    pub standing: Standing,
    /// For a copy of another cluster's volumes: a number that makes its uid differ from the original's in the stores.
    #[arg(long, env = "CHATCELLS_COPY", value_name = "NUMBER", default_value_t = 0)]
    pub copy: u64,
    /// Directory with S3 credentials in s3.json, or in files named AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Default:
    /// the environment.
    #[arg(long, env = "CHATCELLS_BACKUP_CREDENTIALS_DIR", value_name = "DIR")]
    pub backup_credentials_dir: Option<PathBuf>,
    /// Seconds between two writes of new log entries to the backup store (1 to 300).
    #[arg(long, env = "CHATCELLS_BACKUP_INTERVAL_S", value_name = "SECONDS", default_value_t = 1)]
    #[arg(value_parser = value_parser!(u64).range(1..=300))]
    pub backup_interval_s: u64,
    /// Days for which every moment stays restorable (1 to 28).
    #[arg(long, env = "CHATCELLS_BACKUP_KEEP_DAYS", value_name = "DAYS", default_value_t = 7)]
    #[arg(value_parser = value_parser!(u32).range(1..=28))]
    pub backup_keep_days: u32,
    /// With the store `cells`: seconds for which a piece may be missing before it is rebuilt.
    #[arg(long, env = "CHATCELLS_BACKUP_REPLACE_AFTER_S", value_name = "SECONDS", default_value_t = 10)]
    pub backup_replace_after_s: u32,
    /// The backup store from which this cluster is restored.
    #[arg(long, env = "CHATCELLS_RESTORE_STORE", value_name = "STORE")]
    pub restore_store: Option<Location>,
    /// URL of an S3-compatible server for the restore store.
    #[arg(long, env = "CHATCELLS_RESTORE_ENDPOINT", value_name = "URL")]
    pub restore_endpoint: Option<String>,
    /// Region of the restore store's bucket. Default: AWS_REGION, or us-east-1.
    #[arg(long, env = "CHATCELLS_RESTORE_REGION", value_name = "REGION")]
    pub restore_region: Option<String>,
    /// File with the key of the restore store. It is read only during a restore.
    #[arg(long, env = "CHATCELLS_RESTORE_KEY_FILE", value_name = "FILE")]
    pub restore_key_file: Option<PathBuf>,
    /// Directory with S3 credentials for the restore store. Default: the environment.
    #[arg(long, env = "CHATCELLS_RESTORE_CREDENTIALS_DIR", value_name = "DIR")]
    pub restore_credentials_dir: Option<PathBuf>,
}

impl BackupOptions {
    /// How long an external backup can restore an attachment. `None` without such a backup.
    pub(crate) fn external_retention(&self) -> Option<Duration> {
        let is_external = matches!(self.backup_store, Some(Location::Folder(_) | Location::S3(_)));
        is_external.then(|| Duration::from_hours(24) * self.backup_keep_days)
    }

    /// Reads the backup key. Accesses no store.
    pub(crate) fn stores(
        &self,
        key_files: &KeyFiles,
        uid: Option<u128>,
        cluster: watch::Receiver<ClusterSettings>,
    ) -> anyhow::Result<Stores> {
        let backup = self.backup_store.clone().filter(|store| *store != Location::None);
        let backup = backup.map(|store| locate(store, &self.backup_endpoint, &self.backup_region)).transpose();
        let backup = backup.context("invalid backup settings")?;
        let restore =
            self.restore_store.clone().map(|store| locate(store, &self.restore_endpoint, &self.restore_region));
        let restore = restore.transpose().context("invalid restore settings")?;
        let backup = backup.map(|location| self.settings(&location, key_files, uid, cluster)).transpose();
        let restore = restore.map(|location| self.restore_source(&location, key_files)).transpose();
        let (restored_segments, restore) = restore.context("invalid restore settings")?.unzip();
        Ok(Stores {
            backup: backup.context("invalid backup settings")?,
            restore,
            restored_segments,
            standing: SharedStanding::new(self.standing),
            cold: None,
        })
    }

    fn settings(
        &self,
        location: &Location,
        key_files: &KeyFiles,
        uid: Option<u128>,
        cluster: watch::Receiver<ClusterSettings>,
    ) -> anyhow::Result<Settings> {
        let store = match location {
            Location::Cells => Destination::Cells,
            location => Destination::External {
                store: open(location, self.backup_credentials_dir.as_deref(), key_files)?,
                uid: uid.context("--backup-uid-file must name a file with 32 hexadecimal digits")?,
            },
        };
        Ok(Settings {
            store,
            key: follow_key(self.backup_key_file.as_deref().context("--backup-key-file is required")?, key_files)?,
            cluster,
            interval: Duration::from_secs(self.backup_interval_s),
            keep_days: self.backup_keep_days,
            replace_after: Duration::from_secs(self.backup_replace_after_s.into()),
        })
    }

    fn restore_source(
        &self,
        location: &Location,
        key_files: &KeyFiles,
    ) -> anyhow::Result<(Arc<dyn Store>, OpenSource)> {
        let store = open(location, self.restore_credentials_dir.as_deref(), key_files)?;
        let (key_file, segments) = (self.restore_key_file.clone(), store.clone());
        let source = move || {
            let key = read_key(key_file.as_deref().context("the restore store has no key file")?)?;
            anyhow::Ok(Some(Source { store: store.clone(), key, kind: SourceKind::Other }))
        };
        Ok((segments, Arc::new(move || source().map_err(|error| format!("{error:#}")))))
    }
}

pub(super) fn locate(store: Location, endpoint: &Option<String>, region: &Option<String>) -> anyhow::Result<Location> {
    Ok(store.with_endpoint(endpoint.as_deref())?.with_region(region.as_deref())?)
}

pub(super) fn open(
    location: &Location,
    credentials: Option<&Path>,
    key_files: &KeyFiles,
) -> anyhow::Result<Arc<dyn Store>> {
    let file = credentials.map(|folder| folder.join(AccessKey::JSON_ENTRY));
    Ok(location.open(&follow_credentials(file.as_deref(), key_files)?)?)
}

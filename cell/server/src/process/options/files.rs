//! The options for attachments.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use cell_backup::S3Store;
use cell_backup::files::{FileStore, FolderFiles};
use cell_backup::location::Bucket;
use clap::{Args, value_parser};

use crate::common::application::Files;
use crate::common::file_url::FileUrls;
use crate::process::os::stores::follow_credentials;

use crate::cluster::peers::PeerTokens;
use crate::process::os::key_files::KeyFiles;

#[derive(Debug, Clone, Args)]
pub struct FileOptions {
    /// Maximum size of an attachment in bytes, at most 1 GiB.
    #[arg(long, env = "CHATCELLS_FILES_SIZE_MAX", value_name = "BYTES", default_value_t = 25 << 20)]
    #[arg(value_parser = value_parser!(u64).range(1..=1 << 30))]
    pub files_size_max: u64,
    /// Directory for attachments, which all processes of the cluster must share. A bucket takes precedence. Without
    /// either, attachments are off.
    #[arg(long, env = "CHATCELLS_FILES_DIR", value_name = "DIR")]
    pub files_dir: Option<PathBuf>,
    /// S3 bucket for attachments.
    #[arg(long, env = "CHATCELLS_FILES_BUCKET", value_name = "NAME")]
    pub files_bucket: Option<String>,
    /// Prefix of the attachments' object names in the bucket.
    #[arg(long, env = "CHATCELLS_FILES_PREFIX", value_name = "PREFIX", default_value = "files")]
    pub files_prefix: String,
    /// URL of an S3-compatible server for attachments. Default: Amazon S3.
    #[arg(long, env = "CHATCELLS_FILES_ENDPOINT", value_name = "URL")]
    pub files_endpoint: Option<String>,
    /// Region of the bucket. Default: AWS_REGION, or us-east-1.
    #[arg(long, env = "CHATCELLS_FILES_REGION", value_name = "REGION")]
    pub files_region: Option<String>,
    /// JSON file with accessKeyId and secretAccessKey for the bucket. It is reloaded every second. Default: files named
    /// after the AWS_* variables beside it, or those variables.
    #[arg(long, env = "CHATCELLS_FILES_CREDENTIALS", value_name = "FILE")]
    pub files_credentials: Option<PathBuf>,
    /// Answer downloads with a redirect to the bucket.
    #[arg(long, env = "CHATCELLS_FILES_REDIRECT")]
    pub files_redirect: bool,
}

impl FileOptions {
    /// `None` if attachments are off. Accesses no store.
    pub(crate) fn open(&self, key_files: &KeyFiles, tokens: PeerTokens) -> anyhow::Result<Option<Files>> {
        let bucket = self.bucket()?;
        let store: Arc<dyn FileStore> = match (&bucket, &self.files_dir) {
            (Some(bucket), _) => {
                let credentials = follow_credentials(self.files_credentials.as_deref(), key_files)?;
                Arc::new(S3Store::new(bucket, &credentials).context("failed to open the bucket for attachments")?)
            }
            (None, Some(folder)) => Arc::new(FolderFiles::new(folder)),
            (None, None) => return Ok(None),
        };
        let urls = FileUrls::new(move || tokens.values());
        Ok(Some(Files {
            size_max: self.files_size_max,
            store,
            urls,
            redirect: self.files_redirect,
            bucket,
            lifecycle: Default::default(),
        }))
    }

    /// The origin to which downloads are redirected, if they are.
    pub(crate) fn redirect_origin(&self) -> anyhow::Result<Option<String>> {
        let bucket = self.bucket()?.filter(|_| self.files_redirect);
        Ok(bucket.map(|bucket| bucket.origin()))
    }

    fn bucket(&self) -> anyhow::Result<Option<Bucket>> {
        let (endpoint, region) = (self.files_endpoint.as_deref(), self.files_region.as_deref());
        let bucket = self.files_bucket.as_deref().map(|name| Bucket::new(name, &self.files_prefix, endpoint, region));
        bucket.transpose().context("invalid S3 settings for attachments")
    }
}

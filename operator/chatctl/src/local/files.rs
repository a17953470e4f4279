//! The attachments of a local cluster: a folder in the data directory, unless the spec names a bucket.

use std::path::PathBuf;

use anyhow::Context;
use cell_admin::input::{self, SECRET_LEN_MAX};
use cell_backup::S3Store;
use cell_backup::location::Bucket;
use cell_backup::store::{AccessKey, Credentials};
use crds::files::{DIRECTORY_VARIABLE, Files};
use planner::Desired;

use super::data_dir::DataDir;

/// For replicas and gateways alike. They ignore it if they have a bucket.
pub(super) fn variable(dir: &DataDir) -> (&'static str, PathBuf) {
    (DIRECTORY_VARIABLE, dir.root().join("files"))
}

/// Refuses credentials that replicas could not use.
pub(super) fn check_credentials(desired: &Desired) -> anyhow::Result<()> {
    let Some(s3) = Files::of(desired).and_then(|files| files.s3) else { return Ok(()) };
    let Some(file) = s3.credentials.and_then(|credentials| credentials.file) else {
        let bucket = Bucket::new(&s3.bucket.unwrap_or_default(), "", None, s3.region.as_deref())?;
        return S3Store::new(&bucket, &Credentials::from_env())
            .map(drop)
            .context("spec.files.s3 has no credentials.file");
    };
    let read = || anyhow::Ok(AccessKey::parse(input::read_text(file.as_ref(), SECRET_LEN_MAX)?.as_bytes())?);
    read().map(drop).with_context(|| format!("invalid spec.files.s3.credentials.file {file}"))
}

//! `spec.coldStorage`: where old history is sealed.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::ops::RangeInclusive;

use cell_backup::Location;
use serde::{Deserialize, Serialize};

use crate::backup::{Error, Platform};

pub(crate) const AFTER_DAYS: RangeInclusive<u32> = 1..=36_500;

/// The deduplication window, after which a message no longer changes by itself.
pub const AFTER_DAYS_DEFAULT: u32 = 35;

/// Seals old history into encrypted segments outside the cells' state files.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("has(self.store) && (self.store in ['cells', 'none'] || self.store.startsWith('s3://'))").message("coldStorage.store must be s3://BUCKET/PREFIX, cells or none")))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ColdStorage {
    /// `s3://BUCKET/PREFIX`, `file:///FOLDER` (local clusters only), `cells` for Reed-Solomon pieces on the volumes of other cells, or
    /// `none`. Backups do not copy a folder or a bucket, so it must be as durable as they are. While it has segments, it can only be
    /// replaced by a complete copy. Required.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 1024)))]
    pub store: Option<String>,
    /// URL of an S3-compatible server. Default: Amazon S3.
    #[cfg_attr(feature = "kube", schemars(length(max = 1024), regex(pattern = "^https?://[^@?#]+$")))]
    pub endpoint: Option<String>,
    /// Region of the bucket. Default: the variable `AWS_REGION`, or `us-east-1`.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^[A-Za-z0-9_-]{1,63}$")))]
    pub region: Option<String>,
    /// Name of a Secret with `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`. Kubernetes only. Default: workload identity, and for a
    /// local cluster the environment.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 253)))]
    pub secret: Option<String>,
    /// Age in days at which messages are sealed, from 1 to 36500. Default: 35.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1, max = 36500)))]
    pub after_days: Option<u32>,
}

/// The rule on a `ChatCluster` that keeps its segments readable.
#[cfg(feature = "kube")]
pub(crate) const STORE_STAYS: &str = "!has(oldSelf.status) || !has(oldSelf.status.cold) || oldSelf.status.cold.segments == 0 \
    || !has(oldSelf.spec.coldStorage) \
    || (has(self.spec.coldStorage) && (self.spec.coldStorage.store in [oldSelf.spec.coldStorage.store, oldSelf.status.cold.store] \
    || (self.spec.coldStorage.store.startsWith('s3://') && oldSelf.spec.coldStorage.store.startsWith('s3://'))))";

impl ColdStorage {
    /// `backup` is the store of the cluster's backups.
    pub(crate) fn check(&self, platform: Platform, backup: Option<&Location>) -> Result<(), Error> {
        const GROUP: &str = "coldStorage";
        if self.after_days.is_some_and(|days| !AFTER_DAYS.contains(&days)) {
            return Err(Error::AfterDays);
        }
        let store = self.store.as_deref().ok_or(Error::NoStore { group: GROUP })?;
        match crate::backup::locate(GROUP, store, [&self.endpoint, &self.region])? {
            Location::Folder(_) if platform == Platform::Kubernetes => Err(Error::Folder { group: GROUP }),
            own if backup.is_some_and(|backup| overlaps(&own, backup)) => Err(Error::SharedStore),
            _ => Ok(()),
        }
    }

    /// Merges these settings over earlier ones. An earlier endpoint applies only to a bucket.
    pub(crate) fn over(self, earlier: Option<&planner::ColdStorage>) -> Option<planner::ColdStorage> {
        let earlier = earlier.map(Self::from).unwrap_or_default();
        let store = self.store.or(earlier.store).filter(|store| store != "none")?;
        Some(planner::ColdStorage {
            endpoint: self.endpoint.or(earlier.endpoint.filter(|_| store.starts_with("s3://"))),
            region: self.region.or(earlier.region.filter(|_| store.starts_with("s3://"))),
            secret: self.secret.or(earlier.secret),
            after_days: self.after_days.or(earlier.after_days).unwrap_or(AFTER_DAYS_DEFAULT),
            store,
        })
    }
}

/// Whether one folder or prefix contains the other.
fn overlaps(one: &Location, other: &Location) -> bool {
    let [one, other] = [one, other].map(|location| format!("{location}/"));
    one.contains("://") && (one.starts_with(&other) || other.starts_with(&one))
}

impl From<&planner::ColdStorage> for ColdStorage {
    fn from(cold: &planner::ColdStorage) -> Self {
        let planner::ColdStorage { store, endpoint, region, secret, after_days } = cold.clone();
        Self { store: Some(store), endpoint, region, secret, after_days: Some(after_days) }
    }
}

//! `spec.backup` and `spec.restore`: where backups are written, and which backup a new cluster starts from.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::ops::RangeInclusive;

use cell_backup::summary::rfc3339;
use cell_backup::{Location, location};
use cell_types::Timestamp;
use planner::RestoreFrom;
use serde::{Deserialize, Serialize};

use crate::chat_cluster::Spec;
use crate::cold_storage::AFTER_DAYS;

const INTERVAL_S: RangeInclusive<u32> = 1..=300;
const INTERVAL_S_DEFAULT: u32 = 1;

/// With two days for deletions to run, erased data leaves the store within 30 days.
const KEEP_DAYS: RangeInclusive<u32> = 1..=28;
const KEEP_DAYS_DEFAULT: u32 = 7;

/// Settings of a store that cannot work. `group` is `backup`, `restore` or `coldStorage`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("spec.{group}.store is required")]
    NoStore { group: &'static str },
    #[error("invalid spec.{group}.{field}: {source}")]
    Location { group: &'static str, field: &'static str, source: location::Error },
    #[error("spec.{group}.store cannot be a folder on Kubernetes; use a bucket")]
    Folder { group: &'static str },
    #[error(
        "spec.{group}.{field} is required for this store; create a key with `openssl rand -hex 32`, and keep a copy outside the cluster"
    )]
    NoKey { group: &'static str, field: &'static str },
    #[error("spec.backup.intervalS must be between {} and {}", INTERVAL_S.start(), INTERVAL_S.end())]
    Interval,
    #[error("spec.backup.keepDays must be between {} and {}", KEEP_DAYS.start(), KEEP_DAYS.end())]
    KeepDays,
    #[error("spec.coldStorage.afterDays must be between {} and {}", AFTER_DAYS.start(), AFTER_DAYS.end())]
    AfterDays,
    #[error(
        "spec.coldStorage.store and spec.backup.store need separate folders or prefixes, of which neither contains the other"
    )]
    SharedStore,
    #[error("spec.restore.store must be a bucket or a folder; the store `cells` is lost with its cluster")]
    NotExternal,

    #[error("spec.restore.at must be an RFC 3339 time after 1970, such as 2027-01-04T12:00:00Z")]
    Time,
}

/// Where a cluster runs, which determines how it gets its keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Platform {
    Local,
    Kubernetes,
}

/// Continuous, encrypted backup.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("has(self.store)").message("backup.store is required")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!has(self.keyFile)").message("backup.keyFile is for local clusters only: use backup.secret")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!has(self.store) || self.store in ['cells', 'none'] || self.store.startsWith('s3://')").message("backup.store must be s3://BUCKET/PREFIX, cells or none")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!has(self.store) || !self.store.startsWith('s3://') || has(self.secret)").message("an s3:// store requires backup.secret, a Secret with the key backup.key")))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Backup {
    /// Where backups are stored: `s3://BUCKET/PREFIX`, `file:///FOLDER` (local clusters only), or `cells` for
    /// Reed-Solomon pieces on the volumes of other cells, which do not survive the loss of the cluster. `none` turns
    /// backups off and deletes nothing outside the cluster. A bucket prefix or folder serves one cluster. Required.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 1024)))]
    pub store: Option<String>,
    /// URL of an S3-compatible server, for example `https://s3.example.org`. Default: Amazon S3.
    #[cfg_attr(feature = "kube", schemars(length(max = 1024), regex(pattern = "^https?://[^@?#]+$")))]
    pub endpoint: Option<String>,
    /// Region of the bucket. Default: the variable `AWS_REGION`, or `us-east-1`.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^[A-Za-z0-9_-]{1,63}$")))]
    pub region: Option<String>,
    /// Name of a Secret with the encryption key (64 hexadecimal digits) under `backup.key` and, unless the pods use
    /// workload identity, `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`. Without the key the backup is lost.
    /// Kubernetes only. Required for a bucket; the store `cells` uses a generated key.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 253)))]
    pub secret: Option<String>,
    /// Path of a file with the encryption key. Credentials come from the environment. Local clusters only; rejected
    /// on Kubernetes. Required for a bucket or a folder.
    #[cfg_attr(feature = "kube", schemars(length(max = 4096)))]
    pub key_file: Option<String>,
    /// Seconds between uploads of new log entries, from 1 to 300. Default: 1.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1, max = 300)))]
    pub interval_s: Option<u32>,
    /// Days to which a point-in-time restore can go back, from 1 to 28. The store `cells` keeps only the newest base
    /// and its log. Default: 7.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1, max = 28)))]
    pub keep_days: Option<u32>,
}

/// The backup that a new cluster starts from.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("has(self.store) && self.store.startsWith('s3://')").message("restore.store must be s3://BUCKET/PREFIX")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!has(self.keyFile)").message("restore.keyFile is for local clusters only: use restore.secret")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("has(self.secret)").message("restore.secret is required: a Secret with the key backup.key")))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Restore {
    /// The store to read: `s3://BUCKET/PREFIX`, or `file:///FOLDER` for a local cluster. If it is also
    /// `backup.store`, this cluster takes over the store and the attachments from the lost one. Otherwise it is never
    /// written. Required.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 1024)))]
    pub store: Option<String>,
    /// URL of an S3-compatible server. Default: Amazon S3.
    #[cfg_attr(feature = "kube", schemars(length(max = 1024), regex(pattern = "^https?://[^@?#]+$")))]
    pub endpoint: Option<String>,
    /// Region of the bucket. Default: the variable `AWS_REGION`, or `us-east-1`.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^[A-Za-z0-9_-]{1,63}$")))]
    pub region: Option<String>,
    /// Name of a Secret with the backup's key and credentials, as for `backup.secret`. Kubernetes only. Required.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 253)))]
    pub secret: Option<String>,
    /// Path of a file with the backup's key. Local clusters only; rejected on Kubernetes.
    #[cfg_attr(feature = "kube", schemars(length(max = 4096)))]
    pub key_file: Option<String>,
    /// The time to restore to, in RFC 3339, for example `2027-01-04T12:00:00Z`. Default: everything that is stored.
    #[cfg_attr(feature = "kube", schemars(length(max = 64), extend("format" = "date-time")))]
    #[serde(default, deserialize_with = "valid_time")]
    pub at: Option<String>,
}

/// Checks the stores of a complete spec, which inherits nothing from an earlier one.
///
/// # Errors
/// For the first setting that cannot work.
pub fn check(spec: &Spec, platform: Platform) -> Result<(), Error> {
    let backup = spec.backup.as_ref().map(|backup| backup.check(platform)).transpose()?;
    spec.cold_storage.iter().try_for_each(|cold| cold.check(platform, backup.as_ref()))?;
    spec.restore.iter().try_for_each(|restore| restore.check(platform))
}

impl Backup {
    fn check(&self, platform: Platform) -> Result<Location, Error> {
        if self.interval_s.is_some_and(|seconds| !INTERVAL_S.contains(&seconds)) {
            return Err(Error::Interval);
        }
        if self.keep_days.is_some_and(|days| !KEEP_DAYS.contains(&days)) {
            return Err(Error::KeepDays);
        }
        let Self { store, endpoint, region, secret, key_file, .. } = self;
        Access { group: "backup", store, endpoint, region, secret, key_file }.check(platform)
    }

    /// Merges these settings over earlier ones. An earlier endpoint applies only to a bucket.
    pub(crate) fn over(self, earlier: Option<&planner::Backup>) -> Option<planner::Backup> {
        let earlier = earlier.map(Self::from).unwrap_or_default();
        let store = self.store.or(earlier.store).filter(|store| store != "none")?;
        Some(planner::Backup {
            endpoint: self.endpoint.or(earlier.endpoint.filter(|_| store.starts_with("s3://"))),
            region: self.region.or(earlier.region.filter(|_| store.starts_with("s3://"))),
            secret: self.secret.or(earlier.secret),
            key_file: self.key_file.or(earlier.key_file),
            interval_s: self.interval_s.or(earlier.interval_s).unwrap_or(INTERVAL_S_DEFAULT),
            keep_days: self.keep_days.or(earlier.keep_days).unwrap_or(KEEP_DAYS_DEFAULT),
            store,
        })
    }
}

impl From<&planner::Backup> for Backup {
    fn from(backup: &planner::Backup) -> Self {
        let planner::Backup { store, endpoint, region, secret, key_file, interval_s, keep_days } = backup.clone();
        Self {
            store: Some(store),
            region,
            endpoint,
            secret,
            key_file,
            interval_s: Some(interval_s),
            keep_days: Some(keep_days),
        }
    }
}

impl Restore {
    fn check(&self, platform: Platform) -> Result<(), Error> {
        self.at.as_deref().map(parse_time).transpose()?;
        let Self { store, endpoint, region, secret, key_file, .. } = self;
        match (Access { group: "restore", store, endpoint, region, secret, key_file }).check(platform)? {
            Location::None | Location::Cells => Err(Error::NotExternal),
            Location::Folder(_) | Location::S3(_) => Ok(()),
        }
    }

    /// Merges these settings over earlier ones. A different store inherits none of them.
    pub(crate) fn over(self, earlier: Option<&RestoreFrom>) -> Option<RestoreFrom> {
        let earlier = earlier.filter(|earlier| self.store.as_ref().is_none_or(|store| *store == earlier.store));
        let earlier = earlier.map(Self::from).unwrap_or_default();
        Some(RestoreFrom {
            store: self.store.or(earlier.store)?,
            endpoint: self.endpoint.or(earlier.endpoint),
            region: self.region.or(earlier.region),
            secret: self.secret.or(earlier.secret),
            key_file: self.key_file.or(earlier.key_file),
            // An invalid time was refused when the spec was parsed.
            at: self.at.or(earlier.at).and_then(|at| parse_time(&at).ok()),
        })
    }
}

impl From<&RestoreFrom> for Restore {
    fn from(restore: &RestoreFrom) -> Self {
        let RestoreFrom { store, endpoint, region, secret, key_file, at } = restore.clone();
        Self { store: Some(store), endpoint, region, secret, key_file, at: at.map(rfc3339) }
    }
}

/// The fields that both groups have.
struct Access<'a> {
    group: &'static str,
    store: &'a Option<String>,
    endpoint: &'a Option<String>,
    region: &'a Option<String>,
    secret: &'a Option<String>,
    key_file: &'a Option<String>,
}

impl Access<'_> {
    fn check(self, platform: Platform) -> Result<Location, Error> {
        let group = self.group;
        let location =
            locate(group, self.store.as_ref().ok_or(Error::NoStore { group })?, [self.endpoint, self.region])?;
        let (field, key) = match platform {
            Platform::Local => ("keyFile", self.key_file),
            Platform::Kubernetes => ("secret", self.secret),
        };
        match location {
            Location::Folder(_) if platform == Platform::Kubernetes => Err(Error::Folder { group }),
            Location::Folder(_) | Location::S3(_) if key.is_none() => Err(Error::NoKey { group, field }),
            location => Ok(location),
        }
    }
}

pub(crate) fn locate(
    group: &'static str,
    store: &str,
    [endpoint, region]: [&Option<String>; 2],
) -> Result<Location, Error> {
    let invalid = |field| move |source| Error::Location { group, field, source };
    let location: Location = store.parse().map_err(invalid("store"))?;
    if location == Location::None {
        return Ok(location);
    }
    location
        .with_endpoint(endpoint.as_deref())
        .map_err(invalid("endpoint"))?
        .with_region(region.as_deref())
        .map_err(invalid("region"))
}

fn parse_time(text: &str) -> Result<Timestamp, Error> {
    let time: jiff::Timestamp = text.parse().map_err(|_| Error::Time)?;
    u64::try_from(time.as_millisecond()).map(Timestamp::from_millis).map_err(|_| Error::Time)
}

fn valid_time<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?;
    text.as_deref().map(parse_time).transpose().map_err(serde::de::Error::custom)?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use planner::Desired;
    use serde_json::{Value, json};

    use super::*;

    fn spec(fields: Value) -> Spec {
        serde_json::from_value(fields).unwrap()
    }

    fn first(fields: Value) -> Desired {
        spec(fields).over(&Desired::default_of("local".parse().unwrap())).unwrap()
    }

    #[test]
    fn settings_that_cannot_work_are_refused_by_name() {
        let folder = json!({"store": "file:///b", "keyFile": "k"});
        for (fields, platform, named) in [
            (json!({"backup": {"keyFile": "k"}}), Platform::Local, "backup.store is required"),
            (json!({"backup": {"store": "/b"}}), Platform::Local, "invalid spec.backup.store"),
            (json!({"backup": {"store": "cells", "endpoint": "http://h"}}), Platform::Local, "backup.endpoint"),
            (json!({"backup": {"store": "s3://abc", "secret": "s"}}), Platform::Local, "backup.keyFile is required"),
            (json!({"backup": {"store": "s3://abc"}}), Platform::Kubernetes, "backup.secret is required"),
            (json!({"backup": folder}), Platform::Kubernetes, "cannot be a folder"),
            (json!({"backup": {"store": "cells", "intervalS": 301}}), Platform::Local, "between 1 and 300"),
            (json!({"backup": {"store": "cells", "keepDays": 0}}), Platform::Local, "between 1 and 28"),
            (json!({"coldStorage": {"store": "file:///c"}}), Platform::Kubernetes, "cannot be a folder"),
            (json!({"coldStorage": {"store": "cells", "afterDays": 0}}), Platform::Local, "between 1 and 36500"),
            (json!({"coldStorage": {"store": "file:///b/c"}, "backup": folder}), Platform::Local, "separate folders"),
            (json!({"restore": {"store": "cells"}}), Platform::Local, "a bucket or a folder"),
        ] {
            let error = check(&spec(fields), platform).unwrap_err().to_string();
            assert!(error.contains(named), "{error}");
        }
        assert!(serde_json::from_value::<Restore>(json!({"at": "yesterday"})).is_err());
        assert_eq!(check(&spec(json!({"backup": {"store": "cells"}})), Platform::Kubernetes), Ok(()));
        assert_eq!(check(&spec(json!({"backup": folder, "restore": folder})), Platform::Local), Ok(()));
    }

    #[test]
    fn every_field_round_trips() {
        let desired = first(json!({
            "backup": {"store": "s3://abc/new", "endpoint": "http://h", "keyFile": "k", "intervalS": 5, "keepDays": 2},
            "restore": {"store": "s3://abc/old", "secret": "s", "at": "2027-01-04T13:00:00+01:00"},
        }));
        let written = Spec::from(&desired);
        assert_eq!(written.restore.as_ref().unwrap().at.as_deref(), Some("2027-01-04T12:00:00.000Z"));
        assert_eq!(written.over(&Desired::default_of("local".parse().unwrap())), Ok(desired));
    }

    #[test]
    fn another_store_keeps_the_key_and_none_turns_backups_off() {
        let earlier = first(json!({"backup": {"store": "s3://abc", "endpoint": "http://h", "keyFile": "k"}}));
        let with_store = |store| spec(json!({"backup": {"store": store}})).over(&earlier).unwrap().backup;
        let folder = with_store("file:///b").unwrap();
        assert_eq!((folder.endpoint, folder.key_file.as_deref()), (None, Some("k")));
        assert_eq!(with_store("none"), None);
    }
}

//! What a backup holds besides the cells: the spec, the API key hashes, and where the attachments are.
//!
//! The objects are named `settings/TIME-CELL`, and the newest one counts even for a restore to an earlier time. A revoked API key
//! therefore stays revoked.

use std::collections::BTreeMap;

use cell_types::backend::keys::KeySet;
use cell_types::{CellName, Timestamp};
use serde::{Deserialize, Serialize};

use crate::location::Bucket;
use crate::seal::{self, Key, Salt};
use crate::store::{self, Store};

const FOLDER: &str = "settings/";

/// The file beside the peer token in which the operator or `chatctl` gives the replicas `spec` and `secrets`.
pub const SETTINGS_FILE: &str = "backup-settings.json";

/// Stored as JSON, so that a field can be added.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterSettings {
    /// The `spec` of the `ChatCluster`. `None` for a replica that runs without an operator or `chatctl`.
    pub spec: Option<serde_json::Value>,
    /// The fingerprint of each secret that the backup does not contain, by the field that names it.
    pub secrets: BTreeMap<String, String>,
    pub api_keys: KeySet,
    /// `None` if attachments are off.
    pub attachments: Option<Attachments>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Attachments {
    /// The backup has [`crate::files::Copies`].
    Copied,
    /// They stay in this bucket, which deletes them only after `keepDays`.
    Bucket(Bucket),
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Store(#[from] store::Error),
    #[error(transparent)]
    Seal(#[from] seal::Error),
}

impl ClusterSettings {
    /// `None` for a backup of release 0.2.0.
    pub async fn read(store: &dyn Store, key: &Key) -> Result<Option<Self>, Error> {
        match Self::read_newest(store, key).await {
            // A writer has replaced the object since the listing.
            Err(Error::Store(error)) if error.is_not_found() => Self::read_newest(store, key).await,
            outcome => outcome,
        }
    }

    /// Replaces the stored settings, even if they are dated later than `now`.
    pub async fn write(
        &self,
        store: &dyn Store,
        key: &Key,
        cell: &CellName,
        now: Timestamp,
        salt: Salt,
    ) -> Result<(), Error> {
        let earlier = list(store).await?;
        let time = earlier.last().map_or(0, |(time, _)| time + 1).max(now.as_millis());
        let name = format!("{FOLDER}{time:013}-{cell}");
        let json = serde_json::to_vec(self).expect("settings are plain data");
        store.put(&name, key.seal(&name, &json, salt)?).await?;
        for (_, name) in earlier {
            match store.delete(&name).await {
                // The next write tries again.
                Err(store::Error { cause: store::Cause::Locked(_), .. }) => break,
                deleted => deleted?,
            }
        }
        Ok(())
    }

    async fn read_newest(store: &dyn Store, key: &Key) -> Result<Option<Self>, Error> {
        let Some((_, name)) = list(store).await?.pop() else { return Ok(None) };
        let json = key.open(&name, &store.get(&name).await?)?;
        Ok(Some(serde_json::from_slice(&json).map_err(|_| seal::Error::TooNew { name })?))
    }
}

/// The times and names, oldest first.
async fn list(store: &dyn Store) -> Result<Vec<(u64, String)>, store::Error> {
    let dated = |name: String| Some((name.strip_prefix(FOLDER)?.split_once('-')?.0.parse().ok()?, name));
    Ok(store.list(FOLDER).await?.into_iter().filter_map(|listed| dated(listed.name)).collect())
}

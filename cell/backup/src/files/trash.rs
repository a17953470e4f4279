//! Delayed deletion of attachments, which keeps their bytes for as long as a backup can bring their messages back.
//!
//! ```text
//! FILE.CONVERSATION/deleted              when the file was last discarded
//! deleted/CELL/TIME-FILE.CONVERSATION    that cell's queue, oldest first
//! ```

use bytes::Bytes;
use cell_types::{CellName, Timestamp};

use super::{FileKey, Object, delete_folder};
use crate::store::{Error, Store};

/// The discarded files below one folder of a store.
#[derive(Clone, Copy)]
pub struct Trash<'a> {
    store: &'a dyn Store,
    /// Empty, or ends with a slash.
    root: &'static str,
}

/// An entry of a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trashed {
    pub key: FileKey,
    time: Timestamp,
    name: String,
}

impl<'a> Trash<'a> {
    /// The trash of an attachment bucket.
    pub fn new(store: &'a dyn Store) -> Self {
        Self::below(store, "")
    }

    pub(super) fn below(store: &'a dyn Store, root: &'static str) -> Self {
        Self { store, root }
    }

    /// Writes the queue entry first, so that a file that is marked as discarded is always in a queue.
    pub async fn put(&self, cell: &CellName, key: FileKey, now: Timestamp) -> Result<(), Error> {
        let time = format!("{:013}", now.as_millis());
        self.store.put(&format!("{}{time}-{key}", self.queue(cell)), Bytes::new()).await?;
        self.store.put(&self.marker(key), time.into()).await
    }

    pub async fn contains(&self, key: FileKey) -> Result<bool, Error> {
        Ok(self.discarded_at(key).await?.is_some())
    }

    /// The cells that have a queue.
    pub async fn cells(&self) -> Result<Vec<CellName>, Error> {
        let folders = self.store.folders(&format!("{}deleted/", self.root)).await?;
        Ok(folders.iter().filter_map(|folder| folder.rsplit('/').nth(1)?.parse().ok()).collect())
    }

    /// Up to `limit` entries that follow `after` and are not later than `until`.
    pub async fn due(
        &self,
        cell: &CellName,
        after: Option<&Trashed>,
        until: Timestamp,
        limit: usize,
    ) -> Result<Vec<Trashed>, Error> {
        let queue = self.queue(cell);
        let listed = self.store.list_after(&queue, after.map_or("", |after| &after.name), limit).await?;
        let parse = |name: String| {
            let (time, key) = name.strip_prefix(&queue)?.split_once('-')?;
            let Object { key, .. } = format!("{key}/{:016x}", 0).parse().ok()?;
            Some(Trashed { key, time: Timestamp::from_millis(time.parse().ok()?), name })
        };
        Ok(listed.into_iter().filter_map(|listed| parse(listed.name)).take_while(|entry| entry.time <= until).collect())
    }

    /// Deletes the bytes of a file that no cell knows, unless it was discarded again later.
    pub async fn purge(&self, entry: &Trashed) -> Result<(), Error> {
        if self.discarded_at(entry.key).await? <= Some(entry.time) {
            delete_folder(self.store, &format!("{}{}/", self.root, entry.key)).await?;
        }
        self.store.delete(&entry.name).await
    }

    /// Keeps the bytes of a file that a restore has brought back.
    pub async fn revive(&self, entry: &Trashed) -> Result<(), Error> {
        if self.discarded_at(entry.key).await? <= Some(entry.time) {
            self.store.delete(&self.marker(entry.key)).await?;
        }
        self.store.delete(&entry.name).await
    }

    async fn discarded_at(&self, key: FileKey) -> Result<Option<Timestamp>, Error> {
        match self.store.get(&self.marker(key)).await {
            Ok(time) => Ok(String::from_utf8_lossy(&time).parse().ok().map(Timestamp::from_millis)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn queue(&self, cell: &CellName) -> String {
        format!("{}deleted/{cell}/", self.root)
    }

    fn marker(&self, key: FileKey) -> String {
        format!("{}{key}/deleted", self.root)
    }
}

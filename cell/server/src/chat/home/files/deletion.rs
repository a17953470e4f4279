//! The leader deletes the bytes of discarded files from the store, and then removes their records from the cell.
//!
//! The rows are the only state, so the next leader, or the range's next owner, continues after any interruption.

use cell_backup::files::{FileKey, Trash};
use cell_core::Command;
use cell_raft::Unavailable;
use cell_types::Backoff;
use futures_util::future::join_all;

use super::Attachments;
use crate::common::application::Files;

/// Between passes. A pass without discarded files reads only memory.
pub(super) const PAUSE: Backoff = Backoff::from_millis(1_000, 30_000);

/// Concurrent deletions, and files per log entry. At 100 ms for each, a cell deletes over a million files per hour.
const BATCH_LEN: usize = 32;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("failed to delete {count} files from the store: {last}")]
    Store { count: usize, last: cell_backup::store::Error },
    #[error("failed to record the deletions: {0}")]
    Record(#[from] Unavailable),
    #[error(transparent)]
    Owner(#[from] crate::durability::trash::Error),
}

impl Attachments {
    /// A backup does not copy a bucket, so the bucket must keep what a restore can bring back.
    pub(super) fn delays_deletion(&self, files: &Files) -> bool {
        files.bucket.is_some() && files.lifecycle.backup_retention.is_some()
    }

    pub(super) async fn delete_file(&self, files: &Files, key: FileKey) -> Result<(), cell_backup::store::Error> {
        if self.delays_deletion(files) {
            Trash::new(files.store.records())
                .put(&self.leader.replica.options().cell, key, self.leader.replica.time())
                .await
        } else {
            files.store.delete(key).await
        }
    }

    /// A file that cannot be deleted does not hold up the others.
    pub(super) async fn delete_discarded(&self, files: &Files) -> Result<(), Error> {
        let (mut after, mut count, mut last) = (None, 0, None);
        let next =
            |after| self.leader.replica.read(|state| state.discarded_files(after, BATCH_LEN)).unwrap_or_default();
        while !next(after).is_empty() {
            self.require_owner(files).await?;
            // A deposed leader may list a file that was forgotten since, and reserved again with the same idempotency key.
            self.leader.replica.read_index().await?;
            let batch = next(after);
            let deletions =
                batch.iter().map(|&(conversation, file)| self.delete_file(files, FileKey { conversation, file }));
            let mut deleted = Vec::new();
            for (key, outcome) in batch.iter().zip(join_all(deletions).await) {
                match outcome {
                    Ok(()) => deleted.push(*key),
                    Err(error) => (count, last) = (count + 1, Some(error)),
                }
            }
            if !deleted.is_empty() {
                self.leader.replica.propose(Command::ForgetFiles(deleted)).await?;
            }
            after = batch.last().copied().or(after);
        }
        last.map_or(Ok(()), |last| Err(Error::Store { count, last }))
    }
}

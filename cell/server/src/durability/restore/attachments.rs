//! The attachments of a restored state: their list and their bytes.

use cell_backup::files::{Copies, CopyError, FileKey, Object};
use cell_core::State;
use cell_raft::Replica;
use cell_types::{ConversationId, FileId, KeyRange, Timestamp};

use super::source::{Reader, retry};
use super::{Error, File};
use crate::common::application::Files;

/// Reads the uploaded files of a state, a page at a time.
pub(crate) struct Uploads<'a> {
    state: Readable<'a>,
    /// The remaining ranges, last first. `None` before the first page.
    ranges: Option<Vec<KeyRange>>,
    from: Option<(ConversationId, FileId)>,
}

enum Readable<'a> {
    Running(&'a Replica),
    Loaded(&'a File),
}

impl<'a> Uploads<'a> {
    pub(crate) fn of_replica(replica: &'a Replica) -> Self {
        Self { state: Readable::Running(replica), ranges: None, from: None }
    }

    pub(crate) fn of_file(file: &'a File) -> Self {
        Self { state: Readable::Loaded(file), ranges: None, from: None }
    }

    /// The next page of uploads, each with its length. A page can be empty.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<(Object, u64)>>, Error> {
        if self.ranges.is_none() {
            let copies = self.query(|state, _| Ok(state.copies())).await?;
            self.ranges = Some(copies.into_iter().rev().map(|(range, _)| range).collect());
        }
        let (Some(&range), from) = (self.ranges.iter().flatten().last(), self.from) else { return Ok(None) };
        let page = self.query(move |state, now| state.files_in(range, from, now)).await?;
        self.from = page.next;
        self.ranges.get_or_insert_default().pop_if(|_| page.next.is_none());
        let uploads = page.files.into_iter().filter_map(|file| {
            let key = FileKey { conversation: file.conversation, file: file.file };
            Some((Object { key, upload: file.info.content?.upload }, file.info.size))
        });
        Ok(Some(uploads.collect()))
    }

    async fn query<T: Send + 'static>(
        &self,
        query: impl FnOnce(&State, Timestamp) -> Result<T, cell_core::Error> + Send + 'static,
    ) -> Result<T, Error> {
        match self.state {
            Readable::Running(replica) => {
                // Lets entries be applied between two pages.
                tokio::task::yield_now().await;
                replica.query(|state| query(state, replica.time())).ok_or(Error::NotOpen)
            }
            Readable::Loaded(file) => {
                file.with(|loader| loader.query(|state| query(state, state.log_time()))).await.map_err(Error::Volume)
            }
        }
    }
}

/// Copies the files of a loaded state from the backup, unless the store has them.
pub(super) async fn restore_files(reader: &Reader, file: &File, files: &Files) -> Result<(), Error> {
    let copies = Copies { store: reader.source.store.clone(), key: reader.source.key.clone() };
    let (mut uploads, store, mut missing) = (Uploads::of_file(file), &*files.store, 0_u64);
    while let Some(page) = uploads.next().await? {
        for (object, len) in page {
            let restore = || async {
                // An interrupted attempt leaves a shorter object.
                let is_whole = match len.checked_sub(1) {
                    Some(last) => files.is_readable(object, last..len).await,
                    None => store.exists(object).await?,
                };
                match if is_whole { Ok(()) } else { copies.restore(store, object, len).await } {
                    Err(CopyError::Backup(error) | CopyError::Files(error)) => Err(Error::Store(error)),
                    restored => Ok(restored?),
                }
            };
            match retry(reader.retry_for, restore).await {
                // The file was uploaded at the last moment, or its copy is damaged. No message should be lost because
                // of that.
                Err(
                    error @ (Error::Attachment(_)
                    | Error::Store(cell_backup::store::Error {
                        cause: cell_backup::store::Cause::NotFound, ..
                    })),
                ) => {
                    tracing::warn!(%error, "the backup has no usable copy of an attachment");
                    missing += 1;
                }
                restored => restored?,
            }
        }
    }
    if missing > 0 {
        tracing::error!(missing, "attachments could not be restored; `files check` lists them");
    }
    Ok(())
}

impl Files {
    async fn is_readable(&self, object: Object, range: std::ops::Range<u64>) -> bool {
        use futures_util::TryStreamExt;
        let read = async { self.store.get(object, range).await?.try_for_each(async |_| Ok(())).await };
        read.await.is_ok()
    }
}

//! Compares the store with the cells' records, which differ after a restore. Any replica can check a page.
//!
//! The first pages look up each object in its cell, and the later ones each uploaded file in the store. A file is
//! recorded before its object is written, and its record is removed before its object is deleted. Both findings are
//! therefore exact while the cluster serves.

use std::collections::BTreeMap;

use cell_admin::files::{CheckedFiles, Orphans, StoredFile};
use cell_api::op::FileOp;
use cell_backup::files::{FileKey, FileStore, ListedFile, Object, Trash};
use cell_protocol::Failure;
use cell_types::{ConversationId, FileId, FileInfo};
use futures_util::future::try_join_all;

use super::Attachments;
use super::FilePage;
use crate::common::application::Files;
use crate::durability::trash::{self, Error, call_home, records_of};

/// Objects per page. Each takes up to one request to a cell and one to the store, all concurrent.
const OBJECTS_MAX: usize = 100;

/// Concurrent requests that ask the store whether an object exists.
const LOOKUPS_MAX: usize = 50;

impl Attachments {
    pub(crate) async fn check_file_store(&self, cursor: Option<&str>, orphans: Orphans) -> Result<CheckedFiles, Error> {
        let files = self.store()?;
        let store = &*files.store;
        if orphans == Orphans::Adopt {
            return self.adopt(files).await.map(|()| CheckedFiles::default());
        }
        let Some(cursor) = cursor else { return self.check_objects(files, None, orphans).await };
        match cursor.split_once(' ') {
            Some(("object", name)) => {
                self.check_objects(files, Some(name.parse().map_err(|()| Error::Cursor)?), orphans).await
            }
            Some((id, file)) => {
                let from = id.parse().ok().zip(file.parse().ok()).ok_or(Error::Cursor)?;
                self.check_records(store, from).await
            }
            None => Err(Error::Cursor),
        }
    }

    async fn check_objects(
        &self,
        files: &Files,
        after: Option<Object>,
        action: Orphans,
    ) -> Result<CheckedFiles, Error> {
        if action == Orphans::Delete {
            self.require_owner(files).await?;
        }
        let listed = files.store.list(after, OBJECTS_MAX).await?;
        let next = match listed.get(OBJECTS_MAX - 1) {
            Some(last) => format!("object {}", last.object),
            None => record_cursor((ConversationId::FIRST, FileId::FIRST)),
        };
        let mut orphans = self.orphans(&listed).await?;
        if files.bucket.is_some() {
            let trash = Trash::new(files.store.records());
            let mut is_trashed =
                try_join_all(orphans.iter().map(|orphan| trash.contains(orphan.object.key))).await?.into_iter();
            orphans.retain(|_| is_trashed.next() == Some(false));
        }
        if action == Orphans::Delete {
            try_join_all(orphans.iter().map(|orphan| self.delete_orphan(files, orphan.object))).await?;
        }
        let orphans = orphans.iter().map(|orphan| stored(orphan.object.key, orphan.len)).collect();
        Ok(CheckedFiles { objects: listed.len() as u64, orphans, next: Some(next), ..CheckedFiles::default() })
    }

    /// A restore may need the only upload of a file, but never one that another has replaced.
    async fn delete_orphan(&self, files: &Files, object: Object) -> Result<(), Error> {
        if self.delays_deletion(files) && !trash::exists(&self.leader.router, object.key).await? {
            return Ok(self.delete_file(files, object.key).await?);
        }
        Ok(files.store.delete_upload(object).await?)
    }

    /// The objects that belong to no file.
    pub(super) async fn orphans<'a>(&self, listed: &'a [ListedFile]) -> Result<Vec<&'a ListedFile>, Failure> {
        let mut by_conversation = BTreeMap::<_, Vec<_>>::new();
        for object in listed {
            by_conversation.entry(object.object.key.conversation).or_default().push(object);
        }
        let lookups = by_conversation.into_iter().map(|(id, objects)| self.orphans_among(id, objects));
        Ok(try_join_all(lookups).await?.concat())
    }

    /// An object of a file without content may be an upload that is about to be recorded.
    async fn orphans_among<'a>(
        &self,
        id: ConversationId,
        objects: Vec<&'a ListedFile>,
    ) -> Result<Vec<&'a ListedFile>, Failure> {
        let files = objects.iter().map(|listed| listed.object.key.file).collect();
        let records = records_of(&self.leader.router, id, files).await?;
        let is_orphan = |(listed, record): &(&ListedFile, Option<FileInfo>)| {
            record.as_ref().is_none_or(|record| record.content.is_some_and(|it| it.upload != listed.object.upload))
        };
        Ok(objects.into_iter().zip(records).filter(is_orphan).map(|(listed, _)| listed).collect())
    }

    async fn check_records(
        &self,
        store: &dyn FileStore,
        (id, file): (ConversationId, FileId),
    ) -> Result<CheckedFiles, Error> {
        let FilePage { files, next } = call_home(&self.leader.router, id, FileOp::ListFrom(file)).await?;
        let uploaded = |(conversation, file, info): (_, _, FileInfo)| {
            Some((Object { key: FileKey { conversation, file }, upload: info.content?.upload }, info.size))
        };
        let files: Vec<_> = files.into_iter().filter_map(uploaded).collect();
        let mut missing = Vec::new();
        for part in files.chunks(LOOKUPS_MAX) {
            let lookups = part.iter().map(|&(object, size)| self.if_missing(store, object, size));
            missing.extend(try_join_all(lookups).await?.into_iter().flatten());
        }
        Ok(CheckedFiles {
            files: files.len() as u64,
            missing,
            next: next.map(record_cursor),
            ..CheckedFiles::default()
        })
    }

    async fn if_missing(&self, store: &dyn FileStore, object: Object, size: u64) -> Result<Option<StoredFile>, Error> {
        if store.exists(object).await? {
            return Ok(None);
        }
        // Its message may have been deleted since it was listed.
        Ok(trash::exists(&self.leader.router, object.key).await?.then(|| stored(object.key, size)))
    }
}

fn record_cursor((id, file): (ConversationId, FileId)) -> String {
    format!("{id} {file}")
}

const fn stored(FileKey { conversation, file }: FileKey, bytes: u64) -> StoredFile {
    StoredFile { conversation, file, bytes }
}

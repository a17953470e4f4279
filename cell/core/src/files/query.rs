//! Reads of attachments, at the conversation's home. `now` is the reader's clock, because log time stalls in an idle cell.

use std::sync::Arc;

use cell_store::{Entity, Error};
use cell_types::{ConversationId, Cseq, FileId, FileInfo, KeyRange, PlacementKey, Timestamp, UserId};

use crate::files::row::{DiscardedKey, File, FileKey, HolderKey};
use crate::messages::row::message::MessageBlockKey;
use crate::record::reply::Rejection;
use crate::removal::command::sweep::next_entity;
use crate::state::State;
use crate::state::key::ChatEntity;
use crate::users::row::member_settings::MemberSettingsKey;

/// Users, conversations and files that one page scans. No log entry is applied meanwhile.
const SCANNED_MAX: usize = if cfg!(test) { 3 } else { 500 };

/// A file that exists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attachment {
    pub conversation: ConversationId,
    pub file: FileId,
    pub uploader: UserId,
    /// `None` until it is attached.
    pub message: Option<Cseq>,
    pub info: FileInfo,
}

/// A part of all files, in the order of their conversations and IDs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttachmentPage {
    pub files: Vec<Attachment>,
    /// Where the next page begins; `None` at the end of the key space.
    pub next: Option<(ConversationId, FileId)>,
}

impl State {
    /// Any file that exists, uploaded or not.
    pub fn file(&self, id: ConversationId, file: FileId, now: Timestamp) -> Result<Result<FileInfo, Rejection>, Error> {
        Ok(self.served_file(FileKey(id, file), now)?.map(|file| file.info.clone()))
    }

    /// Any file whose bytes the store must keep: one that exists, or is evidence.
    pub fn kept_file(
        &self,
        id: ConversationId,
        file: FileId,
        now: Timestamp,
    ) -> Result<Result<FileInfo, Rejection>, Error> {
        let evidence = self
            .tables
            .files
            .get(&FileKey(id, file))?
            .filter(|row| row.evidence.reports > 0 && self.tables.owns(id.home()));
        evidence.map_or_else(|| self.file(id, file, now), |row| Ok(Ok(row.info.clone())))
    }

    /// [`Self::file`] for a user who can see the file's message, or who has reserved it and not attached it.
    pub fn visible_file(
        &self,
        user: &UserId,
        id: ConversationId,
        file: FileId,
        now: Timestamp,
    ) -> Result<Result<FileInfo, Rejection>, Error> {
        let file = match self.served_file(FileKey(id, file), now)? {
            Ok(file) => file,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let is_visible = match file.message {
            None => file.uploader == *user,
            Some(cseq) => {
                let settings =
                    self.tables.member_settings.get(&MemberSettingsKey { conversation: id, member: user.key() })?;
                self.tables.visible(user, id)?.is_some_and(|(_, floor)| cseq > floor)
                    && settings.is_none_or(|settings| !settings.hidden.contains(cseq))
            }
        };
        Ok(is_visible.then(|| file.info.clone()).ok_or(Rejection::NoSuchFile))
    }

    /// The files of these messages, which are ascending.
    pub fn attached_files(&self, id: ConversationId, messages: &[Cseq]) -> Result<Vec<Attachment>, Error> {
        let mut blocks: Vec<_> = messages.iter().map(|cseq| MessageBlockKey::of(id, *cseq)).collect();
        blocks.dedup();
        let mut files = Vec::new();
        for block in blocks {
            files.extend(self.files_of(block.into())?);
        }
        files.retain(|file| file.message.is_some_and(|cseq| messages.binary_search(&cseq).is_ok()));
        Ok(files)
    }

    pub fn unattached_files(&self, user: &UserId, id: ConversationId) -> Result<Vec<Attachment>, Error> {
        self.files_of(HolderKey::uploader(id, user))
    }

    /// Files from a position on, which need not be that of a file, and at most to the end of its range.
    pub fn files_from(
        &self,
        from: (ConversationId, FileId),
        now: Timestamp,
    ) -> Result<Result<AttachmentPage, Rejection>, Error> {
        match self.served_range(from.0.home()) {
            Ok(range) => self.files_until_end_of(range, from, now).map(Ok),
            Err(rejection) => Ok(Err(rejection)),
        }
    }

    /// The same for one of [`Self::copies`], served or not. The first page has no `from`, and the last one no `next`.
    pub fn files_in(
        &self,
        range: KeyRange,
        from: Option<(ConversationId, FileId)>,
        now: Timestamp,
    ) -> Result<AttachmentPage, Error> {
        let from = from.unwrap_or((Entity::before(range.start()).conversation_at_most(), FileId::FIRST));
        let page = self.files_until_end_of(range, from, now)?;
        Ok(AttachmentPage { next: page.next.filter(|(id, _)| range.contains(id.home())), ..page })
    }

    fn files_until_end_of(
        &self,
        range: KeyRange,
        (from, mut first): (ConversationId, FileId),
        now: Timestamp,
    ) -> Result<AttachmentPage, Error> {
        let (mut files, mut scanned, mut next) = (Vec::new(), 0, Some(Entity::conversation(from)));
        while let Some(entity) = next {
            if scanned >= SCANNED_MAX {
                return Ok(AttachmentPage { files, next: Some((entity.conversation_at_most(), FileId::FIRST)) });
            }
            if let Some(id) = entity.as_conversation() {
                for row in self.tables.files.range(FileKey(id, first), FileKey(id, FileId::LAST))? {
                    let (key, file) = row?;
                    if scanned >= SCANNED_MAX {
                        return Ok(AttachmentPage { files, next: Some((id, key.1)) });
                    }
                    scanned += 1;
                    if file.evidence.reports > 0 || self.tables.file_exists(id, &file, now.max(self.log_time()))? {
                        files.push(attachment(key, &file));
                    }
                }
            }
            (scanned, first) = (scanned + 1, FileId::FIRST);
            next = next_entity(&self.tables, entity, range)?;
        }
        let end_key = u64::try_from(range.end()).ok().map(PlacementKey::new);
        let next = end_key.map(|key| (Entity::before(key).conversation_at_most(), FileId::FIRST));
        Ok(AttachmentPage { files, next })
    }

    /// Files whose bytes this cell has to delete from the store, in order and after the given one.
    pub fn discarded_files(
        &self,
        after: Option<(ConversationId, FileId)>,
        count_max: usize,
    ) -> Vec<(ConversationId, FileId)> {
        let (id, file) = after.unwrap_or((ConversationId::FIRST, FileId::FIRST));
        let all = self.tables.discarded_index.iter_from(DiscardedKey(id, file)).map(|key| (key.0, key.1));
        all.filter(|key| Some(*key) != after && self.tables.owns(key.0.home())).take(count_max).collect()
    }

    pub(crate) fn served_file(&self, key: FileKey, now: Timestamp) -> Result<Result<Arc<File>, Rejection>, Error> {
        if let Err(rejection) = self.tables.check_owner(key.0.home()) {
            return Ok(Err(rejection));
        }
        Ok(self.tables.existing_file(key, now.max(self.log_time()))?.ok_or(Rejection::NoSuchFile))
    }

    fn files_of(&self, holder: HolderKey) -> Result<Vec<Attachment>, Error> {
        let mut files = Vec::new();
        for file in &self.tables.held_files.get(&holder)?.unwrap_or_default().files {
            let key = FileKey(holder.0, *file);
            files.extend(self.tables.existing_file(key, self.log_time())?.map(|file| attachment(key, &file)));
        }
        Ok(files)
    }
}

fn attachment(FileKey(conversation, file): FileKey, row: &File) -> Attachment {
    Attachment { conversation, file, uploader: row.uploader.clone(), message: row.message, info: row.info.clone() }
}

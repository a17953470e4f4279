//! The lifecycle of an attachment: reserved, uploaded, attached, discarded, forgotten.
//!
//! Whether a file exists is never stored. Every read calls [`Tables::file_exists`], which derives it from the file's
//! message, or from its age while it is unattached. A file therefore disappears at the same instant as its message,
//! whatever removed that.
//!
//! [`Tables::review_files`] turns a holder's files that no longer exist into [`Discarded`] rows. All code that removes
//! bodies calls it or [`Tables::discard_held`] for their block. The leader deletes the bytes of discarded files from the store, and only then
//! removes those rows. A file that reports keep as evidence is discarded with the last of them.

use std::sync::Arc;

use cell_store::Error;
use cell_types::file::ATTACH_WITHIN;
use cell_types::{ConversationId, Cseq, FileId, Timestamp, UserId};

use crate::files::row::{Discarded, DiscardedKey, File, FileKey, Held, HolderKey};
use crate::files::row::{Evidence, Holder};
use crate::messages::row::message::MessageBlockKey;
use crate::state::tables::{Tables, expect_row};

impl Tables {
    /// The file, if it exists at this time.
    pub(crate) fn existing_file(&self, key: FileKey, now: Timestamp) -> Result<Option<Arc<File>>, Error> {
        let Some(file) = self.files.get(&key)? else { return Ok(None) };
        Ok(self.file_exists(key.0, &file, now)?.then_some(file))
    }

    pub(crate) fn file_exists(&self, id: ConversationId, file: &File, now: Timestamp) -> Result<bool, Error> {
        let conversation = expect_row(self.conversations.get(&id)?, "conversation")?;
        if conversation.is_deleted || file.evidence.is_only_use {
            return Ok(false);
        }
        let Some(cseq) = file.message else { return Ok(now < file.info.reserved_at.plus(ATTACH_WITHIN)) };
        // Retention removes the block, or at least its bodies.
        let key = MessageBlockKey::of(id, cseq);
        // The files of a sealed block were reviewed when it last changed, and it has no timer.
        let Some(block) = self.messages.get(&key)? else { return Ok(conversation.is_sealed(key.block)) };
        Ok(block.get(cseq).is_some_and(|message| message.body.is_some() && !message.has_expired(now)))
    }

    /// Whether each of these files is uploaded, unattached, reserved by this sender, and named once.
    pub(crate) fn can_attach(&self, id: ConversationId, sender: &UserId, files: &[FileId]) -> Result<bool, Error> {
        for (index, file) in files.iter().enumerate() {
            let row = self.existing_file(FileKey(id, *file), self.position.log_time)?;
            let is_free =
                |row: Arc<File>| row.uploader == *sender && row.info.content.is_some() && row.message.is_none();
            if !row.is_some_and(is_free) || files[..index].contains(file) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Passes files for which [`Self::can_attach`] holds from their uploader to a message.
    pub(crate) fn attach(&mut self, id: ConversationId, cseq: Cseq, files: &[FileId]) -> Result<(), Error> {
        for file in files {
            let row = expect_row(self.files.get_mut(&FileKey(id, *file))?, "file")?;
            row.message = Some(cseq);
            let uploader = HolderKey::uploader(id, &row.uploader);
            self.release(uploader, &[*file])?;
            self.held_files.get_mut_or(&MessageBlockKey::of(id, cseq).into(), Held::default)?.files.push(*file);
        }
        Ok(())
    }

    /// Discards the files of a holder that no longer exist. Returns how many files it has read.
    pub(crate) fn review_files(&mut self, holder: impl Into<HolderKey>) -> Result<u32, Error> {
        let holder = holder.into();
        if let HolderKey(conversation, Holder::Block(block)) = holder {
            self.review_unlisted(MessageBlockKey { conversation, block })?;
        }
        let Some(held) = self.held_files.get(&holder)? else { return Ok(0) };
        let mut gone = Vec::new();
        for file in &held.files {
            if self.existing_file(FileKey(holder.0, *file), self.position.log_time)?.is_none() {
                gone.push(*file);
            }
        }
        self.discard(holder, &gone)?;
        Ok(u32::try_from(held.files.len()).unwrap_or(u32::MAX))
    }

    /// Discards all files of a block whose bodies are removed. Returns their number.
    pub(crate) fn discard_held(&mut self, block: MessageBlockKey) -> Result<u32, Error> {
        self.review_unlisted(block)?;
        let Some(held) = self.held_files.get(&block.into())? else { return Ok(0) };
        self.discard(block.into(), &held.files)?;
        Ok(u32::try_from(held.files.len()).unwrap_or(u32::MAX))
    }

    /// Discards the files that a user has attached to the messages of a block, up to one of them.
    pub(crate) fn discard_attached(&mut self, block: MessageBlockKey, user: &UserId, upto: Cseq) -> Result<(), Error> {
        let mut own = Vec::new();
        for file in self.held_files.get(&block.into())?.iter().flat_map(|held| &held.files) {
            let row = expect_row(self.files.get(&FileKey(block.conversation, *file))?, "file")?;
            own.extend((row.uploader == *user && row.message <= Some(upto)).then_some(*file));
        }
        self.discard(block.into(), &own)
    }

    /// Discards all of a user's unattached files in a conversation.
    pub(crate) fn discard_unattached(&mut self, id: ConversationId, user: &UserId) -> Result<(), Error> {
        let holder = HolderKey::uploader(id, user);
        self.held_files.get(&holder)?.map_or(Ok(()), |held| self.discard(holder, &held.files))
    }

    /// Discards a file if it is one of this user's unattached files.
    pub(crate) fn discard_own(&mut self, FileKey(id, file): FileKey, user: &UserId) -> Result<(), Error> {
        let holder = HolderKey::uploader(id, user);
        let is_held = self.held_files.get(&holder)?.is_some_and(|held| held.files.contains(&file));
        if is_held { self.discard(holder, &[file]) } else { Ok(()) }
    }

    fn discard(&mut self, holder: HolderKey, files: &[FileId]) -> Result<(), Error> {
        if files.is_empty() {
            return Ok(());
        }
        for file in files {
            self.change_evidence(FileKey(holder.0, *file), |evidence| evidence.is_only_use = true)?;
        }
        self.decisions.push(files.len() as u64);
        self.release(holder, files)
    }

    /// Discards the file if neither a holder nor a report keeps it afterwards.
    pub(crate) fn change_evidence(&mut self, key: FileKey, change: impl FnOnce(&mut Evidence)) -> Result<(), Error> {
        let evidence = &mut expect_row(self.files.get_mut(&key)?, "file")?.evidence;
        change(evidence);
        if evidence.is_only_use && evidence.reports == 0 {
            self.files.remove(&key);
            self.discarded_files.get_mut_or(&DiscardedKey(key.0, key.1), || Discarded)?;
        }
        Ok(())
    }

    fn release(&mut self, holder: HolderKey, files: &[FileId]) -> Result<(), Error> {
        let held = expect_row(self.held_files.get_mut(&holder)?, "held files")?;
        held.files.retain(|file| !files.contains(file));
        if held.files.is_empty() {
            self.held_files.remove(&holder);
        }
        Ok(())
    }
}

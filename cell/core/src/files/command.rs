//! Reserving a file, recording its upload, expiring it while it is unattached, and forgetting it. See [`crate::files::lifecycle`].

use cell_store::Error;
use cell_types::file::UNATTACHED_FILES_MAX;
use cell_types::policy::Deed;
use cell_types::{ConversationId, FileId, FileInfo, Level, UserId, UserKey};

use crate::files::actions::{CompleteFile, ReleaseFile, ReserveFile};
use crate::files::row::{DiscardedKey, File, FileKey, Held, Holder, HolderKey};
use crate::messages::actions::Recipient;
use crate::messages::command::send::{Author, Intent, NO_NEW_DIRECT, refusal};
use crate::messages::row::conversation::Conversation;
use crate::record::actor::Actor;
use crate::record::reply::{Rejection, Reply};
use crate::removal::budget::Budget;
use crate::state::tables::{Tables, expect_row};

/// `None` if the file would be reserved.
pub(crate) fn earlier_answer_or_refusal(
    tables: &Tables,
    (actor, uploader): (&Actor, &UserId),
    request: &ReserveFile,
    must_exist: bool,
) -> Result<Option<Reply>, Error> {
    let (id, file) = request.file(uploader);
    if let Some(first) = tables.existing_file(FileKey(id, file), tables.position.log_time)? {
        let is_repeat = (&first.info.name, first.info.size) == (&request.name, request.size);
        return Ok(Some(if is_repeat {
            Reply::Reserved { again: true }
        } else {
            Reply::Rejected(Rejection::MidReuse)
        }));
    }
    let intent =
        Intent { sender: uploader, to: &request.to, re: None, author: Author::of(actor, false), deed: Deed::Upload };
    Ok(refuse_reservation(tables, FileKey(id, file), intent, must_exist)?.map(Reply::Rejected))
}

pub(crate) fn reserve(
    tables: &mut Tables,
    (actor, uploader): (&Actor, &UserId),
    request: &ReserveFile,
    must_exist: bool,
) -> Result<Reply, Error> {
    let ReserveFile { to, name, size, .. } = request;
    let ((id, file), now) = (request.file(uploader), tables.position.log_time);
    if let Some(reply) = earlier_answer_or_refusal(tables, (actor, uploader), request, must_exist)? {
        return Ok(reply);
    }
    if let Recipient::User(other) = to
        && tables.conversations.get(&id)?.is_none()
    {
        // As after a block, no command or query finds the conversation before its first event.
        tables.conversations.insert_new(id, Conversation::direct(uploader, other, tables.cell.first_lineage(id)));
    }
    let holder = HolderKey::uploader(id, uploader);
    tables.review_files(holder)?;
    let info = FileInfo { name: name.clone(), size: *size, reserved_at: now, content: None };
    tables.files.insert_new(
        FileKey(id, file),
        File { uploader: uploader.clone(), info, message: None, evidence: crate::files::row::Evidence::default() },
    );
    tables.held_files.get_mut_or(&holder, Held::default)?.files.push(file);
    Ok(Reply::Reserved { again: false })
}

/// Why a file that does not exist cannot be reserved, if so.
fn refuse_reservation(
    tables: &Tables,
    FileKey(id, file): FileKey,
    intent: Intent<'_>,
    must_exist: bool,
) -> Result<Option<Rejection>, Error> {
    let conversation = tables.conversations.get(&id)?;
    let index = conversation.as_deref().and_then(|conversation| conversation.index_of(intent.sender));
    if let Some(rejection) = refusal(tables, id, intent, conversation.as_deref(), index)? {
        return Ok(Some(rejection));
    }
    if must_exist && conversation.is_none_or(|it| !it.exists()) {
        return Ok(Some(NO_NEW_DIRECT));
    }
    // The pending deletion would remove the new bytes as well.
    if tables.files.get(&FileKey(id, file))?.is_some() || tables.discarded_files.get(&DiscardedKey(id, file))?.is_some()
    {
        return Ok(Some(Rejection::Conflict(
            "the file that this request reserved before is being deleted; retry later",
        )));
    }
    let held = tables.held_files.get(&HolderKey::uploader(id, intent.sender))?.unwrap_or_default();
    // The oldest one expires first.
    let is_full = held.files.len() >= UNATTACHED_FILES_MAX
        && tables.existing_file(FileKey(id, held.files[0]), tables.position.log_time)?.is_some();
    Ok(is_full.then_some(Rejection::LimitReached("unattached files per user and conversation")))
}

pub(crate) fn release(tables: &mut Tables, uploader: &UserId, release: &ReleaseFile) -> Result<Reply, Error> {
    tables.discard_own(FileKey(release.conversation, release.file), uploader).map(|()| Reply::Done)
}

pub(crate) fn complete(tables: &mut Tables, complete: &CompleteFile) -> Result<Reply, Error> {
    let (key, content) = (FileKey(complete.conversation, complete.file), complete.content);
    if let Err(rejection) = tables.check_owner(complete.conversation.home()) {
        return Ok(Reply::Rejected(rejection));
    }
    let Some(file) = tables.existing_file(key, tables.position.log_time)? else {
        return Ok(Reply::Rejected(Rejection::NoSuchFile));
    };
    match file.info.content {
        None => expect_row(tables.files.get_mut(&key)?, "file")?.info.content = Some(content),
        Some(first) if first.sha256 == content.sha256 => {}
        Some(_) => return Ok(Reply::Rejected(Rejection::Conflict("this file was already uploaded with other bytes"))),
    }
    Ok(Reply::Done)
}

/// The next owner of a range that has moved deletes its files again.
pub(crate) fn forget(tables: &mut Tables, files: &[(ConversationId, FileId)]) -> Reply {
    for (id, file) in files {
        if tables.owns(id.home()) {
            tables.discarded_files.remove(&DiscardedKey(*id, *file));
        }
    }
    Reply::Done
}

/// Discards the unattached files of a conversation that no longer exist. False if the budget did not suffice.
///
/// Only holders with something to discard are charged, so that every call makes progress.
pub(crate) fn sweep_files(tables: &mut Tables, id: ConversationId, budget: &mut Budget) -> Result<bool, Error> {
    if tables.level() < Level::ATTACHMENTS {
        return Ok(true);
    }
    let [first, last] = [UserKey::FIRST, UserKey::LAST].map(|user| HolderKey(id, Holder::Uploader(user)));
    let oldest = tables.held_files.range(first, last)?.map(|row| row.map(|(key, held)| (key, held.files[0])));
    for (holder, oldest) in oldest.collect::<Result<Vec<_>, _>>()? {
        if tables.existing_file(FileKey(id, oldest), tables.position.log_time)?.is_none() {
            if budget.is_spent() {
                return Ok(false);
            }
            budget.charge_rows(tables.review_files(holder)?);
        }
    }
    Ok(true)
}

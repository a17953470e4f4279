//! Importing history: appends a batch of messages with their original times, and gives the members one `head` for all of them.
//!
//! Imported messages are a prefix of their conversation, up to [`Conversation::imported`]. They have no `mid` and no deduplication
//! entry, because those expire by `ts`. A repeat is recognized by its position and the stored hashes.

mod check;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, Cseq, Eseq, FileId, Level, Reaction, UserId};

use crate::mailboxes::command::fan_out::{NewEvent, adds_to_backlog, deliver_to_all, head, lacks_room};
use crate::mailboxes::stored::Message;
use crate::messages::extras::MessageFlags;
use crate::messages::import_batch::{Import, ImportOutcome, ImportedMessage};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::{Event, EventBlock, EventBlockKey};
use crate::messages::row::message::{BodyHash, MessageBlock, MessageBlockKey};
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::blocks::Blocks;
use crate::state::tables::{Tables, expect_row};

pub(crate) fn import(tables: &mut Tables, effects: &mut Vec<Effect>, import: &Import) -> Result<Reply, Error> {
    let Import { conversation: id, ref files, ref erased, .. } = *import;
    let Some(before) = conversation_of(tables, import)? else {
        return Ok(Reply::Rejected(Rejection::NoSuchConversation));
    };
    let hashes: Vec<BodyHash> = {
        let files = files.iter().map(Vec::as_slice).chain(std::iter::repeat(&[][..]));
        import.messages.iter().zip(files).map(|(message, files)| message.hash(files)).collect()
    };
    let is_repeat = is_repeat(tables, import, &before, &hashes)?;
    if is_repeat && !is_planted(Planted::ImportRepeated) {
        return Ok(Reply::Import(ImportOutcome::Repeated { head: before.head }));
    }
    if !is_repeat && let Some(refusal) = check::refusal(tables, import, &before)? {
        return Ok(refusal);
    }
    if !can_attach(tables, import, files)? {
        return Ok(Reply::Rejected(Rejection::NoSuchFile));
    }
    if tables.backlog.is_full() && is_backlogged(tables, import)? {
        return Ok(Reply::Rejected(Rejection::Backlog));
    }
    let (prev, lineage) = (before.eseq, before.lineage);
    let is_indexed = tables.level() >= Level::VIEWS && before.indexed == before.head;
    let conversation = append(tables, import, Arc::unwrap_or_clone(before), hashes, erased)?;
    let (cseq, eseq) = (conversation.head, conversation.eseq);
    match tables.conversations.get_mut(&id)? {
        Some(row) => *row = conversation,
        None => tables.conversations.insert_new(id, conversation),
    }
    for (cseq, files) in (import.after.get() + 1..=cseq.get()).zip(files) {
        tables.attach(id, Cseq::new(cseq), files)?;
    }
    if is_indexed {
        index_replies(tables, import, erased)?;
    }
    let entry = &head(tables, id, eseq)?;
    deliver_to_all(tables, effects, &NewEvent { conversation: id, lineage, eseq, entry }, prev)?;
    Ok(Reply::Import(ImportOutcome::Appended { head: cseq }))
}

/// The stored row, or that of a new direct conversation, which is stored only with its messages.
fn conversation_of(tables: &Tables, import: &Import) -> Result<Option<Arc<Conversation>>, Error> {
    let id = import.conversation;
    let users = import.users.as_ref().filter(|(one, other)| ConversationId::direct(one, other) == id);
    let stored = tables.conversations.get(&id)?;
    let Some((one, other)) = users else { return Ok(stored.filter(|conversation| conversation.exists())) };
    Ok(stored.or_else(|| Some(Arc::new(Conversation::direct(one, other, tables.cell.first_lineage(id))))))
}

/// Whether each message was imported at its position, in whichever batch. Erasure and retention destroy the hashes.
fn is_repeat(
    tables: &Tables,
    import: &Import,
    conversation: &Conversation,
    hashes: &[BodyHash],
) -> Result<bool, Error> {
    let last = import.after.get().saturating_add(hashes.len() as u64);
    if import.after < conversation.floor.cseq || last > conversation.imported.get() {
        return Ok(false);
    }
    tables.require_hot(import.conversation, import.after.next(), Cseq::new(last))?;
    let mut blocks = Blocks::of(&tables.messages);
    for (cseq, hash) in (import.after.get() + 1..).map(Cseq::new).zip(hashes) {
        let block = expect_row(blocks.get(MessageBlockKey::of(import.conversation, cseq))?, "message")?;
        if block.hash(cseq) != Some(hash) {
            return Ok(false);
        }
    }
    Ok(true)
}

fn can_attach(tables: &Tables, import: &Import, files: &[Vec<FileId>]) -> Result<bool, Error> {
    let mut named = BTreeSet::new();
    for (message, files) in import.messages.iter().zip(files) {
        if !files.iter().all(|file| named.insert(file))
            || !tables.can_attach(import.conversation, &message.sender, files)?
        {
            return Ok(false);
        }
    }
    Ok(true)
}

fn is_backlogged(tables: &Tables, import: &Import) -> Result<bool, Error> {
    match &import.users {
        Some((one, other)) => lacks_room(tables, import.conversation, [one.key(), other.key()]),
        None => adds_to_backlog(tables, import.conversation),
    }
}

/// Stores the messages and their events, and returns the conversation after them.
fn append(
    tables: &mut Tables,
    import: &Import,
    mut conversation: Conversation,
    hashes: Vec<BodyHash>,
    erased: &[usize],
) -> Result<Conversation, Error> {
    let id = import.conversation;
    for (index, (message, hash)) in import.messages.iter().zip(hashes).enumerate() {
        let (cseq, eseq) = (conversation.head.next(), conversation.eseq.next());
        (conversation.head, conversation.eseq) = (cseq, eseq);
        // The sweep expects a participant entry for every sender.
        conversation.index_or_insert(&message.sender);
        let key = MessageBlockKey::of(id, cseq);
        if MessageBlockKey::begins_with(cseq) {
            tables.messages.insert_new(key, MessageBlock::default());
        }
        let mut message = stored(message, cseq, eseq);
        if erased.binary_search(&index).is_ok() {
            message.amend(1, &crate::mailboxes::stored::Amendment::Deleted);
        }
        expect_row(tables.messages.get_mut(&key)?, "message")?.push(Arc::new(message), hash);
        // Not by `push_event`: subscriptions do not receive imported messages.
        let key = EventBlockKey::of(id, eseq);
        if EventBlockKey::begins_with(eseq) {
            tables.events.insert_new(key, EventBlock::new(tables.level(), Vec::new()));
        }
        expect_row(tables.events.get_mut(&key)?, "event")?.events.push(Event::Message(cseq));
    }
    conversation.imported = conversation.head;
    for participant in &mut conversation.participants {
        // No message so far has a deduplication entry, so the sweep has nothing to walk over.
        (participant.read, participant.forgotten) = (conversation.head, conversation.head);
    }
    Ok(conversation)
}

/// Imported messages count as read, so their mentions need no index.
fn index_replies(tables: &mut Tables, import: &Import, erased: &[usize]) -> Result<(), Error> {
    let id = import.conversation;
    let conversation = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    conversation.indexed = conversation.head;
    let first = conversation.head.get() + 1 - import.messages.len() as u64;
    for (index, message) in import.messages.iter().enumerate().filter(|(index, _)| erased.binary_search(index).is_err())
    {
        if let Some(parent) = message.re {
            super::index::add_reply(tables, id, parent, (Cseq::new(first + index as u64), None))?;
        }
    }
    Ok(())
}

fn stored(message: &ImportedMessage, cseq: Cseq, eseq: Eseq) -> Message {
    let mut reactions: Vec<(UserId, Reaction)> = Vec::with_capacity(message.reactions.len());
    for reaction in &message.reactions {
        if !reactions.contains(reaction) {
            reactions.push(reaction.clone());
        }
    }
    Message {
        cseq,
        eseq,
        sender: message.sender.clone(),
        mid: None,
        ts: message.ts,
        body: Some(message.body.clone()),
        flags: MessageFlags::default(),
        revision: 0,
        re: message.re,
        reactions,
        exp: None,
    }
}

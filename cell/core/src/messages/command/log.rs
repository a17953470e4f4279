//! Appends to a conversation's event log. Every event except imported messages passes through here.

use std::sync::Arc;

use cell_store::Error;
use cell_types::{ConversationId, Eseq};

use crate::mailboxes::command::fan_out::{NewEvent, deliver_to_all};
use crate::mailboxes::stored::{MailboxEntry, MailboxKind};
use crate::messages::row::event::{Event, EventBlock, EventBlockKey};
use crate::record::effect::Effect;
use crate::state::tables::{Tables, expect_row};

/// Stores the event to which the conversation's row has just given this number.
pub(crate) fn push_event(tables: &mut Tables, id: ConversationId, eseq: Eseq, event: Event) -> Result<(), Error> {
    tables.note_event(id, eseq, &event)?;
    let key = EventBlockKey::of(id, eseq);
    if EventBlockKey::begins_with(eseq) {
        tables.events.insert_new(key, EventBlock::new(tables.level(), vec![event]));
    } else {
        expect_row(tables.events.get_mut(&key)?, "event")?.events.push(event);
    }
    Ok(())
}

/// Gives an event the next number, and stores it.
pub(crate) fn append_event(tables: &mut Tables, id: ConversationId, event: Event) -> Result<Eseq, Error> {
    let conversation = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    let eseq = conversation.eseq.next();
    conversation.eseq = eseq;
    push_event(tables, id, eseq, event)?;
    Ok(eseq)
}

/// Delivers the conversation's newest event to its members, in this form.
pub(crate) fn deliver_newest(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    kind: MailboxKind,
) -> Result<(), Error> {
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    let (eseq, lineage) = (conversation.eseq, conversation.lineage);
    drop(conversation);
    let entry = &Arc::new(MailboxEntry { at: tables.position.log_time, kind });
    deliver_to_all(tables, effects, &NewEvent { conversation: id, lineage, eseq, entry }, Eseq::new(eseq.get() - 1))
}

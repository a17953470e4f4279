//! The stored side of a streamed message. Its pieces never enter the log: only its placeholder and its final body do.

use cell_store::{Entity, Error};
use cell_types::{ConversationId, Cseq, Eseq};

use super::amend::record;
use super::publish::note_change;
use crate::groups::row::group_details::{GroupDetails, GroupDetailsKey};
use crate::mailboxes::stored::Amendment;
use crate::messages::actions::EndStream;
use crate::messages::row::catalog::{Catalog, CatalogKey};
use crate::messages::row::details::Changed;
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::state::key::ChatEntity;
use crate::state::tables::Tables;

fn key((id, cseq): (ConversationId, Cseq)) -> CatalogKey {
    CatalogKey(Entity::conversation(id), Catalog::Streams, cseq.get())
}

/// Lets every later leader find the stream, so that one of them ends it.
pub(crate) fn open(tables: &mut Tables, message: (ConversationId, Cseq)) -> Result<(), Error> {
    tables.set_cataloged(key(message), true)
}

/// `edit` is the event that stores the final body, unless the message is gone.
pub(crate) fn close(tables: &mut Tables, (id, cseq): (ConversationId, Cseq), edit: Option<Eseq>) -> Result<(), Error> {
    // The mailboxes of a large group's members get no edits, and need this for the push notification.
    if let Some(eseq) = edit
        && tables.group(id)?.is_some_and(|group| group.is_large)
    {
        tables.group_details.get_mut_or(&GroupDetailsKey(id), GroupDetails::default)?.streamed = Some((cseq, eseq));
        note_change(tables, id, Changed::State)?;
    }
    tables.set_cataloged(key((id, cseq)), false)
}

pub(crate) fn end_stream(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    &EndStream { conversation: id, cseq, ref body, .. }: &EndStream,
) -> Result<Reply, Error> {
    let open = tables.message_with_body(id, cseq)?.filter(|message| message.flags.extras().is_streaming);
    match open.and_then(|message| body.as_ref().or(message.body.as_ref()).cloned()) {
        Some(body) => drop(record(tables, effects, (id, cseq), Amendment::Edited(body))?),
        None => close(tables, (id, cseq), None)?,
    }
    Ok(Reply::Done)
}

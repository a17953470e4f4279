//! Read and delivery watermarks in a mailbox. They only increase, and are not part of the event order.

use std::sync::Arc;

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, Cseq, UserId, UserKey};

use super::append::append;
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::stored::{Lineage, MailboxEntry, MailboxKind};
use crate::record::effect::Effect;
use crate::state::tables::Tables;

/// A user's position in a conversation.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Watermark {
    Read(Cseq),
    /// Delivered to at least one device.
    Delivered(Cseq),
}

/// Delivers the watermark of the user `of` to a member, if it is higher than the known one. Returns false if the
/// mailbox does not know the conversation yet, or knows only an earlier incarnation, whose rewind at the next event
/// would discard the watermark.
pub(crate) fn deliver_watermark(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    (member, key): (&UserId, UserKey),
    (conversation, lineage): (ConversationId, Lineage),
    (of, watermark): (&UserId, Watermark),
) -> Result<bool, Error> {
    let Some(row) = tables.members.get_mut(&MemberKey { user: key, conversation })? else { return Ok(false) };
    if row.incarnation < lineage.incarnation {
        return Ok(false);
    }
    let is_erased = row.is_erased();
    let (known, upto) = match watermark {
        Watermark::Read(upto) if of == member => (&mut row.read, upto),
        Watermark::Read(upto) => (&mut row.peer_read, upto),
        // Read implies delivered, and the read receipt was already sent.
        Watermark::Delivered(upto) if upto <= row.peer_read => return Ok(true),
        Watermark::Delivered(upto) => (&mut row.peer_delivered, upto),
    };
    if upto <= *known && !(is_planted(Planted::WatermarkOverwritten) && upto < *known) {
        return Ok(true);
    }
    if is_erased {
        // The watermark refers to a message that has not arrived yet.
        return Ok(false);
    }
    *known = upto;
    row.forget_read();
    if of == member {
        super::list::refile(tables, MemberKey { user: key, conversation })?;
    }
    let user = of.clone();
    let kind = match watermark {
        Watermark::Read(_) => MailboxKind::Read { conversation, user, upto },
        Watermark::Delivered(_) => MailboxKind::Delivered { conversation, user, upto },
    };
    append(tables, effects, key, member, Arc::new(MailboxEntry { at: tables.position.log_time, kind }))?;
    Ok(true)
}

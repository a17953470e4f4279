//! Reports a message. The event goes to subscriptions, and members' mailboxes skip it.

use cell_types::Eseq;

use super::announce::full_backlog;
use super::log::{append_event, deliver_newest};
use crate::record::Report;
use crate::row::{Event, EventBlockKey};
use crate::store::Blocks;
use crate::stored::MailboxKind;
use crate::tables::{Tables, expect_row};
use crate::{Effect, Error, Rejection, Reply};

/// A report has no `mid`. It is a repeat if an equal one is among this many of the newest events, which are at most
/// five rows.
const REPEAT_WITHIN_EVENTS: u64 = 256;

/// Neither blocks nor restrictions prevent a report, and the message may have been deleted since.
pub(super) fn report(tables: &mut Tables, effects: &mut Vec<Effect>, report: &Report) -> Result<Reply, Error> {
    let Report { ref by, conversation: id, cseq, reason } = *report;
    if let Err(rejection) = tables.check_owner(id.home()) {
        return Ok(Reply::Rejected(rejection));
    }
    let Some((conversation, floor)) = tables.visible(by, id)? else {
        return Ok(Reply::Rejected(Rejection::NoSuchConversation));
    };
    if cseq <= floor || cseq > conversation.head {
        return Ok(Reply::Rejected(Rejection::NoSuchMessage));
    }
    let event = |index: usize| Event::Reported {
        cseq,
        by: u32::try_from(index).expect("a conversation has fewer members"),
        reason,
    };
    if let Some(earlier) = conversation.index_of(by).map(event) {
        let (newest, mut blocks) = (conversation.eseq.get(), Blocks::of(&tables.events));
        for eseq in (newest.saturating_sub(REPEAT_WITHIN_EVENTS) + 1..=newest).map(Eseq::new) {
            if blocks.get(EventBlockKey::of(id, eseq))?.and_then(|block| block.get(eseq)) == Some(&earlier) {
                return Ok(Reply::Done);
            }
        }
    }
    drop(conversation);
    if let Some(rejection) = full_backlog(tables, id)? {
        return Ok(Reply::Rejected(rejection));
    }
    let index = expect_row(tables.conversations.get_mut(&id)?, "conversation")?.index_or_insert(by);
    append_event(tables, id, event(index))?;
    // A large group would broadcast heads. Its members' mailboxes need not receive every event number.
    if tables.group(id)?.is_none_or(|group| !group.is_large) {
        deliver_newest(tables, effects, id, MailboxKind::blank(id))?;
    }
    Ok(Reply::Done)
}

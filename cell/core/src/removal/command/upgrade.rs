//! The sweep's step for rows from before level 7: builds their indexes, and publishes their details.

use cell_store::{Error, Row};
use cell_types::{ConversationId, ConversationKind, Eseq, Level, UserKey};

use super::sweep_conversation::block_with;
use crate::cell::command::fork::fork;
use crate::groups::row::head_broadcast::HeadBroadcastKey;
use crate::mailboxes::command::list;
use crate::messages::command::announce::full_backlog;
use crate::messages::command::index;
use crate::messages::command::publish::announce_change;
use crate::messages::row::details::Changed;
use crate::record::effect::Effect;
use crate::removal::budget::Budget;
use crate::state::tables::{Tables, expect_row};

/// False if the budget did not suffice.
pub(crate) fn user(tables: &mut Tables, user: UserKey, budget: &mut Budget) -> Result<bool, Error> {
    tables.catalog_ban(user)?;
    Ok(tables.level() < Level::VIEWS || list::upgrade(tables, user, budget)?)
}

/// False if the budget did not suffice.
pub(crate) fn conversation(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    budget: &mut Budget,
) -> Result<bool, Error> {
    if tables.level() < Level::VIEWS || !expect_row(tables.conversations.get(&id)?, "conversation")?.exists() {
        return Ok(true);
    }
    if !index_messages(tables, id, budget)? {
        return Ok(false);
    }
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    let has_details = id.kind() == ConversationKind::Group || conversation.is_restricted;
    let is_due =
        conversation.publication.due.is_some() || (has_details && conversation.publication.version == Eseq::ZERO);
    // A running broadcast publishes what is due, and the next sweep what the backlog has no room for.
    let is_queued =
        conversation.publication.due.is_some() && tables.head_broadcasts.get(&HeadBroadcastKey(id))?.is_some();
    drop(conversation);
    if is_due && !is_queued && full_backlog(tables, id)?.is_none() {
        fork(tables, id)?;
        announce_change(tables, effects, id, Changed::State)?;
        let mailboxes = tables.group(id)?.map_or(2, |group| if group.is_large { 1 } else { group.present_count() });
        budget.charge_rows(u32::try_from(mailboxes).unwrap_or(u32::MAX));
    }
    Ok(true)
}

fn index_messages(tables: &mut Tables, id: ConversationId, budget: &mut Budget) -> Result<bool, Error> {
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    let (before, head) = (conversation.indexed, conversation.head);
    let mut indexed = before.max(conversation.floor.cseq);
    while indexed < head && budget.spend() {
        // Only indexed messages are sealed.
        let block = expect_row(block_with(tables, id, &conversation, indexed.next())?, "message")?;
        budget.charge(block.content_len());
        for message in block.from(indexed.next()) {
            index::add(tables, id, message)?;
            budget.charge_rows(message.re.is_some().into());
            indexed = message.cseq;
        }
    }
    if indexed != before {
        expect_row(tables.conversations.get_mut(&id)?, "conversation")?.indexed = indexed;
    }
    Ok(indexed == head)
}

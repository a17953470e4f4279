//! Deletes a group. One event ends all memberships at once. Bounded steps then notify the members and remove the
//! bodies.
//!
//! The steps are those of [`super::broadcast_head`], whose row survives failovers and moves. The events and the
//! messages without their bodies stay until retention removes them, because subscriptions and mailboxes may not have
//! received them yet.

use std::sync::Arc;

use cell_store::{Error, Row};
use cell_types::{ConversationId, Cseq, Eseq, MessageId, UserKey};

use super::broadcast_head::{MEMBERS_MAX, remaining};
use crate::files::command::sweep_files;
use crate::groups::actions::DeleteGroup;
use crate::groups::row::group::GroupKey;
use crate::groups::row::group_details::{Deletion, GroupDetails, GroupDetailsKey};
use crate::groups::row::head_broadcast::{HeadBroadcast, HeadBroadcastKey};
use crate::mailboxes::command::fan_out::{NewEvent, deliver_to, introduction_now};
use crate::mailboxes::stored::{MailboxEntry, MailboxKind};
use crate::messages::command::labels::store_tags;
use crate::messages::command::log::append_event;
use crate::messages::row::event::{Event, EventBlockKey};
use crate::messages::row::message::MessageBlockKey;
use crate::messages::row::restrictions::RestrictionsKey;
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::removal::budget::Budget;
use crate::state::tables::{Tables, expect_row};

/// Blocks of messages that one step empties, at some ten microseconds each.
const BLOCKS_MAX: u32 = 256;

/// Like leaving a group, a deletion is accepted even if the backlog is full.
pub(crate) fn delete_group(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    &DeleteGroup { conversation: id, mid, .. }: &DeleteGroup,
) -> Result<Reply, Error> {
    let event = Event::Deleted { by: tables.owner_of(id)?, ts: tables.position.log_time };
    let eseq = append_event(tables, id, event)?;
    expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?.dissolve(eseq);
    tables.restrictions.remove(&RestrictionsKey(id));
    let conversation = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    (conversation.is_deleted, conversation.is_restricted) = (true, false);
    conversation.pins.clear();
    conversation.publication.due = None;
    store_tags(tables, id, &[])?;
    let deletion = Deletion { mid, eseq, purged: Cseq::ZERO };
    let details = tables.group_details.get_mut_or(&GroupDetailsKey(id), GroupDetails::default)?;
    (details.data, details.deletion) = (None, Some(deletion));
    *tables.head_broadcasts.get_mut_or(&HeadBroadcastKey(id), || HeadBroadcast::NEW)? = HeadBroadcast::NEW;
    continue_deletion(tables, effects, id)?;
    // The periodic sweep discards what exceeds the budget.
    sweep_files(tables, id, &mut Budget(BLOCKS_MAX))?;
    Ok(Reply::Done)
}

pub(crate) fn was_deleted_by(tables: &Tables, id: ConversationId, mid: MessageId) -> Result<bool, Error> {
    let deletion = tables.group_details.get(&GroupDetailsKey(id))?.and_then(|details| details.deletion);
    Ok(deletion.is_some_and(|deletion| deletion.mid == mid))
}

/// Runs one step. The group's [`HeadBroadcast`] row has `notified` set once all members are notified, and is removed
/// with the last body.
pub(crate) fn continue_deletion(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
) -> Result<(), Error> {
    let details = expect_row(tables.group_details.get(&GroupDetailsKey(id))?, "group details")?;
    let deletion = expect_row(details.deletion, "deletion")?;
    let mut broadcast = *expect_row(tables.head_broadcasts.get(&HeadBroadcastKey(id))?, "heads due")?;
    if broadcast.notified < deletion.eseq {
        broadcast = notify(tables, effects, id, deletion.eseq, &broadcast)?;
    }
    if broadcast.notified >= deletion.eseq && purge(tables, id, deletion)? {
        tables.head_broadcasts.remove(&HeadBroadcastKey(id));
    } else {
        *expect_row(tables.head_broadcasts.get_mut(&HeadBroadcastKey(id))?, "heads due")? = broadcast;
    }
    Ok(())
}

/// Delivers the event to the next members, including former ones, whose mailboxes may still hold bodies.
fn notify(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    eseq: Eseq,
    broadcast: &HeadBroadcast,
) -> Result<HeadBroadcast, Error> {
    let block = expect_row(tables.events.get(&EventBlockKey::of(id, eseq))?, "event")?;
    let Some(Event::Deleted { by, ts }) = block.get(eseq).cloned() else {
        return Err(Error::Corrupt(format!("group {id} lacks the event of its deletion")));
    };
    let (group, lineage) =
        (expect_row(tables.group(id)?, "group")?, expect_row(tables.conversations.get(&id)?, "conversation")?.lineage);
    let kind = MailboxKind::GroupDeleted { conversation: id, by, ts };
    let entry = &Arc::new(MailboxEntry { at: tables.position.log_time, kind });
    let (deletion, introduction) =
        (NewEvent { conversation: id, lineage, eseq, entry }, introduction_now(id, &group, None));
    let remaining = remaining(&group, broadcast);
    let (part, rest) = remaining.split_at(MEMBERS_MAX.min(remaining.len()));
    for member in part {
        deliver_to(tables, effects, &deletion, member.into(), &introduction, member.previous_event(eseq))?;
    }
    Ok(match rest.first() {
        Some(next) => HeadBroadcast { next: next.key, ..*broadcast },
        None => HeadBroadcast { notified: eseq, next: UserKey::LAST },
    })
}

/// Removes the next bodies. True if none is left.
fn purge(tables: &mut Tables, id: ConversationId, deletion: Deletion) -> Result<bool, Error> {
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    let (mut purged, mut budget) = (deletion.purged.max(conversation.floor.cseq), Budget(BLOCKS_MAX));
    while purged < conversation.head && budget.spend() {
        let key = MessageBlockKey::of(id, purged.next());
        // Reads hide the bodies of a sealed block until its extent is sealed again without them.
        if let Some(block) = tables.messages.get_mut(&key)? {
            budget.charge(block.content_len());
            block.remove_bodies();
        }
        purged = MessageBlockKey::end_of(purged.next()).min(conversation.head);
        budget.charge_rows(tables.discard_held(key)?);
    }
    let details = expect_row(tables.group_details.get_mut(&GroupDetailsKey(id))?, "group details")?;
    details.deletion = Some(Deletion { purged, ..deletion });
    Ok(purged == conversation.head)
}

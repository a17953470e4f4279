//! Broadcasts a large group's head to its members. Each log entry covers a part of them, so that no entry takes long.

use cell_store::Error;
use cell_types::{ConversationId, Eseq, Level, Timestamp, UserKey};

use super::delete::continue_deletion;
use crate::groups::actions::BroadcastHead;
use crate::groups::row::group::{Group, GroupKey, GroupMember};
use crate::groups::row::group_details::GroupDetailsKey;
use crate::groups::row::head_broadcast::{HeadBroadcast, HeadBroadcastKey};
use crate::mailboxes::command::fan_out::{NewEvent, deliver_head, head, introduction_now, lacks_room, queue_in_outbox};
use crate::messages::command::publish::announce_change;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::details::Changed;
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::state::tables::{Tables, expect_row};

/// Members per log entry, at a few microseconds each.
pub(crate) const MEMBERS_MAX: usize = 1_000;

/// If at most this many members remain in a round, they do not wait for another turn.
const REST_MAX: usize = MEMBERS_MAX / 4;

/// The number of commands in a group's next turn: one, or two if the second finishes the round with few members.
/// Otherwise one extra member would double the delay for all. `None` while the group only waits to publish its details.
pub(crate) fn commands_per_turn(tables: &Tables, id: ConversationId, now: Timestamp) -> Result<Option<usize>, Error> {
    let (Some(broadcast), Some(group)) =
        (tables.head_broadcasts.get(&HeadBroadcastKey(id))?, tables.groups.get(&GroupKey(id))?)
    else {
        return Ok(Some(1));
    };
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    if is_waiting(&broadcast, &conversation) && conversation.publication.awaits_event(now.max(tables.position.log_time))
    {
        return Ok(None);
    }
    let rest = remaining(&group, &broadcast).len().saturating_sub(MEMBERS_MAX);
    Ok(Some(if (1..=REST_MAX).contains(&rest) { 2 } else { 1 }))
}

/// Whether all members know every event, and the row remains only for details that are due.
fn is_waiting(broadcast: &HeadBroadcast, conversation: &Conversation) -> bool {
    broadcast.notified == conversation.eseq
        && broadcast.next == HeadBroadcast::NEW.next
        && conversation.publication.due.is_some()
}

/// The newest event, if the group's next turn is the first of a round.
pub(crate) fn round_begins_with(tables: &Tables, id: ConversationId) -> Result<Option<Eseq>, Error> {
    if tables
        .head_broadcasts
        .get(&HeadBroadcastKey(id))?
        .is_none_or(|broadcast| broadcast.next != HeadBroadcast::NEW.next)
    {
        return Ok(None);
    }
    Ok(tables.conversations.get(&id)?.map(|conversation| conversation.eseq))
}

/// Continues where the previous entry stopped. The row exists until all members are notified.
pub(crate) fn broadcast_head(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    command: &BroadcastHead,
) -> Result<Reply, Error> {
    let id = command.conversation;
    if let Err(rejection) = tables.check_owner(id.home()) {
        return Ok(Reply::Rejected(rejection));
    }
    let Some(broadcast) = tables.head_broadcasts.get(&HeadBroadcastKey(id))? else { return Ok(Reply::Done) };
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    let (is_deleted, is_waiting, publication) =
        (conversation.is_deleted, is_waiting(&broadcast, &conversation), conversation.publication);
    drop(conversation);
    if is_deleted {
        return continue_deletion(tables, effects, id).map(|()| Reply::Done);
    }
    if is_waiting {
        if publication.awaits_event(tables.position.log_time) {
            // Queues the group again.
            tables.head_broadcasts.touch(HeadBroadcastKey(id));
            return Ok(Reply::Done);
        }
        announce_change(tables, effects, id, Changed::State)?;
    }
    let (notified, next) = notify(tables, effects, id, &broadcast)?;
    match next {
        Some(next) => *row(tables, id)? = HeadBroadcast { notified, next },
        None => finish_round(tables, id, notified)?,
    }
    Ok(Reply::Done)
}

/// Notifies the next part of the members. Returns the event that all members of this round know, and the next member.
fn notify(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    broadcast: &HeadBroadcast,
) -> Result<(Eseq, Option<UserKey>), Error> {
    let group = expect_row(tables.groups.get(&GroupKey(id))?, "group")?;
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    let (eseq, lineage) = (conversation.eseq, conversation.lineage);
    let entry = &head(tables, id, eseq)?;
    let event = NewEvent { conversation: id, lineage, eseq, entry };
    let introduction = &tables.with_data(id, &conversation, introduction_now(id, &group, conversation.ttl))?;
    let unsent = unsent(tables, id, &conversation)?;
    let mut notified = if broadcast.next == HeadBroadcast::NEW.next { eseq } else { broadcast.notified };
    let waiting = remaining(&group, broadcast);
    let (part, rest) = waiting.split_at(MEMBERS_MAX.min(waiting.len()));
    for member in part.iter().filter(|member| member.is_present()) {
        if tables.owns(member.key.placement) {
            deliver_head(tables, effects, &event, member.into(), introduction)?;
        } else if lacks_room(tables, id, [member.key])? {
            // The member is retried in the next round.
            notified = HeadBroadcast::NEW.notified;
        } else {
            // A mailbox accepts a head regardless of its position, so this position is a guess. It must not cover details
            // that the mailbox lacks.
            let first = match (unsent, member.joined_at()) {
                (Some(unsent), Some(joined)) if joined <= unsent => unsent,
                (Some(_), Some(joined)) if joined < conversation.publication.version => joined.next(),
                _ => eseq,
            };
            queue_in_outbox(tables, id, member.key, member.previous_event(first))?;
        }
    }
    Ok((notified, rest.first().map(|next| next.key)))
}

/// The oldest event whose details, or below level 7 whose data, no round has brought to all members.
fn unsent(tables: &Tables, id: ConversationId, conversation: &Conversation) -> Result<Option<Eseq>, Error> {
    if tables.level() >= Level::VIEWS {
        return Ok(conversation.publication.unsent);
    }
    let is_pending = tables.group_details.get(&GroupDetailsKey(id))?.is_some_and(|details| details.is_data_pending);
    Ok(is_pending.then_some(conversation.data_changed))
}

fn finish_round(tables: &mut Tables, id: ConversationId, notified: Eseq) -> Result<(), Error> {
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    let (unsent, eseq, publication) = (unsent(tables, id, &conversation)?, conversation.eseq, conversation.publication);
    drop(conversation);
    match unsent.filter(|unsent| *unsent <= notified) {
        Some(_) if tables.level() >= Level::VIEWS => {
            let later = (notified < publication.version).then(|| notified.next());
            expect_row(tables.conversations.get_mut(&id)?, "conversation")?.publication.unsent = later;
        }
        Some(_) => {
            expect_row(tables.group_details.get_mut(&GroupDetailsKey(id))?, "group details")?.is_data_pending = false
        }
        None => {}
    }
    if notified < eseq {
        *row(tables, id)? = HeadBroadcast::NEW;
    } else if publication.due.is_some() {
        *row(tables, id)? = HeadBroadcast { notified, ..HeadBroadcast::NEW };
    } else {
        tables.head_broadcasts.remove(&HeadBroadcastKey(id));
    }
    Ok(())
}

/// The members who are not yet notified in this round.
pub(crate) fn remaining<'a>(group: &'a Group, broadcast: &HeadBroadcast) -> &'a [GroupMember] {
    &group.members[group.members.partition_point(|member| member.key < broadcast.next)..]
}

fn row(tables: &mut Tables, id: ConversationId) -> Result<&mut HeadBroadcast, Error> {
    expect_row(tables.head_broadcasts.get_mut(&HeadBroadcastKey(id))?, "heads due")
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::tests::test_cell::*;

    #[test]
    fn a_few_members_more_take_no_turn_of_their_own() {
        let turns = |members| {
            let (mut cell, mut turns) = (TestCell::new(), Vec::new());
            let conversation = cell.group_of(members);
            while cell.state.backlog_len() > 0 {
                assert_eq!(cell.state.heads_begin_with(conversation).unwrap().is_some(), turns.is_empty());
                let commands = cell.state.heads_per_turn(conversation, START).unwrap().unwrap();
                cell.try_apply(vec![BroadcastHead { conversation }.into(); commands]).unwrap();
                turns.push(commands);
            }
            turns
        };
        assert_eq!([1_000, 1_001, 1_251, 2_250].map(turns), [vec![1], vec![2], vec![1, 1], vec![1, 2]]);
    }

    #[test]
    fn a_group_that_is_on_disk_only_is_decoded_once() {
        let mut cell = TestCell::new();
        let id = cell.group_of(20);
        (0..2).for_each(|_| cell.checkpoint());
        let [one, other] = [id; 2].map(|id| cell.state.tables.group(id).unwrap().unwrap());
        assert!(Arc::ptr_eq(&one, &other));
    }
}

//! Fans an event out to a conversation's members. Local mailboxes get it at once. For a member in another cell, an
//! outbox row records the position from which to deliver.

use std::sync::Arc;

use cell_store::Error;
use cell_types::rules::LeastRole;
use cell_types::sim_limits::Limit;
use cell_types::{ConversationId, Cseq, Eseq, MemberChange, Ttl, UserKey};

use super::deliver::{Outcome, deliver};
use super::delivery::{Addressee, Delivery, Origin};
use super::imported::mark_imported_read;
use crate::groups::row::group::{Group, GroupMember, GroupViewKey};
use crate::groups::row::head_broadcast::{HeadBroadcast, HeadBroadcastKey};
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::row::outbox::{Outbox, OutboxKey};
use crate::mailboxes::stored::{Lineage, MailboxEntry, MailboxKind};
use crate::messages::command::publish::{note_change, publish_due};
use crate::messages::row::details::Changed;
use crate::messages::row::message::MessageBlockKey;
use crate::record::effect::Effect;
use crate::state::tables::{Tables, expect_row};

/// The largest group whose members receive every event. Members of a larger group receive only its head.
pub const INLINE_MEMBERS_MAX: usize = 256;

/// Whether a group with this many members is a large group.
pub(crate) fn is_large(members: usize) -> bool {
    members > Limit::InlineMembers.or(INLINE_MEMBERS_MAX)
}

/// A conversation's event.
pub(crate) struct NewEvent<'a> {
    pub(crate) conversation: ConversationId,
    pub(crate) lineage: Lineage,
    pub(crate) eseq: Eseq,
    pub(crate) entry: &'a Arc<MailboxEntry>,
}

/// Delivers a conversation's newest event, which follows `prev`, to every member. The `head` of an import stands for
/// all events after `prev`.
pub(crate) fn deliver_to_all(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    new: &NewEvent<'_>,
    prev: Eseq,
) -> Result<(), Error> {
    let id = new.conversation;
    if let Some(group) = tables.group(id)? {
        return deliver_to_members(tables, effects, new, prev.next(), &group, None);
    }
    let conversation = publish_due(tables, id)?;
    for (index, participant) in conversation.participants.iter().enumerate() {
        let to = Addressee { user: &participant.user, key: participant.key(), since: Cseq::ZERO };
        let introduction = MailboxKind::Conversation { conversation: id, with: conversation.peer_of(index).clone() };
        deliver_to(tables, effects, new, to, &introduction, prev)?;
    }
    Ok(())
}

/// Whether an event needs a new outbox row for which the backlog has no room. Always false for a large group, whose
/// members are notified once there is room.
pub(crate) fn adds_to_backlog(tables: &Tables, id: ConversationId) -> Result<bool, Error> {
    let members: Vec<UserKey> = if let Some(group) = tables.group(id)? {
        if group.is_large {
            return Ok(false);
        }
        group.present().map(|member| member.key).collect()
    } else {
        let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
        conversation.participants.iter().map(|participant| participant.key()).collect()
    };
    lacks_room(tables, id, members)
}

/// The same for these members.
pub(crate) fn lacks_room(
    tables: &Tables,
    id: ConversationId,
    members: impl IntoIterator<Item = UserKey>,
) -> Result<bool, Error> {
    for member in members.into_iter().filter(|member| !tables.owns(member.placement)) {
        if !tables.backlog.has_room_for(member.placement)
            && tables.outboxes.get(&OutboxKey { conversation: id, member })?.is_none()
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Delivers to one member the event that follows `prev` in that member's sequence.
pub(crate) fn deliver_to(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    new: &NewEvent<'_>,
    to: Addressee<'_>,
    introduction: &MailboxKind,
    prev: Eseq,
) -> Result<(), Error> {
    let NewEvent { conversation, lineage, eseq, entry } = *new;
    if !tables.owns(to.key.placement) {
        return queue_in_outbox(tables, conversation, to.key, prev);
    }
    let delivery =
        Delivery { conversation, lineage, to, introduction, prev: Some(prev), eseq, entry, origin: Origin::ThisCell };
    match deliver(tables, effects, &delivery)? {
        Outcome::Accepted => apply_import(tables, effects, &delivery),
        Outcome::OutOfOrder(acked) => queue_in_outbox(tables, conversation, to.key, acked),
    }
}

/// Marks imported messages as read after a delivery to a mailbox in the conversation's own cell.
fn apply_import(tables: &mut Tables, effects: &mut Vec<Effect>, delivery: &Delivery<'_>) -> Result<(), Error> {
    let Delivery { conversation, lineage, to, entry, .. } = *delivery;
    if !matches!(entry.kind, MailboxKind::Head { .. }) {
        return Ok(());
    }
    let imported = expect_row(tables.conversations.get(&conversation)?, "conversation")?.imported;
    mark_imported_read(tables, effects, (to.user, to.key), (conversation, lineage), &entry.kind, imported)
}

/// Delivers the event to every member of a group. In a large group only `concerned` gets it at once, and the others get
/// a head later.
pub(crate) fn deliver_to_group(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    new: &NewEvent<'_>,
    group: &Group,
    concerned: Option<UserKey>,
) -> Result<(), Error> {
    deliver_to_members(tables, effects, new, new.eseq, group, concerned)
}

/// The same for an entry that stands for the events from `first` on.
fn deliver_to_members(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    new: &NewEvent<'_>,
    first: Eseq,
    group: &Group,
    concerned: Option<UserKey>,
) -> Result<(), Error> {
    if changes_summary(&new.entry.kind)
        && (group.is_large || tables.rules(new.conversation)?.members == LeastRole::Admin)
    {
        note_change(tables, new.conversation, Changed::State)?;
    }
    let home = publish_due(tables, new.conversation)?;
    if home.uses.rules {
        effects.push(Effect::RoomChanged(new.conversation));
    }
    let mut recipients = group.members.as_slice();
    if group.is_large {
        recipients = concerned.and_then(|key| group.known(key)).map_or(&[], std::slice::from_ref);
        let key = HeadBroadcastKey(new.conversation);
        if tables.head_broadcasts.get(&key)?.is_none() {
            tables.head_broadcasts.insert_new(key, HeadBroadcast::NEW);
        }
    }
    // This is the group's newest event, and a member who leaves with it is still counted.
    let is_leaving = concerned.is_some_and(|key| group.member(key).is_none());
    let members = u32::try_from(group.present_count() + usize::from(is_leaving)).unwrap_or(u32::MAX);
    let (conversation, name) = (new.conversation, group.name.clone());
    let introduction = MailboxKind::Group { conversation, name, members, head: Cseq::ZERO, ttl: home.ttl };
    let introduction = tables.with_data(conversation, &home, introduction)?;
    for member in recipients {
        let is_concerned = concerned == Some(member.key);
        // A member who leaves with this event also receives it.
        if is_concerned || (member.is_present() && !group.is_large) {
            let prev = member.previous_event(first);
            if group.is_large && member.is_present() && prev.next() == new.eseq {
                // Sends a head first. The member has not received all earlier events, so the mailbox would reject this
                // one as out of order.
                let head = &head(tables, new.conversation, prev)?;
                let before = NewEvent { eseq: prev, entry: head, ..*new };
                deliver_head(tables, effects, &before, member.into(), &introduction)?;
            }
            let blank = blank_for(tables, (group, member), new.eseq, &new.entry.kind)?;
            let blank = blank.map(|kind| Arc::new(MailboxEntry { at: new.entry.at, kind }));
            let new = NewEvent { entry: blank.as_ref().unwrap_or(new.entry), ..*new };
            deliver_to(tables, effects, &new, member.into(), &introduction, prev)?;
        }
    }
    Ok(())
}

/// Whether the event changes the summary of members who receive only a head in its place.
fn changes_summary(event: &MailboxKind) -> bool {
    match event {
        MailboxKind::Member { change, .. } => *change != MemberChange::Role,
        other => matches!(other, MailboxKind::Timer { .. }),
    }
}

/// Returns a placeholder for an event about a message from before the member joined, or about a member whom the rules hide. The
/// mailbox advances its position and adds no entry.
pub(crate) fn blank_for(
    tables: &Tables,
    (group, member): (&Group, &GroupMember),
    eseq: Eseq,
    event: &MailboxKind,
) -> Result<Option<MailboxKind>, Error> {
    if let MailboxKind::Member { conversation, user, .. } = event
        && *user != member.user
        && !tables.rules(*conversation)?.members.admits(member.role)
    {
        return Ok(Some(MailboxKind::blank(*conversation)));
    }
    let Some((conversation, cseq)) = event.subject() else { return Ok(None) };
    let is_revision = matches!(event, MailboxKind::Amended { amendment, .. } if amendment.is_revision());
    if cseq > group.hidden_upto(member) || (is_revision && group.has_shown_all_to(member)) {
        return Ok(None);
    }
    // Retention has removed the message, so the event cannot reveal anything.
    let Some(block) = tables.block(MessageBlockKey::of(conversation, cseq))? else { return Ok(None) };
    let period = member.period_at(expect_row(block.get(cseq), "message")?.eseq);
    // The mailbox may hold the body from an earlier membership period.
    let is_visible = if event.is_deletion() { period.is_some() } else { period == member.period_at(eseq) };
    Ok((!is_visible).then_some(MailboxKind::Hidden { conversation, cseq }))
}

/// Builds the head entry that stands for the conversation's events up to `eseq`.
pub(crate) fn head(tables: &Tables, id: ConversationId, eseq: Eseq) -> Result<Arc<MailboxEntry>, Error> {
    let cseq = expect_row(tables.conversations.get(&id)?, "conversation")?.head;
    let kind = MailboxKind::Head { conversation: id, cseq, eseq };
    Ok(Arc::new(MailboxEntry { at: tables.position.log_time, kind }))
}

/// Delivers a large group's head to one member. Does nothing if the member's home is another cell.
pub(crate) fn deliver_head(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    new: &NewEvent<'_>,
    to: Addressee<'_>,
    introduction: &MailboxKind,
) -> Result<(), Error> {
    let NewEvent { conversation, lineage, eseq, entry } = *new;
    if !tables.owns(to.key.placement) {
        return Ok(());
    }
    let outbox = OutboxKey { conversation, member: to.key };
    if tables.may_have_outbox(to.key) && tables.outboxes.get(&outbox)?.is_some() {
        // The outbox has an event about this member, perhaps from when their home was another cell. That event must be
        // delivered before the head.
        tables.outboxes.touch(outbox);
        return Ok(());
    }
    // `deliver` would also refuse a duplicate, but only after marking the row as changed. A repeated round would then
    // rewrite every member's row.
    let known = tables.members.get(&MemberKey { user: to.key, conversation })?;
    if known.is_none_or(|known| known.eseq < eseq || known.incarnation < lineage.incarnation) {
        // Every round reads this row. Only a changed row stays in memory, and this one is cheap to write because it is
        // next to the member's row.
        tables.group_views.get_mut(&GroupViewKey { user: to.key, conversation })?;
        let delivery =
            Delivery { conversation, lineage, to, introduction, prev: None, eseq, entry, origin: Origin::ThisCell };
        if deliver(tables, effects, &delivery)? == Outcome::Accepted {
            apply_import(tables, effects, &delivery)?;
        }
    }
    Ok(())
}

/// Builds a group's introduction for a user who learns of the group with this event.
pub(crate) fn introduction(conversation: ConversationId, group: &Group, eseq: Eseq, ttl: Option<Ttl>) -> MailboxKind {
    let (name, members) = (group.name.clone(), group.count_at(eseq));
    MailboxKind::Group { conversation, name, members, head: Cseq::ZERO, ttl }
}

/// Builds a large group's current introduction, which accompanies every head. A member who left with the newest event
/// is not counted.
pub(crate) fn introduction_now(conversation: ConversationId, group: &Group, ttl: Option<Ttl>) -> MailboxKind {
    let (name, members) = (group.name.clone(), u32::try_from(group.present_count()).unwrap_or(u32::MAX));
    MailboxKind::Group { conversation, name, members, head: Cseq::ZERO, ttl }
}

/// Creates the member's outbox row at the first event that cannot be delivered at once. Later events reuse the row.
pub(crate) fn queue_in_outbox(
    tables: &mut Tables,
    conversation: ConversationId,
    member: UserKey,
    acked: Eseq,
) -> Result<(), Error> {
    let key = OutboxKey { conversation, member };
    if tables.outboxes.get(&key)?.is_none() {
        tables.outboxes.insert_new(key, Outbox { acked });
    } else {
        tables.outboxes.touch(key);
    }
    Ok(())
}

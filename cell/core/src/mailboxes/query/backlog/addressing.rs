//! Adapts pending events to their recipient: builds the introduction, and hides what the member may not see.

use cell_store::Error;
use cell_types::{ConversationId, ConversationKind, Cseq, Eseq, UserId};

use super::EVENTS_SCANNED_MAX;
use crate::groups::row::group::GroupMember;
use crate::mailboxes::row::outbox::OutboxKey;
use crate::mailboxes::stored::{Amendment, MailboxKind};
use crate::messages::query::events::Events;
use crate::messages::row::conversation::Conversation;
use crate::state::tables::expect_row;

/// Returns a placeholder for an event about a direct message from before the recipient's erasure. A restored mailbox
/// may not know of the erasure.
pub(super) fn blank_for_erased(conversation: &Conversation, to: &UserId, event: &MailboxKind) -> Option<MailboxKind> {
    let (id, cseq) = event.message().filter(|(id, _)| id.kind() == ConversationKind::Direct && !event.is_deletion())?;
    let since = conversation.participants[conversation.index_of(to)?].since;
    (cseq <= since).then_some(MailboxKind::Hidden { conversation: id, cseq })
}

/// Like [`super::GroupCache::addressee`], for a direct conversation.
pub(super) fn direct_addressee(key: OutboxKey, conversation: &Conversation) -> Result<(UserId, MailboxKind), Error> {
    let index = expect_row(conversation.participants.iter().position(|one| one.key() == key.member), "member")?;
    let introduction =
        MailboxKind::Conversation { conversation: key.conversation, with: conversation.peer_of(index).clone() };
    Ok((conversation.participants[index].user.clone(), introduction))
}

/// The message after which the member joined, for the period that has `events` and then `further`. It is stored only
/// for the latest period. If no nearby event shows it, too early a value is harmless, because the latest period is
/// introduced afterwards.
pub(super) fn since(
    stored: &mut Events<'_>,
    member: &GroupMember,
    events: &[(Eseq, MailboxKind)],
    further: Option<&MailboxKind>,
) -> Result<Cseq, Error> {
    let is_in_earlier_period = |at: &Eseq| member.periods.last().is_some_and(|(joined, _)| at < joined);
    let before_first = events.iter().map(|(_, event)| event).chain(further).find_map(|event| match event {
        MailboxKind::Message { message, .. } => Some(Cseq::new(message.cseq.get() - 1)),
        _ => None,
    });
    let since = match (before_first, events.first().map(|(at, _)| *at).filter(is_in_earlier_period)) {
        (Some(before_first), _) => before_first,
        (None, Some(first)) => stored.message_before(first, EVENTS_SCANNED_MAX)?.unwrap_or(Cseq::ZERO),
        (None, None) => member.since,
    };
    Ok(since.min(member.since))
}

pub(super) fn concerns(event: &MailboxKind, member: &UserId) -> bool {
    match event {
        MailboxKind::Member { user, .. } => user == member,
        MailboxKind::Group { .. } | MailboxKind::GroupDeleted { .. } => true,
        _ => false,
    }
}

/// The longest body that is repeated with each pending edit. Every edit event carries the message's current body.
const REPEATED_LEN_MAX: usize = 1 << 10;

/// Reads an event for a member. An edit with a long body becomes a placeholder if a later edit `is_delivered`.
/// Otherwise each of many short edits would copy the final body to every member.
pub(super) fn event_for(
    stored: &mut Events<'_>,
    member: Option<&GroupMember>,
    (eseq, newest): (Eseq, Eseq),
    is_delivered: impl FnOnce(Eseq) -> bool,
) -> Result<MailboxKind, Error> {
    let event = stored.get(eseq)?;
    if let MailboxKind::Amended { conversation, cseq, amendment: Amendment::Edited(body), .. } = &event
        && body.as_bytes().len() > REPEATED_LEN_MAX
        && let Some((_, period_end)) = member.and_then(|member| member.periods.get(member.period_at(eseq)?))
        && stored
            .next_revision(*cseq, eseq, period_end.unwrap_or(newest).min(Eseq::new(eseq.get() + EVENTS_SCANNED_MAX)))?
            .is_some_and(is_delivered)
    {
        return Ok(MailboxKind::Hidden { conversation: *conversation, cseq: *cseq });
    }
    Ok(event)
}

/// The head of a large group at the time when a member left it, if the member `missed` an event of their last
/// membership period.
pub(super) fn last_head(
    stored: &mut Events<'_>,
    (id, conversation): (ConversationId, &Conversation),
    member: &GroupMember,
    missed: Eseq,
) -> Result<Option<MailboxKind>, Error> {
    let Some(&(joined, Some(left))) = member.periods.last() else { return Ok(None) };
    if missed < joined || left <= conversation.floor.eseq {
        return Ok(None);
    }
    let otherwise = if left.get() - joined.get() > EVENTS_SCANNED_MAX { conversation.head } else { Cseq::ZERO };
    let cseq = stored.message_before(left, EVENTS_SCANNED_MAX)?.unwrap_or(otherwise);
    Ok((cseq > member.since).then_some(MailboxKind::Head { conversation: id, cseq, eseq: Eseq::new(left.get() - 1) }))
}

//! Adapts pending events to their recipient: builds the introduction, and hides what the member may not see.

use cell_types::{ConversationKind, Cseq, Eseq, UserId};

use super::EVENTS_LOOKED_AT_MAX;
use crate::Error;
use crate::query::events::Events;
use crate::row::{Conversation, GroupMember, OutboxKey};
use crate::stored::MailboxKind;
use crate::tables::expect_row;

/// Returns a placeholder for an event about a direct message from before the recipient's erasure. A restored mailbox
/// may not know of the erasure.
pub(super) fn blank_for_erased(conversation: &Conversation, to: &UserId, event: &MailboxKind) -> Option<MailboxKind> {
    let (id, cseq) = event.message().filter(|(id, _)| id.kind() == ConversationKind::Direct && !event.is_deletion())?;
    let since = conversation.participants[conversation.place_of(to)?].since;
    (cseq <= since).then_some(MailboxKind::Hidden { conversation: id, cseq })
}

/// Like [`super::GroupCache::addressee`], for a direct conversation.
pub(super) fn addressee_of_two(key: OutboxKey, conversation: &Conversation) -> Result<(UserId, MailboxKind), Error> {
    let place = expect_row(conversation.participants.iter().position(|one| one.key() == key.member), "member")?;
    let introduction =
        MailboxKind::Conversation { conversation: key.conversation, with: conversation.peer_of(place).clone() };
    Ok((conversation.participants[place].user.clone(), introduction))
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
    let is_of_earlier_stay = |at: &Eseq| member.stays.last().is_some_and(|(came, _)| at < came);
    let before_first = events.iter().map(|(_, event)| event).chain(further).find_map(|event| match event {
        MailboxKind::Message { message, .. } => Some(Cseq::new(message.cseq.get() - 1)),
        _ => None,
    });
    let since = match (before_first, events.first().map(|(at, _)| *at).filter(is_of_earlier_stay)) {
        (Some(before_first), _) => before_first,
        (None, Some(first)) => stored.message_before(first, EVENTS_LOOKED_AT_MAX)?.unwrap_or(Cseq::ZERO),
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

//! Publishes a conversation's details: what its members' homes cannot derive from the events that they receive.
//!
//! A change makes the details due, and the next event gives them its number as their version. They travel with the introduction, to
//! each mailbox that has not passed that event. A large group publishes at most once in [`PERIOD`].

use std::sync::Arc;
use std::time::Duration;

use cell_store::Error;
use cell_types::{ConversationId, ConversationKind, Eseq, Level, Timestamp, UserId};

use super::log::{append_event, deliver_newest};
use crate::groups::row::group_details::GroupDetailsKey;
use crate::mailboxes::stored::MailboxKind;
use crate::mailboxes::summary::{Details, GroupCounts, Standing};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::details::{Changed, MentionedKey, Publication};
use crate::messages::row::event::Event;
use crate::record::effect::Effect;
use crate::state::tables::{Tables, expect_row};

/// Each publication of a large group can add an entry to all its members' mailboxes.
const PERIOD: Duration = Duration::from_secs(5);

/// How long due details wait for an event after [`PERIOD`]. An event of their own makes every member fetch a page.
const GRACE: Duration = Duration::from_millis(500);

/// For a change that an event follows in the same command.
pub(crate) fn note_change(tables: &mut Tables, id: ConversationId, changed: Changed) -> Result<(), Error> {
    if tables.level() >= Level::VIEWS {
        let publication = &mut expect_row(tables.conversations.get_mut(&id)?, "conversation")?.publication;
        publication.due = publication.due.max(Some(changed));
    }
    Ok(())
}

/// For a change that has no event. A direct conversation that has not begun waits for its first message.
pub(crate) fn announce_change(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    changed: Changed,
) -> Result<(), Error> {
    note_change(tables, id, changed)?;
    if tables.level() >= Level::VIEWS && expect_row(tables.conversations.get(&id)?, "conversation")?.has_begun() {
        append_event(tables, id, Event::Refreshed)?;
        deliver_newest(tables, effects, id, MailboxKind::blank(id))?;
    }
    Ok(())
}

/// Lets the newest event carry the details, if they are due. Returns the conversation afterwards.
pub(crate) fn publish_due(tables: &mut Tables, id: ConversationId) -> Result<Arc<Conversation>, Error> {
    let (conversation, now) = (expect_row(tables.conversations.get(&id)?, "conversation")?, tables.position.log_time);
    if conversation.publication.due.is_none() || conversation.publication.was_within(PERIOD, now) {
        return Ok(conversation);
    }
    drop(conversation);
    let is_large = tables.group(id)?.is_some_and(|group| group.is_large);
    let Conversation { publication, eseq, .. } = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    let is_first = publication.version == Eseq::ZERO;
    if publication.due.take() == Some(Changed::Labels) || is_first {
        publication.labels = *eseq;
    }
    publication.version = *eseq;
    if is_large {
        publication.unsent.get_or_insert(*eseq);
        publication.at = if is_first { publication.at } else { now };
    }
    expect_row(tables.conversations.get(&id)?, "conversation")
}

impl Publication {
    /// Whether due details still wait for an event that can carry them.
    pub(crate) fn awaits_event(&self, now: Timestamp) -> bool {
        self.was_within(PERIOD + GRACE, now)
    }

    /// False for a time in the future, which a range can bring from a cell with a wrong clock.
    fn was_within(&self, period: Duration, now: Timestamp) -> bool {
        self.at != Timestamp::default() && (self.at..self.at.plus(period)).contains(&now)
    }
}

impl Tables {
    /// The details for a mailbox in this cell, unless it has their current version.
    pub(crate) fn newer_details(
        &self,
        id: ConversationId,
        user: &UserId,
        known: Option<Option<Eseq>>,
    ) -> Result<Option<Details>, Error> {
        let conversation = expect_row(self.conversations.get(&id)?, "conversation")?;
        let Publication { version, labels, .. } = conversation.publication;
        let has_none = id.kind() == ConversationKind::Direct && version == Eseq::ZERO;
        if known.map_or(has_none, |known| known == Some(version)) {
            return Ok(None);
        }
        self.details(
            id,
            &conversation,
            user,
            if known.flatten() < Some(labels) { Changed::Labels } else { Changed::State },
        )
    }

    /// Adds the details to an introduction, if a mailbox in another cell that has acknowledged the events up to `acked` lacks them.
    /// During a restore, any mailbox may.
    pub(crate) fn with_details_if_lacking(
        &self,
        (id, conversation): (ConversationId, &Conversation),
        (user, joined): (&UserId, Eseq),
        acked: Eseq,
        introduction: MailboxKind,
    ) -> Result<MailboxKind, Error> {
        let Publication { version, labels, .. } = conversation.publication;
        let lacking = if acked < joined.max(labels) || self.cell.open_restore().is_some() {
            Changed::Labels
        } else if acked < version {
            Changed::State
        } else {
            return Ok(introduction);
        };
        Ok(match self.details(id, conversation, user, lacking)? {
            Some(details) => {
                MailboxKind::WithDetails { introduction: Box::new(introduction), details: Box::new(details) }
            }
            None => introduction,
        })
    }

    /// `None` for a former member.
    fn details(
        &self,
        id: ConversationId,
        conversation: &Conversation,
        user: &UserId,
        lacking: Changed,
    ) -> Result<Option<Details>, Error> {
        let (mut standing, member, mut members) = (Standing::default(), user.key(), None);
        if let Some(group) = self.group(id)? {
            let Some(member) = group.member(member) else { return Ok(None) };
            (standing.role, standing.is_large) = (Some(member.role), group.is_large);
            standing.hides_members = self.rules(id)?.members == cell_types::rules::LeastRole::Admin;
            members = standing.hides_members.then(|| u32::try_from(group.present_count()).unwrap_or(u32::MAX));
        }
        (standing.frozen, standing.silenced) = self.restrictions_of(id, conversation, user)?;
        let stored = self.group_details.get(&GroupDetailsKey(id))?.unwrap_or_default();
        let counts = || {
            let mentions =
                self.mentioned.get(&MentionedKey { conversation: id, member })?.unwrap_or_default().0.clone();
            Ok::<_, Error>(GroupCounts {
                after: stored.large_after,
                uncounted: stored.uncounted.clone(),
                mentions,
                streamed: stored.streamed,
            })
        };
        Ok(Some(Details {
            version: conversation.publication.version,
            standing,
            labels: (lacking == Changed::Labels).then(|| self.home_labels(id)).transpose()?,
            members,
            counts: standing.is_large.then(counts).transpose()?,
        }))
    }
}

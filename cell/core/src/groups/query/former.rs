//! What a former member of a large group may still fetch: the messages of their last membership period, which their
//! mailbox never had (ADR 0049).

use std::collections::BTreeSet;
use std::sync::Arc;

use cell_store::Error;
use cell_types::{ConversationId, Cseq, Eseq, UserId};

use crate::groups::row::group::ChangeKey;
use crate::mailboxes::stored::Message;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::{Event, EventBlockKey};
use crate::state::blocks::Blocks;
use crate::state::tables::{Tables, expect_row};

/// A former member's last membership period.
pub(crate) struct PastMembership {
    pub(crate) conversation: Arc<Conversation>,
    /// Messages up to this one precede the period, or were removed.
    pub(crate) floor: Cseq,
    /// The events with which the member joined and left.
    pub(crate) joined: Eseq,
    pub(crate) left: Eseq,
}

impl PastMembership {
    /// `None` once a mailbox would have expired the period's messages.
    pub(crate) fn of(tables: &Tables, user: &UserId, id: ConversationId) -> Result<Option<Self>, Error> {
        let Some(conversation) = tables.conversations.get(&id)?.filter(|known| known.exists()) else {
            return Ok(None);
        };
        let Some(group) = tables.group(id)?.filter(|group| group.is_large) else { return Ok(None) };
        let Some(member) = tables.known_member(id, &group, user.key())? else { return Ok(None) };
        let Some(&(joined, Some(left))) = member.periods.last() else { return Ok(None) };
        let Some(departure) = tables.member_changes.get(&ChangeKey { conversation: id, eseq: left })? else {
            return Ok(None);
        };
        if tables.position.log_time.since(departure.ts).as_millis() > tables.cell.settings.mailbox_expire_millis.into()
        {
            return Ok(None);
        }
        // An import keeps its authors as members until it ends, so their period says nothing about what they could read.
        Ok(Some(Self {
            floor: member.since.max(conversation.floor.cseq).max(conversation.imported),
            conversation,
            joined,
            left,
        }))
    }

    /// Only the current state of a message is stored. This therefore omits messages that were edited after the period,
    /// and the reactions and annotations of messages in which either changed after it. With more than `events_max` events since, it
    /// assumes that all of them changed.
    pub(crate) fn omit_later_changes(
        &self,
        tables: &Tables,
        id: ConversationId,
        messages: &mut Vec<Message>,
        events_max: u64,
    ) -> Result<(), Error> {
        let is_edited = |message: &Message| message.revision > 0 && message.body.is_some();
        if !messages
            .iter()
            .any(|message| is_edited(message) || !message.reactions.is_empty() || message.flags.extras.is_some())
        {
            return Ok(());
        }
        let is_too_far = self.conversation.eseq.get() - self.left.get() > events_max;
        let last = if is_too_far { self.left } else { self.conversation.eseq };
        let (mut revised, mut reacted, mut blocks) = (BTreeSet::new(), BTreeSet::new(), Blocks::of(&tables.events));
        for eseq in (self.left.get() + 1..=last.get()).map(Eseq::new) {
            let block = expect_row(blocks.get(EventBlockKey::of(id, eseq))?, "event")?;
            match *expect_row(block.get(eseq), "event")? {
                Event::Revised(cseq, _) => revised.insert(cseq),
                Event::Reacted { cseq, .. } | Event::Annotated(cseq, _) => reacted.insert(cseq),
                _ => continue,
            };
        }
        messages.retain(|message| !(is_edited(message) && (is_too_far || revised.contains(&message.cseq))));
        for message in messages.iter_mut().filter(|message| is_too_far || reacted.contains(&message.cseq)) {
            message.reactions.clear();
            message.flags.extras = None;
        }
        Ok(())
    }
}

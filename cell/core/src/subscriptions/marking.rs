//! Records which conversations have events that a subscription has not acknowledged.
//!
//! A conversation's event log is the queue. A pending row holds one subscription's position in it, and moves with its range. The
//! [`index`] has a copy of every such row and serves all reads. Only this file writes either, so they always agree.

use cell_store::{Entity, Error};
use cell_types::backend::EventType;
use cell_types::{ConversationId, Eseq, Notice};

use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::Event;
use crate::state::key::RowKey;
use crate::state::tables::Tables;
use crate::subscriptions::actions::SubscriptionKey;
use crate::subscriptions::row::{Pending, PendingKey};

impl Tables {
    /// Called for every new event. It writes only where a subscription was not behind already.
    pub(crate) fn note_event(&mut self, conversation: ConversationId, eseq: Eseq, event: &Event) -> Result<(), Error> {
        for index in 0..self.cell.subscriptions.len() {
            let subscribed = &self.cell.subscriptions[index];
            let key = PendingKey { conversation, subscription: SubscriptionKey::of(&subscribed.name) };
            if type_of(event).is_some_and(|of| subscribed.types.contains(of)) && self.pending_row(key)?.is_none() {
                let row = Pending { acknowledged: Eseq::new(eseq.get() - 1), since: self.position.log_time };
                self.pending.insert_new(key, row);
                self.pending_index.replace(key.into(), None, Some(row));
            }
        }
        Ok(())
    }

    pub(crate) fn pending_row(&self, key: PendingKey) -> Result<Option<Pending>, Error> {
        self.pending_index.get(self.disk(), key.into())
    }

    pub(crate) fn update_pending(&mut self, key: PendingKey, before: Pending, row: Pending) -> Result<(), Error> {
        *self.pending.get_mut_or(&key, || row)? = row;
        self.pending_index.replace(key.into(), Some(before), Some(row));
        Ok(())
    }

    pub(crate) fn remove_pending(&mut self, key: PendingKey, before: Pending) {
        self.pending.remove(&key);
        self.pending_index.replace(key.into(), Some(before), None);
    }

    /// Updates the index after a row of any kind has come from another cell.
    pub(crate) fn index_staged(&mut self, key: &[u8]) -> Result<(), Error> {
        if let Some(key) = PendingKey::from_bytes(key) {
            let (before, row) = (self.pending_row(key)?, self.pending.get(&key)?);
            self.pending_index.replace(key.into(), before, row.as_deref().copied());
        }
        Ok(())
    }

    /// Must precede [`Self::remove_all`], which does not know the index.
    pub(crate) fn forget_pending(&mut self, entity: Entity) -> Result<(), Error> {
        let Some((first, last)) = PendingKey::bounds(entity) else { return Ok(()) };
        let rows: Vec<_> = self.pending.range(first, last)?.collect::<Result<_, _>>()?;
        rows.into_iter().for_each(|(key, row)| self.remove_pending(key, *row));
        Ok(())
    }
}

impl Conversation {
    /// The incarnation in which an event happened. It distinguishes events to which a restore has given the same `eseq`.
    pub(crate) fn incarnation_of(&self, eseq: Eseq) -> u32 {
        let mut lineages = std::iter::once(&self.lineage).chain(self.forks.iter().rev());
        let oldest = self.forks.first().unwrap_or(&self.lineage);
        lineages.find(|lineage| lineage.eseq < eseq).unwrap_or(oldest).incarnation
    }
}

/// `None` if subscriptions do not receive the event.
fn type_of(event: &Event) -> Option<EventType> {
    Some(match event {
        Event::Message(_) => EventType::MessageCreated,
        Event::Revised(..) | Event::Annotated(..) => EventType::MessageUpdated,
        Event::Relabelled => EventType::ConversationUpdated,
        Event::Reported { .. } => EventType::MessageReported,
        Event::Reacted { .. } => EventType::ReactionChanged,
        Event::Created => EventType::GroupCreated,
        Event::Updated => EventType::GroupUpdated,
        Event::Deleted { .. } => EventType::GroupDeleted,
        Event::Change => EventType::MemberChanged,
        Event::Refreshed | Event::Barred(_) => return None,
        Event::Timer { .. } => EventType::TimerChanged,
        Event::Notice(notice) => match **notice {
            Notice::Pin { .. } => EventType::PinChanged,
            Notice::Rename { .. } => EventType::GroupUpdated,
            _ => return None,
        },
    })
}

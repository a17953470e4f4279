//! The position up to which the application has taken each group's messages. The next run resumes from it, because a
//! `head` does not contain it.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::ConversationId;

use super::feed::MailboxOffset;
use crate::store::GroupPlace;

/// What the application must take before a pending position is reached.
#[derive(Debug, Clone, Copy)]
pub(super) enum Until {
    /// All mailbox entries up to this offset.
    Mailbox(MailboxOffset),
    /// This many pulled messages.
    Pulled(u64),
    /// This many pulled messages, whose heads already count as taken. No ack follows that would persist the position.
    Owed(u64),
}

#[derive(Debug, Default)]
pub(super) struct GroupPositions {
    taken: BTreeMap<ConversationId, GroupPlace>,
    /// Positions that were emitted but not taken yet, in order.
    pending: Vec<(Until, ConversationId, GroupPlace)>,
    /// Groups whose position is not in the store yet.
    unsaved: BTreeSet<ConversationId>,
    /// The positions must be persisted now, because no ack follows that would do it.
    is_due: bool,
    /// The application has dropped its event stream.
    is_stream_dropped: bool,
}

impl GroupPositions {
    /// Adds a position that is reached once the application has taken everything up to `until`.
    pub(super) fn push(&mut self, conversation: ConversationId, position: GroupPlace, until: Until) {
        if !self.is_stream_dropped {
            self.pending.push((until, conversation, position));
        }
    }

    /// Forgets all positions, because history was rewritten.
    pub(super) fn forget(&mut self) {
        *self = Self { is_stream_dropped: self.is_stream_dropped, ..Self::default() };
    }

    /// Drops the pending positions, which a snapshot replaces.
    pub(super) fn reset(&mut self) {
        self.pending.clear();
    }

    pub(super) fn drop_stream(&mut self) {
        self.pending.clear();
        self.is_stream_dropped = true;
    }

    /// Advances the positions to what the application has taken.
    pub(super) fn taken(&mut self, mailbox: Option<MailboxOffset>, pulled: u64) {
        let is_taken = |until: &Until| match until {
            Until::Mailbox(offset) => {
                mailbox.is_some_and(|taken| taken.generation == offset.generation && taken.useq >= offset.useq)
            }
            Until::Pulled(count) | Until::Owed(count) => *count <= pulled,
        };
        for (until, conversation, position) in self.pending.extract_if(.., |(until, ..)| is_taken(until)) {
            self.is_due |= matches!(until, Until::Owed(_));
            // A group's first position must be saved too, even if it is zero.
            let before = self.taken.get(&conversation).copied();
            let latest = before.map_or(position, |before| before.max(position));
            if before != Some(latest) {
                self.taken.insert(conversation, latest);
                self.unsaved.insert(conversation);
            }
        }
    }

    /// Whether the changed positions must be persisted now.
    pub(super) fn is_due(&self) -> bool {
        self.is_due
    }

    /// Returns the positions that have changed since the last call.
    pub(super) fn unsaved(&mut self) -> Vec<(ConversationId, GroupPlace)> {
        self.is_due = false;
        let unsaved = std::mem::take(&mut self.unsaved);
        unsaved.into_iter().filter_map(|id| Some((id, *self.taken.get(&id)?))).collect()
    }
}

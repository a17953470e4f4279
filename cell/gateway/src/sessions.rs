//! The sessions of a gateway, indexed by the keys that they have used, so that a range move wakes only those that it
//! affects.
//!
//! A key is recorded before a message is routed by it, and the directory changes before the index is read. So every
//! message either goes to the new owner, or its session is in the index. Returning too many sessions does no harm.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cell_types::{KeyRange, PlacementKey};

use crate::home::SessionId;
use crate::inbox::Inbox;

/// The most indexed slices of one session, at about 30 bytes each. A session with more counts as a user of every range.
const SLICES_MAX: usize = 64;

/// An index entry costs about this many times as much to resolve as a session costs to list.
const ENTRY_COST: usize = 8;

/// Up to this many index entries are read, however few sessions there are.
const ENTRIES_MIN: usize = 256;

/// Every list is in the order of session IDs, which keeps simulations deterministic.
#[derive(Default)]
pub(crate) struct Sessions {
    all: BTreeMap<SessionId, Entry>,
    by_slice: BTreeSet<(u16, SessionId)>,
    /// The sessions that have used more than [`SLICES_MAX`] slices.
    unindexed: BTreeSet<SessionId>,
    /// The sessions with a command that was rejected as misrouted since the last [`Self::take_misrouted`].
    misrouted: BTreeSet<SessionId>,
}

struct Entry {
    inbox: Arc<Inbox>,
    slices: Vec<u16>,
}

impl Sessions {
    pub(crate) fn insert(&mut self, id: SessionId, inbox: Arc<Inbox>) {
        self.all.insert(id, Entry { inbox, slices: Vec::new() });
    }

    pub(crate) fn remove(&mut self, id: SessionId) {
        for slice in self.all.remove(&id).into_iter().flat_map(|entry| entry.slices) {
            self.by_slice.remove(&(slice, id));
        }
        self.unindexed.remove(&id);
        self.misrouted.remove(&id);
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    pub(crate) fn inbox(&self, id: SessionId) -> Option<Arc<Inbox>> {
        self.all.get(&id).map(|entry| Arc::clone(&entry.inbox))
    }

    pub(crate) fn inboxes(&self) -> Vec<Arc<Inbox>> {
        self.all.values().map(|entry| Arc::clone(&entry.inbox)).collect()
    }

    /// Records that the session is about to send to the home of this key.
    pub(crate) fn record_use(&mut self, id: SessionId, key: PlacementKey) {
        let Some(entry) = self.all.get_mut(&id).filter(|entry| !entry.slices.contains(&key.slice())) else { return };
        if entry.slices.len() < SLICES_MAX {
            entry.slices.push(key.slice());
            self.by_slice.insert((key.slice(), id));
        } else {
            self.unindexed.insert(id);
        }
    }

    /// At least the sessions that have used a key of these ranges. If they are many, it is cheaper to return all.
    pub(crate) fn users_of(&self, ranges: &[KeyRange]) -> Vec<Arc<Inbox>> {
        let entries_max = (self.len() / ENTRY_COST).max(ENTRIES_MIN);
        let entries = ranges.iter().flat_map(|range| {
            self.by_slice.range((range.start().slice(), SessionId(0))..=(range.last().slice(), SessionId(u64::MAX)))
        });
        let mut ids: Vec<_> =
            entries.map(|(_, id)| *id).chain(self.unindexed.iter().copied()).take(entries_max).collect();
        if ids.len() == entries_max {
            return self.inboxes();
        }
        ids.sort_unstable();
        ids.dedup();
        ids.into_iter().filter_map(|id| self.inbox(id)).collect()
    }

    pub(crate) fn record_misrouted(&mut self, id: SessionId) {
        if self.all.contains_key(&id) {
            self.misrouted.insert(id);
        }
    }

    pub(crate) fn take_misrouted(&mut self) -> Vec<Arc<Inbox>> {
        std::mem::take(&mut self.misrouted).into_iter().filter_map(|id| self.inbox(id)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Session `n` has used slice `n`.
    fn sessions(count: u16) -> Sessions {
        let mut sessions = Sessions::default();
        for number in 0..count {
            sessions.insert(SessionId(number.into()), Arc::default());
            sessions.record_use(SessionId(number.into()), KeyRange::of_slice(number).last());
        }
        sessions
    }

    fn users_of(sessions: &Sessions, ranges: &[KeyRange]) -> Vec<u64> {
        let found = sessions.users_of(ranges);
        let is_found = |entry: &Entry| found.iter().any(|inbox| Arc::ptr_eq(inbox, &entry.inbox));
        let ids: Vec<_> = sessions.all.iter().filter(|(_, entry)| is_found(entry)).map(|(id, _)| id.0).collect();
        assert_eq!(ids.len(), found.len(), "each is found once");
        ids
    }

    #[test]
    fn only_the_users_of_a_range_are_found() {
        let mut sessions = sessions(1_000);
        [3, 5].into_iter().for_each(|slice| sessions.record_use(SessionId(9), KeyRange::of_slice(slice).start()));
        assert_eq!(users_of(&sessions, &[3, 5].map(KeyRange::of_slice)), [3, 5, 9]);
        assert_eq!(users_of(&sessions, &[KeyRange::of_slice(1_000)]), [0; 0]);
        assert_eq!(users_of(&sessions, &[KeyRange::ALL]).len(), 1_000);
    }

    #[test]
    fn a_session_with_too_many_keys_is_always_found_and_leaves_nothing_behind() {
        let (mut sessions, id) = (sessions(1), SessionId(0));
        (0..1_000).for_each(|slice| sessions.record_use(id, KeyRange::of_slice(slice).start()));
        sessions.record_misrouted(id);
        assert_eq!((users_of(&sessions, &[KeyRange::of_slice(999)]), sessions.by_slice.len()), (vec![0], SLICES_MAX));
        sessions.remove(id);
        sessions.record_use(id, PlacementKey::new(0));
        sessions.record_misrouted(id);
        assert_eq!([sessions.by_slice.len(), sessions.unindexed.len(), sessions.misrouted.len()], [0; 3]);
    }

    #[test]
    fn a_session_with_a_misrouted_command_is_taken_once() {
        let mut sessions = sessions(3);
        sessions.record_misrouted(SessionId(1));
        assert_eq!([(); 2].map(|()| sessions.take_misrouted().len()), [1, 0]);
    }
}

//! Tracks which rows of a range change during its copy. Every replica does so, so that a new leader can continue.
//!
//! A long copy accumulates many keys, and requests wait while the state is locked. The keys are therefore kept in
//! generations. A sealed generation is shared with its reader instead of copied, is dropped as a whole, and is freed
//! incrementally.
//!
//! Most keys of a busy range belong to transient rows, because each message moves its conversation to the top of two
//! lists. They are kept separately, so that a leader can skip those that the target cannot have (ADR 0057).

use std::collections::{BTreeMap, btree_map};
use std::sync::Arc;

use bytes::Bytes;
use cell_store::key::moves_with;
use cell_store::{KeyBytes, Touch};
use cell_types::sim_limits::Limit;
use cell_types::{Attempt, KeyRange};

/// The limit of tracked rows. Each takes about a hundred bytes on every replica, and forty more in the leader's digest,
/// whose table would double soon after this limit. A typical pod has a gibibyte. Beyond the limit, the range changes
/// faster than it can be copied.
pub(crate) const ROWS_MAX: usize = 1_800_000;

/// The number of dropped keys that are freed with each tracked change: about a microsecond.
const FREED_AT_ONCE: usize = 16;

/// Kept only in memory. After a restart, it has the changes since the last checkpoint.
#[derive(Debug)]
pub(crate) struct Changes {
    pub(crate) attempt: Attempt,
    range: KeyRange,
    /// Everything that changed after this entry is known.
    since: u64,
    /// More rows changed than can be tracked, so all keys were dropped.
    pub(crate) has_overflowed: bool,
    /// The oldest first.
    sealed: Vec<Arc<Generation>>,
    open: Generation,
    /// Dropped keys that are not freed yet.
    forgotten: Vec<btree_map::IntoIter<KeyBytes, u64>>,
    forgotten_transient: Vec<btree_map::IntoIter<(u64, KeyBytes), u64>>,
}

#[derive(Debug, Clone, Default)]
struct Generation {
    /// Keys, and the last entry that may have changed them.
    rows: BTreeMap<KeyBytes, u64>,
    /// Rows that were created and removed within this generation, keyed by the entry that created them. The value is
    /// the entry that removed them.
    transient: BTreeMap<(u64, KeyBytes), u64>,
    /// The last of all those entries.
    last: u64,
}

impl Generation {
    fn len(&self) -> usize {
        self.rows.len() + self.transient.len()
    }
}

/// The rows that may have changed after an entry, as known at one moment. They can be read without the state's lock.
#[derive(Debug)]
pub struct ChangedRows {
    after: u64,
    /// Transient rows that were created after this entry are omitted.
    horizon: u64,
    generations: Vec<Arc<Generation>>,
}

impl Changes {
    pub(crate) fn new(attempt: Attempt, range: KeyRange, since: u64) -> Self {
        let (sealed, open, forgotten, forgotten_transient) = Default::default();
        Self { attempt, range, since, has_overflowed: false, sealed, open, forgotten, forgotten_transient }
    }

    pub(crate) fn note(&mut self, key: KeyBytes, touch: Touch, index: u64) {
        if !moves_with(self.range, key.as_slice()) {
            return;
        }
        let tracked = self.sealed.iter().map(|sealed| sealed.len()).sum::<usize>() + self.open.len();
        if tracked >= Limit::ChangedRows.or(ROWS_MAX) {
            self.has_overflowed = true;
            self.forget(index);
        }
        self.forgotten.pop_if(|rows| rows.nth(FREED_AT_ONCE - 1).is_none());
        self.forgotten_transient.pop_if(|rows| rows.nth(FREED_AT_ONCE - 1).is_none());
        if touch == Touch::Transient
            && let Some(created) = self.open.rows.remove(&key)
        {
            self.open.transient.insert((created, key), index);
        } else {
            self.open.rows.insert(key, index);
        }
        self.open.last = index;
    }

    /// Drops the changes up to this entry, which are copied, and seals the open generation.
    pub(crate) fn forget(&mut self, upto: u64) {
        self.since = self.since.max(upto);
        self.sealed.push(Arc::new(std::mem::take(&mut self.open)));
        let copied = self.sealed.extract_if(.., |sealed| sealed.last <= self.since).filter_map(Arc::into_inner);
        for Generation { rows, transient, .. } in copied {
            self.forgotten.extend((!rows.is_empty()).then(|| rows.into_iter()));
            self.forgotten_transient.extend((!transient.is_empty()).then(|| transient.into_iter()));
        }
    }

    /// `None` if that is not known any more. Copies the keys that are not sealed.
    pub(crate) fn after(&self, index: u64) -> Option<ChangedRows> {
        if index < self.since {
            return None;
        }
        let all = self.sealed.iter().cloned().chain([Arc::new(self.open.clone())]);
        let generations = all.filter(|generation| generation.last > index).collect();
        Some(ChangedRows { after: index, horizon: u64::MAX, generations })
    }
}

impl ChangedRows {
    /// Omits the rows that were created after the entry `horizon` and removed before a checkpoint of this replica had
    /// them. The target must have received rows of later entries only from those checkpoints, not from another replica
    /// or from an earlier [`Self::keys`].
    #[must_use]
    pub fn without_transient_after(self, horizon: u64) -> Self {
        Self { horizon, ..self }
    }

    /// Each key once, unless it was a transient row's and is used again.
    pub fn keys(&self) -> Box<dyn Iterator<Item = Bytes> + Send + '_> {
        self.keys_upto(None)
    }

    /// The same, but none after `end`.
    pub fn keys_upto<'a>(&'a self, end: Option<&'a [u8]>) -> Box<dyn Iterator<Item = Bytes> + Send + 'a> {
        Box::new(self.generations.iter().enumerate().flat_map(move |(index, generation)| {
            let comes_later = move |key| self.generations[index + 1..].iter().any(|later| later.rows.contains_key(key));
            let is_within = move |(key, _): &(&KeyBytes, _)| end.is_none_or(|end| key.as_slice() <= end);
            let transient = generation.transient.iter().take_while(|((created, _), _)| *created <= self.horizon);
            let transient = transient.map(|((_, key), removed)| (key, removed)).filter(is_within);
            let rows = generation.rows.iter().take_while(is_within).chain(transient);
            let rows = rows.filter(move |(key, last)| **last > self.after && !comes_later(*key));
            rows.map(|(key, _)| Bytes::copy_from_slice(key.as_slice()))
        }))
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{PlacementKey, UserKey};
    use proptest::prelude::*;

    use super::*;
    use crate::state::key::RowKey;

    fn key(tag: u8) -> KeyBytes {
        UserKey { placement: PlacementKey::new(1), tag: tag.into() }.to_bytes()
    }

    fn changes() -> Changes {
        Changes::new(Attempt::new(1), KeyRange::ALL, 1)
    }

    #[test]
    fn sealed_keys_are_shared_with_their_reader_and_dropped_once_copied() {
        let mut changes = changes();
        changes.note(key(1), Touch::Changed, 2);
        changes.forget(1);
        let read = changes.after(1).unwrap();
        assert!(matches!(&read.generations[..], [only] if Arc::ptr_eq(only, &changes.sealed[0])));
        changes.forget(2);
        assert!(changes.sealed.is_empty());
        assert_eq!(read.keys().collect::<Vec<_>>(), [key(1).as_slice()]);
    }

    #[test]
    fn forgotten_keys_are_freed_while_others_are_noted() {
        let mut changes = changes();
        (0..100).for_each(|n| changes.note(key(n), Touch::Changed, 2));
        changes.forget(2);
        let left = [0; 7].map(|n| {
            changes.note(key(n), Touch::Changed, 3);
            changes.forgotten.iter().map(ExactSizeIterator::len).sum::<usize>()
        });
        assert_eq!(left, [84, 68, 52, 36, 20, 4, 0]);
    }

    proptest! {
        #[test]
        fn generations_read_like_one_map(steps in proptest::collection::vec((0..3_u8, 0..8_u8), 1..40)) {
            let (mut changes, mut model, mut since) = (changes(), BTreeMap::new(), 1);
            for (index, (step, n)) in (2_u64..).zip(steps) {
                if step == 0 {
                    let upto = index.saturating_sub(n.into());
                    changes.forget(upto);
                    since = upto.max(since);
                } else {
                    changes.note(key(n), Touch::Changed, index);
                    model.insert(n, index);
                }
                prop_assert!(changes.after(since - 1).is_none());
                for after in since..=index {
                    let mut found: Vec<_> = changes.after(after).unwrap().keys().collect();
                    found.sort_unstable();
                    let expected = model.iter().filter(|(_, last)| **last > after);
                    prop_assert_eq!(found, expected.map(|(n, _)| key(*n).as_slice().to_vec()).collect::<Vec<_>>());
                }
            }
        }
    }
}

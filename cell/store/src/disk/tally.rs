//! What a transaction changes in the file's counts.
//!
//! A row counts as soon as readers see it, which may be in a run. Its stored bytes count wherever it has a copy.

use super::Part;
use super::rewrite::Key;
use crate::sizes::Growth;
use crate::stub::Lengths;

#[derive(Default)]
pub(crate) struct Tally {
    pub(super) growth: Growth,
    /// See [`super::SAVED_KEY`].
    pub(super) saved_bytes: i64,
    /// See [`super::UNFOLDED_KEY`].
    pub(super) unfolded_rows: i64,
    /// The keys that change, if a rewrite needs them.
    pub(super) changed: Option<Vec<Key>>,
}

impl Tally {
    /// A row has changed for readers, from one canonical length to another. `None`: there is no such row.
    pub(super) fn note_row(&mut self, key: &[u8], before: Option<usize>, now: Option<usize>) {
        self.growth.note(key, before, now);
        self.add(1, key, before, now);
    }

    /// A row has changed in the tree. Unless it comes from a run, `is_news`.
    pub(super) fn note_tree(&mut self, key: &[u8], before: Option<Lengths>, now: Option<Lengths>, is_news: bool) {
        if is_news {
            self.note_row(key, before.map(|before| before.canonical), now.map(|now| now.canonical));
        }
        self.add(-1, key, before.map(|before| before.stored), now.map(|now| now.stored));
    }

    pub(super) fn note_key(&mut self, part: Part, key: &[u8]) {
        if let Some(changed) = &mut self.changed {
            changed.push((part, key.to_vec()));
        }
    }

    fn add(&mut self, sign: i64, key: &[u8], before: Option<usize>, now: Option<usize>) {
        let bytes = |len: Option<usize>| len.map_or(0, |len| (key.len() + len) as i64);
        self.saved_bytes += sign * (bytes(now) - bytes(before));
        self.unfolded_rows += sign * (i64::from(now.is_some()) - i64::from(before.is_some()));
    }
}

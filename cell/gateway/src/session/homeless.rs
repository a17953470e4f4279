//! Keys that nobody serves although their cell answers: their range is frozen for a target that does not.

use std::collections::BTreeMap;

use cell_types::PlacementKey;

use super::limits::{HOMELESS_KEYS_MAX, TURNED_AWAY_KEPT_MS, TURNED_AWAY_MS};

/// Of each key whose commands were turned away lately: when the first one was, and the last.
#[derive(Debug, Default)]
pub(super) struct Homeless(BTreeMap<PlacementKey, (u64, u64)>);

impl Homeless {
    pub(super) fn note_turned_away(&mut self, key: PlacementKey, now_ms: u64) {
        self.0.retain(|_, (_, last_ms)| now_ms < *last_ms + TURNED_AWAY_KEPT_MS);
        if self.0.len() < HOMELESS_KEYS_MAX || self.0.contains_key(&key) {
            self.0.entry(key).or_insert((now_ms, now_ms)).1 = now_ms;
        }
    }

    /// One that is served again speaks for all: the commands of most are refused before they could find out.
    pub(super) fn note_served(&mut self, key: PlacementKey) {
        if self.0.remove(&key).is_some_and(is_long) {
            self.0.clear();
        }
    }

    /// These have another home now, or another way to it.
    pub(super) fn forget(&mut self, affected: &dyn Fn(PlacementKey) -> bool) {
        self.0.retain(|key, _| !affected(*key));
    }

    pub(super) fn contains(&self, key: PlacementKey, now_ms: u64) -> bool {
        self.0.get(&key).is_some_and(|times| is_long(*times) && now_ms < times.1 + TURNED_AWAY_KEPT_MS)
    }
}

fn is_long((first_ms, last_ms): (u64, u64)) -> bool {
    first_ms + TURNED_AWAY_MS <= last_ms
}

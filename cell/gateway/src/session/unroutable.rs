//! Tracks unroutable keys. Their cell responds but does not serve them, because their range is frozen for an
//! unavailable target.

use std::collections::BTreeMap;

use cell_types::PlacementKey;

use super::limits::{UNROUTABLE_AFTER_MS, UNROUTABLE_KEYS_MAX, UNROUTABLE_TTL_MS};

/// For each key whose commands were recently rejected as misrouted, the times of the first and the last rejection.
#[derive(Debug, Default)]
pub(super) struct Unroutable(BTreeMap<PlacementKey, (u64, u64)>);

impl Unroutable {
    pub(super) fn record_misrouted(&mut self, key: PlacementKey, now_ms: u64) {
        self.0.retain(|_, (_, last_ms)| now_ms < *last_ms + UNROUTABLE_TTL_MS);
        if self.0.len() < UNROUTABLE_KEYS_MAX || self.0.contains_key(&key) {
            self.0.entry(key).or_insert((now_ms, now_ms)).1 = now_ms;
        }
    }

    /// One recovered key clears all of them, because most of their commands are refused before they could detect a
    /// recovery.
    pub(super) fn record_served(&mut self, key: PlacementKey) {
        if self.0.remove(&key).is_some_and(is_long) {
            self.0.clear();
        }
    }

    /// Forgets keys whose home or route has changed.
    pub(super) fn forget(&mut self, affected: &dyn Fn(PlacementKey) -> bool) {
        self.0.retain(|key, _| !affected(*key));
    }

    pub(super) fn contains(&self, key: PlacementKey, now_ms: u64) -> bool {
        self.0.get(&key).is_some_and(|times| is_long(*times) && now_ms < times.1 + UNROUTABLE_TTL_MS)
    }
}

fn is_long((first_ms, last_ms): (u64, u64)) -> bool {
    first_ms + UNROUTABLE_AFTER_MS <= last_ms
}

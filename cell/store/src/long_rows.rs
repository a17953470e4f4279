//! A cache of decoded rows that contain long lists.
//!
//! A group is read once for each of its members, and rarely changes, so it is usually only on disk. Decoding it for
//! every read would take quadratic time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::key::KeyBytes;
use super::kind::Decoded;
use crate::Error;

/// A row with fewer items is decoded in about the time that it takes to find it.
const ITEMS_MIN: usize = 8;

/// The limit of items in all cached rows of a table, at about 150 bytes each. If more are in use, a row is still
/// decoded only once per command, not once per member.
const ITEMS_MAX: usize = 100_000;

/// A cached row is always current.
#[derive(Default)]
pub(crate) struct LongRows(Mutex<Cache>);

#[derive(Default)]
struct Cache {
    rows: BTreeMap<KeyBytes, Decoded>,
    items: usize,
}

impl LongRows {
    /// Returns the cached row, or else calls `read`.
    pub(crate) fn get_or(
        &self,
        key: &KeyBytes,
        read: impl FnOnce() -> Result<Option<Decoded>, Error>,
    ) -> Result<Option<Decoded>, Error> {
        if let Some(row) = self.cache().rows.get(key) {
            return Ok(Some(Arc::clone(row)));
        }
        let loaded = read()?;
        if let Some(row) = loaded.as_ref().filter(|row| row.item_count() >= ITEMS_MIN) {
            self.cache().insert(*key, Arc::clone(row));
        }
        Ok(loaded)
    }

    pub(crate) fn has(&self, key: &KeyBytes) -> bool {
        self.cache().rows.contains_key(key)
    }

    /// Invalidates a row that is about to change.
    pub(crate) fn forget(&mut self, key: &KeyBytes) {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner).remove(key);
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cache {
    /// Random replacement: keys begin with a hash, so the next one is as good as any.
    fn insert(&mut self, key: KeyBytes, row: Decoded) {
        while self.items + row.item_count() > ITEMS_MAX
            && let Some((&next, _)) = self.rows.range(key..).chain(&self.rows).next()
        {
            self.remove(&next);
        }
        self.items += row.item_count();
        self.rows.insert(key, row);
    }

    fn remove(&mut self, key: &KeyBytes) {
        if let Some(row) = self.rows.remove(key) {
            self.items -= row.item_count();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Entity;
    use crate::postcard_row;

    #[derive(Clone, serde::Serialize, serde::Deserialize)]
    struct List(Vec<()>);
    postcard_row!(List, "list", items: 0);

    #[test]
    fn only_long_rows_are_cached_up_to_a_limit() {
        let long = LongRows::default();
        let was_cached = |(key, items): (u8, usize)| {
            let (key, row): (_, Decoded) = (KeyBytes::new(Entity::CLUSTER, key), Arc::new(List(vec![(); items])));
            !Arc::ptr_eq(&long.get_or(&key, || Ok(Some(row.clone()))).unwrap().unwrap(), &row)
        };
        let (short, half) = (ITEMS_MIN - 1, ITEMS_MAX / 2);
        assert_eq!([(1, short), (1, short)].map(was_cached), [false, false]);
        assert_eq!([(2, half), (4, half), (2, half), (4, half)].map(was_cached), [false, false, true, true]);
        assert_eq!([(3, half), (3, half), (2, half), (4, half)].map(was_cached), [false, true, true, false]);
    }
}

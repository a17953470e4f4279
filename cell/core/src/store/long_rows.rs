//! Rows with a long list in them, kept as they were decoded until they change.
//!
//! A group is looked at once for each of its members, and seldom changes: so it is on disk only, and decoding it every time would take
//! the square of its size.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::codec::Row;
use crate::Error;

/// A row with fewer items is decoded in about the time that it takes to find it.
const ITEMS_MIN: usize = 8;

/// Of all rows that a table keeps, at about 150 bytes each. Where more are in use, a row is still decoded once for a command, and not once
/// for each member.
const ITEMS_MAX: usize = 100_000;

/// Whatever is kept is the row as it is now.
pub(super) struct LongRows<K, V>(Mutex<Kept<K, V>>);

struct Kept<K, V> {
    rows: BTreeMap<K, Arc<V>>,
    items: usize,
}

impl<K: Ord + Copy, V: Row> LongRows<K, V> {
    pub(super) fn new() -> Self {
        Self(Mutex::new(Kept { rows: BTreeMap::new(), items: 0 }))
    }

    /// The row as it is kept, or as `read` finds it.
    pub(super) fn get_or(
        &self,
        key: &K,
        read: impl FnOnce() -> Result<Option<Arc<V>>, Error>,
    ) -> Result<Option<Arc<V>>, Error> {
        if !V::HAS_ITEMS {
            return read();
        }
        if let Some(row) = self.kept().rows.get(key) {
            return Ok(Some(Arc::clone(row)));
        }
        let found = read()?;
        if let Some(row) = found.as_ref().filter(|row| row.items() >= ITEMS_MIN) {
            self.kept().insert(*key, Arc::clone(row));
        }
        Ok(found)
    }

    /// The row is about to change.
    pub(super) fn forget(&mut self, key: &K) {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner).remove(key);
    }

    fn kept(&self) -> MutexGuard<'_, Kept<K, V>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Ord + Copy, V: Row> Kept<K, V> {
    /// Random replacement: keys begin with a hash, so the next one is as good as any.
    fn insert(&mut self, key: K, row: Arc<V>) {
        while self.items + row.items() > ITEMS_MAX
            && let Some((&next, _)) = self.rows.range(key..).chain(&self.rows).next()
        {
            self.remove(&next);
        }
        self.items += row.items();
        self.rows.insert(key, row);
    }

    fn remove(&mut self, key: &K) {
        if let Some(row) = self.rows.remove(key) {
            self.items -= row.items();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::codec::postcard_row;

    #[derive(serde::Serialize, serde::Deserialize)]
    struct List(Vec<()>);
    postcard_row!(List, "list", items: 0);

    #[test]
    fn only_long_rows_are_kept_and_only_so_many() {
        let long = LongRows::new();
        let was_kept = |(key, items): (u8, usize)| {
            let row = Arc::new(List(vec![(); items]));
            !Arc::ptr_eq(&long.get_or(&key, || Ok(Some(row.clone()))).unwrap().unwrap(), &row)
        };
        let (short, half) = (ITEMS_MIN - 1, ITEMS_MAX / 2);
        assert_eq!([(1, short), (1, short)].map(was_kept), [false, false]);
        assert_eq!([(2, half), (4, half), (2, half), (4, half)].map(was_kept), [false, false, true, true]);
        assert_eq!([(3, half), (3, half), (2, half), (4, half)].map(was_kept), [false, true, true, false]);
    }
}

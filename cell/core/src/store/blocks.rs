//! Reading messages, events or mailbox entries one by one out of their blocks.

use std::sync::Arc;

use super::codec::Row;
use super::{RowKey, Table};
use crate::Error;

/// Keeps the block that was read last: neighbours are often in one, and one that is on disk would be decoded for each of them.
pub(crate) struct Blocks<'a, K, V> {
    table: &'a Table<K, V>,
    last: Option<(K, Arc<V>)>,
}

impl<'a, K: RowKey, V: Row + Clone> Blocks<'a, K, V> {
    pub(crate) fn of(table: &'a Table<K, V>) -> Self {
        Self { table, last: None }
    }

    pub(crate) fn get(&mut self, key: K) -> Result<Option<&V>, Error> {
        if self.last.as_ref().is_none_or(|(last, _)| *last != key) {
            self.last = self.table.get(&key)?.map(|block| (key, block));
        }
        Ok(self.last.as_ref().map(|(_, block)| &**block))
    }
}

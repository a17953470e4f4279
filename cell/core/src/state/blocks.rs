//! Reading messages, events or mailbox entries one by one out of their blocks.

use std::sync::Arc;

use cell_store::Error;
use cell_store::codec::Row;

use super::key::RowKey;
use super::table::Table;

/// Caches the block that was read last. Consecutive items often share a block, which would otherwise be decoded from
/// disk for each of them.
pub(crate) struct Blocks<'a, K, V> {
    table: &'a Table<K, V>,
    last: Option<(K, Arc<V>)>,
}

impl<'a, K: RowKey, V: Row + Clone> Blocks<'a, K, V> {
    pub(crate) fn of(table: &'a Table<K, V>) -> Self {
        Self { table, last: None }
    }

    pub(crate) fn get(&mut self, key: K) -> Result<Option<&V>, Error> {
        self.get_noting(key, |_| {})
    }

    /// See [`Table::get_noting`].
    pub(crate) fn get_noting(&mut self, key: K, decoded: impl FnOnce(&V)) -> Result<Option<&V>, Error> {
        if self.last.as_ref().is_none_or(|(last, _)| *last != key) {
            self.last = self.table.get_noting(&key, decoded)?.map(|block| (key, block));
        }
        Ok(self.last.as_ref().map(|(_, block)| &**block))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use cell_store::{Disk, codec};
    use cell_types::{Useq, UserId};

    use super::*;
    use crate::mailboxes::row::mailbox::MailboxBlockKey;
    use crate::tests::test_cell::Memory;

    static DECODED: AtomicUsize = AtomicUsize::new(0);

    #[derive(Clone)]
    struct Counted;

    impl Row for Counted {
        const NAME: &'static str = "counted";

        fn write(&self, _: &mut Vec<u8>) {}

        fn read(_: u8, _: &[u8]) -> Option<Self> {
            DECODED.fetch_add(1, Ordering::Relaxed);
            Some(Self)
        }
    }

    #[test]
    fn a_block_is_decoded_once_for_all_that_is_in_it() {
        let user = "alice".parse::<UserId>().unwrap().key();
        let keys: Vec<_> = (1..=32).map(|useq| MailboxBlockKey::of(user, Useq::new(useq))).collect();
        let mut table =
            Table::<_, Counted>::new(Disk::open(Memory::default().database(), &crate::state::schema::SCHEMA).unwrap());
        for key in keys.iter().map(RowKey::to_bytes) {
            let mut bytes = Vec::new();
            codec::encode(key.as_slice(), &Counted, &mut bytes);
            table.layers.put_bytes(key.as_slice(), Some(&bytes)).unwrap().unwrap();
        }
        let (before, mut blocks) = (DECODED.load(Ordering::Relaxed), Blocks::of(&table));
        assert!(keys.into_iter().all(|key| blocks.get(key).unwrap().is_some()));
        assert_eq!(DECODED.load(Ordering::Relaxed) - before, 2);
    }
}

//! An in-memory store.

use super::{Durability, Error, Record, Saved, Store};

/// A store that does not survive a restart. Use it in tests, and if unacknowledged sends may be lost with the process.
#[derive(Debug, Default)]
pub struct MemoryStore {
    saved: Saved,
}

impl MemoryStore {
    /// Creates a store with this initial state.
    pub fn with(saved: Saved) -> Self {
        Self { saved }
    }
}

impl Store for MemoryStore {
    fn load(&self) -> Saved {
        self.saved.clone()
    }

    fn append(&mut self, records: &[Record], _: Durability) -> Result<(), Error> {
        records.iter().for_each(|record| self.saved.apply(record));
        Ok(())
    }

    fn may_block(&self) -> bool {
        false
    }
}

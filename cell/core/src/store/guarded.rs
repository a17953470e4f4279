//! Reading redb's tables, which panics at a damaged page where we want an error.
//!
//! Only redb runs in here. A panic of our own code would be the same on every replica, and must not have them all set their volumes aside.

use std::ops::RangeBounds;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use redb::{AccessGuard, ReadOnlyTable, StorageError};

use crate::Error;

type Bytes = &'static [u8];

/// A key or a value in its page; it can be looked at without a panic.
pub(super) type Found = AccessGuard<'static, Bytes>;

pub(super) fn get(table: &ReadOnlyTable<Bytes, Bytes>, key: &[u8]) -> Result<Option<Found>, Error> {
    guarded(|| Ok(table.get(key)?.map(looked_at)))
}

/// Keys and values in key order.
pub(super) fn range<'a, R: RangeBounds<&'a [u8]> + 'a>(
    table: &ReadOnlyTable<Bytes, Bytes>,
    keys: R,
) -> Result<Rows, Error> {
    guarded(|| table.range::<&[u8]>(keys)).map(Rows)
}

pub(super) struct Rows(redb::Range<'static, Bytes, Bytes>);

impl Iterator for Rows {
    type Item = Result<(Found, Found), Error>;

    fn next(&mut self) -> Option<Self::Item> {
        guarded(|| Ok(self.0.next().transpose()?.map(|(key, value)| (looked_at(key), looked_at(value))))).transpose()
    }
}

/// Its place in the page is checked only when it is looked at.
fn looked_at(found: Found) -> Found {
    found.value();
    found
}

fn guarded<T>(read: impl FnOnce() -> Result<T, StorageError>) -> Result<T, Error> {
    let read = catch_unwind(AssertUnwindSafe(read)).map_err(|_| Error::Corrupt("a page cannot be read".to_owned()))?;
    read.map_err(storage)
}

pub(super) fn storage(error: impl Into<redb::Error>) -> Error {
    match error.into() {
        redb::Error::Corrupted(why) => Error::Corrupt(why),
        error => Error::Storage(Arc::new(error)),
    }
}

#[cfg(test)]
mod tests {
    use redb::{Database, StorageBackend};

    use super::*;
    use crate::State;
    use crate::test_cell::*;

    const PAGE: u64 = 4_096;

    #[test]
    fn a_damaged_page_is_an_error() {
        let mut cell = TestCell::new();
        (0..100).for_each(|number| drop(cell.send("alice", &format!("user{number}"), "hello")));
        cell.checkpoint();
        let memory = cell.memory.clone();
        drop(cell);
        let state =
            State::open(Database::builder().set_cache_size(0).create_with_backend(memory.clone()).unwrap()).unwrap();
        let pages = (1..memory.len().unwrap() / PAGE).map(|page| page * PAGE);
        // The first byte says what kind of page it is.
        let damage = |at| {
            let mut kind = [0];
            memory.read(at, &mut kind).and_then(|()| memory.write(at, &[!kind[0]])).unwrap();
        };
        pages.clone().for_each(damage);
        assert!(matches!(state.open_session(&user("alice"), None), Err(Error::Corrupt(_))));
        assert!(matches!(state.snapshot().unwrap().chunk(None, usize::MAX), Err(Error::Corrupt(_))));
        // Closing writes.
        pages.for_each(damage);
    }
}

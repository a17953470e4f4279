//! Guards reads of redb's tables. redb trusts its pages: on a damaged one it panics, or searches in the wrong place.
//! This module turns both into errors.
//!
//! Only redb's panics are caught. A panic in our own code would happen on every replica, and must not make them all
//! quarantine their volumes.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::ops::{Bound, RangeBounds};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard};

use redb::{AccessGuard, Cursor, ReadOnlyTable, ReadableTable, ReadableTableMetadata, StorageError};

use super::codec::check_sum;
use super::key::hex;
use crate::Error;

/// A gap next to a longer row is cached, because the gap next to a large group's row is searched once for each member.
pub const SHORT_LEN_MAX: usize = 8 << 10;

/// The limit of cached gaps. The cache is cleared when it is full.
const GAPS_MAX: usize = 1_024;

type Bytes = &'static [u8];

/// A key or a value in its page, which can be accessed without a panic.
pub(crate) type Slice<'t> = AccessGuard<'t, Bytes>;

/// A key and its value.
type Row<'t> = (Slice<'t>, Slice<'t>);

/// A table in which no row can go missing undetected.
///
/// A checksum does not protect a row that a search misses. But a search that one damaged key has misled ends next to
/// that key, or between two rows that are out of order. So the rows on both sides are checked.
pub(crate) struct Guarded {
    table: ReadOnlyTable<Bytes, Bytes>,
    /// Whether all rows have checksums. Otherwise only their order is checked.
    has_checksums: bool,
    /// Pairs of keys with no row between them, beside long rows. The table never changes.
    gaps: Mutex<BTreeMap<Vec<u8>, Option<Vec<u8>>>>,
}

impl Guarded {
    pub(crate) fn with_checksums(table: ReadOnlyTable<Bytes, Bytes>) -> Self {
        Self { table, has_checksums: true, gaps: Mutex::default() }
    }

    pub(crate) fn without_checksums(table: ReadOnlyTable<Bytes, Bytes>) -> Self {
        Self { has_checksums: false, ..Self::with_checksums(table) }
    }

    pub(crate) fn len(&self) -> Result<u64, Error> {
        self.table.len().map_err(storage)
    }

    /// The checksum of the returned row is not verified yet.
    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Slice<'_>>, Error> {
        if self.is_in_known_gap(key) {
            return Ok(None);
        }
        let mut cursor = guarded(|| self.table.lower_bound(Bound::Included(key)))?;
        let next = match checked(|| cursor.peek_next())? {
            Some((found, value)) if found.value() == key => return Ok(Some(value)),
            next => next,
        };
        next.iter().try_for_each(|next| self.check(next, next.0.value() > key))?;
        let before = self.check_before(&mut cursor, Bound::Included(key))?;
        self.note_gap(before.as_ref(), next.as_ref());
        Ok(None)
    }

    /// Keys and values from there to the table's end, in key order.
    pub(crate) fn from(&self, first: Bound<&[u8]>) -> Result<Rows<'_>, Error> {
        self.rows_from_unless(first, |_, _| false)
    }

    /// The same, without a look at the row before if the key and the value of the first one prove that it `is_first`.
    pub(crate) fn rows_from_unless(
        &self,
        first: Bound<&[u8]>,
        is_first: impl FnOnce(&[u8], &[u8]) -> bool,
    ) -> Result<Rows<'_>, Error> {
        let mut cursor = guarded(|| self.table.lower_bound(first))?;
        if !checked(|| cursor.peek_next())?.is_some_and(|(key, value)| is_first(key.value(), value.value())) {
            self.check_before(&mut cursor, first)?;
        }
        Ok(Rows { of: self, cursor, first: first.map(<[u8]>::to_vec) })
    }

    /// Returns the row before the cursor.
    fn check_before<'t>(
        &self,
        cursor: &mut Cursor<'t, Bytes, Bytes>,
        first: Bound<&[u8]>,
    ) -> Result<Option<Row<'t>>, Error> {
        let before = checked(|| cursor.peek_prev())?;
        before.iter().try_for_each(|row| self.check(row, !admits(first, row.0.value())))?;
        Ok(before)
    }

    fn check(&self, (key, value): &Row<'_>, is_in_order: bool) -> Result<(), Error> {
        if !is_in_order {
            return Err(Error::Corrupt(format!("row {} is out of order", hex(key.value()))));
        }
        if self.has_checksums { check_sum(key.value(), value.value()) } else { Ok(()) }
    }

    fn gaps(&self) -> MutexGuard<'_, BTreeMap<Vec<u8>, Option<Vec<u8>>>> {
        self.gaps.lock().expect("no panic happens under this lock")
    }

    fn is_in_known_gap(&self, key: &[u8]) -> bool {
        let gaps = self.gaps();
        let gap = gaps.range::<[u8], _>((Bound::Unbounded, Bound::Excluded(key))).next_back();
        gap.is_some_and(|(_, next)| next.as_deref().is_none_or(|next| key < next))
    }

    fn note_gap(&self, before: Option<&Row<'_>>, next: Option<&Row<'_>>) {
        if before.into_iter().chain(next).any(|(_, value)| value.value().len() > SHORT_LEN_MAX) {
            let key = |(key, _): &Row<'_>| key.value().to_vec();
            let mut gaps = self.gaps();
            if gaps.len() == GAPS_MAX {
                gaps.clear();
            }
            gaps.insert(before.map(key).unwrap_or_default(), next.map(key));
        }
    }
}

pub(crate) struct Rows<'t> {
    of: &'t Guarded,
    cursor: Cursor<'t, Bytes, Bytes>,
    /// The lower bound for the next row's key.
    first: Bound<Vec<u8>>,
}

impl<'t> Iterator for Rows<'t> {
    type Item = Result<Row<'t>, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        let row = checked(|| self.cursor.next()).transpose()?;
        Some(row.and_then(|row| {
            let key = row.0.value();
            self.of.check(&row, admits(self.first.as_ref().map(Vec::as_slice), key))?;
            match &mut self.first {
                Bound::Excluded(last) => key.clone_into(last),
                first => *first = Bound::Excluded(key.to_vec()),
            }
            Ok(row)
        }))
    }
}

fn admits(first: Bound<&[u8]>, key: &[u8]) -> bool {
    RangeBounds::<[u8]>::contains(&(first, Bound::Unbounded), key)
}

/// Accesses the row under the guard, because redb checks a row's offsets in its page only on access.
fn checked<'t>(read: impl FnOnce() -> Result<Option<Row<'t>>, StorageError>) -> Result<Option<Row<'t>>, Error> {
    let access = |(key, value): &Row<'_>| {
        key.value();
        value.value();
    };
    guarded(|| Ok(read()?.inspect(access)))
}

fn guarded<T>(read: impl FnOnce() -> Result<T, StorageError>) -> Result<T, Error> {
    let read = catch_unwind(AssertUnwindSafe(read)).map_err(|_| Error::Corrupt("a page cannot be read".to_owned()))?;
    read.map_err(storage)
}

pub(crate) fn storage(error: impl Into<redb::Error>) -> Error {
    match error.into() {
        redb::Error::Corrupted(why) => Error::Corrupt(why),
        redb::Error::Io(error) if error.kind() == ErrorKind::UnexpectedEof => {
            Error::Corrupt("a page points beyond the end of the file".to_owned())
        }
        error @ (redb::Error::TableDoesNotExist(_)
        | redb::Error::TableTypeMismatch { .. }
        | redb::Error::TableIsMultimap(_)
        | redb::Error::TypeDefinitionChanged { .. }) => Error::Corrupt(error.to_string()),
        error => Error::Storage(Arc::new(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_beyond_the_end_of_the_file_is_damage() {
        assert!(matches!(storage(StorageError::Io(ErrorKind::UnexpectedEof.into())), Error::Corrupt(_)));
    }
}

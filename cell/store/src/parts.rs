//! Long rows, stored as a short stub among the other rows and as parts of a bounded size in a table of their own.
//!
//! redb keeps each value in one page. A search reads the whole page of its neighbours, and a page of a megabyte evicts itself from
//! the cache. With parts, no page grows with a group or with the bodies in a block. Nothing above [`super::Disk`] sees them.

use super::guarded::{Guarded, storage};
use super::key::hex;
use crate::Error;

/// With its key and the page header, a part fills a page of 32 KiB. redb rounds pages up to a power of two.
pub const PART_LEN: usize = (32 << 10) - 128;

type Table<'t> = redb::Table<'t, &'static [u8], &'static [u8]>;

/// The row of `len` bytes. Its own checksum covers the parts.
pub(crate) fn join(parts: Option<&Guarded>, key: &[u8], len: usize) -> Result<Vec<u8>, Error> {
    let mut row = Vec::new();
    for part_key in part_keys(key, len) {
        let part = parts.map(|parts| parts.get(&part_key)).transpose()?.flatten();
        let part = part.ok_or_else(|| Error::Corrupt(format!("a part of row {} is missing", hex(key))))?;
        row.extend_from_slice(part.value());
    }
    Ok(row)
}

pub(crate) fn put(parts: &mut Table<'_>, key: &[u8], row: &[u8]) -> Result<(), Error> {
    for (part_key, part) in part_keys(key, row.len()).zip(row.chunks(PART_LEN)) {
        parts.insert(part_key.as_slice(), part).map_err(storage)?;
    }
    Ok(())
}

/// Removes the parts of a row of `len` bytes that was replaced or deleted.
pub(crate) fn remove(parts: &mut Table<'_>, key: &[u8], len: usize) -> Result<(), Error> {
    part_keys(key, len).try_for_each(|part_key| parts.remove(part_key.as_slice()).map(drop).map_err(storage))
}

fn part_keys(key: &[u8], len: usize) -> impl Iterator<Item = Vec<u8>> {
    (0_u32..).take(len.div_ceil(PART_LEN)).map(move |number| [key, &number.to_be_bytes()].concat())
}

//! A chunk holds consecutive records of a run, and fills one page. Pure.
//!
//! ```text
//! chunk:  record+ | checksum (4)
//! record: bytes shared with the previous key (1) | length of the rest (1) | the rest | length of the value (varint) | value
//! ```
//!
//! An empty value deletes the row.

use super::damaged;
use crate::Error;
use crate::KeyBytes;
use crate::codec::{self, CHECKSUM_LEN};
use crate::pack::varint;

/// What a leaf of 4 KiB holds besides its header and the longest key. A longer record has a chunk of its own.
const LEN_MAX: usize = 4_096 - 12 - 55 - CHECKSUM_LEN;

/// The three lengths of a record that shares its chunk.
const OVERHEAD: usize = 4;

#[derive(Default)]
pub struct Builder {
    bytes: Vec<u8>,
    last: KeyBytes,
}

impl Builder {
    pub fn has_room_for(&self, key: &[u8], value: Option<&[u8]>) -> bool {
        self.bytes.len() + OVERHEAD + key.len() - self.shared_with(key) + value.map_or(0, <[u8]>::len) <= LEN_MAX
    }

    /// Keys must ascend.
    pub fn push(&mut self, key: KeyBytes, value: Option<&[u8]>) {
        let (shared, value) = (self.shared_with(key.as_slice()), value.unwrap_or_default());
        let rest = &key.as_slice()[shared..];
        self.bytes.extend([shared as u8, rest.len() as u8]);
        self.bytes.extend_from_slice(rest);
        varint::push(value.len() as u64, &mut self.bytes);
        self.bytes.extend_from_slice(value);
        self.last = key;
    }

    /// The chunk's key in this run, and its bytes. `None` if it has no record.
    pub fn take(&mut self, run: u32) -> Option<(Vec<u8>, Vec<u8>)> {
        if self.bytes.is_empty() {
            return None;
        }
        let key = super::chunk_key(run, std::mem::take(&mut self.last).as_slice());
        codec::append_checksum(&key, &mut self.bytes);
        Some((key, std::mem::replace(&mut self.bytes, Vec::with_capacity(LEN_MAX + CHECKSUM_LEN))))
    }

    fn shared_with(&self, key: &[u8]) -> usize {
        self.last.as_slice().iter().zip(key).take_while(|(one, other)| one == other).count()
    }
}

/// A position in a chunk whose checksum has been verified.
#[derive(Default)]
pub struct Records {
    offset: usize,
    key: KeyBytes,
}

impl Records {
    /// Advances to the next record, if there is one, and returns its value.
    pub fn next<'c>(&mut self, chunk: &'c [u8]) -> Result<Option<Option<&'c [u8]>>, Error> {
        let end = chunk.len().saturating_sub(CHECKSUM_LEN);
        let mut rest = &chunk[self.offset..end];
        if rest.is_empty() && self.offset > 0 {
            return Ok(None);
        }
        let mut read = || {
            let (shared, len) = (*rest.split_off_first()?, *rest.split_off_first()?);
            self.key.replace_from(shared.into(), rest.split_off(..usize::from(len))?)?;
            let len = varint::take_len(&mut rest, end)?;
            rest.split_off(..len)
        };
        let value = read().ok_or_else(|| damaged(self.key.as_slice()))?;
        self.offset = end - rest.len();
        Ok(Some((!value.is_empty()).then_some(value)))
    }

    /// The key of the current record.
    pub fn key(&self) -> KeyBytes {
        self.key
    }
}

type Borrowed<'c> = (KeyBytes, Option<&'c [u8]>);

/// All records of a chunk.
pub fn records(chunk: &[u8]) -> Result<Vec<Borrowed<'_>>, Error> {
    let (mut records, mut all) = (Records::default(), Vec::new());
    while let Some(value) = records.next(chunk)? {
        all.push((records.key(), value));
    }
    Ok(all)
}

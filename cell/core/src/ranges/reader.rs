//! Reads a range from a durable checkpoint, without blocking writes.

use std::sync::Arc;

use bytes::Bytes;
use cell_store::disk::{Disk, Part};
use cell_store::key::moves_with;
use cell_store::{Entity, Error};
use cell_types::KeyRange;

use super::digest::RangeDigest;
use crate::state::position::LogPosition;

/// A row's stored bytes, or a patch against the target's version. A missing value means that the row is deleted.
pub type StagedRow = (Bytes, Option<Bytes>);

/// Bytes of its key and its value.
pub fn weigh((key, value): &StagedRow) -> usize {
    key.len() + value.as_ref().map_or(0, Bytes::len)
}

/// A view that does not change. The state file cannot use freed pages again meanwhile, so drop it soon.
#[derive(Clone)]
pub struct RangeReader {
    disk: Arc<Disk>,
    at: Option<LogPosition>,
}

impl RangeReader {
    pub(crate) fn new(disk: Arc<Disk>, at: Option<LogPosition>) -> Self {
        Self { disk, at }
    }

    /// The last entry that is in it; 0 before the first.
    pub fn index(&self) -> u64 {
        self.at.map_or(0, |at| at.index)
    }

    /// The range's rows after a key (empty: from the beginning), about `bytes_max` bytes but at least one row if there
    /// is any. Also returns whether they are the last ones. Blocks.
    pub fn rows(&self, range: KeyRange, after: &[u8], bytes_max: usize) -> Result<(Vec<StagedRow>, bool), Error> {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        let is_end = self.scan(range, after, |key, value| {
            bytes += key.len() + value.len();
            let fits = bytes <= bytes_max || rows.is_empty();
            if fits {
                rows.push((Bytes::copy_from_slice(key), Some(Bytes::copy_from_slice(value))));
            }
            fits
        })?;
        Ok((rows, is_end))
    }

    /// Skips at least `bytes_min` bytes of the range's rows after a key (empty: from the beginning). Returns the number
    /// of rows and the last key, or `None` if the range ends first. Blocks.
    pub fn skip(&self, range: KeyRange, after: &[u8], bytes_min: usize) -> Result<Option<(u64, Vec<u8>)>, Error> {
        let (mut rows, mut bytes, mut passed) = (0, 0, None);
        self.scan(range, after, |key, value| {
            (rows, bytes) = (rows + 1, bytes + key.len() + value.len());
            passed = (bytes >= bytes_min).then(|| (rows, key.to_vec()));
            passed.is_none()
        })?;
        Ok(passed)
    }

    /// The digest of all rows of the range. Blocks for about a second per gigabyte.
    pub fn digest(&self, range: KeyRange) -> Result<RangeDigest, Error> {
        let mut digest = RangeDigest::default();
        self.scan(range, &[], |key, value| {
            digest.add(key, value);
            true
        })?;
        Ok(digest)
    }

    pub(crate) fn row(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        self.disk.raw(key)
    }

    fn scan(&self, range: KeyRange, after: &[u8], mut take: impl FnMut(&[u8], &[u8]) -> bool) -> Result<bool, Error> {
        let begin = range.start().get().to_be_bytes();
        let mut is_past = false;
        let is_end = self.disk.scan(Part::Rows, after.max(&begin), |key, value| {
            is_past = !Entity::of_key(key).is_some_and(|entity| range.contains(entity.placement()));
            !is_past && (!moves_with(range, key) || take(key, value))
        })?;
        Ok(is_end || is_past)
    }
}

//! A sum over the rows of a range, by which source and target compare what they have.

use std::collections::HashMap;

use bytes::Bytes;
use cell_types::KeyRange;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::patch::{KEPT_MIN, shorten};
use super::reader::{RangeReader, StagedRow};
use crate::Error;

/// Bytes of changed rows that are kept, to send only what is new of them. Beyond it all are forgotten, and go whole once
/// more: most are full blocks by then, which change no more.
const KEPT_BYTES_MAX: usize = 32 << 20;

/// Does not depend on the order of the rows, so that both sides can keep it as rows come and change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeDigest {
    pub rows: u64,
    /// Of `xxh3_64(value, seed = xxh3_64(key))`, modulo 2^64.
    pub sum: u64,
}

impl RangeDigest {
    pub(crate) fn add(&mut self, key: &[u8], value: &[u8]) {
        self.add_hash(hash(key, value));
    }

    pub(crate) fn remove(&mut self, key: &[u8], value: &[u8]) {
        self.remove_hash(hash(key, value));
    }

    fn add_hash(&mut self, hash: u64) {
        self.rows = self.rows.wrapping_add(1);
        self.sum = self.sum.wrapping_add(hash);
    }

    fn remove_hash(&mut self, hash: u64) {
        self.rows = self.rows.wrapping_sub(1);
        self.sum = self.sum.wrapping_sub(hash);
    }
}

fn hash(key: &[u8], value: &[u8]) -> u64 {
    xxh3_64_with_seed(value, xxh3_64(key))
}

/// The digest of a range that goes on changing: a view of it summed up as a whole, and what was different since. Keeping it up
/// to date takes as long as there are changes, however large the range is.
pub struct RunningDigest {
    view: RangeReader,
    digest: RangeDigest,
    /// The rows that changed after the view, as they were last; nothing of those that are gone.
    changed: HashMap<Bytes, Option<Known>>,
    kept_bytes: usize,
}

struct Known {
    hash: u64,
    /// Empty if not kept.
    value: Bytes,
}

impl RunningDigest {
    /// Blocks: about a second for a gigabyte.
    pub fn of(view: RangeReader, range: KeyRange) -> Result<Self, Error> {
        let digest = view.digest(range)?;
        Ok(Self { view, digest, changed: HashMap::new(), kept_bytes: 0 })
    }

    /// Takes in rows as they are now. Returns what a target needs that has them as they were known here: nothing of the many that
    /// came and went in between, and patches of those that have grown. Blocks a few microseconds for each.
    pub fn change(&mut self, rows: &[StagedRow]) -> Result<Vec<StagedRow>, Error> {
        let mut different = Vec::with_capacity(rows.len());
        for (key, value) in rows {
            let before = self.take(key)?;
            let now = value.as_ref().map(|value| self.add(key, value));
            if before.as_ref().map(|known| known.hash) != now.as_ref().map(|known| known.hash) {
                let before = before.map(|known| known.value).unwrap_or_default();
                different.push((key.clone(), value.as_ref().map(|value| shorten(&before, value))));
            }
            self.changed.insert(key.clone(), now);
        }
        Ok(different)
    }

    /// Takes a row out of the sum.
    fn take(&mut self, key: &[u8]) -> Result<Option<Known>, Error> {
        let known = match self.changed.remove(key) {
            Some(known) => known.inspect(|known| self.kept_bytes -= known.value.len()),
            None => self.view.row(key)?.map(|value| Known { hash: hash(key, &value), value: value.into() }),
        };
        Ok(known.inspect(|known| self.digest.remove_hash(known.hash)))
    }

    fn add(&mut self, key: &[u8], value: &Bytes) -> Known {
        if self.kept_bytes > KEPT_BYTES_MAX {
            self.changed.values_mut().flatten().for_each(|known| known.value = Bytes::new());
            self.kept_bytes = 0;
        }
        let is_kept = value.len() > KEPT_MIN;
        let known = Known { hash: hash(key, value), value: if is_kept { value.clone() } else { Bytes::new() } };
        self.kept_bytes += known.value.len();
        self.digest.add_hash(known.hash);
        known
    }

    pub fn digest(&self) -> RangeDigest {
        self.digest
    }
}

//! A sum over the rows of a range, by which source and target compare what they have.

use std::collections::HashMap;

use bytes::Bytes;
use cell_types::KeyRange;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::reader::{RangeReader, StagedRow};
use crate::Error;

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
    /// Hashes of the rows that changed after the view, as they were last; none of those that are gone.
    changed: HashMap<Bytes, Option<u64>>,
}

impl RunningDigest {
    /// Blocks: about a second for a gigabyte.
    pub fn of(view: RangeReader, range: KeyRange) -> Result<Self, Error> {
        let (digest, _) = view.digest(range)?;
        Ok(Self { view, digest, changed: HashMap::new() })
    }

    /// Takes in rows as they are now. Returns those that are not as it knew them: many came and went in between. Blocks a few
    /// microseconds for each.
    pub fn change(&mut self, rows: &[StagedRow]) -> Result<Vec<StagedRow>, Error> {
        let mut different = Vec::with_capacity(rows.len());
        for (key, value) in rows {
            let now = value.as_ref().map(|value| hash(key, value));
            let before = match self.changed.insert(key.clone(), now) {
                Some(before) => before,
                None => self.view.row(key)?.map(|value| hash(key, &value)),
            };
            if before != now {
                different.push((key.clone(), value.clone()));
            }
            if let Some(before) = before {
                self.digest.remove_hash(before);
            }
            if let Some(now) = now {
                self.digest.add_hash(now);
            }
        }
        Ok(different)
    }

    pub fn digest(&self) -> RangeDigest {
        self.digest
    }
}

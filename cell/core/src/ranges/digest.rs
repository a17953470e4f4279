//! A digest of a range's rows, by which source and target compare their copies.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};

use bytes::Bytes;
use cell_store::Error;
use cell_types::KeyRange;
use cell_types::sim_limits::Limit;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::changes::ROWS_MAX;
use super::patch::{KEPT_MIN, shorten};
use super::reader::{RangeReader, StagedRow};

/// The limit of bytes of changed rows that are cached, so that only their differences are sent. Beyond it the cache is
/// cleared, and each row is sent whole once more. By then most are full blocks, which do not change again.
const KEPT_BYTES_MAX: usize = 32 << 20;

/// Independent of the order of the rows, so that both sides can update it incrementally.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeDigest {
    pub rows: u64,
    /// The sum of `xxh3_64(value, seed = xxh3_64(key))`, modulo 2^64.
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

/// The digest of a range that keeps changing: the digest of one view, plus the differences since. An update costs time
/// in proportion to the changes, not to the size of the range.
pub struct RunningDigest {
    view: RangeReader,
    digest: RangeDigest,
    /// The latest hashes of the rows that changed after the view. `None` for a deleted row.
    changed: HashMap<KeyId, Option<u64>>,
    /// The cached bytes of some of those rows.
    kept: HashMap<KeyId, Bytes>,
    kept_bytes: usize,
    secret: RandomState,
}

/// A compact hash of a key. A collision would go undetected, so it has 128 bits and is keyed by a secret.
type KeyId = [u64; 2];

impl RunningDigest {
    /// Blocks: about a second for a gigabyte.
    pub fn of(view: RangeReader, range: KeyRange) -> Result<Self, Error> {
        let digest = view.digest(range)?;
        Ok(Self {
            view,
            digest,
            changed: HashMap::new(),
            kept: HashMap::new(),
            kept_bytes: 0,
            secret: RandomState::new(),
        })
    }

    /// Updates the digest with the current rows. Returns what a target with the previous versions needs: patches for
    /// rows that have grown, and nothing for the many that were created and removed in between. Blocks for a few
    /// microseconds per row.
    pub fn change(&mut self, rows: &[StagedRow]) -> Result<Vec<StagedRow>, Error> {
        let mut different = Vec::with_capacity(rows.len());
        for (key, value) in rows {
            let id = [false, true].map(|half| self.secret.hash_one((half, key)));
            let now = value.as_ref().map(|value| hash(key, value));
            let (before, kept) = match self.changed.insert(id, now) {
                Some(before) => (before, self.kept.remove(&id).inspect(|kept| self.kept_bytes -= kept.len())),
                None => self.view.row(key)?.map(|value| (hash(key, &value), value.into())).unzip(),
            };
            before.into_iter().for_each(|hash| self.digest.remove_hash(hash));
            now.into_iter().for_each(|hash| self.digest.add_hash(hash));
            if before != now {
                different.push((key.clone(), value.as_ref().map(|value| shorten(&kept.unwrap_or_default(), value))));
            }
            if let Some(value) = value.as_ref().filter(|value| value.len() > KEPT_MIN) {
                self.keep(id, value);
            }
        }
        Ok(different)
    }

    fn keep(&mut self, id: KeyId, value: &Bytes) {
        if self.kept_bytes > KEPT_BYTES_MAX {
            self.kept.clear();
            self.kept_bytes = 0;
        }
        self.kept_bytes += value.len();
        self.kept.insert(id, value.clone());
    }

    /// Whether it has reached its memory limit. It cannot drop a key, because its view is older, so the copy must be
    /// abandoned.
    pub fn is_full(&self) -> bool {
        self.changed.len() >= Limit::ChangedRows.or(ROWS_MAX)
    }

    pub fn digest(&self) -> RangeDigest {
        self.digest
    }
}

//! The sending side: pieces of one checkpoint, in key order, on demand.

use std::sync::Arc;

use bytes::Bytes;
use cell_store::codec::check_sum;
use cell_store::disk::Part;
use cell_store::{Disk, Error};
use cell_types::planted::{Planted, is_planted};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::chunk::Chunk;
use crate::cell::row::cell::Cell;
use crate::ranges::transfer::Transfers;
use crate::state::position::LogPosition;
use crate::state::position::Position;

/// Describes a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotHeader {
    /// A hash of the position and the digest, so replicas at the same entry produce the same snapshot.
    pub id: u64,
    /// Format of the state file.
    pub format: u32,
    /// The last entry that is in it.
    pub applied: Option<LogPosition>,
    pub membership: Option<(LogPosition, Bytes)>,
    /// The state's digest after that entry.
    pub digest: u64,
    /// How many rows there are.
    pub rows: u64,
}

/// A view that does not change while it is read. The state file cannot shrink its free list meanwhile, so drop it soon.
pub struct SnapshotReader {
    disk: Arc<Disk>,
    header: SnapshotHeader,
}

impl SnapshotReader {
    /// The state that this is a snapshot of, for reading. Blocks.
    pub fn state(&self) -> Result<crate::state::State, Error> {
        crate::state::State::over(Arc::clone(&self.disk))
    }

    pub(crate) fn new(disk: Arc<Disk>, position: &Position) -> Result<Self, Error> {
        let Position { mut applied, membership, log_time: _, digest } = position.clone();
        if is_planted(Planted::SnapshotMissesLastEntry)
            && let Some(at) = &mut applied
        {
            at.index += 1;
        }
        let named = postcard::to_vec(&(applied, digest)).expect("writing to memory cannot fail");
        let header = SnapshotHeader {
            id: xxh3_64(&named),
            format: disk.format(),
            applied,
            membership,
            digest,
            rows: disk.row_count()?,
        };
        Ok(Self { disk, header })
    }

    pub fn header(&self) -> &SnapshotHeader {
        &self.header
    }

    /// The rows after a key, or from the beginning. Returns about `bytes_max` bytes, but at least one row if there is
    /// any. Fails with [`Error::Corrupt`] if a row is damaged, because it would stop the other replica too. Index rows
    /// have no checksums.
    pub fn chunk(&self, after: Option<&[u8]>, bytes_max: usize) -> Result<Chunk, Error> {
        let (first, mut key) = match after {
            None => (Part::Cell, &[][..]),
            Some([0, key @ ..]) => (Part::Cell, key),
            Some([1, key @ ..]) => (Part::Rows, key),
            Some(_) => return Err(Error::BadChunk("invalid key")),
        };
        let mut rows: Vec<(Vec<u8>, Vec<u8>)> = Vec::new();
        let mut bytes = 0;
        for part in [Part::Cell, Part::Rows] {
            if part < first {
                continue;
            }
            let before = rows.len();
            let is_end = self.disk.scan(part, key, |key, value| {
                bytes += key.len() + value.len();
                let fits = bytes <= bytes_max || rows.is_empty();
                if fits {
                    rows.push(([&[part.code()], key].concat(), value.to_vec()));
                }
                fits
            })?;
            let has_sum = |key: &[u8]| part == Part::Rows || [Cell::KEY, Position::KEY, Transfers::KEY].contains(&key);
            let read = rows[before..].iter().map(|(key, value)| (&key[1..], value));
            read.filter(|(key, _)| has_sum(key)).try_for_each(|(key, value)| check_sum(key, value))?;
            if !is_end {
                return Ok(Chunk::new(self.header.id, after, rows, false));
            }
            key = &[];
        }
        Ok(Chunk::new(self.header.id, after, rows, true))
    }
}

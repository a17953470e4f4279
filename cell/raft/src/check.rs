//! Checks the contents of a backup as they stream by. Unlike a [`crate::load::Loader`], it needs no disk and applies nothing.

use std::io;

use bytes::Bytes;
use cell_core::{Chunk, SnapshotHeader};
use openraft::EntryPayload;

use crate::codec::{corrupt, decode_entry};
use crate::volume::core_error;

/// The progress of checking a base.
pub struct BaseCheck {
    header: SnapshotHeader,
    after: Option<Vec<u8>>,
    rows: u64,
    is_complete: bool,
}

impl BaseCheck {
    /// Parses a header written by [`crate::load::encode_header`].
    pub fn begin(header: &[u8]) -> io::Result<Self> {
        let header = postcard::from_bytes(header).map_err(|_| corrupt("it is not a snapshot header"))?;
        Ok(Self { header, after: None, rows: 0, is_complete: false })
    }

    pub fn add(&mut self, chunk: Chunk) -> io::Result<()> {
        if self.is_complete || chunk.snapshot != self.header.id || chunk.after != self.after {
            return Err(corrupt("the chunk does not continue the snapshot"));
        }
        self.rows += chunk.rows.len() as u64;
        (self.is_complete, self.after) = (chunk.next.is_none(), chunk.next);
        Ok(())
    }

    /// Fails unless the snapshot is complete, was taken at `index` and has this digest.
    pub fn finish(self, index: u64, digest: u128) -> io::Result<()> {
        if !self.is_complete || self.rows != self.header.rows {
            return Err(corrupt("the snapshot is incomplete"));
        }
        let is_same =
            self.header.applied.is_some_and(|at| at.index == index) && u128::from(self.header.digest) == digest;
        if is_same { Ok(()) } else { Err(corrupt("it describes another snapshot")) }
    }
}

/// Fails unless every entry decodes and their indexes are consecutive from `first`.
pub fn check_entries(first: u64, entries: &[Bytes]) -> io::Result<()> {
    for (index, entry) in (first..).zip(entries) {
        let entry = decode_entry(entry)?;
        if entry.log_id.index != index {
            return Err(corrupt(format!("it has entry {} in place of entry {index}", entry.log_id.index)));
        }
        if let EntryPayload::Normal(encoded) = &entry.payload {
            encoded.take_batch().map_err(core_error)?;
        }
    }
    Ok(())
}

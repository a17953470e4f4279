//! The values of the table of rows inside a transaction: turns a row into what is stored for it, and releases that again.

use super::{Bytes, PACKED_FORMAT, PARTS, SPLIT_FORMAT};
use crate::Error;
use crate::guarded::storage;
use crate::heap::{Heap, HeapWriter};
use crate::pack::{Effort, Packer, Packing};
use crate::parts::{self, PART_LEN};
use crate::schema::Schema;
use crate::stub::{Lengths, Stub};

/// The tables that stubs point into.
pub(super) struct Values<'t> {
    parts: redb::Table<'t, Bytes, Bytes>,
    heaps: [HeapWriter<'t>; Heap::ALL.len()],
    packer: Packer,
    /// The file's format. `None` until it has one.
    pub(super) format: Option<u32>,
    pub(super) effort: Effort,
}

impl<'t> Values<'t> {
    pub(super) fn open(
        write: &'t redb::WriteTransaction,
        schema: &'static Schema,
        format: Option<u32>,
    ) -> Result<Self, Error> {
        let [mailboxes, recent, history] = Heap::ALL.map(|heap| HeapWriter::open(write, heap));
        let (parts, heaps) = (write.open_table(PARTS).map_err(storage)?, [mailboxes?, recent?, history?]);
        Ok(Self { parts, heaps, packer: Packer::new(schema), format, effort: Effort::Low })
    }

    /// How this file packs the row, if it does.
    pub(super) fn packing(&self, key: &[u8], row: &[u8]) -> Option<Packing> {
        Packing::of(self.packer.schema, key, row, self.effort).filter(|_| self.format >= Some(PACKED_FORMAT))
    }

    /// Whether the row is stored in parts. Their keys derive from its own, so the previous value must be released before.
    pub(super) fn is_split(&self, key: &[u8], row: &[u8]) -> bool {
        row.len() > PART_LEN && self.format >= Some(SPLIT_FORMAT) && self.packing(key, row).is_none()
    }

    /// Stores what lies outside the table of rows, and returns the value for that table: the row, or a stub in `buffer`.
    pub(super) fn store<'a>(
        &mut self,
        key: &[u8],
        row: &'a [u8],
        buffer: &'a mut Vec<u8>,
    ) -> Result<(&'a [u8], Lengths), Error> {
        let len = || u32::try_from(row.len()).expect("only rows of a limited length are packed");
        let (stub, payload) = match self.packing(key, row) {
            Some(Packing::Bucket) => (Stub::Bucket { len: len() }, self.packer.pack_bucket(row)),
            Some(Packing::Block(block)) => {
                let (codec, packed) = self.packer.pack_block(row, block);
                let extent = self.heaps[block.heap as usize].append(packed)?;
                (Stub::Block { len: len(), codec, extent }, &[][..])
            }
            None if self.is_split(key, row) => {
                parts::put(&mut self.parts, key, row)?;
                (Stub::parts(row.len()), &[][..])
            }
            None => return Ok((row, Lengths::of(None, row.len()))),
        };
        stub.write(key, payload, buffer);
        Ok((buffer, Lengths::of(Some(stub), buffer.len())))
    }

    /// Removes what a replaced or deleted value points to.
    pub(super) fn release(&mut self, key: &[u8], stored: &[u8]) -> Result<Lengths, Error> {
        let stub = Stub::read(key, stored)?.map(|(stub, _)| stub);
        match stub {
            Some(stub @ Stub::Parts { .. }) => parts::remove(&mut self.parts, key, stub.row_len())?,
            Some(Stub::Block { extent, .. }) => self.heaps[extent.heap as usize].remove(extent)?,
            Some(Stub::Bucket { .. } | Stub::Inline { .. }) | None => {}
        }
        Ok(Lengths::of(stub, stored.len()))
    }

    /// Must precede the commit.
    pub(super) fn flush(&mut self) -> Result<(), Error> {
        self.heaps.iter_mut().try_for_each(HeapWriter::flush)
    }
}

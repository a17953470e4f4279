//! Tables that hold compressed blocks back to back, in full pages.
//!
//! redb never spreads a value over two pages, and splits a full leaf in half unless it is the last of its table. Blocks of 1 to 2 KiB
//! among the other rows would thus leave a third to a half of each page empty. A heap only grows at its end, and cuts a block into
//! pieces where a page ends. A piece's key is its offset in an imagined sequence of all pages.
//!
//! There is no garbage to collect: a removed block's pieces are deleted at once, and redb merges the leaves that become sparse.

use std::ops::Bound;

use redb::{ReadableTable, TableDefinition};
use serde::{Deserialize, Serialize};

use super::guarded::{Guarded, storage};
use crate::Error;

/// What a leaf of 4 KiB holds after its header. With [`PIECE_OVERHEAD`] it decides the keys of pieces, so both are part of the file
/// format. If redb's layout changes, pages are merely less full.
const PAGE_LEN: u64 = 4_092;

/// The key of a piece, and two offsets in its leaf.
const PIECE_OVERHEAD: u64 = 16;

/// Pieces of this many bytes are inserted together, which saves rebuilding a branch page for each leaf. A cursor leaves
/// its last two leaves half full, so a series of only a few pages is inserted piece by piece.
const BULK_LEN_MAX: usize = 128 << 10;
const BULK_LEN_MIN: usize = 32 << 10;

type Bytes = &'static [u8];

/// Blocks that are written together and removed together share a heap, so that whole pages become free. Variants are only appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Heap {
    /// Mailbox blocks and long bodies, which stay for 30 days at most.
    Mailboxes,
    /// Message blocks within the deduplication window, after which the sweep rewrites them.
    Recent,
    /// Message blocks without `mid`s, which stay until retention removes them.
    History,
}

impl Heap {
    /// In the order of their numbers.
    pub(crate) const ALL: [Self; 3] = [Self::Mailboxes, Self::Recent, Self::History];

    pub(crate) const fn table(self) -> TableDefinition<'static, Bytes, Bytes> {
        TableDefinition::new(match self {
            Self::Mailboxes => "heap/mailboxes",
            Self::Recent => "heap/recent",
            Self::History => "heap/history",
        })
    }
}

/// Where a compressed block is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    pub(crate) heap: Heap,
    pub(crate) offset: u64,
    pub(crate) len: u32,
}

/// The part of a block that lies in one page.
#[derive(Clone, Copy)]
struct Piece {
    offset: u64,
    len: usize,
}

impl Extent {
    /// Appends the block to `out`. The checksum of the decompressed row covers these bytes.
    pub(crate) fn read(self, heap: Option<&Guarded>, out: &mut Vec<u8>) -> Result<(), Error> {
        for piece in self.pieces() {
            let found = heap.map(|heap| heap.get(&piece.key())).transpose()?.flatten();
            let found = found.filter(|found| found.value().len() == piece.len);
            out.extend_from_slice(found.ok_or_else(|| self.heap.damaged("is missing", piece))?.value());
        }
        Ok(())
    }

    fn pieces(self) -> impl Iterator<Item = Piece> {
        let (mut offset, mut left) = (self.offset, u64::from(self.len));
        std::iter::from_fn(move || {
            if PAGE_LEN - offset % PAGE_LEN <= PIECE_OVERHEAD {
                offset = offset.next_multiple_of(PAGE_LEN);
            }
            let len = left.min(PAGE_LEN - offset % PAGE_LEN - PIECE_OVERHEAD);
            let piece = Piece { offset, len: len as usize };
            (offset, left) = (piece.end(), left - len);
            (len > 0).then_some(piece)
        })
    }
}

impl Piece {
    fn key(self) -> [u8; 8] {
        self.offset.to_be_bytes()
    }

    fn end(self) -> u64 {
        self.offset + PIECE_OVERHEAD + self.len as u64
    }
}

impl Heap {
    fn damaged(self, what: &str, piece: Piece) -> Error {
        Error::Corrupt(format!("piece {} of table {} {what}", piece.offset, self.table()))
    }
}

/// A heap inside a transaction. [`Self::flush`] must precede the commit.
pub(crate) struct HeapWriter<'t> {
    heap: Heap,
    table: redb::Table<'t, Bytes, Bytes>,
    /// The offset after the last piece, once it was needed.
    end: Option<u64>,
    /// The pieces that are not in the table yet, and their bytes.
    pending: Vec<Piece>,
    pending_bytes: Vec<u8>,
}

impl<'t> HeapWriter<'t> {
    pub(crate) fn open(write: &'t redb::WriteTransaction, heap: Heap) -> Result<Self, Error> {
        let table = write.open_table(heap.table()).map_err(storage)?;
        Ok(Self { heap, table, end: None, pending: Vec::new(), pending_bytes: Vec::new() })
    }

    pub(crate) fn append(&mut self, block: &[u8]) -> Result<Extent, Error> {
        let offset = self.end.map_or_else(|| self.stored_end(), Ok)?;
        let len = u32::try_from(block.len()).expect("only rows of a limited length are compressed");
        let extent = Extent { heap: self.heap, offset, len };
        self.pending.extend(extent.pieces());
        self.pending_bytes.extend_from_slice(block);
        self.end = self.pending.last().map(|piece| piece.end());
        if self.pending_bytes.len() >= BULK_LEN_MAX {
            self.flush()?;
        }
        Ok(extent)
    }

    pub(crate) fn remove(&mut self, extent: Extent) -> Result<(), Error> {
        if self.pending.first().is_some_and(|first| extent.pieces().any(|piece| piece.offset >= first.offset)) {
            self.flush()?;
        }
        for piece in extent.pieces() {
            let removed = self.table.remove(&piece.key()[..]).map_err(storage)?;
            removed.ok_or_else(|| self.heap.damaged("is missing", piece))?;
        }
        Ok(())
    }

    pub(crate) fn flush(&mut self) -> Result<(), Error> {
        let mut rest = self.pending_bytes.as_slice();
        let pieces = self.pending.drain(..).map_while(|piece| Some((piece, rest.split_off(..piece.len)?)));
        if self.pending_bytes.len() >= BULK_LEN_MIN {
            let mut cursor = self.table.upper_bound_mut(Bound::<&[u8]>::Unbounded).map_err(storage)?;
            for (piece, bytes) in pieces {
                cursor.insert_before(&piece.key()[..], bytes).map_err(storage)?;
            }
            cursor.close().map_err(storage)?;
        } else {
            for (piece, bytes) in pieces {
                if self.table.insert(&piece.key()[..], bytes).map_err(storage)?.is_some() {
                    return Err(self.heap.damaged("is out of order", piece));
                }
            }
        }
        self.pending_bytes.clear();
        Ok(())
    }

    fn stored_end(&self) -> Result<u64, Error> {
        let Some((key, value)) = self.table.last().map_err(storage)? else { return Ok(0) };
        let offset = key.value().try_into().map(u64::from_be_bytes);
        let offset = offset.map_err(|_| Error::Corrupt(format!("table {} has a malformed key", self.heap.table())))?;
        Ok(Piece { offset, len: value.value().len() }.end())
    }
}

#[cfg(test)]
mod tests {
    use redb::{ReadableDatabase, ReadableTableMetadata};

    use super::*;

    #[test]
    fn the_keys_of_pieces_never_change() {
        let pieces = |offset, len| -> Vec<_> {
            Extent { heap: Heap::Recent, offset, len }.pieces().map(|piece| (piece.offset, piece.len)).collect()
        };
        assert_eq!(pieces(0, 100), [(0, 100)]);
        assert_eq!(pieces(4_000, 5_000), [(4_000, 76), (4_092, 4_076), (8_184, 848)]);
        assert_eq!(pieces(4_076, 10), [(4_092, 10)]);
    }

    #[test]
    fn pages_are_full_whatever_the_length_of_blocks_and_however_few_a_commit_has() {
        for (len, per_commit) in [(1_400, 1), (1_400, 200), (2_100, 5), (9_000, 50)] {
            let (database, mut blocks) = (
                redb::Database::builder().create_with_backend(redb::backends::InMemoryBackend::new()).unwrap(),
                Vec::new(),
            );
            while blocks.len() < 200 {
                let write = database.begin_write().unwrap();
                let mut heap = HeapWriter::open(&write, Heap::Recent).unwrap();
                for _ in 0..per_commit {
                    let block = vec![blocks.len() as u8; len + blocks.len()];
                    blocks.push((heap.append(&block).unwrap(), block));
                }
                heap.flush().unwrap();
                drop(heap);
                write.commit().unwrap();
            }
            let table = database.begin_read().unwrap().open_table(Heap::Recent.table()).unwrap();
            let bytes: usize = blocks.iter().map(|(_, block)| block.len()).sum();
            let percent = bytes as u64 * 100 / (table.stats().unwrap().leaf_pages() * 4_096);
            assert!(percent >= 95, "{percent} % with {per_commit} blocks of {len} bytes per commit");
            let table = Guarded::without_checksums(table);
            for (extent, block) in blocks {
                let mut read = Vec::new();
                extent.read(Some(&table), &mut read).unwrap();
                assert_eq!(read, block);
            }
        }
    }
}

//! Decides which rows are compressed, and how: blocks by one of two [`Codec`]s, and series by delta encoding.
//!
//! Packing is lossless for any bytes. A row's contents only guide the choice, so no row format can break it.

mod huffman;
mod quick;
pub mod varint;

use std::cell::RefCell;

use serde::{Deserialize, Serialize};
use zstd::zstd_safe::{self, CCtx, DCtx};

use super::codec::{self, BLOCK_PAYLOAD_AT, CHECKSUM_LEN};
use super::heap::Heap;
use super::key::{hex, kind_of, take};
use super::stub::Stub;
use crate::Error;
use crate::schema::{Entry, Schema, Shape};

/// On mailbox blocks of English text, level -1 takes two thirds of the time but leaves a fifth more bytes, because it has no entropy
/// coding. On old message blocks, level 6 saves only 1 %.
const ZSTD_LEVEL: i32 = 1;

/// A shorter row would save too little for a second lookup.
const ROW_LEN_MIN: usize = 512;

/// Bounds what decompression allocates. A block has sixteen bodies of 64 KiB and their reactions; a longer row is stored in parts.
const ROW_LEN_MAX: usize = 16 << 20;

thread_local! {
    /// Creating one takes longer than decompressing a block.
    static DECOMPRESSOR: RefCell<DCtx<'static>> = RefCell::new(DCtx::create());
}

/// How much time a row is worth.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effort {
    /// For checkpoints and snapshots. A block that is still filling up is not compressed: the next checkpoint would do it again.
    Low,
    /// For runs, whose rows are packed again when they are folded: every block, with the faster codec.
    Interim,
    /// For background copies of rows that have not just changed: every block, with zstd.
    High,
}

/// How a block is compressed. Variants are only appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Codec {
    /// A zstd frame, and then the rest of the row as it is.
    Zstd,
    /// See [`quick`].
    Quick,
}

/// How a row is to be stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Packing {
    Bucket,
    Block(Block),
}

/// What is known of a block that is to be compressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Block {
    pub(crate) heap: Heap,
    kind: u8,
    /// The codec to try first.
    codec: Codec,
    /// Bytes of hashes at its end, which do not compress.
    hashes_len: usize,
}

impl Packing {
    /// `None`: the row is stored as it is.
    pub(crate) fn of(schema: &Schema, key: &[u8], row: &[u8], effort: Effort) -> Option<Self> {
        if !(ROW_LEN_MIN..=ROW_LEN_MAX).contains(&row.len()) {
            return None;
        }
        let payload = &row[BLOCK_PAYLOAD_AT..row.len() - CHECKSUM_LEN];
        let kind = kind_of(key)?;
        let Shape::Block { heap, is_settled, hashes_len } = (schema.shape)(kind, payload)? else {
            return Some(Self::Bucket);
        };
        // History stays for years, and only zstd finds what structured bodies repeat.
        let is_kept = effort == Effort::High || (effort == Effort::Low && heap == Heap::History);
        let codec = if is_kept { Codec::Zstd } else { Codec::Quick };
        (is_settled || effort != Effort::Low).then_some(Self::Block(Block { heap, kind, codec, hashes_len }))
    }
}

/// The contexts and the buffer that all rows of a transaction share.
pub(crate) struct Packer {
    pub(crate) schema: &'static Schema,
    entries: Vec<Entry>,
    zstd: Option<CCtx<'static>>,
    quick: quick::Encoder,
    packed: Vec<u8>,
}

impl Packer {
    pub(crate) fn new(schema: &'static Schema) -> Self {
        Self { schema, entries: Vec::new(), zstd: None, quick: quick::Encoder::default(), packed: Vec::new() }
    }

    /// The value that a run stores: the row, or a stub in `buffer` that contains it.
    pub(crate) fn inline<'a>(&mut self, key: &[u8], row: &'a [u8], buffer: &'a mut Vec<u8>) -> &'a [u8] {
        let len = || u32::try_from(row.len()).expect("only rows of a limited length are packed");
        match Packing::of(self.schema, key, row, Effort::Interim) {
            None => return row,
            Some(Packing::Bucket) => Stub::Bucket { len: len() }.write(key, self.pack_bucket(row), buffer),
            Some(Packing::Block(block)) => {
                let (codec, packed) = self.pack_block(row, block);
                Stub::Inline { len: len(), codec }.write(key, packed, buffer);
            }
        }
        buffer
    }

    pub(crate) fn pack_block(&mut self, row: &[u8], block: Block) -> (Codec, &[u8]) {
        self.packed.clear();
        if block.codec == Codec::Quick {
            (self.schema.entries)(block.kind, row, &mut self.entries);
            let is_encoded = self.quick.encode(row, self.entries.drain(..), &mut self.packed);
            // Otherwise its text is unlike that of the other blocks.
            if is_encoded && self.packed.len() <= row.len() / 8 * 7 {
                return (Codec::Quick, &self.packed);
            }
        }
        let (text, random) = row.split_at(row.len() - block.hashes_len - CHECKSUM_LEN);
        self.packed.clear();
        self.packed.reserve(zstd_safe::compress_bound(text.len()) + random.len());
        let zstd = self.zstd.get_or_insert_with(CCtx::create);
        zstd.compress(&mut self.packed, text, ZSTD_LEVEL).expect("the buffer holds the worst case");
        self.packed.extend_from_slice(random);
        (Codec::Zstd, &self.packed)
    }

    /// Each number is stored as its difference from the one before: typically 5 or 6 bytes for 12.
    pub(crate) fn pack_bucket(&mut self, row: &[u8]) -> &[u8] {
        let (entries, rest) = row[1..].as_chunks::<{ Shape::SERIES_ENTRY_LEN }>();
        self.packed.clear();
        self.packed.push(row[0]);
        let mut before = 0;
        for entry in entries {
            let number = u64::from_be_bytes(take(&entry[Shape::SERIES_TAG_LEN..]));
            self.packed.extend_from_slice(&entry[..Shape::SERIES_TAG_LEN]);
            varint::push(number.wrapping_sub(before), &mut self.packed);
            before = number;
        }
        self.packed.extend_from_slice(rest);
        &self.packed
    }
}

/// The row of `len` bytes from a compressed block.
pub(crate) fn unpack_block(key: &[u8], codec: Codec, packed: &[u8], len: usize) -> Result<Vec<u8>, Error> {
    unpacked(key, len, |row| match codec {
        Codec::Quick => quick::decode(packed, len, row),
        Codec::Zstd => {
            let (frame, random) = packed.split_at_checked(zstd_safe::find_frame_compressed_size(packed).ok()?)?;
            // It fails where the buffer's capacity ends.
            DECOMPRESSOR.with_borrow_mut(|decompressor| decompressor.decompress(row, frame)).ok()?;
            row.extend_from_slice(random);
            Some(())
        }
    })
}

/// The row of `len` bytes from a packed bucket.
pub(crate) fn unpack_bucket(key: &[u8], packed: &[u8], len: usize) -> Result<Vec<u8>, Error> {
    unpacked(key, len, |row| {
        let (format, mut rest) = packed.split_first()?;
        row.push(*format);
        let mut number = 0_u64;
        for _ in 0..len.checked_sub(1)? / Shape::SERIES_ENTRY_LEN {
            row.extend_from_slice(rest.split_off(..Shape::SERIES_TAG_LEN)?);
            number = number.wrapping_add(varint::take(&mut rest)?);
            row.extend_from_slice(&number.to_be_bytes());
        }
        row.extend_from_slice(rest);
        Some(())
    })
}

/// Runs `fill` on a buffer for `len` bytes, and verifies the result: packed bytes in a heap have no checksum of their own.
fn unpacked(key: &[u8], len: usize, fill: impl FnOnce(&mut Vec<u8>) -> Option<()>) -> Result<Vec<u8>, Error> {
    let mut row = Vec::with_capacity(len.min(ROW_LEN_MAX));
    if len > ROW_LEN_MAX || fill(&mut row).is_none() || row.len() != len {
        return Err(Error::Corrupt(format!("row {}: failed to decompress", hex(key))));
    }
    codec::check_sum(key, &row).map(|()| row)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::schema::Limits;

    /// A row is lines of text.
    static LINES: Schema = Schema {
        shape: |_, _| None,
        entries: |_, row, entries| {
            let mut start = 0;
            for end in (0..row.len() - CHECKSUM_LEN).filter(|at| row[*at] == b'\n') {
                entries.push(Entry { text: start..end, end: end + 1 });
                start = end + 1;
            }
        },
        limits: Limits::TINY,
    };

    const BLOCK: Block = Block { heap: Heap::Recent, kind: 0, codec: Codec::Zstd, hashes_len: 0 };

    fn row(mut bytes: Vec<u8>) -> Vec<u8> {
        codec::append_checksum(b"key", &mut bytes);
        bytes
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn any_bytes_come_back_from_either_packing(bytes in proptest::collection::vec(any::<u8>(), 1..600)) {
            let (row, mut packer) = (row(bytes), Packer::new(&LINES));
            prop_assert_eq!(&unpack_bucket(b"key", packer.pack_bucket(&row), row.len()).unwrap(), &row);
            prop_assert_eq!(&unpack_block(b"key", Codec::Zstd, packer.pack_block(&row, BLOCK).1, row.len()).unwrap(), &row);
        }
    }

    #[test]
    fn no_flipped_bit_and_no_truncation_yields_another_row() {
        let lines = (0..16).map(|n| format!("and then there were {n} of them at the station\n"));
        let row = row(lines.collect::<String>().into_bytes());
        for codec in [Codec::Zstd, Codec::Quick] {
            let mut packer = Packer::new(&LINES);
            let mut pack = |_| {
                Some(packer.pack_block(&row, Block { codec, ..BLOCK }))
                    .filter(|(used, _)| *used == codec)
                    .map(|(_, packed)| packed.to_vec())
            };
            let packed = (0..9).find_map(&mut pack).unwrap();
            let unpack = |packed: &[u8]| unpack_block(b"key", codec, packed, row.len());
            assert_eq!(unpack(&packed).unwrap(), row);
            for bit in 0..packed.len() * 8 {
                let mut flipped = packed.clone();
                flipped[bit / 8] ^= 1 << (bit % 8);
                match unpack(&flipped) {
                    // Both codecs have a few unused bits.
                    Ok(unpacked) => assert_eq!(unpacked, row, "{codec:?}, bit {bit}"),
                    Err(error) => assert!(matches!(error, Error::Corrupt(_)), "{codec:?}, bit {bit}: {error}"),
                }
            }
            assert!((0..packed.len()).all(|len| matches!(unpack(&packed[..len]), Err(Error::Corrupt(_)))));
        }
    }

    #[test]
    fn decompression_stops_at_the_stated_length_and_at_the_limit() {
        let row = row(vec![0; ROW_LEN_MAX]);
        let packed = Packer::new(&LINES).pack_block(&row, BLOCK).1.to_vec();
        for len in [1_000, row.len(), usize::MAX] {
            assert!(matches!(unpack_block(b"key", Codec::Zstd, &packed, len), Err(Error::Corrupt(_))));
        }
    }

    #[test]
    fn the_bytes_of_a_packed_bucket_never_change() {
        let entry = |fingerprint: u32, cseq: u64| [&fingerprint.to_be_bytes()[..], &cseq.to_be_bytes()].concat();
        let row = [vec![1], entry(0xaabb_ccdd, 300), entry(0x1122_3344, 305), vec![9; CHECKSUM_LEN]].concat();
        assert_eq!(hex(Packer::new(&LINES).pack_bucket(&row)), "01aabbccddac02112233440509090909");
    }
}

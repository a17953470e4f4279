//! The codec for the blocks of a busy checkpoint: about the size that zstd achieves on prose, in a fraction of its time.
//!
//! Bodies go through a [`Code`] that is shared by many blocks. The other fields of an entry are stored as their difference from the most
//! similar entry before it.
//!
//! block: code | all bodies, encoded | number of entries | entries | the rest of the row
//! entry: how many entries back its reference is, or 0 | bytes of fields before the body | after it | bytes of the body | words
//! word:  a bit for each of 8 bytes of fields that differs from the reference (1) | those bytes, XORed with the reference's

use std::cell::RefCell;
use std::ops::Range;

use super::huffman::{Code, Decoder};
use super::varint;
use crate::schema::Entry;

/// The first blocks of a transaction only teach the code, and are left to zstd. So a quiet cell, which has CPU to spare, uses only zstd.
const FIRST_SAMPLES: u32 = if cfg!(test) { 2 } else { 16 };

/// After those, one block in this many is sampled. Not a power of two, to avoid a pattern in the kinds of blocks.
const SAMPLE_PERIOD: u32 = 15;

/// Blocks between two codes. Making one takes as long as encoding five blocks.
const CODE_PERIOD: u32 = 256;

/// Bytes of a block's text that are counted at most, so that one long body neither takes long nor decides the code.
const SAMPLE_LEN_MAX: usize = 4 << 10;

const WORD_LEN: usize = size_of::<u64>();

thread_local! {
    /// Adjacent blocks mostly have the same code, whose table takes half as long to build as a block takes to decode.
    static DECODER: RefCell<Decoder> = RefCell::default();
}

/// The code, and buffers that all blocks of a transaction share.
pub(super) struct Encoder {
    blocks: u32,
    counts: [u32; 256],
    code: Option<Code>,
    text: Vec<u8>,
    streams: Vec<u8>,
    fields: Fields,
    entries: Vec<u8>,
}

/// What entries have besides their bodies, each padded with zeros to whole words.
#[derive(Default)]
struct Fields {
    bytes: Vec<u8>,
    entries: Vec<Range<usize>>,
}

impl Default for Encoder {
    fn default() -> Self {
        let (text, streams, fields, entries) = Default::default();
        Self { blocks: 0, counts: [0; 256], code: None, text, streams, fields, entries }
    }
}

impl Encoder {
    /// Appends the encoded row. False, with nothing appended, while there is no code yet.
    pub(super) fn encode(&mut self, row: &[u8], entries: impl Iterator<Item = Entry>, out: &mut Vec<u8>) -> bool {
        let end = self.split(row, entries);
        self.learn();
        let Some(code) = &self.code else { return false };
        code.write(out);
        code.encode(&mut self.text, &mut self.streams, out);
        varint::push(self.fields.entries.len() as u64, out);
        out.extend_from_slice(&self.entries);
        out.extend_from_slice(&row[end..]);
        true
    }

    /// Collects the bodies, and encodes the fields. Returns where the last entry ends.
    fn split(&mut self, row: &[u8], entries: impl Iterator<Item = Entry>) -> usize {
        self.text.clear();
        self.entries.clear();
        self.fields.bytes.clear();
        self.fields.entries.clear();
        let mut start = 0;
        for Entry { text, end } in entries {
            let (before, after) = (&row[start..text.start], &row[text.end..end]);
            self.fields.push(before, after);
            let back = self.fields.most_similar();
            for number in [back, before.len(), after.len(), text.len()] {
                varint::push(number as u64, &mut self.entries);
            }
            self.fields.write_last(back, &mut self.entries);
            self.text.extend_from_slice(&row[text]);
            start = end;
        }
        start
    }

    fn learn(&mut self) {
        if self.blocks < FIRST_SAMPLES || self.blocks.is_multiple_of(SAMPLE_PERIOD) {
            self.text.iter().take(SAMPLE_LEN_MAX).for_each(|byte| self.counts[usize::from(*byte)] += 1);
        }
        if self.blocks % CODE_PERIOD == FIRST_SAMPLES {
            self.code = Some(Code::for_counts(&self.counts));
            self.counts = self.counts.map(|count| count / 2);
        }
        self.blocks = self.blocks.wrapping_add(1);
    }
}

/// Appends to `row` until it has at most `len` bytes. `None` if `packed` is malformed.
pub(super) fn decode(mut packed: &[u8], len: usize, row: &mut Vec<u8>) -> Option<()> {
    let text = DECODER.with_borrow_mut(|decoder| decoder.decode(&mut packed, len))?;
    let (mut text, count_max) = (text.as_slice(), packed.len());
    let count = varint::take_len(&mut packed, count_max)?;
    let bytes = Vec::with_capacity(len - text.len() + count * WORD_LEN);
    let mut fields = Fields { bytes, entries: Vec::with_capacity(count) };
    for earlier in 0..count {
        let back = varint::take_len(&mut packed, earlier)?;
        let mut left = len - row.len();
        let mut take_len = || varint::take_len(&mut packed, left).inspect(|len| left -= len);
        let (before, after, text_len) = (take_len()?, take_len()?, take_len()?);
        let read = fields.read(back, before + after, &mut packed)?;
        row.extend_from_slice(&read[..before]);
        row.extend_from_slice(text.split_off(..text_len)?);
        row.extend_from_slice(&read[before..]);
    }
    row.extend_from_slice(packed);
    Some(())
}

impl Fields {
    fn push(&mut self, before: &[u8], after: &[u8]) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(before);
        self.bytes.extend_from_slice(after);
        self.bytes.resize(self.bytes.len().next_multiple_of(WORD_LEN), 0);
        self.entries.push(start..self.bytes.len());
    }

    /// The words of the entry that is `back` before the last one.
    fn words(&self, back: usize) -> &[[u8; WORD_LEN]] {
        self.bytes[self.entries[self.entries.len() - 1 - back].clone()].as_chunks().0
    }

    /// How far back the entry is that has the most words in common with the last one; the nearest among equals. 0 if there is none.
    fn most_similar(&self) -> usize {
        let (last, mut best) = (self.words(0), (0, 0));
        for back in 1..self.entries.len() {
            let equal = last.iter().zip(self.words(back)).filter(|(own, other)| own == other).count();
            if back == 1 || equal > best.1 {
                best = (back, equal);
            }
        }
        best.0
    }

    fn write_last(&self, back: usize, out: &mut Vec<u8>) {
        let reference = if back == 0 { &[] } else { self.words(back) };
        for (index, word) in self.words(0).iter().enumerate() {
            let difference = u64::from_le_bytes(*word) ^ reference.get(index).copied().map_or(0, u64::from_le_bytes);
            if difference == 0 {
                out.push(0);
                continue;
            }
            // Without a branch for each byte, which random IDs would make unpredictable.
            let (mut encoded, mut mask, mut len) = ([0; 16], 0, 1);
            for (bit, byte) in difference.to_le_bytes().into_iter().enumerate() {
                encoded[len] = byte;
                mask |= u8::from(byte != 0) << bit;
                len += usize::from(byte != 0);
            }
            encoded[0] = mask;
            let end = out.len() + len;
            out.extend_from_slice(&encoded);
            out.truncate(end);
        }
    }

    /// Takes the `len` bytes of the next entry off `packed`.
    fn read(&mut self, back: usize, len: usize, packed: &mut &[u8]) -> Option<&[u8]> {
        let start = self.bytes.len();
        let end = start + len.next_multiple_of(WORD_LEN);
        if back > 0 {
            let reference = &self.entries[self.entries.len() - back];
            self.bytes.extend_from_within(reference.start..reference.end.min(reference.start + end - start));
        }
        self.bytes.resize(end, 0);
        self.entries.push(start..end);
        for word in self.bytes[start..].as_chunks_mut::<WORD_LEN>().0 {
            let mut mask = *packed.split_off_first()?;
            let mut difference = 0;
            for byte in packed.split_off(..mask.count_ones() as usize)? {
                difference |= u64::from(*byte) << (8 * mask.trailing_zeros());
                mask &= mask - 1;
            }
            *word = (u64::from_le_bytes(*word) ^ difference).to_le_bytes();
        }
        Some(&self.bytes[start..start + len])
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::key::hex;

    /// With a code that is made for this row.
    fn encoded(row: &[u8], entries: &[Entry]) -> Vec<u8> {
        let (mut encoder, mut out) = (Encoder::default(), Vec::new());
        while !encoder.encode(row, entries.iter().cloned(), &mut out) {}
        out
    }

    fn decoded(packed: &[u8], len: usize) -> Option<Vec<u8>> {
        let mut row = Vec::new();
        decode(packed, len, &mut row).map(|()| row)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(128))]

        #[test]
        fn any_row_comes_back_wherever_it_is_cut(
            row in proptest::collection::vec(0..4_u8, 60..400),
            mut cuts in proptest::collection::vec(any::<prop::sample::Index>(), 0..30),
        ) {
            cuts.sort_by_key(|cut| cut.index(row.len() + 1));
            let cuts: Vec<_> = cuts.iter().map(|cut| cut.index(row.len() + 1)).collect();
            let entries: Vec<_> = cuts.as_chunks().0.iter().map(|&[from, to, end]| Entry { text: from..to, end }).collect();
            prop_assert_eq!(decoded(&encoded(&row, &entries), row.len()), Some(row));
        }
    }

    #[test]
    fn the_bytes_of_an_encoded_block_never_change() {
        let row = b"id=0001:abba;id=0002:baa;end";
        let packed = encoded(row, &[Entry { text: 8..12, end: 13 }, Entry { text: 21..24, end: 25 }]);
        assert_eq!(
            hex(&packed),
            "6002b12b070105070752310620c400c4188310620c40c4188310620c400200080104ff69643d303030313a013b01080103400300656e64"
        );
        assert_eq!(decoded(&packed, row.len()).unwrap(), row);
        assert_eq!(decoded(&packed, 20), None, "the length bounds what is decoded");
    }
}

//! A prefix code over bytes that many blocks share.
//!
//! zstd spends most of its time on a block of 2 KiB in searching for matches and building tables, and gains no more on text than this
//! code does. It cannot reuse a table without storing users' text in a dictionary.
//!
//! code: first byte that has a length (1) | number of length pairs (1) | lengths, 4 bits each; all other bytes have [`BITS_MAX`]
//! text: its length | the length of each of four streams | the streams, each a quarter of the padded text, most significant bit first

use std::collections::BinaryHeap;

use super::varint;

/// The longest code word. Every byte has one, so any text can be encoded.
const BITS_MAX: u32 = 11;
const SLOTS: usize = 1 << BITS_MAX;

/// Code words that fit a `u64` beside the 7 bits that may precede them.
const GROUP_LEN: usize = 5;

/// A decoder waits for each word before it can find the next, so it works on several streams at once.
const STREAMS: usize = 4;

/// The length of each byte's code word. Words are assigned by ascending length, and then by ascending byte.
pub(super) struct Code {
    lengths: [u8; 256],
    words: [u16; 256],
}

impl Code {
    /// Begins with the longest words, and keeps shortening the one that saves the most bits for the code space that it then takes.
    pub(super) fn for_counts(counts: &[u32; 256]) -> Self {
        let (mut lengths, mut free) = ([BITS_MAX as u8; 256], SLOTS - 256);
        let worth = |byte: u8, length: u8| (u64::from(counts[usize::from(byte)]) << length, byte);
        let mut candidates: BinaryHeap<_> = (0..=u8::MAX).map(|byte| worth(byte, BITS_MAX as u8)).collect();
        while let Some((1.., byte)) = candidates.pop() {
            let length = &mut lengths[usize::from(byte)];
            if let Some(left) = free.checked_sub(slots(*length)) {
                (free, *length) = (left, *length - 1);
                candidates.push(worth(byte, *length));
            }
        }
        Self::with_lengths(lengths).expect("the words fit the code space")
    }

    /// `None` if no prefix code has these lengths.
    fn with_lengths(lengths: [u8; 256]) -> Option<Self> {
        let mut next_slot = [0; BITS_MAX as usize + 2];
        for length in lengths {
            *next_slot.get_mut(usize::from(length) + 1)? += slots(length);
        }
        for length in 1..next_slot.len() {
            next_slot[length] += next_slot[length - 1];
        }
        if next_slot[BITS_MAX as usize + 1] > SLOTS {
            return None;
        }
        let words = lengths.map(|length| {
            let slot = &mut next_slot[usize::from(length)];
            let word = *slot >> (BITS_MAX - u32::from(length));
            *slot += slots(length);
            word as u16
        });
        Some(Self { lengths, words })
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) {
        let pairs = self.lengths.as_chunks::<2>().0;
        let is_short = |pair: &[u8; 2]| *pair != [BITS_MAX as u8; 2];
        let first = pairs.iter().position(is_short).unwrap_or(0);
        let end = pairs.iter().rposition(is_short).map_or(0, |last| last + 1);
        out.extend([first as u8 * 2, (end - first) as u8]);
        out.extend(pairs[first..end].iter().map(|[high, low]| high << 4 | low));
    }

    fn read(bytes: &mut &[u8]) -> Option<Self> {
        let (first, count) = (usize::from(*bytes.split_off_first()?), usize::from(*bytes.split_off_first()?));
        let mut lengths = [BITS_MAX as u8; 256];
        let pairs = lengths.get_mut(first..first + 2 * count)?.as_chunks_mut::<2>().0;
        for (pair, both) in pairs.iter_mut().zip(bytes.split_off(..count)?) {
            *pair = [both >> 4, both & 0xf];
        }
        Self::with_lengths(lengths)
    }

    /// Appends the encoded `text`, which it pads. `streams` is a buffer.
    pub(super) fn encode(&self, text: &mut Vec<u8>, streams: &mut Vec<u8>, out: &mut Vec<u8>) {
        varint::push(text.len() as u64, out);
        text.resize(padded_len(text.len()), b' ');
        let len_max = text.len() * BITS_MAX as usize / 8 + STREAMS + size_of::<u64>();
        streams.resize(len_max.max(streams.len()), 0);
        let (stream_len, mut end) = (text.len() / STREAMS, 0);
        for stream in 0..STREAMS {
            let len = self.encode_stream(&text[stream * stream_len..][..stream_len], &mut streams[end..]);
            varint::push(len as u64, out);
            end += len;
        }
        out.extend_from_slice(&streams[..end]);
    }

    /// Returns the bytes that it took of `out`.
    fn encode_stream(&self, text: &[u8], out: &mut [u8]) -> usize {
        let (mut bits, mut pending, mut at) = (0_u64, 0, 0);
        for group in text.as_chunks::<GROUP_LEN>().0 {
            for byte in group {
                let length = u32::from(self.lengths[usize::from(*byte)]);
                bits = bits << length | u64::from(self.words[usize::from(*byte)]);
                pending += length;
            }
            out[at..at + 8].copy_from_slice(&(bits << (u64::BITS - pending)).to_be_bytes());
            (at, pending) = (at + pending as usize / 8, pending % 8);
        }
        at + usize::from(pending > 0)
    }
}

/// Keeps the table of the code that it met last.
pub(super) struct Decoder {
    /// As [`Code::write`] wrote it. Empty at first.
    code: Vec<u8>,
    /// The length of a word and its byte, for each value of the next [`BITS_MAX`] bits. Unused values have the length zero.
    table: Box<[[u8; 2]; SLOTS]>,
}

impl Default for Decoder {
    fn default() -> Self {
        Self { code: Vec::new(), table: Box::new([[0; 2]; SLOTS]) }
    }
}

impl Decoder {
    /// Takes a code, and a text of at most `len_max` bytes, off `bytes`. Damaged streams yield another text, not an error.
    pub(super) fn decode(&mut self, bytes: &mut &[u8], len_max: usize) -> Option<Vec<u8>> {
        self.take_code(bytes)?;
        let len = varint::take_len(bytes, len_max)?;
        let (mut positions, mut end) = ([0; STREAMS], 0);
        for position in &mut positions {
            *position = end * 8;
            end += varint::take_len(bytes, bytes.len())?;
        }
        let (streams, table) = (*bytes, &*self.table);
        bytes.split_off(..end)?;
        let mut text = vec![0; padded_len(len)];
        let mut groups = text.as_chunks_mut::<GROUP_LEN>().0;
        let per_stream = groups.len() / STREAMS;
        let mut quarters = [(); STREAMS].map(|()| groups.split_off_mut(..per_stream).expect("the text is padded"));
        for group in 0..per_stream {
            // The lowest bit is never part of a word. How far it has moved is how many bits the group had.
            let mut bits = [1; STREAMS];
            for (bits, position) in bits.iter_mut().zip(&positions) {
                *bits |= window(streams, *position);
            }
            for index in 0..GROUP_LEN {
                for (bits, quarter) in bits.iter_mut().zip(&mut quarters) {
                    let [length, byte] = table[(*bits >> (u64::BITS - BITS_MAX)) as usize];
                    (quarter[group][index], *bits) = (byte, *bits << length);
                }
            }
            for (position, bits) in positions.iter_mut().zip(&bits) {
                *position += bits.trailing_zeros() as usize;
            }
        }
        text.truncate(len);
        Some(text)
    }

    fn take_code(&mut self, bytes: &mut &[u8]) -> Option<()> {
        if let Some(rest) = bytes.strip_prefix(self.code.as_slice()).filter(|_| !self.code.is_empty()) {
            *bytes = rest;
            return Some(());
        }
        let all = *bytes;
        let code = Code::read(bytes)?;
        all[..all.len() - bytes.len()].clone_into(&mut self.code);
        self.table.fill([0; 2]);
        for (byte, (length, word)) in (0..=u8::MAX).zip(code.lengths.into_iter().zip(code.words)) {
            self.table[usize::from(word) * slots(length)..][..slots(length)].fill([length, byte]);
        }
        Some(())
    }
}

/// The part of the code space that a word of this length takes.
fn slots(length: u8) -> usize {
    SLOTS >> length
}

fn padded_len(len: usize) -> usize {
    len.next_multiple_of(GROUP_LEN * STREAMS)
}

/// At least 57 bits from this bit position on, in the high end. Zeros follow the end.
fn window(bytes: &[u8], position: usize) -> u64 {
    let word = bytes.get(position / 8..position / 8 + 8).and_then(<[u8]>::first_chunk).copied();
    u64::from_be_bytes(word.unwrap_or_else(|| last_word(bytes, position / 8))) << (position % 8)
}

#[cold]
fn last_word(bytes: &[u8], start: usize) -> [u8; 8] {
    std::array::from_fn(|index| bytes.get(start + index).copied().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn code_for(sample: &[u8]) -> Code {
        let mut counts = [0; 256];
        sample.iter().for_each(|byte| counts[usize::from(*byte)] += 1);
        Code::for_counts(&counts)
    }

    fn encoded(code: &Code, text: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        code.write(&mut out);
        code.encode(&mut text.to_vec(), &mut Vec::new(), &mut out);
        out
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn any_text_comes_back_whatever_the_code_was_made_for(
            sample in prop_oneof![any::<Vec<u8>>(), "[ab]{0,9}[a-z]{0,99}".prop_map(String::into_bytes)],
            text in any::<Vec<u8>>(),
        ) {
            let mut decoder = Decoder::default();
            for (text, sample) in [(&text, &sample), (&sample, &sample), (&sample, &text)] {
                let bytes = encoded(&code_for(sample), text);
                let mut rest = bytes.as_slice();
                let decoded = decoder.decode(&mut rest, text.len());
                prop_assert_eq!((decoded.as_ref(), rest), (Some(text), &[][..]));
            }
        }
    }

    #[test]
    fn text_in_any_script_takes_little_more_than_its_entropy() {
        for text in [
            "the train leaves at nine, so we should meet at the station. ",
            "поезд уходит в девять, встретимся у вокзала. ",
        ] {
            let text = text.repeat(100).into_bytes();
            let share = |byte| text.iter().filter(|other| *other == byte).count() as f64 / text.len() as f64;
            let entropy_len: f64 = text[..text.len() / 100].iter().map(|byte| -share(byte).log2() * 100.0 / 8.0).sum();
            let len = encoded(&code_for(&text), &text).len() as f64;
            assert!(len < entropy_len * 1.12, "{len} bytes for an entropy of {entropy_len}");
        }
    }

    #[test]
    fn lengths_that_are_no_prefix_code_are_refused() {
        for code in [&[0, 1, 0x11][..], &[0, 1, 0x0b], &[0, 1, 0xcb], &[255, 1, 0xbb], &[0, 2, 0xbb]] {
            assert!(Code::read(&mut &*code).is_none(), "{code:?}");
        }
    }
}

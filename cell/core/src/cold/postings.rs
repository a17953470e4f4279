//! The words of an extent, each with the frames that have it. A search scans this list, so it still finds parts of words.
//!
//! ```text
//! folding version (1 byte)  length of the words (4)  words, each followed by a line feed  for each word: its frames
//! ```
//!
//! Frames count modulo 64. A set is one byte below 64 for a single frame, or else 64 and a mask of eight bytes.

use std::collections::HashMap;

use bytes::Bytes;
use memchr::memmem;

use crate::messages::query::scan::fold::{self, FOLDING_VERSION};

/// A set of frames, modulo 64.
pub(crate) type Frames = u64;

const MASK_FOLLOWS: u8 = 64;

pub(crate) const fn frame_bit(index: usize) -> Frames {
    1 << (index % 64)
}

#[derive(Default)]
pub(crate) struct Builder(HashMap<Box<str>, Frames, foldhash::fast::RandomState>);

impl Builder {
    pub(crate) fn add(&mut self, frame: usize, body: &[u8]) {
        for word in words(&fold::searchable(body)) {
            match self.0.get_mut(word) {
                Some(frames) => *frames |= frame_bit(frame),
                None => drop(self.0.insert(word.into(), frame_bit(frame))),
            }
        }
    }

    pub(crate) fn finish(self) -> Vec<u8> {
        let mut words: Vec<_> = self.0.into_iter().collect();
        words.sort_unstable();
        let len: usize = words.iter().map(|(word, _)| word.len() + 1).sum();
        let mut bytes = vec![FOLDING_VERSION];
        bytes.extend(u32::try_from(len).expect("an extent has a few mebibytes").to_le_bytes());
        words.iter().for_each(|(word, _)| bytes.extend(word.bytes().chain(*b"\n")));
        for (_, frames) in words {
            if frames.is_power_of_two() {
                bytes.push(frames.trailing_zeros() as u8);
            } else {
                bytes.extend([MASK_FOLLOWS].into_iter().chain(frames.to_le_bytes()));
            }
        }
        bytes
    }
}

#[derive(Debug)]
pub(crate) struct Postings {
    version: u8,
    words: Bytes,
    frames: Vec<Frames>,
}

impl Postings {
    pub(crate) fn decode(bytes: &Bytes) -> Option<Self> {
        let ([version, len @ ..], rest) = bytes.split_first_chunk::<5>()?;
        let (words, mut rest) = rest.split_at_checked(u32::from_le_bytes(*len) as usize)?;
        let count = memchr::memchr_iter(b'\n', words).count();
        let mut frames = Vec::with_capacity(count);
        while let Some(first) = rest.split_off_first() {
            frames.push(match *first {
                MASK_FOLLOWS => u64::from_le_bytes(rest.split_off(..8)?.try_into().ok()?),
                frame => frame_bit(frame.into()),
            });
        }
        let is_whole = frames.len() == count && words.last().is_none_or(|last| *last == b'\n');
        is_whole.then(|| Self { version: *version, words: bytes.slice_ref(words), frames })
    }

    /// The frames that may have a message with all these folded terms.
    pub(crate) fn candidates<'a>(&self, terms: impl Iterator<Item = &'a str>) -> Frames {
        let parts = terms.flat_map(words).filter(|_| self.version == FOLDING_VERSION);
        parts.fold(Frames::MAX, |frames, part| if frames == 0 { 0 } else { frames & self.containing(part) })
    }

    fn containing(&self, part: &str) -> Frames {
        let (mut frames, mut word, mut counted) = (0, 0, 0);
        for at in memmem::find_iter(&self.words, part) {
            word += memchr::memchr_iter(b'\n', &self.words[counted..at]).count();
            (frames, counted) = (frames | self.frames[word], at);
        }
        frames
    }

    pub(super) fn memory(&self) -> usize {
        self.words.len() + 12 * self.frames.len()
    }
}

/// Splits a folded text so that each word of a substring is a substring of one of the text's words. Scripts without spaces yield
/// overlapping pairs of characters.
fn words(text: &str) -> impl Iterator<Item = &str> {
    let is_separator = |c: char| c.is_ascii() && !c.is_ascii_alphanumeric();
    let (mut rest, mut is_in_pairs) = (text, false);
    std::iter::from_fn(move || {
        loop {
            rest = rest.trim_start_matches(is_separator);
            let mut chars = rest.chars();
            let first = chars.next()?;
            if !is_unspaced(first) {
                let end = rest.find(|c| is_separator(c) || is_unspaced(c)).unwrap_or(rest.len());
                let word;
                (word, rest) = rest.split_at(end);
                return Some(word);
            }
            let second = chars.next().filter(|c| is_unspaced(*c));
            let word = &rest[..first.len_utf8() + second.map_or(0, char::len_utf8)];
            let is_covered = is_in_pairs && second.is_none();
            (rest, is_in_pairs) = (&rest[first.len_utf8()..], second.is_some());
            if !is_covered {
                return Some(word);
            }
        }
    })
}

/// Thai, Lao, Tibetan, Myanmar, Khmer, and the Chinese and Japanese scripts.
const fn is_unspaced(c: char) -> bool {
    matches!(c, '\u{e00}'..='\u{109f}' | '\u{1780}'..='\u{17ff}' | '\u{2e80}'..='\u{a4cf}' | '\u{20000}'..='\u{3ffff}')
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn postings(frames: &[&str]) -> Postings {
        let mut builder = Builder::default();
        for (frame, text) in frames.iter().enumerate() {
            builder.add(frame, serde_json::to_string(text).unwrap().as_bytes());
        }
        Postings::decode(&builder.finish().into()).unwrap()
    }

    #[test]
    fn only_frames_with_every_word_of_the_terms_are_candidates() {
        let postings = postings(&["the red fox", "a red-haired dog", "東京都に行く", "京都"]);
        let frames = |terms: &[&str]| postings.candidates(terms.iter().copied());

        assert_eq!([frames(&["red"]), frames(&["ed", "do"]), frames(&["red fox"]), frames(&["cat"])], [3, 2, 1, 0]);
        assert_eq!([frames(&["京都"]), frames(&["東京都"]), frames(&["く"]), frames(&["?"])], [12, 4, 4, u64::MAX]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn every_substring_of_a_text_finds_its_frame(text in "[ab é,東京く😀]{1,12}", from in 0..12_usize, len in 1..6_usize) {
            let term: String = fold::fold(&text).chars().skip(from).take(len).collect();

            prop_assert!(postings(&["", &text]).candidates([term.as_str()].into_iter()) & 2 != 0);
        }
    }
}

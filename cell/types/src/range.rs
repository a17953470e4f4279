//! Half-open ranges of placement keys.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::{Error, PlacementKey};

/// One past the last placement key.
const KEY_SPACE_END: u128 = 1 << 64;

/// `[start, end)` of placement keys, never empty. Text form of an end: hexadecimal, the last one `10000000000000000`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "Ends")]
pub struct KeyRange {
    start: u64,
    end: u128,
}

/// The deserialized fields of a [`KeyRange`], before validation.
#[derive(Deserialize)]
struct Ends {
    start: u64,
    end: u128,
}

impl TryFrom<Ends> for KeyRange {
    type Error = Error;

    fn try_from(Ends { start, end }: Ends) -> Result<Self, Error> {
        Self::new(PlacementKey::new(start), end)
    }
}

impl KeyRange {
    /// The whole key space.
    pub const ALL: Self = Self { start: 0, end: KEY_SPACE_END };

    pub fn new(start: PlacementKey, end: u128) -> Result<Self, Error> {
        if u128::from(start.get()) < end && end <= KEY_SPACE_END {
            Ok(Self { start: start.get(), end })
        } else {
            Err(Error::Malformed { what: "range", why: "its start must be below its end, and its end at most 2^64" })
        }
    }

    /// The keys whose [`PlacementKey::slice`] is this one.
    pub fn of_slice(slice: u16) -> Self {
        let start = u64::from(slice) << PlacementKey::SLICE_BITS;
        Self { start, end: u128::from(start) + (1 << PlacementKey::SLICE_BITS) }
    }

    pub const fn start(self) -> PlacementKey {
        PlacementKey::new(self.start)
    }

    /// Exclusive.
    pub const fn end(self) -> u128 {
        self.end
    }

    /// The last key inside.
    pub fn last(self) -> PlacementKey {
        PlacementKey::new(u64::try_from(self.end - 1).expect("a range ends at most at 2^64"))
    }

    /// How many keys there are in it.
    pub fn len(self) -> u128 {
        self.end - u128::from(self.start)
    }

    /// Always false, because a range has at least one key.
    pub const fn is_empty(self) -> bool {
        false
    }

    pub fn contains(self, key: PlacementKey) -> bool {
        self.start <= key.get() && u128::from(key.get()) < self.end
    }

    /// The keys that are in both.
    pub fn intersection(self, other: Self) -> Option<Self> {
        let (start, end) = (self.start.max(other.start), self.end.min(other.end));
        (u128::from(start) < end).then_some(Self { start, end })
    }

    pub fn overlaps(self, other: Self) -> bool {
        self.intersection(other).is_some()
    }

    /// Whether it has every key of the other one.
    pub fn covers(self, other: Self) -> bool {
        self.intersection(other) == Some(other)
    }

    /// Splits the range so that the second half starts at `at`. `None` if either half would be empty.
    pub fn split(self, at: PlacementKey) -> Option<(Self, Self)> {
        let is_inside = self.start < at.get() && self.contains(at);
        is_inside.then_some((Self { end: at.get().into(), ..self }, Self { start: at.get(), ..self }))
    }

    /// The parts of this range before and after the other one.
    pub fn without(self, other: Self) -> impl Iterator<Item = Self> {
        let before = Self::new(self.start(), self.end.min(other.start.into()));
        let after =
            u64::try_from(other.end).ok().map(|end| Self::new(PlacementKey::new(end.max(self.start)), self.end));
        std::iter::once(before).chain(after).flatten()
    }

    /// The union of both ranges, if `next` starts where this one ends.
    pub fn join(self, next: Self) -> Option<Self> {
        (self.end == u128::from(next.start)).then_some(Self { end: next.end, ..self })
    }
}

impl FromStr for KeyRange {
    type Err = Error;

    /// Reads what `Display` writes: `START-END`, both hexadecimal, the end exclusive.
    fn from_str(text: &str) -> Result<Self, Error> {
        let malformed = Error::Malformed {
            what: "range",
            why: "expected START-END in hexadecimal, the end exclusive and at most 10000000000000000",
        };
        let Some((start, end)) = text.split_once('-') else { return Err(malformed) };
        let is_number = !end.is_empty() && end.bytes().all(|b| b.is_ascii_hexdigit());
        match (start.parse(), u128::from_str_radix(end, 16)) {
            (Ok(start), Ok(end)) if is_number => Self::new(start, end),
            _ => Err(malformed),
        }
    }
}

impl fmt::Display for KeyRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}-{:016x}", self.start, self.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_whole_key_space_holds_its_first_and_last_key() {
        assert!(KeyRange::ALL.contains(PlacementKey::new(0)) && KeyRange::ALL.contains(PlacementKey::new(u64::MAX)));
        assert_eq!(KeyRange::ALL.to_string(), "0000000000000000-10000000000000000");
    }

    #[test]
    fn the_end_is_exclusive_and_an_empty_range_is_refused() {
        let range = KeyRange::new(PlacementKey::new(5), 7).unwrap();
        assert!(range.contains(PlacementKey::new(6)) && !range.contains(PlacementKey::new(7)));
        assert!(KeyRange::new(PlacementKey::new(7), 7).is_err());
        assert!(KeyRange::new(PlacementKey::new(0), (1 << 64) + 1).is_err());
    }

    #[test]
    fn deserialization_refuses_invalid_ranges() {
        let read = |ends: (u64, u128)| postcard::from_bytes(&postcard::to_vec(&ends).unwrap()).ok();
        assert_eq!(read((0, KEY_SPACE_END)), Some(KeyRange::ALL));
        assert_eq!([(0, 0), (7, 5), (0, KEY_SPACE_END + 1)].map(read), [None; 3]);
    }

    fn range(text: &str) -> KeyRange {
        text.parse().unwrap()
    }

    #[test]
    fn subtracting_a_range_leaves_the_parts_before_and_after_it() {
        let left = |other| range("40-80").without(range(other)).collect::<Vec<_>>();
        assert_eq!(left("50-60"), [range("40-50"), range("60-80")]);
        assert_eq!([left("0-10"), left("90-10000000000000000")], [[range("40-80")]; 2]);
        assert_eq!([left("0-50"), left("50-80")], [[range("50-80")], [range("40-50")]]);
        assert_eq!(left("40-80"), []);
    }

    #[test]
    fn a_range_reads_as_it_is_written() {
        for text in ["0000000000000000-10000000000000000", "00000000000000a0-00000000000000b0"] {
            assert_eq!(range(text).to_string(), text);
        }
        for text in ["", "-", "1", "5-5", "6-5", "0-10000000000000001", "0-+5", "x-5"] {
            assert!(text.parse::<KeyRange>().is_err(), "{text}");
        }
    }

    #[test]
    fn halves_meet_at_their_key_and_join_to_the_whole() {
        let whole = range("10-20");
        let (first, second) = whole.split(PlacementKey::new(0x18)).unwrap();
        assert_eq!((first, second), (range("10-18"), range("18-20")));
        assert_eq!(first.join(second), Some(whole));
        assert_eq!(second.join(first), None);
        assert_eq!(whole.split(PlacementKey::new(0x10)), None, "nothing would be left of the first");
        assert_eq!(whole.split(PlacementKey::new(0x20)), None);
        assert!(!first.overlaps(second));
        assert_eq!(range("0-14").intersection(whole), Some(range("10-14")));
        assert!(whole.covers(whole) && whole.covers(first) && !first.covers(whole) && !whole.covers(range("0-14")));
    }
}

//! The sizes of the state file's rows, by slice of the key space. They are counted as rows are written, and stored in
//! the same commit, so every replica knows the sizes of its ranges at startup without reading them (ADR 0030).

use std::collections::BTreeMap;

use cell_types::KeyRange;
use serde::{Deserialize, Serialize};

use super::Entity;
use crate::postcard_row;

/// The first two bytes of a placement key. With 10,000 ranges each has six.
type Slice = u16;

pub(crate) type Slices = std::ops::RangeInclusive<Slice>;

pub(crate) fn slice_of(key: &[u8]) -> Slice {
    key.first_chunk().map_or(0, |bytes| Slice::from_be_bytes(*bytes))
}

/// The stored sizes of the non-empty slices that share their first byte, which is the row's key. A row for each slice
/// would nearly double the rows of a checkpoint.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SizesRow(pub BTreeMap<Slice, u64>);

postcard_row!(SizesRow, "sizes");

/// What one transaction adds to slices or takes from them, by the key of their [`SizesRow`].
#[derive(Default)]
pub(crate) struct Growth(BTreeMap<u8, Box<[i64; 256]>>);

impl Growth {
    /// Records that the value under `key` changed from `before` to `now` bytes. `None` means that there is no such row.
    pub(crate) fn note(&mut self, key: &[u8], before: Option<usize>, now: Option<usize>) {
        let Some(entity) = Entity::of_key(key).filter(|entity| !entity.is_cluster()) else { return };
        let bytes = |value: Option<usize>| value.map_or(0, |len| (key.len() + len) as i64);
        let [row, index] = entity.placement().slice().to_be_bytes();
        self.0.entry(row).or_insert_with(|| Box::new([0; 256]))[usize::from(index)] += bytes(now) - bytes(before);
    }

    /// The growth of all slices together.
    pub(crate) fn total(&self) -> i64 {
        self.0.values().flat_map(|slices| slices.iter()).sum()
    }

    /// Keys of the rows that change.
    pub(crate) fn keys(&self) -> impl Iterator<Item = u8> {
        self.0.keys().copied()
    }

    /// The row under one of [`Self::keys`], as it is after the transaction.
    pub(crate) fn grown(&self, key: u8, SizesRow(mut slices): SizesRow) -> SizesRow {
        for (index, growth) in (0..=u8::MAX).zip(*self.0[&key]).filter(|(_, growth)| *growth != 0) {
            let bytes = slices.entry(Slice::from_be_bytes([key, index])).or_default();
            *bytes = bytes.saturating_add_signed(growth);
        }
        slices.retain(|_, bytes| *bytes > 0);
        SizesRow(slices)
    }
}

/// Bytes of keys and values in each slice that has any, in key order.
pub(crate) struct Sizes {
    slices: Vec<(Slice, u64)>,
    total: u64,
}

impl FromIterator<SizesRow> for Sizes {
    fn from_iter<I: IntoIterator<Item = SizesRow>>(rows: I) -> Self {
        let slices: Vec<_> = rows.into_iter().flat_map(|row| row.0).collect();
        Self { total: slices.iter().map(|(_, bytes)| bytes).sum(), slices }
    }
}

impl Sizes {
    pub(crate) fn total(&self) -> u64 {
        self.total
    }

    /// The first of this many parts of some slices. Each has about as many slices that are not empty.
    pub(crate) fn first_part(&self, of: &Slices, parts: usize) -> Slices {
        let from = &self.slices[self.slices.partition_point(|(slice, _)| slice < of.start())..];
        let within = &from[..from.partition_point(|(slice, _)| slice <= of.end())];
        *of.start()..=within.get(within.len().div_ceil(parts)).map_or(*of.end(), |(next, _)| next - 1)
    }

    /// The bytes in a range that the cell owns. If it owns several ranges in one slice, they share the slice's bytes in
    /// proportion to their keys.
    pub(crate) fn of(&self, range: KeyRange, owned: impl Iterator<Item = KeyRange> + Clone) -> u64 {
        let (first, last) = (range.start().slice(), range.last().slice());
        let begin = self.slices.partition_point(|(slice, _)| *slice < first);
        let share = |&(slice, bytes): &(Slice, u64)| {
            if first < slice && slice < last {
                return bytes;
            }
            let keys_in = |range: KeyRange| range.intersection(KeyRange::of_slice(slice)).map_or(0, KeyRange::len);
            let all = owned.clone().map(keys_in).sum::<u128>().max(keys_in(range));
            (u128::from(bytes) * keys_in(range) / all) as u64
        };
        self.slices[begin..].iter().take_while(|(slice, _)| *slice <= last).map(share).sum()
    }
}

#[cfg(test)]
mod tests {
    use cell_types::PlacementKey;

    use super::*;

    #[test]
    fn a_slice_belongs_to_the_ranges_that_the_cell_has_in_it() {
        let sizes =
            Sizes::from_iter([SizesRow([(0x0fff, 1), (0x1000, 800), (0x1001, 50), (0x1002, 7), (0xffff, 2)].into())]);
        let range = |start: u64, end: u128| KeyRange::new(PlacementKey::new(start << 44), end << 44).unwrap();
        let (tiny, next) = (range(0x1_0004, 0x1_0005), range(0x1_000d, 0x1_0020));
        let of = |range, owned: &[KeyRange]| sizes.of(range, owned.iter().copied());
        assert_eq!(of(tiny, &[tiny]), 800, "the other keys of the slice have their rows in other cells");
        assert_eq!((of(tiny, &[tiny, next]), of(next, &[tiny, next])), (200, 650));
        assert_eq!(of(KeyRange::ALL, &[KeyRange::ALL]), 860);
    }
}

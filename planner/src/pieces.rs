//! Chooses the range that has the weight to be moved, and the key at which to split a range that is too heavy.

use std::ops::RangeInclusive;

use cell_types::{KeyRange, PlacementKey};

use crate::weight::Weight;

/// A range may exceed the weight to be moved by this factor. Splits rest on estimates, and a second split for the last
/// tenth costs more than it gains.
pub(crate) const TOLERANCE: f64 = 1.15;

/// A range that is not moving, with its weight.
#[derive(Debug, Clone)]
pub(crate) struct Piece {
    pub(crate) range: KeyRange,
    pub(crate) weight: Weight,
    /// Half of the range's messages are for keys before this one.
    pub(crate) middle: Option<PlacementKey>,
}

/// More ranges than a cell ever needs to shed its load. Load within a slice that this many splits have not divided
/// belongs to one user.
const NARROW_PIECES_MAX: usize = 64;

/// Administrators may have created many ranges manually. A cell refuses to have more than 1,024.
pub(crate) const PIECES_MAX: usize = 1_000;

/// The range whose weight is nearest to `amount`, among those with an allowed weight.
pub(crate) fn nearest(pieces: &[Piece], amount: f64, allowed: RangeInclusive<f64>) -> Option<&Piece> {
    let off = |piece: &Piece| (piece.weight.total() - amount).abs();
    pieces.iter().filter(|piece| allowed.contains(&piece.weight.total())).min_by(|a, b| off(a).total_cmp(&off(b)))
}

/// The lightest range that is too heavy, can be split and satisfies `is_worth`, with the key at which to split it.
pub(crate) fn too_heavy(
    pieces: &[Piece],
    amount: f64,
    is_worth: impl Fn(&Piece) -> bool,
) -> Option<(&Piece, PlacementKey)> {
    let heavy = pieces.iter().filter(|piece| piece.weight.total() > amount * TOLERANCE && piece.range.len() > 1);
    let is_wide = |piece: &Piece| piece.range.start().slice() < piece.range.last().slice();
    let splittable = heavy.filter(|piece| pieces.len() < if is_wide(piece) { PIECES_MAX } else { NARROW_PIECES_MAX });
    let splits =
        splittable.filter(|piece| is_worth(piece)).filter_map(|piece| Some((piece, split_key(piece, amount)?)));
    splits.min_by(|(a, _), (b, _)| a.weight.total().total_cmp(&b.weight.total()))
}

/// The split key. A measured load may be uneven over the keys, and only its median is known. Keys and bytes are mostly
/// even, so `amount` can be split off directly. A single slice is not split for its bytes, which may all be at one key.
fn split_key(piece: &Piece, amount: f64) -> Option<PlacementKey> {
    let (range, start) = (piece.range, piece.range.start().get());
    if let Some(middle) = piece.middle.filter(|_| piece.weight.is_mostly_measured()) {
        // Each part has at least one key.
        return between_slices(range, middle).or(Some(middle.clamp(PlacementKey::new(start + 1), range.last())));
    }
    let keys = range.len() as f64 * (amount / piece.weight.total());
    let half_a_slice = 1 << (PlacementKey::SLICE_BITS - 1);
    between_slices(range, PlacementKey::new(start.saturating_add(keys as u64).saturating_add(half_a_slice)))
}

/// The start of this key's slice, or else the nearest slice boundary inside the range, so that the bytes of both parts
/// are known. None if the range lies in one slice.
pub(crate) fn between_slices(range: KeyRange, key: PlacementKey) -> Option<PlacementKey> {
    let (first, last) = (range.start().slice(), range.last().slice());
    (first < last).then(|| KeyRange::of_slice(key.slice().clamp(first + 1, last)).start())
}

/// Whether one of two ranges lies within a single slice that the other also touches. A cell cannot determine which of
/// them has the bytes.
pub(crate) fn share_bytes(one: KeyRange, other: KeyRange) -> bool {
    let slices = |range: KeyRange| range.start().slice()..=range.last().slice();
    let lies_in = |inner: RangeInclusive<u16>, outer: RangeInclusive<u16>| {
        inner.start() == inner.end() && outer.contains(inner.start())
    };
    one != other && (lies_in(slices(one), slices(other)) || lies_in(slices(other), slices(one)))
}

#[cfg(test)]
mod tests {
    use cell_types::{Epoch, RangeLoad};

    use super::*;
    use crate::weight::Weight;

    fn too_heavy(pieces: &[Piece], amount: f64) -> Option<(&Piece, PlacementKey)> {
        super::too_heavy(pieces, amount, |_| true)
    }

    fn range(start: u64, end: u128) -> KeyRange {
        KeyRange::new(PlacementKey::new(start), end).unwrap()
    }

    /// The unit of `weight` is 1,000 messages a second.
    fn piece(range: KeyRange, weight: f64, middle: Option<u64>) -> Piece {
        let millimessages_per_s = (weight * 1e6) as u64;
        let load = RangeLoad {
            range,
            epoch: Epoch::new(1),
            millimessages_per_s,
            peak_millimessages_per_s: 0,
            bytes: 0,
            sessions: 0,
            middle: None,
        };
        Piece { range, weight: Weight::of_load(&load, range), middle: middle.map(PlacementKey::new) }
    }

    const UNIT: f64 = 0.1;

    #[test]
    fn the_range_nearest_to_the_amount_is_chosen() {
        let pieces = [piece(range(0, 10), 1.0, None), piece(range(10, 20), 3.0, None), piece(range(20, 30), 2.0, None)];
        assert_eq!(nearest(&pieces, 2.2 * UNIT, 0.0..=9.0 * UNIT).unwrap().range, range(20, 30));
        assert_eq!(nearest(&pieces, 2.2 * UNIT, 0.0..=1.5 * UNIT).unwrap().range, range(0, 10));
        assert!(nearest(&pieces, 2.2 * UNIT, 0.0..=0.5 * UNIT).is_none());
    }

    #[test]
    fn a_heavy_range_is_split_at_the_median_of_its_load() {
        let pieces = [piece(range(0, 100), 4.0, Some(70)), piece(range(100, 200), 9.0, Some(150))];
        let (heavy, at) = too_heavy(&pieces, UNIT).unwrap();
        assert_eq!((heavy.range, at), (range(0, 100), PlacementKey::new(70)));
    }

    #[test]
    fn keys_without_load_are_split_proportionally() {
        let keys = Piece { range: KeyRange::ALL, weight: Weight::of_keys(KeyRange::ALL, 4), middle: None };
        let (_, at) = too_heavy(std::slice::from_ref(&keys), keys.weight.total() / 4.0).unwrap();
        assert_eq!(at, PlacementKey::new(1 << 62));
    }

    #[test]
    fn splits_fall_between_slices_and_one_slice_is_split_only_for_its_messages() {
        const SLICE: u64 = 1 << PlacementKey::SLICE_BITS;
        let at = |slices: u64, middle| {
            too_heavy(&[piece(range(0, (slices * SLICE).into()), 4.0, middle)], UNIT).map(|(_, at)| at.get())
        };
        assert_eq!((at(11, None), at(11, Some(5 * SLICE + 70))), (Some(3 * SLICE), Some(5 * SLICE)));
        assert_eq!((at(2, None), at(2, Some(70))), (Some(SLICE), Some(SLICE)));
        assert_eq!((at(1, None), at(1, Some(70))), (None, Some(70)));
    }

    #[test]
    fn many_tiny_ranges_do_not_prevent_splitting_a_wide_one() {
        let is_split = |end| {
            let tiny = (0..100).map(|key| piece(range(2 * key, (2 * key + 1).into()), 0.0, None));
            too_heavy(&tiny.chain([piece(range(200, end), 4.0, Some(250))]).collect::<Vec<_>>(), UNIT).is_some()
        };
        assert_eq!([1 << 60, 300].map(is_split), [true, false]);
    }

    #[test]
    fn a_user_who_causes_all_load_is_isolated_and_not_split_again() {
        let at = |range, middle| too_heavy(&[piece(range, 4.0, Some(middle))], UNIT).map(|(_, at)| at.get());
        assert_eq!(at(range(0, 100), 70), Some(70), "begins the second part");
        assert_eq!(at(range(70, 100), 70), Some(71), "is the first part");
        assert_eq!(at(range(70, 71), 70), None);
    }
}

//! A process's map of the key space: which cell owns which range, at which epoch.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::{CellName, Epoch, Error, KeyRange, PlacementKey};

/// A cell's announcement that it owns a range at an epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub range: KeyRange,
    pub cell: CellName,
    pub epoch: Epoch,
}

impl FromStr for Claim {
    type Err = Error;

    /// Reads what `Display` writes: `START-END=CELL@EPOCH`.
    fn from_str(text: &str) -> Result<Self, Error> {
        let malformed = || Error::Malformed { what: "claim", why: "expected START-END=CELL@EPOCH" };
        let (range, owner) = text.split_once('=').ok_or_else(malformed)?;
        let (cell, epoch) = owner.split_once('@').ok_or_else(malformed)?;
        let epoch = Epoch::new(epoch.parse().map_err(|_| malformed())?);
        Ok(Self { range: range.parse()?, cell: cell.parse()?, epoch })
    }
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}@{}", self.range, self.cell, self.epoch)
    }
}

/// The owner of each key, merged from announcements. For each key, the highest epoch wins.
///
/// Merging is commutative and idempotent, so late and repeated announcements are harmless. A stale entry is harmless
/// too, because cells check what they own.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Directory {
    /// Disjoint pieces by their start: (end, owner, epoch).
    pieces: BTreeMap<u64, (u128, CellName, Epoch)>,
    /// The owner and the start of each piece.
    by_owner: BTreeSet<(CellName, u64)>,
}

fn claim_of((start, (end, cell, epoch)): (&u64, &(u128, CellName, Epoch))) -> Claim {
    let range = KeyRange::new(PlacementKey::new(*start), *end).expect("pieces are never empty");
    Claim { range, cell: cell.clone(), epoch: *epoch }
}

impl Directory {
    /// The owner of a point, as far as this process knows.
    pub fn owner(&self, key: PlacementKey) -> Option<(&CellName, Epoch)> {
        let (_, (end, cell, epoch)) = self.pieces.range(..=key.get()).next_back()?;
        (u128::from(key.get()) < *end).then_some((cell, *epoch))
    }

    /// The whole piece that a point is in.
    pub fn claim(&self, key: PlacementKey) -> Option<Claim> {
        self.pieces.range(..=key.get()).next_back().map(claim_of).filter(|claim| claim.range.contains(key))
    }

    /// Merges an announcement. Keys with an equal or higher known epoch do not change. Returns the ranges whose owner
    /// has changed.
    pub fn merge(&mut self, claim: &Claim) -> Vec<KeyRange> {
        self.take(claim, |known| known < claim.epoch)
    }

    /// The same, regardless of the known epochs. It must not be used for gossip.
    pub fn overwrite(&mut self, claim: &Claim) -> Vec<KeyRange> {
        self.take(claim, |_| true)
    }

    fn take(&mut self, claim: &Claim, beats: impl Fn(Epoch) -> bool) -> Vec<KeyRange> {
        let mut moved = Vec::new();
        // Most announcements are repetitions.
        let kept = self.pieces_in(claim.range).filter(|(_, (.., epoch))| !beats(*epoch));
        let (from, to) = (claim.range.start().get(), claim.range.end());
        let kept_len: u128 = kept.map(|(start, (end, ..))| to.min(*end) - u128::from(from.max(*start))).sum();
        if kept_len == claim.range.len() {
            return moved;
        }
        for (range, known) in self.cut(claim.range) {
            let newer = known.as_ref().is_none_or(|(_, epoch)| beats(*epoch));
            if newer && known.as_ref().is_none_or(|(cell, _)| *cell != claim.cell) {
                moved.push(range);
            }
            let (cell, epoch) = if newer { (claim.cell.clone(), claim.epoch) } else { known.expect("not newer") };
            self.insert(range.start().get(), (range.end(), cell, epoch));
        }
        self.join_neighbours(claim.range);
        moved
    }

    /// The highest epoch known anywhere in the range.
    pub fn highest_epoch(&self, range: KeyRange) -> Option<Epoch> {
        self.pieces_in(range).map(|(_, (.., epoch))| *epoch).max()
    }

    /// The whole pieces that have a point in the range, in key order.
    pub fn overlapping(&self, range: KeyRange) -> impl Iterator<Item = Claim> + '_ {
        self.pieces_in(range).map(claim_of)
    }

    /// The pieces that a cell owns, in key order.
    pub fn ranges_of(&self, cell: &CellName) -> impl Iterator<Item = KeyRange> + use<'_> {
        let starts = self.by_owner.range((cell.clone(), 0)..=(cell.clone(), u64::MAX));
        starts.map(|(_, start)| piece(u128::from(*start), self.pieces[start].0))
    }

    /// Every known piece in key order.
    pub fn claims(&self) -> impl Iterator<Item = Claim> + '_ {
        self.pieces.iter().map(claim_of)
    }

    fn pieces_in(&self, range: KeyRange) -> impl Iterator<Item = (&u64, &(u128, CellName, Epoch))> {
        let first = self.pieces.range(..=range.start().get()).next_back().map_or(0, |(start, _)| *start);
        let pieces = self.pieces.range(first..=range.last().get());
        pieces.filter(move |(_, (end, ..))| *end > u128::from(range.start().get()))
    }

    fn insert(&mut self, start: u64, piece: (u128, CellName, Epoch)) {
        self.remove(start);
        self.by_owner.insert((piece.1.clone(), start));
        self.pieces.insert(start, piece);
    }

    fn remove(&mut self, start: u64) {
        if let Some((_, cell, _)) = self.pieces.remove(&start) {
            self.by_owner.remove(&(cell, start));
        }
    }

    /// Merges adjacent pieces with the same owner and epoch in and around `range`, so that there are no more pieces
    /// than ranges.
    fn join_neighbours(&mut self, range: KeyRange) {
        let first =
            self.pieces.range(..range.start().get()).next_back().map_or(range.start().get(), |(start, _)| *start);
        let last = u64::try_from(range.end()).unwrap_or(u64::MAX);
        let starts: Vec<u64> = self.pieces.range(first..=last).map(|(start, _)| *start).collect();
        let mut before = None;
        for start in starts {
            let piece = self.pieces[&start].clone();
            if let Some((at, (end, cell, epoch))) = &mut before
                && (u128::from(start), &piece.1, piece.2) == (*end, &*cell, *epoch)
            {
                self.remove(start);
                *end = piece.0;
                self.insert(*at, (*end, cell.clone(), *epoch));
                continue;
            }
            before = Some((start, piece));
        }
    }

    /// Removes what is known inside `range` and returns it as pieces that cover the range, gaps included.
    fn cut(&mut self, range: KeyRange) -> Vec<(KeyRange, Option<(CellName, Epoch)>)> {
        let (from, to) = (u128::from(range.start().get()), range.end());
        let first =
            self.pieces.range(..=range.start().get()).next_back().map_or(range.start().get(), |(start, _)| *start);
        let last = u64::try_from(to - 1).expect("a range ends at most at 2^64");
        let touched: Vec<u64> = self.pieces.range(first..=last).map(|(start, _)| *start).collect();
        let mut inside = Vec::new();
        let mut next = from;
        for start in touched {
            let (end, cell, epoch) = self.pieces[&start].clone();
            if end <= from {
                continue;
            }
            self.remove(start);
            if u128::from(start) < from {
                self.insert(start, (from, cell.clone(), epoch));
            }
            if end > to {
                self.insert(u64::try_from(to).expect("below another end"), (end, cell.clone(), epoch));
            }
            let begin = u128::from(start).max(from);
            if next < begin {
                inside.push((piece(next, begin), None));
            }
            next = end.min(to);
            inside.push((piece(begin, next), Some((cell, epoch))));
        }
        if next < to {
            inside.push((piece(next, to), None));
        }
        inside
    }
}

fn piece(start: u128, end: u128) -> KeyRange {
    KeyRange::new(PlacementKey::new(u64::try_from(start).expect("below an end")), end).expect("pieces are never empty")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn claim(start: u64, end: u128, cell: &str, epoch: u64) -> Claim {
        Claim { range: piece(start.into(), end), cell: cell.parse().unwrap(), epoch: Epoch::new(epoch) }
    }

    fn owner(directory: &Directory, key: u64) -> Option<(String, u64)> {
        directory.owner(PlacementKey::new(key)).map(|(cell, epoch)| (cell.to_string(), epoch.get()))
    }

    #[test]
    fn at_each_point_the_highest_epoch_wins() {
        let mut directory = Directory::default();
        directory.merge(&claim(0, 1 << 64, "c0", 1));
        directory.merge(&claim(100, 200, "c1", 2));
        directory.merge(&claim(50, 150, "c2", 1));
        assert_eq!(owner(&directory, 60), Some(("c0".into(), 1)));
        assert_eq!(owner(&directory, 120), Some(("c1".into(), 2)));
        assert_eq!(owner(&directory, u64::MAX), Some(("c0".into(), 1)));
    }

    #[test]
    fn an_empty_directory_knows_no_owner() {
        assert_eq!(owner(&Directory::default(), 0), None);
    }

    proptest! {
        /// Announcements carry epochs that two cells never share for one point, as ownership guarantees.
        #[test]
        fn merging_is_commutative(claims in proptest::collection::vec((0u64..40, 1u64..20), 1..8), seed in 0usize..100) {
            let claims: Vec<Claim> = claims.iter().enumerate()
                .map(|(n, (start, len))| claim(*start, u128::from(start + len), &format!("c{n}"), n as u64 + 1)).collect();
            let mut shuffled = claims.clone();
            shuffled.rotate_left(seed % claims.len());
            if seed % 2 == 0 { shuffled.reverse(); }
            let (mut one, mut other) = (Directory::default(), Directory::default());
            claims.iter().for_each(|c| drop(one.merge(c)));
            shuffled.iter().chain(&claims).for_each(|c| drop(other.merge(c)));
            for key in 0..70 { prop_assert_eq!(owner(&one, key), owner(&other, key)); }
        }

        #[test]
        fn lookups_agree_with_a_list_of_the_points(claims in proptest::collection::vec((0u64..40, 1u64..20, 0u8..3, 1u64..5), 1..12)) {
            let (mut directory, mut points) = (Directory::default(), vec![None::<(String, u64)>; 60]);
            for (start, len, cell, epoch) in claims {
                let claim = claim(start, u128::from(start + len), &format!("c{cell}"), epoch);
                directory.merge(&claim);
                for point in &mut points[start as usize..(start + len) as usize] {
                    if point.as_ref().is_none_or(|(_, known)| *known < epoch) { *point = Some((claim.cell.to_string(), epoch)); }
                }
                prop_assert_eq!(&(0..60).map(|key| owner(&directory, key)).collect::<Vec<_>>(), &points);
                prop_assert!(directory.overlapping(claim.range).eq(directory.claims().filter(|of| of.range.overlaps(claim.range))));
                for cell in ["c0", "c1", "c2"].map(|cell| cell.parse().unwrap()) {
                    prop_assert!(directory.ranges_of(&cell).eq(directory.claims().filter(|of| of.cell == cell).map(|of| of.range)));
                }
            }
        }
    }
}

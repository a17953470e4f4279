//! The descriptors' versions, arranged so that two processes can compare them without listing them.
//!
//! The hash of its name gives each cell a position on a ring. The ring is cut into [`BUCKETS`] equal parts, and each part has a hash
//! of its cells' versions. Both hashes are part of the peer protocol.

use std::collections::BTreeMap;

use cell_types::CellName;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::descriptor::{Descriptor, Version};

/// At 1,000 cells, the hashes of all buckets take 512 bytes and the versions in one bucket about 200.
const BUCKETS: usize = u64::BITS as usize;

/// An array, which postcard writes in fewer bytes than a large number.
pub(super) type Hash = [u8; 8];

/// A set of buckets, one bit each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Buckets(pub(super) u64);

pub(super) struct Index {
    /// Every known cell, by position.
    entries: Vec<Entry>,
    /// The cells that are not decommissioned, by position.
    ring: Vec<(u64, CellName)>,
    hashes: [u64; BUCKETS],
    /// Each cell once, under the number of its last change.
    changes: BTreeMap<u64, CellName>,
}

struct Entry {
    position: u64,
    cell: CellName,
    version: Version,
    change: u64,
}

impl Default for Index {
    fn default() -> Self {
        Self { entries: Vec::new(), ring: Vec::new(), hashes: [0; BUCKETS], changes: BTreeMap::new() }
    }
}

impl Index {
    /// Replaces the entry of the descriptor's cell.
    pub(super) fn insert(&mut self, descriptor: &Descriptor) {
        let (cell, position, change) = (&descriptor.cell, position(&descriptor.cell), self.last_change() + 1);
        let entry = Entry { position, cell: cell.clone(), version: descriptor.version, change };
        let hash = &mut self.hashes[bucket(position)];
        *hash ^= entry.hash();
        match self.entries.binary_search_by(|other| (other.position, &other.cell).cmp(&(position, cell))) {
            Ok(index) => {
                let before = std::mem::replace(&mut self.entries[index], entry);
                *hash ^= before.hash();
                self.changes.remove(&before.change);
            }
            Err(index) => self.entries.insert(index, entry),
        }
        self.changes.insert(change, cell.clone());
        match (self.index_on_ring(cell), descriptor.is_retired) {
            (Ok(index), true) => drop(self.ring.remove(index)),
            (Err(index), false) => self.ring.insert(index, (position, cell.clone())),
            (Ok(_), false) | (Err(_), true) => {}
        }
    }

    /// The hash of all versions.
    pub(super) fn digest(&self) -> u64 {
        self.hashes.iter().fold(0, |digest, hash| digest ^ hash)
    }

    pub(super) fn hashes(&self) -> Vec<Hash> {
        self.hashes.iter().map(|hash| hash.to_le_bytes()).collect()
    }

    /// The buckets in which another process's [`Self::hashes`] differ.
    pub(super) fn differing(&self, theirs: &[Hash]) -> Buckets {
        let differs = |bucket: &usize| theirs.get(*bucket) != Some(&self.hashes[*bucket].to_le_bytes());
        Buckets((0..BUCKETS).filter(differs).map(|bucket| 1 << bucket).sum())
    }

    pub(super) fn versions(&self, buckets: Buckets) -> impl Iterator<Item = (&CellName, Version)> {
        let start = |of| self.entries.partition_point(|entry| bucket(entry.position) < of);
        let chosen = (0..BUCKETS).filter(move |bucket| (buckets.0 >> bucket) & 1 == 1);
        chosen.flat_map(move |of| &self.entries[start(of)..start(of + 1)]).map(|entry| (&entry.cell, entry.version))
    }

    pub(super) fn last_change(&self) -> u64 {
        self.changes.last_key_value().map_or(0, |(change, _)| *change)
    }

    pub(super) fn changed_after(&self, change: u64) -> impl Iterator<Item = &CellName> {
        self.changes.range(change + 1..).map(|(_, cell)| cell)
    }

    /// The number of cells that are not decommissioned.
    pub(super) fn active_count(&self) -> usize {
        self.ring.len()
    }

    /// The number of cells other than `own` that are not decommissioned.
    pub(super) fn others(&self, own: &CellName) -> usize {
        self.ring.len() - usize::from(self.index_on_ring(own).is_ok())
    }

    /// The `nth` of the other cells that follow `own` on the ring. The count wraps around.
    pub(super) fn successor(&self, own: &CellName, nth: usize) -> Option<&CellName> {
        let first = self.index_on_ring(own).map_or_else(|next| next, |index| index + 1);
        let nth = nth.checked_rem(self.others(own))?;
        Some(&self.ring[(first + nth) % self.ring.len()].1)
    }

    fn index_on_ring(&self, cell: &CellName) -> Result<usize, usize> {
        let wanted = (position(cell), cell);
        self.ring.binary_search_by(|(position, other)| (*position, other).cmp(&wanted))
    }
}

impl Entry {
    fn hash(&self) -> u64 {
        let Version(term, count) = self.version;
        xxh3_64_with_seed([term.to_le_bytes(), count.to_le_bytes()].as_flattened(), self.position)
    }
}

fn position(cell: &CellName) -> u64 {
    xxh3_64(cell.as_str().as_bytes())
}

fn bucket(position: u64) -> usize {
    usize::try_from(position >> (u64::BITS - BUCKETS.ilog2())).expect("it is less than the number of buckets")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn index(numbers: impl Iterator<Item = usize>) -> Index {
        let mut index = Index::default();
        numbers.for_each(|number| index.insert(&Descriptor::example(number)));
        index
    }

    #[test]
    fn hashes_depend_on_the_versions_and_not_on_their_history() {
        let (mut one, mut other) = (index(0..1_000), index((0..1_000).rev()));
        assert_eq!((one.digest(), one.differing(&other.hashes())), (other.digest(), Buckets(0)));
        let changed = |count| Descriptor { version: Version(1, count), ..Descriptor::example(7) };
        one.insert(&changed(2));
        one.insert(&changed(3));
        assert_ne!(one.digest(), other.digest());
        let listed: Vec<_> = one.versions(one.differing(&other.hashes())).collect();
        assert!(listed.contains(&(&changed(3).cell, Version(1, 3))) && listed.len() < 30, "{listed:?}");
        other.insert(&changed(3));
        assert_eq!(one.digest(), other.digest());
        assert_eq!(one.versions(one.differing(&[])).count(), 1_000, "a missing hash differs");
    }

    #[test]
    fn the_hashes_have_their_golden_values() {
        let index = index(1..2);
        assert_eq!(
            (index.digest(), index.differing(&Index::default().hashes())),
            (0xc0ca_5995_26f4_aa6f, Buckets(1 << 35))
        );
    }

    #[test]
    fn the_successors_are_all_other_active_cells() {
        let mut index = index(0..5);
        index.insert(&Descriptor { is_retired: true, ..Descriptor::example(3) });
        let cells = |numbers: &[usize]| numbers.iter().map(|n| Descriptor::example(*n).cell).collect::<BTreeSet<_>>();
        for (own, others) in [(1, &[0, 2, 4][..]), (3, &[0, 1, 2, 4]), (9, &[0, 1, 2, 4])] {
            let own = Descriptor::example(own).cell;
            let successors: BTreeSet<_> = (0..9).filter_map(|nth| index.successor(&own, nth).cloned()).collect();
            assert_eq!((successors, index.others(&own)), (cells(others), others.len()));
        }
        assert_eq!(Index::default().successor(&Descriptor::example(0).cell, 0), None);
    }
}

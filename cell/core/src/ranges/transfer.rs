//! The state of outgoing and incoming range moves, and the leftovers of finished ones.

use cell_store::{Entity, postcard_row};
use cell_types::planted::{Planted, is_planted};
use cell_types::{Attempt, CellName, Claim, Directory, Epoch, KeyRange, PlacementKey};
use serde::{Deserialize, Serialize};

use crate::ranges::digest::RangeDigest;

/// The limit of concurrent moves in each direction. Each holds rows and memory.
pub(crate) const TRANSFERS_MAX: usize = 8;

/// A range that is moving out of this cell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outgoing {
    pub attempt: Attempt,
    pub range: KeyRange,
    /// The epoch at which this cell owns the range.
    pub epoch: Epoch,
    pub to: CellName,
    /// The range is not served until the move completes or is aborted.
    pub is_frozen: bool,
}

/// A range that is moving into this cell. Its rows are stored in the ordinary tables, but are not served.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incoming {
    pub source: CellName,
    pub attempt: Attempt,
    pub range: KeyRange,
    /// The epoch at which the source owns the range.
    pub epoch: Epoch,
    /// The term of the source's leader, which fences deposed leaders. If a term has several leaders, only the last can
    /// commit, and thus copy.
    pub term: u64,
    pub progress: CopyProgress,
    /// The digest of the staged rows.
    pub digest: RangeDigest,
    /// An unreadable row has arrived, so this attempt must fail.
    pub is_damaged: bool,
}

/// The progress of a copy. Its chunks are numbered, and only the next one is accepted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyProgress {
    pub next: u64,
    /// Every row up to this key was copied once.
    pub after: Vec<u8>,
    /// Whether the first pass has copied all rows.
    pub is_swept: bool,
    /// The staged rows are at least as recent as this entry of the source's log.
    pub as_of: u64,
}

/// Rows of a range that this cell does not own any more, or never did.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leftover {
    pub range: KeyRange,
    /// The epoch that this cell had, or would have had.
    pub epoch: Epoch,
    /// Entities up to this one are removed.
    pub after: Vec<u8>,
}

impl Leftover {
    /// A key that no row has, and that sorts after all rows of the removed entities. Empty before the first removal.
    pub fn removed_upto(&self) -> Vec<u8> {
        Entity::of_key(&self.after).map_or_else(Vec::new, |entity| entity.end().as_slice().to_vec())
    }
}

/// The cell's moves. This row is replicated, and never moves itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfers {
    pub outgoing: Vec<Outgoing>,
    pub incoming: Vec<Incoming>,
    pub leftovers: Vec<Leftover>,
    /// The outcomes of the moves that this cell took part in, as claims. An offer with a lower epoch is rejected.
    pub(crate) concluded: Vec<Claim>,
    /// The cell is decommissioned. It owns nothing, and never accepts a range again.
    pub is_decommissioned: bool,
    /// The leftovers that are still complete, from feature level 4 on. A restore can serve them again.
    #[serde(skip)]
    pub kept: Vec<(KeyRange, Epoch)>,
}
postcard_row!(Transfers, "transfers", added: [kept in 2]);

impl Transfers {
    pub(crate) const KEY: &'static [u8] = b"transfers";

    /// Whether the key's range is frozen for a cutover.
    pub fn is_frozen(&self, key: PlacementKey) -> bool {
        self.outgoing.iter().any(|move_| move_.is_frozen && move_.range.contains(key))
            && !is_planted(Planted::WritesWhileFrozen)
    }

    /// Whether an outgoing move overlaps the range.
    pub(crate) fn is_moving_out(&self, range: KeyRange) -> bool {
        self.outgoing.iter().any(|move_| move_.range.overlaps(range))
    }

    pub(crate) fn outgoing_mut(&mut self, attempt: Attempt) -> Option<&mut Outgoing> {
        self.outgoing.iter_mut().find(|move_| move_.attempt == attempt)
    }

    pub(crate) fn take_outgoing(&mut self, attempt: Attempt) -> Option<Outgoing> {
        let index = self.outgoing.iter().position(|move_| move_.attempt == attempt)?;
        Some(self.outgoing.remove(index))
    }

    pub(crate) fn incoming_index(&self, source: &CellName, attempt: Attempt) -> Option<usize> {
        self.incoming.iter().position(|move_| move_.source == *source && move_.attempt == attempt)
    }

    /// Abandons an incoming range, and turns its rows into a leftover.
    pub(crate) fn drop_incoming(&mut self, index: usize) {
        let Incoming { range, epoch, .. } = self.incoming.remove(index);
        self.leftovers.push(Leftover { range, epoch: epoch.next(), after: Vec::new() });
    }

    /// Adds a complete leftover.
    pub(crate) fn keep(&mut self, range: KeyRange, epoch: Epoch) {
        self.leftovers.push(Leftover { range, epoch, after: Vec::new() });
        self.kept.push((range, epoch));
    }

    /// Cuts a range out of the complete leftovers. Returns the parts of it that they covered.
    pub(crate) fn take_kept(&mut self, range: KeyRange) -> Vec<KeyRange> {
        let overlapping: Vec<_> = self.kept.extract_if(.., |(kept, _)| kept.overlaps(range)).collect();
        let mut parts = Vec::new();
        for (kept, epoch) in overlapping {
            self.leftovers.retain(|left| (left.range, left.epoch) != (kept, epoch));
            parts.extend(kept.intersection(range));
            kept.without(range).for_each(|rest| self.keep(rest, epoch));
        }
        parts
    }

    /// The ownership claims from the moves that this cell took part in, for gossip to other cells.
    pub fn claims(&self) -> &[Claim] {
        &self.concluded
    }

    /// The owner of a key according to those claims.
    pub(crate) fn concluded(&self, key: PlacementKey) -> Option<(CellName, Epoch)> {
        let claim = self.known_claims().find(|claim| claim.range.contains(key))?;
        Some((claim.cell.clone(), claim.epoch))
    }

    /// The highest epoch that those claims have anywhere in the range.
    pub(crate) fn highest_concluded(&self, range: KeyRange) -> Epoch {
        let known = self.known_claims().filter(|claim| claim.range.overlaps(range));
        known.map(|claim| claim.epoch).max().unwrap_or(Epoch::ZERO)
    }

    fn known_claims(&self) -> impl Iterator<Item = &Claim> {
        self.concluded.iter().filter(|_| !is_planted(Planted::NoEpochFence))
    }

    pub(crate) fn conclude(&mut self, claim: Claim) {
        let mut directory = Directory::default();
        self.concluded.iter().for_each(|known| drop(directory.merge(known)));
        directory.merge(&claim);
        self.concluded = directory.claims().collect();
    }
}

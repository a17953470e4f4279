//! The cell descriptor, which a cell's leader publishes to all other processes.

use cell_types::{CellName, Claim, Era, Incarnation, NodeId, ReplicaName, Timestamp};
use serde::{Deserialize, Serialize};

/// The size limit of the descriptors in one message, which has two seconds to arrive. It fits about 200 descriptors of
/// young cells.
const BATCH_BYTES_MAX: usize = 512 << 10;

/// A cell's ranges, addresses and keys. Among descriptors of the same cell, the greatest version wins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Descriptor {
    pub cell: CellName,
    pub incarnation: Incarnation,
    pub version: Version,
    /// The leader that wrote the descriptor.
    pub leader: ReplicaName,
    /// Every slot, with its address if its name is not enough to reach it.
    pub replicas: Vec<(ReplicaName, Option<String>)>,
    /// The ranges that the cell owns, and the last known owners of ranges that it has moved away.
    pub claims: Vec<Claim>,
    /// The keys that verify the resume tokens that its gateways sign.
    pub keys: Vec<PublicKey>,
    /// The cell is decommissioned, so no process needs to contact it.
    pub is_retired: bool,
}

impl Descriptor {
    /// An estimate of the encoded size that errs on the high side. The claims grow with every range that the cell has
    /// owned.
    pub(crate) fn weight(&self) -> usize {
        512 * (1 + self.replicas.len()) + 64 * (self.claims.len() + self.keys.len())
    }
}

/// Splits descriptors into batches that each fit into one message, in the same order.
pub(crate) fn batches(mut descriptors: &[Descriptor]) -> impl Iterator<Item = &[Descriptor]> {
    std::iter::from_fn(move || {
        let mut bytes = 0;
        let fits = |descriptor: &&Descriptor| {
            bytes += descriptor.weight();
            bytes <= BATCH_BYTES_MAX
        };
        descriptors.split_off(..descriptors.iter().take_while(fits).count().max(1))
    })
}

/// Whether a batch is so large that the sender may have left descriptors for the next one.
pub(super) fn is_large_batch(descriptors: &[Descriptor]) -> bool {
    descriptors.iter().map(Descriptor::weight).sum::<usize>() > BATCH_BYTES_MAX / 2
}

/// The first number holds the cell's era in its upper half and the leader's Raft term in its lower half. The second
/// holds the leader's node ID and the number of descriptors that it has written in that term. So every descriptor of a
/// restored cell is newer than all from before its restore.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Version(pub u64, pub u64);

impl Version {
    /// The version from which a leader counts. With openraft's `leader_id_adv`, several nodes may lead in one term, one
    /// after the other, in the order of their IDs.
    pub(super) fn of_leader(term: u64, node: NodeId) -> Self {
        Self(term, node.get() << u32::BITS)
    }

    pub(super) fn in_era(self, era: Era) -> Self {
        Self((u64::from(era.get()) << u32::BITS) | self.0, self.1)
    }

    /// Equal for all descriptors of one leader, and higher for those of a later leader.
    pub(super) fn leadership(self) -> Self {
        Self::of_leader(self.0, NodeId::new(self.1 >> u32::BITS))
    }
}

/// The public half of a key that signs resume tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicKey {
    pub id: u32,
    pub public: [u8; 32],
    /// The key verifies tokens until this time.
    pub until: Timestamp,
}

#[cfg(test)]
impl Descriptor {
    /// The first descriptor of the cell with this number, which owns nothing.
    pub(crate) fn example(number: usize) -> Self {
        let cell: CellName = format!("c{number}").parse().unwrap();
        Self {
            leader: ReplicaName::in_cell(&cell, 0),
            cell,
            incarnation: Incarnation::new(1),
            version: Version(1, 1),
            replicas: Vec::new(),
            claims: Vec::new(),
            keys: Vec::new(),
            is_retired: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use cell_raft::seams::PEER_FRAME_LEN_MAX;
    use cell_types::{Epoch, KeyRange};

    use super::*;

    #[test]
    fn versions_are_ordered_by_era_first() {
        let version = |era, term| Version::of_leader(term, NodeId::new(1)).in_era(Era::new(era));
        let all = [version(0, 1), version(0, 900), version(1_800_000_000, 1), version(1_800_000_001, 1)];
        assert!(all.is_sorted() && all.map(Version::leadership) == all);
        assert_eq!(all[1].0, 900, "as release 0.1.0 has it");
    }

    #[test]
    fn descriptors_of_cells_that_have_had_many_ranges_still_fit_into_messages() {
        let cell: CellName = "c100000".parse().unwrap();
        let range: KeyRange = "8000000000000000-f000000000000000".parse().unwrap();
        let descriptor = Descriptor {
            incarnation: Incarnation::new(1),
            version: Version(1, 1),
            leader: ReplicaName::in_cell(&cell, 0),
            replicas: Vec::new(),
            claims: vec![Claim { range, cell: cell.clone(), epoch: Epoch::new(100_000) }; 400],
            cell,
            keys: Vec::new(),
            is_retired: false,
        };
        let descriptors = vec![descriptor; 1_000];
        let len = |descriptors: &[Descriptor]| postcard::to_vec(descriptors).unwrap().len();
        assert!(
            len(&descriptors) > PEER_FRAME_LEN_MAX && batches(&descriptors).all(|batch| len(batch) < BATCH_BYTES_MAX)
        );
        assert_eq!(batches(&descriptors).map(<[Descriptor]>::len).sum::<usize>(), descriptors.len());
    }
}

//! A planner's operations on a cell's ranges. Each call is idempotent, and returns once it is committed.

use std::sync::Arc;

use cell_core::record::{AbortMove, MergeRanges, SplitRange, StartMove};
use cell_core::{Command, Rejection, Reply};
use cell_raft::{Replica, Unavailable};
use cell_types::{CellName, Claim, Epoch, KeyRange, PlacementKey};

use crate::cluster::gossip::DescriptorSet;

/// Administers the ranges of this replica's cell. Only the leader can execute the calls.
#[derive(Clone)]
pub struct Ranges {
    replica: Replica,
    descriptors: Arc<DescriptorSet>,
}

/// Why an operation failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Unavailable(Unavailable),
    #[error("{0}")]
    Rejected(Rejection),
}

impl Ranges {
    pub(crate) fn new(replica: Replica, descriptors: Arc<DescriptorSet>) -> Self {
        Self { replica, descriptors }
    }

    /// Splits the range that contains this key. The key becomes the start of the second range.
    pub async fn split(&self, at: PlacementKey) -> Result<(), Error> {
        self.propose(Command::SplitRange(SplitRange { at })).await
    }

    /// Merges the two ranges that meet at this key.
    pub async fn merge(&self, at: PlacementKey) -> Result<(), Error> {
        let own = self.replica.read(|state| Some((state.identity()?.cell.clone(), state.ranges().to_vec())));
        if own.flatten().is_some_and(|(cell, ranges)| is_contested_at(at, &cell, &ranges, &self.descriptors)) {
            return Err(Error::Rejected(Rejection::RangeBusy));
        }
        self.propose(Command::MergeRanges(MergeRanges { at })).await
    }

    /// Starts to move a whole range. The move continues in the background.
    pub async fn move_range(&self, range: KeyRange, to: CellName) -> Result<(), Error> {
        self.propose(Command::StartMove(StartMove { range, to })).await
    }

    /// Aborts the move of an outgoing range. A range that is already in its cutover still moves.
    pub async fn abort_move(&self, range: KeyRange) -> Result<(), Error> {
        let attempt = self.replica.read(|state| {
            let all = &state.transfers().outgoing;
            all.iter().find(|outgoing| outgoing.range == range && !outgoing.is_frozen).map(|outgoing| outgoing.attempt)
        });
        match attempt.flatten() {
            Some(attempt) => self.propose(Command::AbortMove(AbortMove { attempt, is_refused: false })).await,
            None => Ok(()),
        }
    }

    /// Decommissions the cell permanently. It is refused unless the cell is empty.
    pub async fn decommission(&self) -> Result<(), Error> {
        self.propose(Command::Decommission).await
    }

    async fn propose(&self, command: Command) -> Result<(), Error> {
        match self.replica.propose(command).await {
            Ok(Reply::Rejected(rejection)) => Err(Error::Rejected(rejection)),
            Ok(_) => Ok(()),
            Err(error) => Err(Error::Unavailable(error)),
        }
    }
}

/// Whether another cell has a later claim to one of the ranges that meet at a key. With the adjacent range's epoch, a
/// range on rolled-back volumes could supersede its true owner.
fn is_contested_at(
    at: PlacementKey,
    cell: &CellName,
    ranges: &[(KeyRange, Epoch)],
    descriptors: &DescriptorSet,
) -> bool {
    let mut meeting = ranges.iter().filter(|(range, _)| range.start() == at || range.end() == at.get().into());
    meeting.any(|&(range, epoch)| descriptors.is_superseded(&Claim { range, cell: cell.clone(), epoch }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_with_a_later_owner_is_merged_with_neither_neighbour() {
        let own = [("0-10", 9), ("10-20", 1), ("20-30", 9), ("30-40", 1)];
        let own = own.map(|(range, epoch)| (range.parse().unwrap(), Epoch::new(epoch)));
        let descriptors = DescriptorSet::default();
        descriptors.merge_claims(&[Claim {
            range: "14-18".parse().unwrap(),
            cell: "c1".parse().unwrap(),
            epoch: Epoch::new(2),
        }]);
        let is_contested = |at| is_contested_at(PlacementKey::new(at), &"c0".parse().unwrap(), &own, &descriptors);
        assert_eq!([0x10, 0x20, 0x30].map(is_contested), [true, true, false]);
    }
}

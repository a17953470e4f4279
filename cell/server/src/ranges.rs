//! What may be asked of a cell about its ranges, by whoever plans: each call is idempotent and answers when it is committed.

use std::sync::Arc;

use cell_core::record::{MergeRanges, SplitRange, StartMove, TakeBack};
use cell_core::{Command, Rejection, Reply, State};
use cell_raft::{Replica, Unavailable};
use cell_types::{CellName, Claim, KeyRange, PlacementKey};

use crate::gossip::Board;

/// Asks this replica's cell; only its leader can answer.
#[derive(Clone)]
pub struct Ranges {
    replica: Replica,
    board: Arc<Board>,
}

/// Why it was not done.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Unavailable(Unavailable),
    #[error("{0}")]
    Rejected(Rejection),
}

impl Ranges {
    pub(crate) fn new(replica: Replica, board: Arc<Board>) -> Self {
        Self { replica, board }
    }

    /// Makes two ranges of the one that holds this key; the key begins the second.
    pub async fn split(&self, at: PlacementKey) -> Result<(), Error> {
        self.ask(Command::SplitRange(SplitRange { at })).await
    }

    /// Makes one range of the two that meet at this key.
    pub async fn merge(&self, at: PlacementKey) -> Result<(), Error> {
        let halves = |state: &State| {
            let cell = &state.identity()?.cell;
            let meeting =
                state.ranges().iter().filter(|(range, _)| range.start() == at || range.end() == at.get().into());
            Some(
                meeting
                    .map(|(range, epoch)| Claim { range: *range, cell: cell.clone(), epoch: *epoch })
                    .collect::<Vec<_>>(),
            )
        };
        // With its neighbour's epoch, a range of volumes that have gone back could outrank its true owner.
        if self.replica.read(halves).flatten().is_some_and(|halves| halves.iter().any(|half| self.board.contests(half)))
        {
            return Err(Error::Rejected(Rejection::RangeBusy));
        }
        self.ask(Command::MergeRanges(MergeRanges { at })).await
    }

    /// Begins to hand a whole range over; the move goes on by itself.
    pub async fn move_range(&self, range: KeyRange, to: CellName) -> Result<(), Error> {
        self.ask(Command::StartMove(StartMove { range, to })).await
    }

    /// Keeps a range that is on its way out. One that is being handed over at this moment goes.
    pub async fn take_back(&self, range: KeyRange) -> Result<(), Error> {
        let attempt = self.replica.read(|state| {
            let all = &state.transfers().outgoing;
            all.iter().find(|outgoing| outgoing.range == range && !outgoing.is_frozen).map(|outgoing| outgoing.attempt)
        });
        match attempt.flatten() {
            Some(attempt) => self.ask(Command::TakeBack(TakeBack { attempt, is_refused: false })).await,
            None => Ok(()),
        }
    }

    /// Ends the cell for ever; refused unless it is empty.
    pub async fn retire(&self) -> Result<(), Error> {
        self.ask(Command::RetireCell).await
    }

    async fn ask(&self, command: Command) -> Result<(), Error> {
        match self.replica.propose(command).await {
            Ok(Reply::Rejected(rejection)) => Err(Error::Rejected(rejection)),
            Ok(_) => Ok(()),
            Err(error) => Err(Error::Unavailable(error)),
        }
    }
}

//! The dependencies that every step of a move shares.

use std::sync::Arc;
use std::time::Duration;

use cell_core::ranges::Outgoing;
use cell_core::record::AbortMove;
use cell_core::{Command, State};
use cell_types::Attempt;
use cell_types::restore::{CellRestore, RestoreStage};

use super::{MoveRate, Progress};
use crate::chat::home::Home;
use crate::cluster::calls::Caller;

/// If the mover waits longer than this to be scheduled, the replica is saturated and makes its log entries smaller for
/// a while, like auto-converge in QEMU. Otherwise each step of the mover waits behind an entry of about 100 ms: it then
/// copied about 6,000 rows/s, no faster than they changed, and the move never converged. Reading ten times as many rows
/// per step did not help. Entries are not kept small for the whole move, because a cell with a distant quorum needs
/// large ones.
const SATURATED: Duration = Duration::from_millis(30);

#[derive(Clone)]
pub(super) struct MoverContext {
    pub(super) caller: Caller,
    pub(super) home: Arc<Home>,
    pub(super) progress: Arc<Progress>,
    pub(super) rate: MoveRate,
}

impl MoverContext {
    /// Reports how long this task waited to be scheduled.
    pub(super) fn report_wait(&self, waited: Duration) {
        if waited > SATURATED {
            self.caller.replica.shrink_entries();
        }
    }

    /// The Raft term in which this replica currently leads. A halted process moves nothing.
    pub(super) fn term(&self) -> Option<u64> {
        self.caller.replica.status().borrow().term_led().filter(|_| !self.caller.is_halted())
    }

    /// The move in the replicated state. `None` once it has ended, or if the mover may not end it.
    pub(super) fn outgoing(&self, attempt: Attempt) -> Option<Outgoing> {
        self.all_outgoing().into_iter().find(|outgoing| outgoing.attempt == attempt)
    }

    /// Excludes moves to a cell that is being restored, because the restore decides who owns their ranges.
    pub(super) fn all_outgoing(&self) -> Vec<Outgoing> {
        let read = |state: &State| {
            let fenced = open_restore(state).map(|restore| restore.cells).unwrap_or_default();
            state.transfers().outgoing.iter().filter(|outgoing| !fenced.contains(&outgoing.to)).cloned().collect()
        };
        self.caller.replica.read(read).unwrap_or_default()
    }

    /// Aborts the move. A frozen range is only kept if it `is_refused` by its target. If the proposal fails, the next
    /// leader handles the move.
    pub(super) async fn abort(&self, attempt: Attempt, is_refused: bool) {
        self.home.expect_unfreeze();
        if let Err(error) = self.caller.replica.propose(Command::AbortMove(AbortMove { attempt, is_refused })).await {
            tracing::debug!(%error, "failed to roll back a range move");
        }
    }
}

pub(super) fn open_restore(state: &State) -> Option<CellRestore> {
    state.restore().filter(|restore| restore.stage != RestoreStage::Done)
}

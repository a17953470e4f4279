//! Drives the two walks of a restore, as the leader. Their position is in the replicated state, so a new leader
//! continues there.

use std::time::Duration;

use cell_core::{BacklogKey, BacklogMark, Command, Reply, State};
use cell_raft::{Replica, Unavailable};
use cell_types::restore::RestoreStage;
use cell_types::{Backoff, Era};
use tokio::time::sleep;

use crate::common::workers::Worker;

/// The interval between checks while there is nothing to do.
const IDLE_PAUSE: Duration = Duration::from_millis(200);

/// The interval between checks of the backlog.
const DELIVERY_PAUSE: Duration = Duration::from_millis(50);

/// Rows of the backlog that are read under the state's lock at once.
const MARKS_MAX: usize = 512;

pub(super) fn worker(replica: &Replica) -> Worker {
    Worker::periodic("resync", replica, Backoff { first: IDLE_PAUSE, max: IDLE_PAUSE }, async |replica: Replica| {
        while let Some(command) = next_command(&replica).await
            && replica.propose(command).await? == Reply::InProgress
        {}
        Ok::<_, Unavailable>(())
    })
}

async fn next_command(replica: &Replica) -> Option<Command> {
    match stage(replica)? {
        // The other half of the backlog is for clients' messages.
        (era, RestoreStage::Resyncing | RestoreStage::Sweeping) => replica
            .read(|state| state.backlog_len() <= state.backlog_limit() / 2)?
            .then_some(Command::WalkRestored(era)),
        (era, RestoreStage::Delivering) => until_delivered(replica, era).await.map(|()| Command::EndResync(era)),
        _ => None,
    }
}

/// `None` unless the cell has taken part in a restore.
fn stage(replica: &Replica) -> Option<(Era, RestoreStage)> {
    replica.read(State::restore)?.map(|restore| (restore.era, restore.stage))
}

/// Passes through the backlog once, and waits until each row is delivered as far as it was due. The backlog of a busy cell is
/// never empty. `None` if the restore has ended meanwhile.
async fn until_delivered(replica: &Replica, era: Era) -> Option<()> {
    let mut after: Option<BacklogKey> = None;
    loop {
        let keys = replica.read(|state| state.backlog_keys(after.as_ref(), MARKS_MAX))?;
        let Some(last) = keys.last().cloned() else { return Some(()) };
        after = Some(last);
        let mut marks: Vec<_> = replica.query(|state| keys.into_iter().map(|key| state.backlog_mark(key)).collect())?;
        while !marks.is_empty() {
            sleep(DELIVERY_PAUSE).await;
            stage(replica).filter(|now| *now == (era, RestoreStage::Delivering))?;
            marks = replica.query(|state| undelivered(state, marks))?;
        }
    }
}

fn undelivered(state: &State, marks: Vec<BacklogMark>) -> Result<Vec<BacklogMark>, cell_core::Error> {
    let keep = |mark| state.is_delivered(&mark).map(|is_delivered| (!is_delivered).then_some(mark)).transpose();
    marks.into_iter().filter_map(keep).collect()
}

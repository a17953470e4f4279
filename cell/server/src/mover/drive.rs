//! Runs a task for every move out of this cell while this replica leads.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cell_core::transfer::Outgoing;
use cell_types::planted::{Planted, is_planted};
use cell_types::{Attempt, Claim};
use tokio::time::timeout;

use super::copy::{Copy, Stop};
use super::kept::Kept;
use super::tools::Tools;
use super::{MoveRate, Progress, hand_over, kept, leftovers};
use crate::calls::Caller;
use crate::home::Home;
use crate::pieces::Pieces;
use crate::vital;

/// The state is also polled, because a snapshot installs moves whose effects this process has not seen.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the process exits. `backups` is `None` while backups are off.
pub(crate) fn start(
    caller: Caller,
    home: Arc<Home>,
    progress: Arc<Progress>,
    rate: MoveRate,
    backups: Option<Arc<Pieces>>,
) {
    let mut changes = home.cell_changes();
    let tools = Tools { caller, home, progress, rate };
    let backups = backups.filter(|_| !is_planted(Planted::SourceReleasedEarly));
    leftovers::start(tools.clone(), changes.clone(), if backups.is_some() { Kept::Waits } else { Kept::Goes });
    if let Some(pieces) = backups {
        vital::spawn(kept::release(tools.clone(), pieces));
    }
    vital::spawn(async move {
        let driven: Arc<Mutex<BTreeSet<Attempt>>> = Arc::default();
        let mut status = tools.caller.replica.status();
        loop {
            if let Some(term) = tools.term() {
                for Outgoing { attempt, .. } in tools.all_outgoing() {
                    if driven.lock().expect("no panic happens under this lock").insert(attempt) {
                        let (tools, driven) = (tools.clone(), driven.clone());
                        vital::spawn(async move {
                            drive(&tools, attempt, term).await;
                            tools.progress.end(attempt);
                            driven.lock().expect("no panic happens under this lock").remove(&attempt);
                        });
                    }
                }
            }
            let ended = timeout(LOOK_INTERVAL, async {
                tokio::select! {
                    changed = changes.changed() => changed.is_err(),
                    changed = status.changed() => changed.is_err(),
                }
            });
            if ended.await == Ok(true) {
                return;
            }
        }
    });
}

/// Drives one move until it ends, or this replica loses leadership.
async fn drive(tools: &Tools, attempt: Attempt, term: u64) {
    // The move's state is certain only once all entries before this term are applied.
    if tools.caller.replica.read_index().await.is_err() {
        return;
    }
    let Some(outgoing) = tools.outgoing(attempt) else { return };
    let (range, to) = (outgoing.range, outgoing.to.clone());
    let mut line = tools.caller.line(to.clone());
    if outgoing.is_frozen {
        tracing::info!(%range, %to, "a previous leader started the cutover of this range; asking the target for the outcome");
        return hand_over::conclude(tools, &mut line, &outgoing, term, None).await;
    }
    let own = Claim { range, cell: tools.caller.mesh.belonging().cell.clone(), epoch: outgoing.epoch };
    if tools.caller.board.contests(&own) {
        // This cell's volumes were rolled back. Each aborted move raises the epoch, which would eventually supersede
        // the true owner's.
        return tracing::debug!(%range, "not moving a range that another cell owns at a later epoch");
    }
    if tools.caller.board.successors(&own).contains(&own.cell) {
        // The target has refused: its epoch would not supersede the one that all cells know.
        tracing::warn!(%range, %to, "range move aborted: the directory lists the range in this cell at a later epoch");
        tools.home.meters.move_given_up();
        return tools.take_back(attempt, false).await;
    }
    tracing::info!(%range, %to, %attempt, "range move started");
    match Copy::new(tools, &outgoing, term).run(&mut line).await {
        Ok(ready) => hand_over::run(tools, &mut line, &outgoing, term, ready).await,
        Err(Stop::Ended) => {}
        Err(Stop::GivenUp(why)) => {
            tracing::warn!(%range, %to, why, "range move aborted; the range stays in this cell");
            tools.home.meters.move_given_up();
            tools.take_back(attempt, false).await;
            hand_over::refuse(&mut line, tools, &outgoing).await;
        }
    }
}

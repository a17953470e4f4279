//! Runs a task for every move out of this cell while this replica leads.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cell_core::ranges::Outgoing;
use cell_types::planted::{Planted, is_planted};
use cell_types::{Attempt, Claim};
use tokio::time::timeout;

use super::context::MoverContext;
use super::copy::{Copy, Stop};
use super::kept::CopyRetention;
use super::{MoveRate, Progress, cutover, kept, leftovers};
use crate::chat::home::Home;
use crate::cluster::calls::Caller;
use crate::common::vital;
use crate::common::workers::{Term, Worker, Workers};
use crate::durability::pieces::Pieces;

/// The state is also polled, because a snapshot installs moves whose effects this process has not seen.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// `backups` is `None` while backups are off.
pub(crate) fn start(
    caller: Caller,
    home: Arc<Home>,
    progress: Arc<Progress>,
    rate: MoveRate,
    backups: Option<Arc<Pieces>>,
    workers: &Workers,
) {
    let context = MoverContext { caller, home, progress, rate };
    let backups = backups.filter(|_| !is_planted(Planted::SourceReleasedEarly));
    let retention = if backups.is_some() { CopyRetention::UntilBackedUp } else { CopyRetention::Discard };
    leftovers::start(&context, retention, workers);
    if let Some(pieces) = backups {
        workers.add(Worker::for_term("moved_copies", &(context.clone(), pieces), |(context, pieces), _| {
            kept::release(context, pieces)
        }));
    }
    workers.add(Worker::for_term("moves", &(context, Arc::default()), drive_all));
}

/// A move's task ends by itself, at a point where it has told the target what it must know.
async fn drive_all((context, driven): (MoverContext, Arc<Mutex<BTreeSet<Attempt>>>), term: Term) {
    let mut changes = context.home.leader.cell_changes();
    loop {
        for Outgoing { attempt, .. } in context.all_outgoing() {
            if !context.caller.is_halted() && driven.lock().expect("no panic happens under this lock").insert(attempt) {
                let (context, driven) = (context.clone(), driven.clone());
                vital::spawn(async move {
                    drive(&context, attempt, term.number).await;
                    context.progress.end(attempt);
                    driven.lock().expect("no panic happens under this lock").remove(&attempt);
                });
            }
        }
        if matches!(timeout(POLL_INTERVAL, changes.changed()).await, Ok(Err(_))) {
            return;
        }
    }
}

/// Drives one move until it ends, or this replica loses leadership.
async fn drive(context: &MoverContext, attempt: Attempt, term: u64) {
    // The move's state is certain only once all entries before this term are applied.
    if context.caller.replica.read_index().await.is_err() {
        return;
    }
    let Some(outgoing) = context.outgoing(attempt) else { return };
    let (range, to) = (outgoing.range, outgoing.to.clone());
    let mut client = context.caller.client(to.clone());
    if outgoing.is_frozen {
        tracing::info!(%range, %to, "a previous leader started the cutover of this range; asking the target for the outcome");
        return cutover::conclude(context, &mut client, &outgoing, term, None).await;
    }
    let own = Claim { range, cell: context.caller.mesh.identity().cell.clone(), epoch: outgoing.epoch };
    if context.caller.descriptors.is_superseded(&own) {
        // This cell's volumes were rolled back. Each aborted move raises the epoch, which would eventually supersede
        // the true owner's.
        return tracing::debug!(%range, "not moving a range that another cell owns at a later epoch");
    }
    if context.caller.descriptors.successors(&own).contains(&own.cell) {
        // The target has refused: its epoch would not supersede the one that all cells know.
        tracing::warn!(%range, %to, "range move aborted: the directory lists the range in this cell at a later epoch");
        context.home.leader.meters.count_aborted_move();
        return context.abort(attempt, false).await;
    }
    tracing::info!(%range, %to, %attempt, "range move started");
    match Copy::new(context, &outgoing, term).run(&mut client).await {
        Ok(ready) => cutover::run(context, &mut client, &outgoing, term, ready).await,
        Err(Stop::Ended) => {}
        Err(Stop::Aborted(why)) => {
            tracing::warn!(%range, %to, why, "range move aborted; the range stays in this cell");
            context.home.leader.meters.count_aborted_move();
            context.abort(attempt, false).await;
            cutover::refuse(&mut client, context, &outgoing).await;
        }
    }
}

//! Randomly splits, merges and moves ranges, and aborts moves, regardless of faults.

use cell_server::cluster::ranges::{Error, Ranges};
use cell_types::{CellName, KeyRange, PlacementKey};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};
use tokio::sync::watch;
use tokio::time::{Duration, sleep, timeout};

use super::{Cell, Cluster};
use crate::client::RunPhase;
use crate::network::cell_name;
use crate::plan::Step;
use crate::trace;

/// The longest delay before a move is aborted and restarted. Most copies take about this long.
const ABORT_DELAY_MS_MAX: u64 = 300;

/// A move that takes longer is not reversed, so that other operations get their turn.
const MOVE_BACK_WITHIN: Duration = Duration::from_secs(3);

/// A range operation that is requested from a cell's leader.
#[derive(Debug)]
enum RangeOperation {
    Split(PlacementKey),
    Merge(PlacementKey),
    Move(KeyRange, CellName),
    AbortMove(KeyRange),
    Decommission,
}

impl RangeOperation {
    async fn request(&self, ranges: &Ranges) -> Result<(), Error> {
        match self {
            Self::Split(at) => ranges.split(*at).await,
            Self::Merge(at) => ranges.merge(*at).await,
            Self::Move(range, to) => ranges.move_range(*range, to.clone()).await,
            Self::AbortMove(range) => ranges.abort_move(*range).await,
            Self::Decommission => ranges.decommission().await,
        }
    }
}

impl Cluster {
    /// Requests a random operation from a random cell about every `mean_ms`, while users chat.
    pub(super) async fn rearrange(self, mut random: SmallRng, mean_ms: u64, mut run_phase: watch::Receiver<RunPhase>) {
        loop {
            let pause = Duration::from_millis(random.random_range(0..=mean_ms * 2));
            tokio::select! {
                () = sleep(pause) => {}
                _ = run_phase.wait_for(|run_phase| *run_phase != RunPhase::Active) => return,
            }
            let cell = self.cells.choose(&mut random).expect("a world has a cell");
            let Some(assembly) = cell.leader().and_then(|leader| leader.assembly()) else { continue };
            let Some(operation) = self.draw_operation(cell, &mut random) else { continue };
            trace::log(|| format!("{} is to {operation:?}", cell_name(cell.number)));
            // The request was refused, or the leader has just failed. Other operations will follow.
            if let Err(why) = operation.request(&assembly.ranges).await {
                trace::log(|| format!("{} does not: {why}", cell_name(cell.number)));
            } else if let RangeOperation::Move(range, to) = operation {
                match random.random_range(0..10) {
                    0..3 => self.move_back(range, &to, cell).await,
                    3..6 => {
                        abort_and_retry(&assembly.ranges, range, &to, random.random_range(0..ABORT_DELAY_MS_MAX)).await
                    }
                    _ => {}
                }
            }
        }
    }

    /// Moves a range back as soon as its source has released it, while the source is still deleting its rows.
    async fn move_back(&self, range: KeyRange, to: &CellName, from: &Cell) {
        let Some(owner) = self.cells.iter().find(|cell| cell_name(cell.number) == *to) else { return };
        if timeout(MOVE_BACK_WITHIN, self.wait_for_step(Step::RangeReleased, None)).await.is_ok()
            && let Some(assembly) = owner.leader().and_then(|leader| leader.assembly())
        {
            trace::log(|| format!("{to} is to give {range} back"));
            if let Err(why) = assembly.ranges.move_range(range, cell_name(from.number)).await {
                trace::log(|| format!("{to} does not: {why}"));
            }
        }
    }

    /// Draws an operation that is plausible for the cell's current ranges.
    fn draw_operation(&self, cell: &Cell, random: &mut SmallRng) -> Option<RangeOperation> {
        let topology = cell.topology()?;
        let Some((range, _)) = topology.ranges.choose(random).copied() else {
            // This is rare, because a decommissioned cell takes no further part in the run.
            return random.random_bool(0.02).then_some(RangeOperation::Decommission);
        };
        let moving = topology.transfers.outgoing.choose(random).map(|outgoing| outgoing.range);
        Some(match random.random_range(0..10) {
            0..3 => RangeOperation::Split(random_key(range, random)),
            3 => RangeOperation::Merge(range.start()),
            4 | 5 if moving.is_some() => RangeOperation::AbortMove(moving?),
            _ => {
                let others: Vec<_> = self.cells.iter().filter(|other| other.number != cell.number).collect();
                RangeOperation::Move(range, cell_name(others.choose(random)?.number))
            }
        })
    }
}

/// Aborts a move during its copy and restarts it at once, so that late chunks belong to an earlier attempt.
async fn abort_and_retry(ranges: &Ranges, range: KeyRange, to: &CellName, after_ms: u64) {
    sleep(Duration::from_millis(after_ms)).await;
    trace::log(|| format!("{range} is not to go to {to}, or is it?"));
    for operation in [RangeOperation::AbortMove(range), RangeOperation::Move(range, to.clone())] {
        if let Err(why) = operation.request(ranges).await {
            return trace::log(|| format!("it does not: {why}"));
        }
    }
}

fn random_key(range: KeyRange, random: &mut SmallRng) -> PlacementKey {
    let offset = u128::from(random.next_u64()) % range.len();
    let key = u128::from(range.start().get()) + offset;
    PlacementKey::new(u64::try_from(key).expect("a key inside a range"))
}

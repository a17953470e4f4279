//! Randomly splits, merges and moves ranges, and aborts moves, regardless of faults.

use cell_server::ranges::{Error, Ranges};
use cell_types::{CellName, KeyRange, PlacementKey};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};
use tokio::sync::watch;
use tokio::time::{Duration, sleep, timeout};

use super::{Cell, Cluster};
use crate::client::Mood;
use crate::network::cell_name;
use crate::plan::Step;
use crate::story;

/// The longest delay before a move is aborted and restarted. Most copies take about this long.
const WAVERS_MAX_MS: u64 = 300;

/// A move that takes longer is not reversed, so that other operations get their turn.
const REGRET_WITHIN: Duration = Duration::from_secs(3);

/// A range operation that is requested from a cell's leader.
#[derive(Debug)]
enum Wish {
    Split(PlacementKey),
    Merge(PlacementKey),
    Move(KeyRange, CellName),
    TakeBack(KeyRange),
    Retire,
}

impl Wish {
    async fn ask(&self, ranges: &Ranges) -> Result<(), Error> {
        match self {
            Self::Split(at) => ranges.split(*at).await,
            Self::Merge(at) => ranges.merge(*at).await,
            Self::Move(range, to) => ranges.move_range(*range, to.clone()).await,
            Self::TakeBack(range) => ranges.take_back(*range).await,
            Self::Retire => ranges.retire().await,
        }
    }
}

impl Cluster {
    /// Requests a random operation from a random cell about every `mean_ms`, while users chat.
    pub(super) async fn rearrange(self, mut random: SmallRng, mean_ms: u64, mut mood: watch::Receiver<Mood>) {
        loop {
            let pause = Duration::from_millis(random.random_range(0..=mean_ms * 2));
            tokio::select! {
                () = sleep(pause) => {}
                _ = mood.wait_for(|mood| *mood != Mood::Lively) => return,
            }
            let cell = self.cells.choose(&mut random).expect("a world has a cell");
            let Some(assembly) = cell.leader().and_then(|leader| leader.assembly()) else { continue };
            let Some(wish) = self.wish(cell, &mut random) else { continue };
            story::tell(|| format!("{} is to {wish:?}", cell_name(cell.number)));
            // The request was refused, or the leader has just failed. Other operations will follow.
            if let Err(why) = wish.ask(&assembly.ranges).await {
                story::tell(|| format!("{} does not: {why}", cell_name(cell.number)));
            } else if let Wish::Move(range, to) = wish {
                match random.random_range(0..10) {
                    0..3 => self.regret(range, &to, cell).await,
                    3..6 => waver(&assembly.ranges, range, &to, random.random_range(0..WAVERS_MAX_MS)).await,
                    _ => {}
                }
            }
        }
    }

    /// Moves a range back as soon as its source has released it, while the source is still deleting its rows.
    async fn regret(&self, range: KeyRange, to: &CellName, from: &Cell) {
        let Some(owner) = self.cells.iter().find(|cell| cell_name(cell.number) == *to) else { return };
        if timeout(REGRET_WITHIN, self.takes(Step::RangeReleased, None)).await.is_ok()
            && let Some(assembly) = owner.leader().and_then(|leader| leader.assembly())
        {
            story::tell(|| format!("{to} is to give {range} back"));
            if let Err(why) = assembly.ranges.move_range(range, cell_name(from.number)).await {
                story::tell(|| format!("{to} does not: {why}"));
            }
        }
    }

    /// Draws an operation that is plausible for the cell's current ranges.
    fn wish(&self, cell: &Cell, random: &mut SmallRng) -> Option<Wish> {
        let made = cell.made()?;
        let Some((range, _)) = made.ranges.choose(random).copied() else {
            // This is rare, because a decommissioned cell takes no further part in the run.
            return random.random_bool(0.02).then_some(Wish::Retire);
        };
        let moving = made.transfers.outgoing.choose(random).map(|outgoing| outgoing.range);
        Some(match random.random_range(0..10) {
            0..3 => Wish::Split(inside(range, random)),
            3 => Wish::Merge(range.start()),
            4 | 5 if moving.is_some() => Wish::TakeBack(moving?),
            _ => {
                let others: Vec<_> = self.cells.iter().filter(|other| other.number != cell.number).collect();
                Wish::Move(range, cell_name(others.choose(random)?.number))
            }
        })
    }
}

/// Aborts a move during its copy and restarts it at once, so that late chunks belong to an earlier attempt.
async fn waver(ranges: &Ranges, range: KeyRange, to: &CellName, after_ms: u64) {
    sleep(Duration::from_millis(after_ms)).await;
    story::tell(|| format!("{range} is not to go to {to}, or is it?"));
    for wish in [Wish::TakeBack(range), Wish::Move(range, to.clone())] {
        if let Err(why) = wish.ask(ranges).await {
            return story::tell(|| format!("it does not: {why}"));
        }
    }
}

fn inside(range: KeyRange, random: &mut SmallRng) -> PlacementKey {
    let offset = u128::from(random.next_u64()) % range.len();
    let key = u128::from(range.start().get()) + offset;
    PlacementKey::new(u64::try_from(key).expect("a key inside a range"))
}

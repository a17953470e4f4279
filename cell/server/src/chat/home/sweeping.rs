//! The leader's retention sweep over all users and conversations, which removes old data.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use cell_core::record::Sweep;
use cell_core::{Command, Reply};
use cell_raft::Unavailable;
use cell_types::Level;
use futures_util::FutureExt;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use super::service::Home;

/// The interval between sweeps of the whole key space. The data that they remove is days old.
const PERIOD: Duration = Duration::from_secs(600);

/// The most users and conversations in one entry: a few milliseconds of work in `apply`, and far more if their rows
/// come from disk.
const ENTITIES_MAX: u32 = 256;

/// The pause after each entry, which changes up to 1,000 rows that checkpoints have to write too. Five million entities
/// fit into one period.
const PAUSE_MIN: Duration = Duration::from_millis(25);

/// A requested sweep waits this many times the duration of the last one. A caller waits only for a sweep that is
/// shorter than `AWAITED_MAX`.
const REST_MULTIPLE: u32 = 2;
const AWAITED_MAX: Duration = Duration::from_secs(1);

const LEVEL_CHECK: Duration = Duration::from_millis(250);

/// Lets an erasure request a sweep before it is due.
#[derive(Default)]
pub(super) struct Sweeps {
    requested: tokio::sync::Notify,
    /// When the last complete sweep began, and how long it took.
    last: tokio::sync::watch::Sender<Option<(Instant, Duration)>>,
}

impl Home {
    /// Starts a sweep, which removes deleted bodies from all mailboxes. In a small cell, the sweep is complete when
    /// this returns.
    pub(crate) async fn sweep_soon(&self) {
        let (requested_at, mut last) = (Instant::now(), self.sweeps.last.subscribe());
        self.sweeps.requested.notify_one();
        let is_over =
            last.wait_for(|last| last.is_some_and(|(began, took)| began >= requested_at || took > AWAITED_MAX));
        // After the timeout, the sweep continues by itself.
        drop(tokio::time::timeout(AWAITED_MAX * (REST_MULTIPLE + 1), is_over).await);
    }

    /// Returns when the cell is raised to level 7, whose indexes a sweep builds for older rows. Never returns in a replica that has
    /// started at that level, because a sweep would slow its start or a failover.
    async fn upgraded(&self) {
        // The level is lower until the volume is open.
        while self.replica.level() < Level::OLDEST {
            sleep(LEVEL_CHECK).await;
        }
        if self.replica.level() >= Level::VIEWS {
            return std::future::pending().await;
        }
        let mut changes = self.cell_changed.subscribe();
        while self.replica.level() < Level::VIEWS {
            changes.changed().await.expect("the home keeps the sender");
        }
    }

    pub(super) async fn sweep(self: Arc<Self>) {
        let mut ticks = interval(PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // Skips the first tick, which comes at once, while the cell is busy starting.
        ticks.tick().await;
        // Kept when a sweep is interrupted. Otherwise the last keys of a large cell might never be swept.
        let mut from = Vec::new();
        let mut upgraded = pin!(self.upgraded().fuse());
        loop {
            let requested = async {
                let last = *self.sweeps.last.borrow();
                sleep(last.map_or(Duration::ZERO, |(_, took)| took * REST_MULTIPLE)).await;
                self.sweeps.requested.notified().await;
            };
            tokio::select! {
                biased;
                _ = ticks.tick() => {}
                () = requested => {}
                () = &mut upgraded => {}
            }
            let began = Instant::now();
            if !self.is_leader() {
                continue;
            }
            match walk(&mut from, |sweep| self.replica.propose(Command::Sweep(sweep))).await {
                Ok(()) => {
                    self.meters.swept();
                    self.sweeps.last.send_replace(Some((began, began.elapsed())));
                }
                Err(error) => tracing::debug!(%error, "retention sweep interrupted"),
            }
        }
    }
}

/// Sweeps up to the last key, and leaves at least half of the time to users' messages.
async fn walk<F>(from: &mut Vec<u8>, mut propose: impl FnMut(Sweep) -> F) -> Result<(), Unavailable>
where
    F: Future<Output = Result<Reply, Unavailable>>,
{
    loop {
        let began = Instant::now();
        match propose(Sweep { from: from.clone(), entities_max: ENTITIES_MAX }).await {
            Ok(Reply::Swept { next }) if !next.is_empty() => *from = next,
            Ok(_) => {
                from.clear();
                return Ok(());
            }
            // Retries, because a cell that is occasionally overloaded would otherwise never complete a sweep.
            Err(Unavailable::Overloaded) => {}
            Err(error) => return Err(error),
        }
        sleep(began.elapsed().max(PAUSE_MIN)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_sweep_leaves_time_to_others_and_continues_after_an_overload() {
        let swept = |next: &[u8]| Ok(Reply::Swept { next: next.to_vec() });
        let answers = [(1, swept(&[1])), (200, swept(&[2])), (0, Err(Unavailable::Overloaded)), (1, swept(&[]))];
        let (mut answers, mut proposed, began) = (answers.into_iter(), Vec::new(), Instant::now());
        let propose = |sweep: Sweep| {
            proposed.push((began.elapsed().as_millis(), sweep.from));
            let (millis, answer) = answers.next().unwrap();
            async move {
                sleep(Duration::from_millis(millis)).await;
                answer
            }
        };
        assert_eq!(walk(&mut Vec::new(), propose).await, Ok(()));
        assert_eq!(proposed, [(0, vec![]), (26, vec![1]), (426, vec![2]), (451, vec![2])]);
    }
}

//! The leader's walk through all users and conversations, by which what is old is removed.

use std::sync::Arc;
use std::time::Duration;

use cell_core::record::Sweep;
use cell_core::{Command, Reply};
use cell_raft::Unavailable;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use super::service::Home;

/// A sweep of the whole key space begins this often: what it removes is days old.
const PERIOD: Duration = Duration::from_secs(600);

/// Users and conversations of one entry: a few milliseconds of work in `apply`, and far more where their rows come from disk.
const ENTITIES_MAX: u32 = 256;

/// After each entry, which changes up to 1,000 rows: checkpoints have to write those, too. Five million entities fit a period.
const PAUSE_MIN: Duration = Duration::from_millis(25);

/// A requested sweep waits so many times as long as the last one took, and a caller waits only for one that is this short.
const REST_MULTIPLE: u32 = 2;
const AWAITED_MAX: Duration = Duration::from_secs(1);

/// Lets an erasure ask for a sweep before it is due.
#[derive(Default)]
pub(super) struct Sweeps {
    requested: tokio::sync::Notify,
    /// When the last whole sweep began, and how long it took.
    last: tokio::sync::watch::Sender<Option<(Instant, Duration)>>,
}

impl Home {
    /// Starts a sweep, which removes deleted bodies from all mailboxes. In a small cell it has ended when this returns.
    pub(crate) async fn sweep_soon(&self) {
        let (asked_at, mut last) = (Instant::now(), self.sweeps.last.subscribe());
        self.sweeps.requested.notify_one();
        let is_over = last.wait_for(|last| last.is_some_and(|(began, took)| began >= asked_at || took > AWAITED_MAX));
        // After the timeout, the sweep continues by itself.
        drop(tokio::time::timeout(AWAITED_MAX * (REST_MULTIPLE + 1), is_over).await);
    }

    pub(super) async fn sweep(self: Arc<Self>) {
        let mut ticks = interval(PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // The first tick comes at once, while the cell has better things to do.
        ticks.tick().await;
        // Kept when a sweep ends early: else the last keys of a large cell might never have their turn.
        let mut from = Vec::new();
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
            }
            let began = Instant::now();
            if !self.leads() {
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

/// Up to the last key. People's messages keep half of the time at least.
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
            // A cell that is overloaded now and then would never get through.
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
    async fn a_sweep_leaves_time_to_others_and_goes_on_after_an_overload() {
        let swept = |next: &[u8]| Ok(Reply::Swept { next: next.to_vec() });
        let answers = [(1, swept(&[1])), (200, swept(&[2])), (0, Err(Unavailable::Overloaded)), (1, swept(&[]))];
        let (mut answers, mut asked, began) = (answers.into_iter(), Vec::new(), Instant::now());
        let propose = |sweep: Sweep| {
            asked.push((began.elapsed().as_millis(), sweep.from));
            let (millis, answer) = answers.next().unwrap();
            async move {
                sleep(Duration::from_millis(millis)).await;
                answer
            }
        };
        assert_eq!(walk(&mut Vec::new(), propose).await, Ok(()));
        assert_eq!(asked, [(0, vec![]), (26, vec![1]), (426, vec![2]), (451, vec![2])]);
    }
}

//! Runs the commands of clients when the [`FairQueue`] lets them start.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_protocol::Failure;
use cell_types::UserId;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{Instant, timeout};

use super::fair_queue::{Cost, FairQueue, Released};
use super::refusal::{OVERLOADED_RETRY_MS, too_fast};
use crate::common::vital;

/// The cost of a read, before the size of its answer is known.
pub(super) const READ: Cost = Cost { work: 8, bytes: 0 };

/// The interval between rounds while commands wait for their user's rate.
const ROUND: Duration = Duration::from_millis(10);

/// The bytes of an answer, and the time of a query, that cost as much as one short message.
const ANSWER_BYTES_PER_UNIT: usize = 2 << 10;
const QUERY_TIME_PER_UNIT: Duration = Duration::from_micros(20);

/// Scans that run at once, each on a thread. However many users search, a replica's other work keeps most of its cores.
const SCANS_MAX: usize = 2;

type Job = Box<dyn FnOnce(Result<Turn, Failure>) + Send>;

/// A process has one scheduler.
pub(super) struct Scheduler {
    queue: Mutex<FairQueue<Job>>,
    changed: Notify,
    scans: Arc<Semaphore>,
}

/// A command's work is in flight until this is dropped.
pub(super) struct Turn {
    scheduler: Arc<Scheduler>,
    user: UserId,
    work: u64,
}

impl Scheduler {
    pub(super) fn start() -> Arc<Self> {
        let scans = Arc::new(Semaphore::new(SCANS_MAX));
        let scheduler = Arc::new(Self { queue: Mutex::new(FairQueue::new()), changed: Notify::new(), scans });
        vital::spawn(scheduler.clone().release());
        scheduler
    }

    /// Calls `job` once: now if possible, or later with its turn, or with the reason why it gets none.
    pub(super) fn run(
        self: &Arc<Self>,
        user: &UserId,
        cost: Cost,
        job: impl FnOnce(Result<Turn, Failure>) + Send + 'static,
    ) {
        let (mut queue, now) = (self.lock(), Instant::now());
        if queue.try_start(user, cost.work, now) {
            drop(queue);
            return job(Ok(Turn { scheduler: self.clone(), user: user.clone(), work: cost.work }));
        }
        let pushed = queue.push(user, cost, Box::new(job), now);
        drop(queue);
        match pushed {
            Ok(()) => self.changed.notify_one(),
            Err(job) => job(Err(refusal())),
        }
    }

    /// Waits for a turn.
    pub(super) async fn turn(self: &Arc<Self>, user: &UserId, cost: Cost) -> Result<Turn, Failure> {
        let (sender, turn) = oneshot::channel();
        // If the caller has stopped waiting, the turn ends here.
        self.run(user, cost, move |turn| drop(sender.send(turn)));
        turn.await.unwrap_or_else(|_| Err(refusal()))
    }

    /// Waits until a scan may run.
    pub(super) async fn scan_permit(&self) -> OwnedSemaphorePermit {
        self.scans.clone().acquire_owned().await.expect("the semaphore is never closed")
    }

    /// Runs a query whose cost is not known in advance, and charges its time to a user who has a turn.
    pub(super) fn timed<T>(&self, user: &UserId, query: impl FnOnce() -> T) -> T {
        let began = Instant::now();
        let result = query();
        self.lock().charge(user, began.elapsed().div_duration_f64(QUERY_TIME_PER_UNIT) as u64, began);
        result
    }

    async fn release(self: Arc<Self>) {
        loop {
            let released = self.lock().release(Instant::now());
            let has_released = !released.is_empty();
            for command in released {
                match command {
                    Released::Started { user, work, job } => job(Ok(Turn { scheduler: self.clone(), user, work })),
                    Released::Overdue(job) => job(Err(refusal())),
                }
            }
            if has_released {
                tokio::task::yield_now().await;
            } else if self.lock().has_waiting() {
                drop(timeout(ROUND, self.changed.notified()).await);
            } else {
                self.changed.notified().await;
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, FairQueue<Job>> {
        self.queue.lock().expect("no panic happens under this lock")
    }
}

impl Turn {
    /// Ends the turn, and charges for an answer of `answer_bytes`.
    pub(super) fn end(self, answer_bytes: usize) {
        if answer_bytes >= ANSWER_BYTES_PER_UNIT {
            self.scheduler.lock().charge(&self.user, (answer_bytes / ANSWER_BYTES_PER_UNIT) as u64, Instant::now());
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if self.scheduler.lock().end(&self.user, self.work) {
            self.scheduler.changed.notify_one();
        }
    }
}

fn refusal() -> Failure {
    too_fast(OVERLOADED_RETRY_MS, "this user's commands exceed a fair share of the cell; retry later")
}

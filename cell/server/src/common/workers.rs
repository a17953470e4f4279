//! Runs the leader's background work. One loop follows leadership: it starts every worker when a term begins, and cancels them all
//! when it ends. A worker may be cancelled at any `await`, so whatever must outlast a term is in the replicated state.

use std::fmt::Display;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use cell_raft::{Replica, Status};
use cell_types::{Backoff, NodeId};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::vital;

/// An election or an overload fails a pass or two, so only this many failures in a row are worth a warning.
const FAILURES_TOLERATED: u32 = 3;

/// One period of leadership.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Term {
    pub(crate) number: u64,
    pub(crate) node: NodeId,
}

/// A piece of background work.
pub(crate) struct Worker {
    name: &'static str,
    run: Box<dyn Fn(Term, Arc<Progress>) -> BoxFuture<'static, ()> + Send + Sync>,
    clean_up: Option<Box<dyn Fn() + Send + Sync>>,
    progress: Arc<Progress>,
}

#[derive(Default)]
struct Progress {
    failures: AtomicU64,
    failures_in_a_row: AtomicU32,
}

/// A worker's status, for the metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WorkerStatus {
    pub(crate) name: &'static str,
    pub(crate) is_running: bool,
    pub(crate) is_failing: bool,
    /// Failed passes since the process started.
    pub(crate) failures: u64,
}

impl Worker {
    /// Runs once in each term, until it returns or the term ends.
    pub(crate) fn for_term<S, F>(
        name: &'static str,
        state: &S,
        run: impl Fn(S, Term) -> F + Send + Sync + 'static,
    ) -> Self
    where
        S: Clone + Send + Sync + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let state = state.clone();
        let run = Box::new(move |term, _| run(state.clone(), term).boxed());
        Self { name, run, clean_up: None, progress: Arc::default() }
    }

    /// Repeats a pass throughout each term. It pauses for `pause.first`, which doubles while the passes fail.
    pub(crate) fn periodic<S, F, E>(
        name: &'static str,
        state: &S,
        pause: Backoff,
        pass: impl Fn(S) -> F + Send + Sync + 'static,
    ) -> Self
    where
        S: Clone + Send + Sync + 'static,
        F: Future<Output = Result<(), E>> + Send + 'static,
        E: Display + 'static,
    {
        let state = state.clone();
        let pass: Pass = Arc::new(move || pass(state.clone()).map(|done| done.map_err(|why| why.to_string())).boxed());
        let run = Box::new(move |_, progress| repeat(name, pause, pass.clone(), progress).boxed());
        Self { name, run, clean_up: None, progress: Arc::default() }
    }

    /// Adds what happens after each term, once all workers have stopped.
    pub(crate) fn cleaned_up_by<S: Clone + Send + Sync + 'static>(self, state: &S, clean_up: fn(&S)) -> Self {
        let state = state.clone();
        Self { clean_up: Some(Box::new(move || clean_up(&state))), ..self }
    }
}

type Pass = Arc<dyn Fn() -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

async fn repeat(worker: &'static str, pause: Backoff, pass: Pass, progress: Arc<Progress>) {
    let mut failures = 0;
    loop {
        match pass().await {
            Ok(()) if failures >= FAILURES_TOLERATED => {
                tracing::info!(worker, "a background task has recovered");
                failures = 0;
            }
            Ok(()) => failures = 0,
            Err(error) => {
                failures += 1;
                progress.failures.fetch_add(1, Ordering::Relaxed);
                if failures == FAILURES_TOLERATED {
                    tracing::warn!(worker, error, "a background task keeps failing; will retry");
                } else {
                    tracing::debug!(worker, error, "a background task failed; will retry");
                }
            }
        }
        progress.failures_in_a_row.store(failures, Ordering::Relaxed);
        sleep(pause.delay(failures.saturating_sub(1))).await;
    }
}

/// The workers of a replica.
#[derive(Default)]
pub struct Workers {
    /// Each with its task in the current term.
    all: Mutex<Vec<(Worker, Option<JoinHandle<()>>)>>,
    added: Notify,
}

impl Workers {
    pub(crate) fn start(replica: &Replica) -> Arc<Self> {
        let workers = Arc::new(Self::default());
        vital::spawn(workers.clone().follow(replica.status(), |status: &Status| {
            status.term_led().zip(status.node).map(|(number, node)| Term { number, node })
        }));
        workers
    }

    /// It also runs in the current term.
    pub(crate) fn add(&self, worker: Worker) {
        self.lock().push((worker, None));
        self.added.notify_one();
    }

    pub(crate) fn statuses(&self) -> Vec<WorkerStatus> {
        let status = |(Worker { name, progress, .. }, task): &(Worker, Option<JoinHandle<()>>)| WorkerStatus {
            name,
            is_running: task.as_ref().is_some_and(|task| !task.is_finished()),
            is_failing: task.is_some() && progress.failures_in_a_row.load(Ordering::Relaxed) >= FAILURES_TOLERATED,
            failures: progress.failures.load(Ordering::Relaxed),
        };
        self.lock().iter().map(status).collect()
    }

    async fn follow<T>(self: Arc<Self>, mut status: tokio::sync::watch::Receiver<T>, term_of: fn(&T) -> Option<Term>) {
        let mut led = None;
        loop {
            let current = term_of(&status.borrow_and_update());
            if led.is_some() && led != current {
                self.stop_all().await;
            }
            led = current;
            if let Some(term) = led {
                for (worker, task) in &mut *self.lock() {
                    task.get_or_insert_with(|| vital::spawn((worker.run)(term, worker.progress.clone())));
                }
            }
            tokio::select! {
                biased;
                changed = status.changed() => if changed.is_err() { return self.stop_all().await },
                () = self.added.notified() => {}
            }
        }
    }

    async fn stop_all(&self) {
        let tasks: Vec<_> = self.lock().iter_mut().filter_map(|(_, task)| task.take()).collect();
        tasks.iter().for_each(JoinHandle::abort);
        // A panic has already been reported as vital.
        futures_util::future::join_all(tasks).await;
        self.lock().iter().filter_map(|(worker, _)| worker.clean_up.as_ref()).for_each(|clean_up| clean_up());
    }

    fn lock(&self) -> MutexGuard<'_, Vec<(Worker, Option<JoinHandle<()>>)>> {
        self.all.lock().expect("no panic happens under this lock")
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::sync::watch;
    use tokio::time::Instant;

    use super::*;

    type Log = Arc<Mutex<Vec<String>>>;

    fn started() -> (Arc<Workers>, watch::Sender<Option<u64>>) {
        let (workers, (term, status)) = (Arc::new(Workers::default()), watch::channel(None));
        tokio::spawn(workers.clone().follow(status, |term| term.map(|number| Term { number, node: NodeId::new(1) })));
        (workers, term)
    }

    #[tokio::test(start_paused = true)]
    async fn a_worker_is_cancelled_and_cleaned_up_before_the_next_term() {
        let ((workers, term), log) = (started(), Log::default());
        let run = async |log: Log, term: Term| {
            loop {
                log.lock().unwrap().push(format!("term {}", term.number));
                sleep(Duration::from_secs(10)).await;
            }
        };
        let clean_up = |log: &Log| log.lock().unwrap().push("end".into());

        term.send_replace(Some(1));
        sleep(Duration::from_secs(1)).await;
        workers.add(Worker::for_term("test", &log, run).cleaned_up_by(&log, clean_up));
        for next in [Some(2), None, None] {
            sleep(Duration::from_secs(9)).await;
            term.send_replace(next);
        }

        assert_eq!(*log.lock().unwrap(), ["term 1", "end", "term 2", "end"]);
        assert!(!workers.statuses()[0].is_running);
    }

    #[tokio::test(start_paused = true)]
    async fn failed_passes_back_off_and_show_in_the_status_until_one_succeeds() {
        let ((workers, term), passes, began) = (started(), Arc::new(Mutex::new(Vec::new())), Instant::now());
        let pass = async |passes: Arc<Mutex<Vec<Instant>>>| {
            passes.lock().unwrap().push(Instant::now());
            if passes.lock().unwrap().len() <= 4 { Err("full") } else { Ok(()) }
        };
        workers.add(Worker::periodic("test", &passes, Backoff::from_millis(1_000, 4_000), pass));

        term.send_replace(Some(1));
        sleep(Duration::from_secs(8)).await;
        let failing = workers.statuses();
        sleep(Duration::from_millis(4_500)).await;

        let seconds: Vec<_> = passes.lock().unwrap().iter().map(|at| (*at - began).as_secs()).collect();
        assert_eq!(seconds, [0, 1, 3, 7, 11, 12]);
        assert_eq!(failing, [WorkerStatus { name: "test", is_running: true, is_failing: true, failures: 4 }]);
        assert!(!workers.statuses()[0].is_failing);
    }
}

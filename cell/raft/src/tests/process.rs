//! A process: a scope of tasks that can be killed, through the runtime's hook.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::watch;

use crate::runtime::{self, Hook};

thread_local! {
    static CURRENT: RefCell<Option<Process>> = const { RefCell::new(None) };
    static DISK_DELAY: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

#[derive(Clone)]
pub(crate) struct Process {
    killed: Arc<watch::Sender<bool>>,
    disk_delay: Arc<Mutex<Duration>>,
}

impl Process {
    pub(crate) fn new() -> Self {
        Self { killed: Arc::new(watch::Sender::new(false)), disk_delay: Arc::default() }
    }

    /// Adds this delay to the blocking work of this process only.
    pub(super) fn set_disk_delay(&self, delay: Duration) {
        *self.disk_delay.lock().unwrap() = delay;
    }

    /// Drops every task of the process at its current await point.
    pub(crate) fn kill(&self) {
        self.killed.send_replace(true);
    }

    /// Runs inside the process; what it spawns belongs to it.
    pub(crate) fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        let before = CURRENT.with(|current| current.borrow_mut().replace(self.clone()));
        let output = work();
        CURRENT.with(|current| *current.borrow_mut() = before);
        output
    }

    pub(crate) async fn scope<F: Future>(self, task: F) -> Option<F::Output> {
        let mut killed = self.killed.subscribe();
        let mut task = Box::pin(task);
        let scoped = std::future::poll_fn(|context| self.enter(|| task.as_mut().poll(context)));
        tokio::select! {
            biased;
            _ = killed.wait_for(|killed| *killed) => None,
            output = scoped => Some(output),
        }
    }
}

struct Scopes(Cell<u64>);

impl Hook for Scopes {
    fn scope(&self, task: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        let Some(process) = CURRENT.with(|current| current.borrow().clone()) else { return task };
        Box::pin(async move {
            process.scope(task).await;
        })
    }

    fn seed(&self) -> u64 {
        self.0.set(self.0.get().wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407));
        self.0.get()
    }

    fn disk_delay(&self) -> Duration {
        let own = CURRENT.with_borrow(|current| current.as_ref().map(|process| *process.disk_delay.lock().unwrap()));
        DISK_DELAY.get() + own.unwrap_or_default()
    }
}

/// Sets the duration of all blocking work that begins from now on.
pub(super) fn set_disk_delay(delay: Duration) {
    DISK_DELAY.set(delay);
}

/// Makes blocking work run inline, and random numbers deterministic, on this thread.
pub(super) fn install(seed: u64) {
    set_disk_delay(Duration::ZERO);
    runtime::install(Some(Rc::new(Scopes(Cell::new(seed)))));
}

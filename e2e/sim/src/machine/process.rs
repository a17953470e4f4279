//! A simulated process, whose tasks can be killed, paused and reordered.

use std::any::Any;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures_util::future::BoxFuture;
use rand::rngs::SmallRng;
use rand::{Rng, RngExt};
use tokio::sync::Notify;

use super::seed::Seed;

thread_local! {
    static CURRENT: RefCell<Option<Process>> = const { RefCell::new(None) };
    static POLLS: Arc<Notify> = Arc::default();
}

/// Waits until any process's task has been polled, and resumes before the tasks that this poll has woken.
pub async fn next_poll() {
    let polls = POLLS.with(Arc::clone);
    polls.notified().await;
}

/// The scheduling and disk timing of a process's machine.
#[derive(Debug, Clone, Copy, Default)]
pub struct Timing {
    /// The probability that a ready task yields to another one.
    pub yields: f64,
    /// The minimum and maximum duration of a blocking disk operation, in microseconds.
    pub disk_us: (u64, u64),
}

/// A handle to a process. Tasks that it spawns belong to it.
#[derive(Clone)]
pub struct Process(Arc<Shared>);

struct Shared {
    inner: Mutex<Inner>,
    killed: Notify,
}

struct Inner {
    name: String,
    state: State,
    tasks: BTreeMap<u64, Arc<Task>>,
    last_task: u64,
    random: SmallRng,
    timing: Timing,
    /// The first panic of a task, which indicates a bug.
    panicked: Option<String>,
}

#[derive(PartialEq, Eq)]
enum State {
    Running,
    Paused,
    Dead,
}

/// A task's future, until it is done or its process is killed.
struct Task {
    work: Mutex<Option<BoxFuture<'static, ()>>>,
    waker: Mutex<Option<Waker>>,
}

impl Process {
    pub fn new(name: impl Into<String>, seed: Seed, timing: Timing) -> Self {
        let inner = Inner {
            name: name.into(),
            state: State::Running,
            tasks: BTreeMap::new(),
            last_task: 0,
            random: seed.rng(),
            timing,
            panicked: None,
        };
        Self(Arc::new(Shared { inner: Mutex::new(inner), killed: Notify::new() }))
    }

    /// The process whose task is running on this thread.
    pub fn current() -> Option<Self> {
        CURRENT.with(|current| current.borrow().clone())
    }

    /// Runs `work` inside the process, so that the tasks it spawns belong to the process.
    pub fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        let before = CURRENT.with(|current| current.borrow_mut().replace(self.clone()));
        let output = work();
        CURRENT.with(|current| *current.borrow_mut() = before);
        output
    }

    /// Starts a task of this process.
    pub fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        tokio::spawn(self.scope(Box::pin(work)));
    }

    /// Ties a future to the process. It runs only while the process does, and is dropped when the process is killed.
    pub fn scope(&self, work: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        let mut inner = self.inner();
        if inner.state == State::Dead {
            return Box::pin(std::future::ready(()));
        }
        inner.last_task += 1;
        let id = inner.last_task;
        let task = Arc::new(Task { work: Mutex::new(Some(work)), waker: Mutex::new(None) });
        inner.tasks.insert(id, task.clone());
        Box::pin(Scoped { process: self.clone(), id, task })
    }

    /// Drops every task at its current await point, like SIGKILL.
    pub fn kill(&self) {
        let tasks = {
            let mut inner = self.inner();
            inner.state = State::Dead;
            std::mem::take(&mut inner.tasks)
        };
        for task in tasks.into_values() {
            let work = lock(&task.work).take();
            self.enter(|| drop(work));
            task.wake();
        }
        self.0.killed.notify_waiters();
    }

    /// Waits until the process is killed.
    pub async fn killed(&self) {
        loop {
            let killed = self.0.killed.notified();
            if self.is_dead() {
                return;
            }
            killed.await;
        }
    }

    /// Pauses the process, like SIGSTOP or a frozen machine.
    pub fn pause(&self) {
        let mut inner = self.inner();
        if inner.state == State::Running {
            inner.state = State::Paused;
        }
    }

    /// Resumes a paused process.
    pub fn resume(&self) {
        let mut inner = self.inner();
        if inner.state == State::Paused {
            inner.state = State::Running;
            let tasks: Vec<_> = inner.tasks.values().cloned().collect();
            drop(inner);
            tasks.iter().for_each(|task| task.wake());
        }
    }

    pub fn name(&self) -> String {
        self.inner().name.clone()
    }

    pub fn is_dead(&self) -> bool {
        self.inner().state == State::Dead
    }

    pub fn set_disk_us(&self, disk_us: (u64, u64)) {
        self.inner().timing.disk_us = disk_us;
    }

    /// Draws the duration of the next blocking disk operation.
    pub fn disk_delay(&self) -> Duration {
        let mut inner = self.inner();
        let (least, most) = inner.timing.disk_us;
        Duration::from_micros(inner.random.random_range(least..=most))
    }

    /// Draws a number from the machine's random source.
    pub fn random(&self) -> u64 {
        self.inner().random.next_u64()
    }

    /// Takes the message of the first panic, if there was one.
    pub fn take_panic(&self) -> Option<String> {
        self.inner().panicked.take()
    }

    /// Decides whether the next task yields to another one.
    fn yields(&self) -> bool {
        let mut inner = self.inner();
        let yields = inner.timing.yields;
        yields > 0.0 && inner.random.random_bool(yields)
    }

    fn remove_task(&self, id: u64) {
        self.inner().tasks.remove(&id);
    }

    fn record_panic(&self, payload: &(dyn Any + Send)) {
        let text = payload.downcast_ref::<String>().map(String::as_str).or(payload.downcast_ref::<&str>().copied());
        let mut inner = self.inner();
        let message = format!("{} panicked: {}", inner.name, text.unwrap_or("without a text"));
        inner.panicked.get_or_insert(message);
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        lock(&self.0.inner)
    }
}

impl Task {
    fn wake(&self) {
        if let Some(waker) = lock(&self.waker).take() {
            waker.wake();
        }
    }
}

struct Scoped {
    process: Process,
    id: u64,
    task: Arc<Task>,
}

impl Future for Scoped {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let is_paused = self.process.inner().state == State::Paused;
        if is_paused || self.process.yields() {
            *lock(&self.task.waker) = Some(cx.waker().clone());
            if !is_paused {
                cx.waker().wake_by_ref();
            }
            return Poll::Pending;
        }
        // The future is taken out while it is polled, because a task may kill its own process.
        let Some(mut work) = lock(&self.task.work).take() else { return Poll::Ready(()) };
        // This comes before the poll, because tasks run in the order in which they were woken.
        POLLS.with(|polls| polls.notify_waiters());
        let polled = self.process.enter(|| catch_unwind(AssertUnwindSafe(|| work.as_mut().poll(cx))));
        match polled {
            Ok(Poll::Pending) if !self.process.is_dead() => {
                *lock(&self.task.work) = Some(work);
                if lock(&self.task.waker).as_ref().is_none_or(|waker| !waker.will_wake(cx.waker())) {
                    *lock(&self.task.waker) = Some(cx.waker().clone());
                }
                return Poll::Pending;
            }
            Ok(_) => {}
            Err(payload) => {
                self.process.record_panic(&*payload);
                // No other task may observe the state that the panic leaves behind.
                self.process.kill();
            }
        }
        self.process.enter(|| drop(work));
        self.process.remove_task(self.id);
        Poll::Ready(())
    }
}

impl Drop for Scoped {
    /// Cleans up a task that was aborted or has finished.
    fn drop(&mut self) {
        let work = lock(&self.task.work).take();
        self.process.enter(|| drop(work));
        self.process.remove_task(self.id);
    }
}

fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no panic happens under this lock")
}

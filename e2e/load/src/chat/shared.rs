//! The state that the devices of a run share.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, Semaphore, watch};

use super::config::Config;
use super::stats::Stats;
use crate::check::Pair;
use crate::clock::{Clock, Nanos, SECOND};
use crate::dataset::Dataset;

/// The most concurrent first handshakes. More would only queue in the server and time out together. Reconnects need no
/// permit.
const HANDSHAKES_MAX: usize = 256;

/// The phase of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Connect,
    /// Messages are sent from this moment on.
    Send(Nanos),
    /// No new messages are sent, and those in transit arrive.
    Tail,
    /// Sessions end.
    End,
}

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) config: Config,
    pub(super) dataset: Dataset,
    pub(super) clock: Clock,
    pub(super) phase: watch::Sender<Phase>,
    pub(super) connect_permits: Arc<Semaphore>,
    /// Notified when a session becomes live, or a sender has sent all its messages.
    pub(super) changed: Notify,
    stats: Mutex<Stats>,
}

impl Phase {
    /// When the run drops all connections that exist by then.
    pub(super) fn breaks_at(self, config: &Config) -> Option<Nanos> {
        let Self::Send(start) = self else { return None };
        config.break_at_seconds.map(|seconds| start + (seconds * SECOND as f64) as Nanos)
    }
}

impl Shared {
    pub(super) fn new(config: Config) -> Self {
        let clock = Clock::start();
        Self {
            dataset: Dataset::new(&config.run).within(config.within),
            clock,
            phase: watch::Sender::new(Phase::Connect),
            connect_permits: Arc::new(Semaphore::new(HANDSHAKES_MAX)),
            changed: Notify::new(),
            stats: Mutex::new(Stats::new(clock, config.gap_ms)),
            config,
        }
    }

    pub(super) fn stats(&self) -> MutexGuard<'_, Stats> {
        lock(&self.stats)
    }
}

/// Ignores poisoning. The panic fails the run anyway, and the counts are still worth reporting.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A pair that its devices share. It is locked before the stats.
pub(super) type SharedPair = Mutex<Pair>;

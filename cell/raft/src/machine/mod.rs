//! openraft's state machine. It applies entries to the core, replies to proposers, passes effects to the shell and
//! writes checkpoints.

mod apply;
mod backpressure;
mod checkpoint;
mod pin;
mod prefetch;
mod rewrite;
mod snapshot;
mod trailing;
mod unsent;
mod wipe;

use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard};

use cell_core::{Effect, State};
use tokio::sync::Notify;

use crate::fault::{Fault, Faults};
use crate::seams::Volume;
use crate::types::LogId;
use backpressure::Backpressure;
pub(crate) use checkpoint::{Limits, run as run_checkpoints};
pub(crate) use rewrite::StateCopy;
pub(crate) use snapshot::{Incoming, Snapshot, meta as snapshot_meta};

/// Receives the effects of applied entries. It is called on every replica right after each entry, with no lock held and
/// from one task at a time. It must not block.
pub trait EffectSink: Send + Sync + 'static {
    fn applied(&self, effects: Vec<Effect>);
}

/// openraft's state machine: a cheap handle.
#[derive(Clone)]
pub(crate) struct Machine {
    shared: Arc<Shared>,
}

struct Shared {
    slot: Mutex<Slot>,
    /// The snapshot that a follower is receiving.
    pin: Mutex<Option<pin::Pin>>,
    trailing: Mutex<trailing::Trailing>,
    unsent: Mutex<Option<crate::archive::Unsent>>,
    /// Entries before this index are not sent to followers. Their purge has been requested from openraft.
    first_to_send: AtomicU64,
    /// The entries up to this one are to be purged, however short the log is.
    purge_upto: AtomicU64,
    /// Signals that a checkpoint has been written or a purge has been requested.
    may_purge: Notify,
    /// Set when reading a snapshot fails, and cleared by the leader's maintenance task.
    is_unreadable: AtomicBool,
    /// Serializes checkpoints.
    writing: Arc<tokio::sync::Mutex<()>>,
    /// Signals that the deadline of the next checkpoint has changed.
    dirty: Notify,
    /// A checkpoint is being written.
    is_writing: AtomicBool,
    /// A task is waiting for the checkpoint, or soon will be.
    is_awaited: Arc<AtomicBool>,
    /// Signals that a checkpoint write has finished.
    written: Notify,
    /// See [`Machine::before_effects`].
    has_effects: Notify,
    sink: Arc<dyn EffectSink>,
    faults: Faults,
    volume: Arc<dyn Volume>,
    limits: Limits,
}

struct Slot {
    state: State,
    /// Counts installed snapshots, so that a checkpoint of a replaced state is ignored.
    generation: u64,
    /// The timing of changes that are not in a checkpoint yet, if there are any.
    unwritten: Option<checkpoint::Unwritten>,
    /// Applies only while a checkpoint is being written.
    backpressure: Backpressure,
}

impl Slot {
    fn new(state: State, generation: u64) -> Self {
        Self { state, generation, unwritten: None, backpressure: Backpressure::default() }
    }
}

impl Machine {
    pub(crate) fn new(
        state: State,
        sink: Arc<dyn EffectSink>,
        faults: Faults,
        volume: Arc<dyn Volume>,
        limits: Limits,
    ) -> Self {
        let slot = Mutex::new(Slot::new(state, 0));
        let shared = Shared {
            slot,
            pin: Mutex::new(None),
            trailing: Mutex::default(),
            unsent: Mutex::default(),
            first_to_send: AtomicU64::new(0),
            purge_upto: AtomicU64::new(0),
            may_purge: Notify::new(),
            is_unreadable: AtomicBool::new(false),
            writing: Arc::default(),
            dirty: Notify::new(),
            is_writing: AtomicBool::new(false),
            is_awaited: Arc::default(),
            written: Notify::new(),
            has_effects: Notify::new(),
            sink,
            faults,
            volume,
            limits,
        };
        Self { shared: Arc::new(shared) }
    }

    /// Reads the applied state under its lock. The closure must be short.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.slot().state)
    }

    /// Returns just before an entry's effects are passed on, which precedes its replies. A task that waits for this is
    /// thus scheduled ahead of the connections that the effects wake. It serves only that purpose, and may return at
    /// other times too.
    pub(crate) async fn before_effects(&self) {
        self.shared.has_effects.notified().await;
    }

    #[cfg(test)]
    pub(crate) fn tamper<T>(&self, tamper: impl FnOnce(&mut State) -> T) -> T {
        tamper(&mut self.slot().state)
    }

    pub(crate) fn durable(&self) -> Option<LogId> {
        self.read(|state| state.durable().0.map(crate::types::log_id))
    }

    fn slot(&self) -> MutexGuard<'_, Slot> {
        // A panic inside the core leaves an inconsistent state. The process must then exit, or it would appear healthy
        // while its tasks die here one by one.
        let on_poison = |_: &_| self.shared.faults.raise(Fault::Panicked);
        self.shared.slot.lock().inspect_err(on_poison).expect("the core does not panic")
    }

    /// Reads data that may be damaged. Damage raises a fault, which stops this replica, and the result is `None`.
    pub(crate) fn query<T>(&self, query: impl FnOnce(&State) -> Result<T, cell_core::Error>) -> Option<T> {
        match self.read(query) {
            // The replica is intact. A caller that can meet sealed history uses `cell_core::cold::faulted`.
            Err(error @ cell_core::Error::Elsewhere(_)) => {
                tracing::error!(%error, "a read was abandoned");
                None
            }
            result => result.map_err(|error| self.raise_core_error(error)).ok(),
        }
    }

    /// Raises the fault for an error of the core, which always means that this replica is broken.
    fn raise_core_error(&self, error: cell_core::Error) -> std::io::Error {
        if let cell_core::Error::Diverged { .. } = &error {
            self.shared.faults.raise(Fault::Diverged(error.to_string()));
            return std::io::Error::other(error);
        }
        let error = crate::volume::core_error(error);
        self.shared.faults.raise_io("failed to read or update the state", &error);
        error
    }
}

//! The state machine as openraft sees it: applies entries to the core, answers proposers, hands effects to the shell,
//! and keeps checkpoints.

mod apply;
mod checkpoint;
mod pin;
mod rewrite;
mod snapshot;
mod throttle;
mod trailing;
mod unsent;

use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard};

use cell_core::{Effect, State};
use tokio::sync::Notify;

use crate::fault::{Fault, Faults};
use crate::seams::Volume;
use crate::types::LogId;
pub(crate) use checkpoint::{Limits, run as run_checkpoints};
pub(crate) use rewrite::StateCopy;
pub(crate) use snapshot::{Incoming, Snapshot, meta as snapshot_meta};
use throttle::Throttle;

/// Takes what applied entries leave to be done. Called on every replica, right after each applied entry and without
/// any lock held, from one task at a time; it must not block.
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
    /// No entry before this one is sent any more. openraft has been told to purge them all.
    first_to_send: AtomicU64,
    /// The entries up to this one are to be purged, however short the log is.
    unwanted: AtomicU64,
    /// A checkpoint has been written, or more is unwanted.
    may_purge: Notify,
    /// A snapshot could not be read since the leader's upkeep looked.
    is_unreadable: AtomicBool,
    /// One checkpoint at a time.
    writing: tokio::sync::Mutex<()>,
    /// Something is there for the checkpoint driver to look at.
    dirty: Notify,
    /// A checkpoint is being written.
    is_writing: AtomicBool,
    /// Somebody waits for that, or soon would.
    is_awaited: Arc<AtomicBool>,
    /// It was written.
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
    /// Counts installed snapshots: a checkpoint of an earlier state is none of this one.
    generation: u64,
    /// Of the changes that are in no checkpoint, if there are any.
    unwritten: Option<checkpoint::Unwritten>,
    /// Counts only while a checkpoint is being written.
    throttle: Throttle,
}

impl Slot {
    fn new(state: State, generation: u64) -> Self {
        Self { state, generation, unwritten: None, throttle: Throttle::default() }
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
            unwanted: AtomicU64::new(0),
            may_purge: Notify::new(),
            is_unreadable: AtomicBool::new(false),
            writing: tokio::sync::Mutex::new(()),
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

    /// Looks at the applied state under its lock: keep it short.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.slot().state)
    }

    /// Ends just before an entry's effects are passed on, which precedes its replies. A task that waits for this is thus scheduled ahead of
    /// the connections that the effects wake. It serves only that purpose, and may end at other times too.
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
        // A panic inside the core leaves a state that nobody may look at.
        // The process must end then, or it would seem well while its tasks die here one by one.
        let broken = |_: &_| self.shared.faults.raise(Fault::Panicked);
        self.shared.slot.lock().inspect_err(broken).expect("the core does not panic")
    }

    /// Reads what may turn out to be damaged; then this replica stops, and there is no answer here.
    pub(crate) fn query<T>(&self, query: impl FnOnce(&State) -> Result<T, cell_core::Error>) -> Option<T> {
        self.read(query).map_err(|error| self.broken(error)).ok()
    }

    /// An error of the core means that this replica is broken; the fault says how.
    fn broken(&self, error: cell_core::Error) -> std::io::Error {
        if let cell_core::Error::Diverged { .. } = &error {
            self.shared.faults.raise(Fault::Diverged(error.to_string()));
            return std::io::Error::other(error);
        }
        let error = crate::volume::core_error(error);
        self.shared.faults.raise_io("failed to read or update the state", &error);
        error
    }
}

//! Limits that a simulation run can lower, so that a dozen users reach them.
//!
//! Only a simulation build (`--cfg simulation`) can do that. Any other build uses the caller's default.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

/// A limit that a simulation run can lower.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Limit {
    /// The largest group whose members receive every event.
    InlineMembers,
    /// Rows of a range that may change before the copy has caught up with them.
    ChangedRows,
    /// Bytes of changed rows that are read while a range is frozen.
    LastBytes,
    /// Bytes of cross-cell deliveries in one command.
    DeliveryBytes,
    /// Bytes queued for a link before it applies backpressure to mailboxes.
    BackpressureBytes,
    /// The fewest changed rows that a checkpoint writes as a run.
    RunRows,
    /// The smallest state file that gets runs.
    RunFileBytes,
    /// The checkpoints in which runs are folded once.
    FoldSteps,
}

thread_local! {
    static LIMITS: RefCell<BTreeMap<Limit, Option<usize>>> = const { RefCell::new(BTreeMap::new()) };
    static CATCH_UP_PERIOD: Cell<Option<Duration>> = const { Cell::new(None) };
}

impl Limit {
    /// Overrides the limit for this thread's simulation run. `None` removes the override.
    #[cfg(simulation)]
    pub fn set(self, limit: Option<usize>) {
        LIMITS.with_borrow_mut(|limits| limits.insert(self, limit));
    }

    /// The limit of this thread's simulation run, or else `default`.
    #[inline]
    pub fn or(self, default: usize) -> usize {
        if cfg!(simulation) { LIMITS.with_borrow(|limits| *limits.get(&self)?).unwrap_or(default) } else { default }
    }
}

/// Sets the catch-up period of this thread's simulation run.
#[cfg(simulation)]
pub fn set_catch_up_period(period: Duration) {
    CATCH_UP_PERIOD.set(Some(period));
}

/// How long a range is copied before the changes to the copied part are sent.
pub fn catch_up_period(default: Duration) -> Duration {
    if cfg!(simulation) { CATCH_UP_PERIOD.get().unwrap_or(default) } else { default }
}

//! Limits that a simulated world sets lower, so that a dozen people reach them.
//!
//! Only a build for the simulation (`--cfg simulation`) can do that; in any other they are what their owners say.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

/// What a world can have less of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Limit {
    /// Members of a group who get every event of it.
    InlineMembers,
    /// Rows of a range that may change before the copy has caught up with them.
    ChangedRows,
    /// Bytes of changed rows that are read while a range is frozen.
    LastBytes,
    /// Bytes that a courier brings in one command.
    PackBytes,
    /// Bytes that wait for a link before mailboxes wait for it.
    CrowdedBytes,
}

thread_local! {
    static LIMITS: RefCell<BTreeMap<Limit, Option<usize>>> = const { RefCell::new(BTreeMap::new()) };
    static CATCH_UP_PERIOD: Cell<Option<Duration>> = const { Cell::new(None) };
}

impl Limit {
    /// Sets it for this thread's world, or takes that back.
    #[cfg(simulation)]
    pub fn set(self, limit: Option<usize>) {
        LIMITS.with_borrow_mut(|limits| limits.insert(self, limit));
    }

    /// That of this thread's world, or else the usual one.
    #[inline]
    pub fn or(self, usual: usize) -> usize {
        if cfg!(simulation) { LIMITS.with_borrow(|limits| *limits.get(&self)?).unwrap_or(usual) } else { usual }
    }
}

/// Sets the period of this thread's world.
#[cfg(simulation)]
pub fn set_catch_up_period(period: Duration) {
    CATCH_UP_PERIOD.set(Some(period));
}

/// How long a range is copied before what has changed of the copied part follows.
pub fn catch_up_period(usual: Duration) -> Duration {
    if cfg!(simulation) { CATCH_UP_PERIOD.get().unwrap_or(usual) } else { usual }
}

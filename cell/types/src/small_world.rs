//! Limits that a simulated world sets lower, so that a dozen people reach them.
//!
//! Only a build for the simulation (`--cfg simulation`) can do that; in any other they are what their owners say.

use std::cell::Cell;
use std::time::Duration;

thread_local! {
    static INLINE_MEMBERS_MAX: Cell<Option<usize>> = const { Cell::new(None) };
    static CATCH_UP_PERIOD: Cell<Option<Duration>> = const { Cell::new(None) };
    static CHANGED_ROWS_MAX: Cell<Option<usize>> = const { Cell::new(None) };
}

/// Sets the limit of this thread's world, or takes it back.
#[cfg(simulation)]
pub fn set_inline_members_max(limit: Option<usize>) {
    INLINE_MEMBERS_MAX.set(limit);
}

/// Members of a group who get every event of it.
#[inline]
pub fn inline_members_max(usual: usize) -> usize {
    if cfg!(simulation) { INLINE_MEMBERS_MAX.get().unwrap_or(usual) } else { usual }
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

/// Sets the limit of this thread's world, or takes it back.
#[cfg(simulation)]
pub fn set_changed_rows_max(limit: Option<usize>) {
    CHANGED_ROWS_MAX.set(limit);
}

/// Rows of a range that may change before the copy has caught up with them.
#[inline]
pub fn changed_rows_max(usual: usize) -> usize {
    if cfg!(simulation) { CHANGED_ROWS_MAX.get().unwrap_or(usual) } else { usual }
}

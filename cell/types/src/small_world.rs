//! Limits that a simulated world sets lower, so that a dozen people reach them.
//!
//! Only a build for the simulation (`--cfg simulation`) can do that; in any other they are what their owners say.

use std::cell::Cell;

thread_local! {
    static INLINE_MEMBERS_MAX: Cell<Option<usize>> = const { Cell::new(None) };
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

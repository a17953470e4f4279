//! The tests of the admin API, in one program.
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod calls;
mod generated;

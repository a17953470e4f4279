//! The planner's tests, in one program.
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod autoscaling;
mod backups;
mod balance;
mod bytes;
mod deleting;
mod exhaustive;
mod key_set;
mod levels;
mod manual_moves;
mod relief;
mod resizing;
mod restoring;
mod rolling_updates;
mod rules;
mod scaling;
mod space;
mod speed;
mod stale;
mod support;

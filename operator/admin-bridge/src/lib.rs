//! The adapter between the planner and the cells. It groups replica statuses by cell, and translates the
//! planner's verbs into admin calls.
//!
//! This part of an executor is the same wherever the processes run. Each executor starts and stops processes, manages
//! volumes and stores bootstrap records in its own way.

mod bootstrap;
mod call;
mod observation;
mod order;

pub use bootstrap::StoredBootstrap;
pub use call::Call;
pub use observation::Observation;
pub use order::{CheckedOrder, check_order};
pub use planner::names::{number_after, number_of};

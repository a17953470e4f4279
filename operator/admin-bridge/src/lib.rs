//! The adapter between the planner and the cells. It translates replica statuses into the planner's types, and the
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
pub use observation::{Observation, has_opened_volume};
pub use operator_plan::names::{number_after, number_of};
pub use order::{CheckedOrder, check_order};

//! Between the planner and the cells: what replicas say in its terms, and its verbs as calls to them.
//!
//! The part of an executor that is the same wherever the processes run. Starting and stopping them, their volumes and the
//! records of founders are each executor's own business.

mod call;
mod founding;
mod look;
mod order;

pub use call::Call;
pub use founding::WrittenFounding;
pub use look::{Look, is_known};
pub use operator_plan::names::{number_after, number_of};
pub use order::{Checked, check_order};

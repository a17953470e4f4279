//! Cross-cell delivery: reads the backlog from the replicated state, sends it in batches, and settles what the target
//! cell accepts.
//!
//! Only the backlog's keys are kept in memory, in one queue per target cell, so a cell that is down delays no other
//! cell's messages. No state here needs to be durable: a new leader scans the whole backlog.

mod acks;
mod batch;
mod blockers;
mod byte_budget;
mod heads;
mod queue;
mod rescan;
mod run;
mod target;

pub(crate) use run::Dispatcher;

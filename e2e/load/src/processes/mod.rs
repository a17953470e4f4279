//! Runs several generator processes as one, because a process can hold only 20,000 descriptors and uses one core.

pub mod coordinator;
pub mod message;
pub mod worker;

pub use coordinator::{Error, WorkerPool};
pub use message::{FromWorker, ToWorker};

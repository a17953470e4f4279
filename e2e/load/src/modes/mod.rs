//! The workloads besides `chat`: amended messages and large groups.

pub mod amend;
pub mod group;

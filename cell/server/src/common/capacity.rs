//! The measurements behind a replica's capacity report. They take time as an argument and perform no I/O.
//!
//! The home service counts mailbox entries in [`Traffic`]. `capacity_monitor` samples that count, the CPU time and the
//! size of the data, and feeds them to [`Throughput`] and [`Growth`].

mod growth;
mod throughput;
mod traffic;

pub(crate) use growth::Growth;
pub(crate) use throughput::{Throughput, Work};
pub(crate) use traffic::Traffic;

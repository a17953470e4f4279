//! Tests of a cell whose replicas run on one thread, with in-memory volumes, links that can be cut, processes that can
//! be killed, and paused time. This is separate from the simulator, which injects its own faults.

mod cell;
mod net;
mod process;
mod volume;

mod archive;
mod clocks;
mod compaction;
mod divergence;
mod failures;
mod large_files;
mod levels;
mod lifecycle;
mod overload;
mod recovery;
mod slow_links;
mod snapshots;
mod suite;

pub(crate) use cell::{Fixture, Random, message, run};
pub(crate) use net::Net;
pub(crate) use process::Process;
pub(crate) use volume::MemoryVolume;

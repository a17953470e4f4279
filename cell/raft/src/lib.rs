//! One replica of a cell: openraft over a volume, with founding, joining, replacement, snapshots and group commit.
//!
//! Everything outside comes through the four seams in [`seams`]: messages, storage, runtime, randomness (and the clock).

mod codec;
mod fault;
pub mod leisure;
mod lifecycle;
mod log;
mod machine;
mod network;
pub mod options;
mod pace;
mod pending;
mod propose;
mod read;
pub mod replica;
pub mod runtime;
pub mod seams;
pub mod status;
mod types;
mod volume;

pub use options::Options;
pub use replica::{EffectSink, Error, FoundingRecord, Replica, Seams, Unavailable};
pub use status::{Holdings, Lifecycle, MemberStatus, Role, Status};
pub use volume::open_database;

#[cfg(test)]
mod world;

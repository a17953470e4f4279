//! One replica of a cell: openraft over a volume, with bootstrap, joining, replacement, snapshots and group commit.
//!
//! All external dependencies go through the [`seams`]: network, storage, runtime, randomness and the clock.

pub mod archive;
mod bootstrap;
pub mod check;
mod codec;
mod error;
mod fault;
mod gather;
mod lifecycle;
pub mod load;
mod log;
mod machine;
pub mod multiplexer;
mod network;
pub mod options;
mod pace;
mod pending;
mod propose;
mod read;
mod replica;
pub mod runtime;
pub mod seams;
pub mod status;
pub mod throttle;
mod types;
mod volume;

pub use bootstrap::BootstrapRecord;
pub use error::{Error, RaiseLevelError, Unavailable};
pub use machine::EffectSink;
#[doc(hidden)]
pub use network::fuzzing;
pub use options::Options;
pub use replica::Replica;
pub use seams::Seams;
pub use status::{Holdings, Lifecycle, MemberStatus, Provenance, Role, Status};
pub use volume::{check_at_next_start, open_database};

#[cfg(test)]
mod tests;

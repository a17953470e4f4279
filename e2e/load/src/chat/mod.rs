//! One-to-one chat under load, with the checker. Use [`run`], or [`Run`] for tests that inject faults meanwhile.

pub mod config;
pub mod report;
pub mod run;
pub mod stats;

mod device;
mod frames;
mod lines;
mod link;
mod outbox;
mod schedule;
mod shared;
mod verify;

pub use config::{Config, Load, Senders};
pub use report::{Report, ServerUsage, Summary};
pub use run::{Error, Run, run};
pub use stats::{Counters, Progress};

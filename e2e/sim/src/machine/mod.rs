//! A simulated machine's tasks, clocks and randomness, which all derive from a seed.

mod clock;
mod entropy;
mod getrandom;
mod process;
mod runtime;
mod seed;

pub use clock::{EPOCH_MS, WallClock};
pub use entropy::SeededEntropy;
pub use process::{Process, Timing, next_poll};
pub use runtime::run;
pub use seed::Seed;

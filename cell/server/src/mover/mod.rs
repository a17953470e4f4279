//! Drives the moves of ranges out of this cell, as its leader: copy while serving, freeze, cut over, release
//! (`docs/concepts/sharding.md`). All durable state is in the logs of the source and the target, so a new leader
//! continues from there.

mod copy;
mod drive;
mod hand_over;
mod kept;
mod leftovers;
mod messages;
mod moment;
mod progress;
mod rate;
mod read_ahead;
mod tools;

pub(crate) use drive::start;
pub use progress::Progress;
pub use rate::MoveRate;

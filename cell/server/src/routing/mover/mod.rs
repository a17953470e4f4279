//! Drives the moves of ranges out of this cell, as its leader: copy while serving, freeze, cut over, release
//! (`docs/concepts/sharding.md`). All durable state is in the logs of the source and the target, so a new leader
//! continues from there.

mod context;
mod copy;
mod cutover;
mod drive;
mod kept;
mod leftovers;
mod messages;
mod progress;
mod rate;
mod read_ahead;
mod rounds;

pub(crate) use drive::start;
pub use progress::Progress;
pub use rate::MoveRate;

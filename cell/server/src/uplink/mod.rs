//! Connects a gateway to the homes of its sessions, with one multiplexed stream to the leader of each cell that it
//! uses.

mod audience;
mod down;
mod far;
mod frames;
mod hints;
mod link;
mod news;
mod queue;
mod route;
mod serve;
mod silence;
#[cfg(test)]
mod tests;
mod weight;

pub use link::Arrivals;
pub use route::{OwnCell, Uplink};
pub use serve::SessionServer;

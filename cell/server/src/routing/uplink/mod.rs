//! Connects a gateway to the homes of its sessions, with one multiplexed stream to the leader of each cell that it
//! uses.

mod downstream;
mod frames;
mod hints;
mod interest;
mod link;
mod outages;
mod queue;
mod relay;
mod remote;
mod route;
mod serve;
#[cfg(test)]
mod tests;
mod weight;

pub use link::Inbound;
pub use route::{OwnCell, Uplink};
pub use serve::SessionServer;

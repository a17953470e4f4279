//! Keeps each user's sessions with the leader that owns the user: the links from gateways, and the moves of ranges.

pub mod mover;
pub mod uplink;

//! Tells devices of users who are away, through push providers.
//!
//! A user whose mailbox got a message is looked at a few seconds later; if no device has acked it by then, each registered one is told,
//! once per conversation. The mailbox is the queue and the state says how far each device was told, so nothing is lost with a leader or by a move.
//! What waits, and who is tried again when, is in memory and bounded; a provider that fails holds up nobody but its own devices.

mod carrier;
mod plan;
mod retry;
mod scans;
mod service;
mod turns;
mod waiting;

pub use carrier::Carrier;
pub(crate) use service::Pushes;

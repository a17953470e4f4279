//! Tells devices of users who are away, through push providers.
//!
//! A user whose mailbox got a message is looked at a few seconds later; each registered device that has not acked it is told,
//! once per conversation, unless it is read by then. The mailbox is the queue and the state says how far each device was told, so nothing is lost with a leader or by a move.
//! What waits, and who is tried again when, is in memory and bounded; a provider that fails holds up nobody but its own devices.

mod badges;
mod carrier;
mod mentions;
mod pace;
mod plan;
mod retry;
mod scans;
mod senders;
mod service;
mod turns;
mod waiting;

pub(crate) use badges::may_lower_unread;
pub use carrier::Carrier;
pub(crate) use service::Pushes;

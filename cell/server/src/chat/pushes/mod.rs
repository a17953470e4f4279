//! Notifies the devices of offline users through push providers.
//!
//! A user whose mailbox received a message is checked a few seconds later. Each registered device that has not acked
//! the message is notified, once per conversation, unless it has been read by then. The mailbox is the queue, and the
//! state records how far each device was notified, so nothing is lost in a failover or a move. The pending checks and
//! retries are in memory and bounded. A failing provider delays only its own devices.

mod badges;
mod check_queue;
mod mentions;
mod messages;
mod pace;
mod permits;
mod plan;
mod retry;
mod scans;
mod senders;
mod service;
mod transport;

pub(crate) use badges::may_lower_unread;
pub(crate) use service::Pushes;
pub use transport::PushTransport;

//! Everything between processes: connections, gossip, calls, deliveries, range moves and session links.

pub(crate) mod calls;
pub(crate) mod cut_off;
pub(crate) mod delivery;
pub mod gossip;
pub(crate) mod grant;
pub(crate) mod halt;
pub mod mover;
pub mod peers;
pub mod ranges;
pub(crate) mod rpc;
pub(crate) mod tokens;
pub mod uplink;

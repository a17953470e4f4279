//! Everything between processes: connections, gossip, and calls to other cells.

pub(crate) mod calls;
pub(crate) mod cut_off;
pub mod gossip;
pub(crate) mod grant;
pub(crate) mod halt;
pub mod peers;
pub mod ranges;
pub(crate) mod rpc;
pub(crate) mod tokens;

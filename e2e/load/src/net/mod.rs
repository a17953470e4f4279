//! The client side of the network: addresses, tokens, connections for each transport, and simple sessions.

pub mod backoff;
mod commands;
pub mod connect;
pub mod connection;
pub(crate) mod http;
pub mod polls;
pub mod session;
pub mod stream;
pub mod target;

pub use backoff::Backoff;
pub use connect::connect;
pub use connection::{Connection, Inbound, Transport};
pub use session::Session;
pub use target::{Target, Url};

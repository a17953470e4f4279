//! The transports of clients: WebSocket, server-sent events, and single HTTP requests.

mod body;
mod calls;
mod connection;
mod driver;
mod frame;
#[doc(hidden)]
pub mod fuzzing;
mod http;
mod idle;
mod outgoing;
mod peer;
pub(crate) mod proxy_protocol;
mod request;

#[cfg(test)]
mod tests;

pub(crate) use connection::Connection;
pub(crate) use idle::IdleConnections;
pub(crate) use peer::Peer;

//! A protocol client that shares no code with the server. It uses only WebSocket or HTTP, and JSON values.
//!
//! The checks in `tests/` follow `docs/reference/protocol.md`. They run concurrently on one cluster, each with its own
//! users.

pub mod api;
pub mod checks;
pub mod client;
pub mod fixture;
mod http;
pub mod receiver;
pub mod session;
pub mod tls;
pub mod token;

pub use api::{Api, ApiCluster};
pub use checks::Checks;
pub use client::{Client, TransportKind};
pub use fixture::Fixture;
pub use receiver::{Receiver, Reply};
pub use session::Session;

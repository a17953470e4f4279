//! Connections between the processes of a cluster. Each has one purpose, and both ends prove their identity.

mod fencing;
mod handshake;
mod mesh;
mod tokens;

pub use fencing::{FencingState, Peer};
pub use handshake::{Error as HandshakeError, LocalIdentity, Purpose};
pub use mesh::{Accepted, Mesh};
pub use tokens::PeerTokens;

/// Why a frame cannot be decoded.
pub(crate) type DecodeError = postcard::DeserializerError<postcard::UnexpectedEnd, std::convert::Infallible>;

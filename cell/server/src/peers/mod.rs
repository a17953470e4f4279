//! Connections between the processes of a cluster. Each has one purpose, and both ends prove their identity.

mod handshake;
mod mesh;
mod standing;
mod tokens;

pub use handshake::{Belonging, Error as HandshakeError, Purpose};
pub use mesh::{Accepted, Mesh};
pub use standing::{Peer, Standing};
pub use tokens::PeerTokens;

/// Reads a trailing field of a frame, which older versions do not send.
pub(crate) fn take_if_there<T: serde::de::DeserializeOwned + Default>(bytes: &[u8]) -> postcard::Result<(T, &[u8])> {
    if bytes.is_empty() { Ok((T::default(), bytes)) } else { postcard::take_from_bytes(bytes) }
}

//! The messages of a gossip exchange, and their encoding.
//!
//! ```text
//! Opening                           ──▶
//!         ◀──  Answer                          ends if the digests are equal
//! Differences                       ──▶
//!         ◀──  Repair                          ends if nothing is wanted
//! descriptors                       ──▶
//! ```

use std::io;
use std::time::Duration;

use bytes::Bytes;
use cell_raft::seams::Connection;
use cell_types::{CellName, Level};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::index::{Buckets, Hash};
use super::marks::CommitMark;
use super::{Descriptor, Version};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The first message in each direction.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct First<Padding, Content> {
    /// Zeros, which the encoding of level 7 has.
    padding: Padding,
    pub(super) marks: Vec<(CellName, CommitMark)>,
    pub(super) content: Option<Content>,
}

/// Its content is the digest of the caller's descriptors.
pub(super) type Opening = First<[u8; 1], Hash>;
pub(super) type Answer = First<[u8; 2], Summary>;

impl<Padding: Default, Content> First<Padding, Content> {
    pub(super) fn new(marks: Vec<(CellName, CommitMark)>, content: Content) -> Self {
        Self { padding: Padding::default(), marks, content: Some(content) }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Summary {
    /// The feature level of the sender's cell.
    pub(super) level: Level,
    /// One per bucket, or none if the digests are equal.
    pub(super) hashes: Vec<Hash>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Differences {
    pub(super) buckets: Buckets,
    /// All of the caller's versions in those buckets.
    pub(super) versions: Vec<(CellName, Version)>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Repair {
    /// The descriptors that the caller lacks.
    pub(super) descriptors: Vec<Descriptor>,
    /// Cells of which the caller has a newer descriptor.
    pub(super) wanted: Vec<CellName>,
}

pub(super) async fn send<T: Serialize>(connection: &Connection, message: &T) -> io::Result<()> {
    let frame = Bytes::from(postcard::to_vec(message).map_err(io::Error::other)?);
    connection.outgoing.send(frame).await.map_err(|_| io::ErrorKind::BrokenPipe.into())
}

pub(super) async fn receive<T: DeserializeOwned>(connection: &mut Connection) -> io::Result<T> {
    let frame = timeout(RESPONSE_TIMEOUT, connection.incoming.recv()).await?.ok_or(io::ErrorKind::UnexpectedEof)?;
    postcard::from_bytes(&frame).map_err(io::Error::other)
}

/// The sender of the last frame waits here until the receiver has read that frame and closed the connection.
pub(super) async fn closed(connection: &mut Connection) {
    drop(timeout(RESPONSE_TIMEOUT, connection.incoming.recv()).await);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(message: &impl Serialize) -> Vec<u8> {
        postcard::to_vec(message).unwrap()
    }

    #[test]
    fn gossip_has_its_golden_bytes() {
        let (cell, hash) = (Descriptor::example(1).cell, *b"12345678");
        assert_eq!(bytes(&Opening::new(Vec::new(), hash)), b"\0\0\x0112345678");
        let summary = Summary { level: Level::OLDEST, hashes: vec![hash] };
        assert_eq!(bytes(&Answer::new(Vec::new(), summary)), b"\0\0\0\x01\x07\x0112345678");
        assert_eq!(bytes(&vec![Descriptor::example(1)]), b"\x01\x02c1\x01\x01\x01\x04c1-0\0\0\0\0");
        let versions = vec![(cell.clone(), Version(2, 3))];
        assert_eq!(bytes(&Differences { buckets: Buckets(9), versions }), b"\x09\x01\x02c1\x02\x03");
        assert_eq!(bytes(&Repair { descriptors: Vec::new(), wanted: vec![cell] }), b"\0\x01\x02c1");
    }

    #[test]
    fn the_frames_of_the_last_release_are_understood() {
        use crate::released_frames::{assert_all, is};
        assert_all("gossip > data", |frame| {
            is::<Opening>(frame) || is::<Differences>(frame) || is::<Vec<Descriptor>>(frame)
        });
        assert_all("gossip < data", |frame| is::<Answer>(frame) || is::<Repair>(frame));
    }
}

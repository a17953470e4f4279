//! The messages of a gossip exchange, and their encoding.
//!
//! ```text
//! Question (empty), marks, Opening  ──▶
//!         ◀──  News (empty), marks, Summary    ends if the digests are equal
//! Differences                       ──▶
//!         ◀──  Repair                          ends if nothing is wanted
//! descriptors                       ──▶
//! ```
//!
//! A replica of release 0.2.0 that has no state yet sends a `Request` with its versions and no [`Opening`]. It gets `News` and marks, and
//! replies with descriptors and marks.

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
use crate::cluster::peers::take_optional;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) versions: Vec<(CellName, Version)>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Response {
    /// The descriptors that the caller lacks.
    pub(super) descriptors: Vec<Descriptor>,
    pub(super) versions: Vec<(CellName, Version)>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Opening {
    pub(super) digest: Hash,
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

/// A message and its trailing fields.
pub(super) struct Frame<T, Trailer = ()> {
    pub(super) message: T,
    pub(super) marks: Vec<(CellName, CommitMark)>,
    pub(super) trailer: Option<Trailer>,
}

pub(super) async fn send<T: Serialize>(connection: &Connection, message: &T) -> io::Result<()> {
    let frame = Bytes::from(postcard::to_vec(message).map_err(io::Error::other)?);
    connection.outgoing.send(frame).await.map_err(|_| io::ErrorKind::BrokenPipe.into())
}

pub(super) async fn receive<T: DeserializeOwned, Trailer: DeserializeOwned>(
    connection: &mut Connection,
) -> io::Result<Frame<T, Trailer>> {
    let frame = timeout(RESPONSE_TIMEOUT, connection.incoming.recv()).await?.ok_or(io::ErrorKind::UnexpectedEof)?;
    let (message, rest) = postcard::take_from_bytes(&frame).map_err(io::Error::other)?;
    let (marks, rest) = take_optional(rest).map_err(io::Error::other)?;
    Ok(Frame { message, marks, trailer: take_optional(rest).map_err(io::Error::other)?.0 })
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
        let versions = vec![(Descriptor::example(1).cell, Version(2, 3))];
        assert_eq!(bytes(&Request { versions: versions.clone() }), b"\x01\x02c1\x02\x03");
        let response = bytes(&Response { descriptors: vec![Descriptor::example(1)], versions });
        assert_eq!(response, b"\x01\x02c1\x01\x01\x01\x04c1-0\0\0\0\0\x01\x02c1\x02\x03");
    }

    #[test]
    fn hashed_gossip_has_its_golden_bytes() {
        let (cell, hash) = (Descriptor::example(1).cell, *b"12345678");
        assert_eq!(bytes(&Some(Opening { digest: hash })), b"\x0112345678");
        assert_eq!(bytes(&Some(Summary { level: Level::OLDEST, hashes: vec![hash] })), b"\x01\x06\x0112345678");
        let versions = vec![(cell.clone(), Version(2, 3))];
        assert_eq!(bytes(&Differences { buckets: Buckets(9), versions }), b"\x09\x01\x02c1\x02\x03");
        assert_eq!(bytes(&Repair { descriptors: Vec::new(), wanted: vec![cell] }), b"\0\x01\x02c1");
    }

    #[test]
    fn the_frames_of_the_last_release_are_understood() {
        use crate::released_frames::{after, assert_all, is};
        // Marks and a trailer may follow a message.
        fn holds<T: Serialize + DeserializeOwned, Trailer: Serialize + DeserializeOwned>(frame: &[u8]) -> bool {
            after::<T>(frame).is_some_and(|rest| {
                rest.is_empty()
                    || is::<Vec<(CellName, CommitMark)>>(rest)
                    || is::<(Vec<(CellName, CommitMark)>, Option<Trailer>)>(rest)
            })
        }
        assert_all("gossip > data", |frame| {
            holds::<Request, Opening>(frame) || holds::<Differences, ()>(frame) || holds::<Vec<Descriptor>, ()>(frame)
        });
        assert_all("gossip < data", |frame| holds::<Response, Summary>(frame) || holds::<Repair, ()>(frame));
    }
}

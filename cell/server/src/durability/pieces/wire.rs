//! One request and its response on a connection. Each is a frame with the message and the length of its body, then the body in
//! frames of 1 MiB, because a piece can be larger than a frame.

use std::io;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use cell_backup::cells::ListedPiece;
use cell_backup::store::Cause;
use cell_raft::seams::Connection;
use cell_types::OwnedRange;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::local::PIECE_LEN_MAX;

/// Pieces in one response. With the longest names and defects, they still fit into a frame.
pub(super) const PAGE_LEN: usize = 5_000;

/// A peer that sends or accepts no frame for this long counts as down.
pub(super) const FRAME_WITHIN: Duration = Duration::from_secs(5);

/// A page of a listing may need the header of each of its files from the disk.
const PAGE_WITHIN: Duration = Duration::from_secs(30);

const BODY_FRAME_LEN: usize = 1 << 20;

/// Append variants only.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Request {
    Ping,
    /// The body is the piece.
    Put {
        object: String,
    },
    Get {
        object: String,
    },
    List {
        prefix: String,
        after: String,
    },
    Delete {
        object: String,
    },
    Stored,
    /// A part of a piece's file.
    Read {
        object: String,
        start: usize,
        len: usize,
    },
    /// The pieces of these objects that exist, as a listing.
    Headers {
        objects: Vec<String>,
    },
}

/// Append variants only.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Response {
    /// After [`Request::Get`], the body is the piece.
    Done,
    /// The next page starts after `next`.
    Listed {
        pieces: Vec<ListedPiece>,
        next: Option<String>,
    },
    Stored(Vec<OwnedRange>),
    Failed(Cause),
}

/// Sends a request and waits for its response, a second longer for each frame of the body that may still be queued.
pub(super) async fn exchange(
    mut connection: Connection,
    request: &Request,
    body: Bytes,
) -> io::Result<(Response, Bytes)> {
    let time_limit = match request {
        Request::List { .. } | Request::Headers { .. } => PAGE_WITHIN,
        _ => FRAME_WITHIN + Duration::from_secs((body.len() / BODY_FRAME_LEN) as u64),
    };
    send(&connection, request, body).await?;
    receive(&mut connection, time_limit).await
}

pub(super) async fn send(connection: &Connection, message: &impl Serialize, mut body: Bytes) -> io::Result<()> {
    let mut frame = Bytes::from(postcard::to_vec(&(message, body.len())).map_err(io::Error::other)?);
    while !frame.is_empty() {
        timeout(FRAME_WITHIN, connection.outgoing.send(frame)).await?.map_err(|_| io::ErrorKind::BrokenPipe)?;
        frame = body.split_to(body.len().min(BODY_FRAME_LEN));
    }
    Ok(())
}

/// `time_limit` applies to the first frame.
pub(super) async fn receive<T: DeserializeOwned>(
    connection: &mut Connection,
    time_limit: Duration,
) -> io::Result<(T, Bytes)> {
    let head = next_frame(connection, time_limit).await?;
    let (message, len): (T, usize) = postcard::from_bytes(&head).map_err(io::Error::other)?;
    if len > PIECE_LEN_MAX {
        return Err(io::Error::other(format!("a piece has at most {PIECE_LEN_MAX} bytes, not {len}")));
    }
    let mut body = BytesMut::with_capacity(len);
    while body.len() < len {
        body.extend_from_slice(&next_frame(connection, FRAME_WITHIN).await?);
    }
    Ok((message, body.freeze()))
}

/// Waits until the caller has read the response: closing first could discard frames that are still queued.
pub(super) async fn closed(connection: &mut Connection) {
    drop(timeout(PAGE_WITHIN, connection.incoming.recv()).await);
}

async fn next_frame(connection: &mut Connection, time_limit: Duration) -> io::Result<Bytes> {
    Ok(timeout(time_limit, connection.incoming.recv()).await?.ok_or(io::ErrorKind::UnexpectedEof)?)
}

#[cfg(test)]
mod tests {
    use cell_raft::seams::PEER_FRAME_LEN_MAX;
    use tokio::sync::mpsc;

    use super::*;

    /// A connection that echoes what is sent on it.
    fn echo() -> Connection {
        let (outgoing, incoming) = mpsc::channel(64);
        Connection { outgoing, incoming }
    }

    #[tokio::test]
    async fn a_piece_may_be_larger_than_a_frame() {
        let (mut connection, request) = (echo(), Request::Put { object: "c0/a".into() });
        let piece: Bytes = (0..=250_u8).collect::<Vec<_>>().repeat(PEER_FRAME_LEN_MAX / 250).into();
        send(&connection, &request, piece.clone()).await.unwrap();
        assert_eq!(connection.incoming.len(), 1 + piece.len().div_ceil(BODY_FRAME_LEN));
        assert!(receive::<Request>(&mut connection, FRAME_WITHIN).await.unwrap() == (request, piece));
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_that_is_too_long_or_does_not_arrive_is_an_error() {
        for (len, kind) in [(PIECE_LEN_MAX + 1, io::ErrorKind::Other), (1, io::ErrorKind::TimedOut)] {
            let mut connection = echo();
            connection.outgoing.send(postcard::to_vec(&(Request::Ping, len)).unwrap().into()).await.unwrap();
            assert_eq!(receive::<Request>(&mut connection, FRAME_WITHIN).await.unwrap_err().kind(), kind);
        }
    }

    #[test]
    fn requests_and_responses_have_their_golden_bytes() {
        let name = || "a".to_owned();
        let requests = [
            Request::Ping,
            Request::Put { object: name() },
            Request::Get { object: name() },
            Request::List { prefix: name(), after: String::new() },
            Request::Delete { object: name() },
            Request::Stored,
        ];
        assert_eq!(postcard::to_vec(&requests).unwrap(), b"\0\x01\x01a\x02\x01a\x03\x01a\0\x04\x01a\x05");
        let listed = Response::Listed { pieces: Vec::new(), next: Some(name()) };
        let responses = [Response::Done, listed, Response::Stored(Vec::new()), Response::Failed(Cause::NotFound)];
        assert_eq!(postcard::to_vec(&responses).unwrap(), b"\0\x01\0\x01\x01a\x02\0\x03\0");
    }

    #[test]
    fn the_frames_of_the_last_release_are_understood() {
        use crate::released_frames::{assert_all, is, recorded};
        assert_all("backup > data", |frame| frame.starts_with(b"CCPC") || is::<(Request, usize)>(frame));
        let part_len = |frame: Vec<u8>| match postcard::from_bytes(&frame) {
            Ok(Request::Read { len, .. }) => Some(len),
            _ => None,
        };
        let part_lens: Vec<_> = recorded("backup > data").into_iter().filter_map(part_len).collect();
        let is_body = |frame: &[u8]| frame.starts_with(b"CCPC") || part_lens.contains(&frame.len());
        assert_all("backup < data", |frame| is_body(frame) || is::<(Response, usize)>(frame));
    }
}

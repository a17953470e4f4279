//! Messaging between the replicas of a cell. Each peer and channel has one multiplexed link over
//! [`crate::seams::Peers`], which carries both openraft's messages and this crate's own.

mod append;
mod client;
mod frame;
pub mod fuzzing;
#[cfg(test)]
mod golden;
mod link;
mod message;
mod server;
mod snapshot;

pub(crate) use client::{Network, RunEnd};
pub(crate) use link::Links;
pub(crate) use message::{BootResponse, JoinResponse, Readiness, Refusal, Request, Response, Tick};
pub(crate) use server::{Handler, serve};
pub(crate) use snapshot::Receiver as SnapshotReceiver;

use std::time::Duration;

/// Whether a frame is a [`Tick`] request.
#[cfg(test)]
pub(crate) fn is_tick(frame: bytes::Bytes) -> bool {
    let Ok(frame::Frame::Request { body, .. }) = frame::Frame::decode(frame) else { return false };
    matches!(frame::decode(&body), Ok(Request::Tick(_)))
}

/// An append is answered after the follower's fsync, which takes long on a busy disk; a connection without any
/// progress for this long is dead.
const APPEND_PROGRESS_TIMEOUT: Duration = Duration::from_secs(3);

/// A peer that does not accept a connection within this time is considered down.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The timeout of one snapshot chunk, which the receiver writes before it responds.
const SNAPSHOT_CHUNK_TIMEOUT: Duration = Duration::from_secs(10);

/// The timeout of a snapshot's last step, which verifies and swaps files of several gigabytes.
const SNAPSHOT_INSTALL_TIMEOUT: Duration = Duration::from_secs(120);

/// The timeout of requests that are not part of Raft.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// The most concurrent requests on one link. openraft has a handful, and a join is one.
const REQUESTS_MAX: usize = 256;

/// The most unacknowledged bytes of entries. This saturates a 1 Gbit/s link at 50 ms.
const APPENDS_IN_FLIGHT_BYTES_MAX: usize = 8 << 20;

/// The most unacknowledged appends. openraft's receiving side queues as many.
const APPENDS_IN_FLIGHT_MAX: usize = 64;

/// Why a request has no response.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Error {
    #[error("failed to reach {0}: {1}")]
    Unreachable(String, String),
    #[error("the connection was lost")]
    Broken,
    #[error("the request timed out")]
    TimedOut,
    #[error("refused: {0}")]
    Refused(Refusal),
    #[error("failed to decode the response")]
    Malformed,
    #[error("the follower is too far behind and will receive a snapshot")]
    TooFarBehind,
}

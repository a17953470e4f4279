//! The client traffic that checkers observe: the frames of every connection, in both directions.

use std::time::Duration;

use cell_protocol::{Answer, Command, ErrorFrame, Event, PresenceView, Resume, Snapshot, Welcome};
use cell_types::{DeviceId, Useq, UserId};

/// Identifies a connection and its client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientInfo {
    pub user: UserId,
    pub device: DeviceId,
    /// The app instance. Two instances may use the same device ID.
    pub app: u32,
    /// Whether its sends set `after`. If not, a send can overtake a rejected one.
    pub sets_after: bool,
    /// The connection's number within the run. A device has many connections, one after the other.
    pub connection: u64,
}

/// A frame or a close on a connection. Times are measured at the client.
#[derive(Debug, Clone, Copy)]
pub enum Observation<'a> {
    Hello {
        resume: Option<&'a Resume>,
    },
    Welcome(&'a Welcome),
    Snapshot(&'a Snapshot),
    Event(&'a Event),
    Live,
    /// A presence update for users whom the device watches.
    Presence(&'a [PresenceView]),
    /// The client acknowledges all events up to this `useq`.
    Acked(Useq),
    Request {
        command: &'a Command,
    },
    Response {
        command: &'a Command,
        /// When the command was sent on this connection.
        sent_at: Duration,
        answer: Result<&'a Answer, &'a ErrorFrame>,
    },
    Closed {
        code: Option<u16>,
    },
}

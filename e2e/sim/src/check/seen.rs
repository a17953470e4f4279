//! What checkers see: the frames of every connection, both ways, and what replicas say of themselves.

use std::time::Duration;

use cell_protocol::{Answer, Command, ErrorFrame, Event, PresenceView, Resume, Snapshot, Welcome};
use cell_types::{DeviceId, Useq, UserId};

/// Whose connection it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Who {
    pub user: UserId,
    pub device: DeviceId,
    /// The application: two may claim to be one device.
    pub app: u32,
    /// Whether its sends name the one before them. If not, a refusal lets the next one pass.
    pub says_after: bool,
    /// Counts this world's connections: a device has many, one after the other.
    pub connection: u64,
}

/// Something that a connection carried. Times are the client's.
#[derive(Debug, Clone, Copy)]
pub enum Seen<'a> {
    Hello {
        resume: Option<&'a Resume>,
    },
    Welcome(&'a Welcome),
    Snapshot(&'a Snapshot),
    Event(&'a Event),
    Live,
    /// News of users whom the device watches.
    Presence(&'a [PresenceView]),
    /// The client says that it has everything up to here.
    Acked(Useq),
    Asked {
        command: &'a Command,
    },
    Answered {
        command: &'a Command,
        /// When the command went out on this connection.
        asked: Duration,
        answer: Result<&'a Answer, &'a ErrorFrame>,
    },
    Closed {
        code: Option<u16>,
    },
}

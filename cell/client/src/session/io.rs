//! The inputs and outputs of a session, as data.

use std::time::Duration;

use cell_protocol::{Answer, Command};
use cell_types::{Body, ConversationId, Cseq, DeviceId, MessageId, Timestamp, UserId};

use crate::error::Error;
use crate::store::Record;
use crate::target::SendTarget;

/// The configuration of a session.
#[derive(Debug, Clone)]
pub struct Config {
    pub device: DeviceId,
    /// The servers. There must be at least one.
    pub urls: Vec<String>,
    /// The user that the token must be for.
    pub user: Option<UserId>,
    /// Whether the cursor is persisted in the store.
    pub keep_cursor: bool,
    /// The provider always returns the same token, so the session stops when it has expired.
    pub has_one_token: bool,
}

/// Both clocks, as the driver reads them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Monotonic time since an arbitrary start, for timeouts.
    pub elapsed: Duration,
    /// Wall-clock time, which may jump. It is used for message IDs and the age of sends.
    pub unix: Timestamp,
}

/// The driver's ID for a send or a query. A later request must have a higher ID.
pub type RequestId = u64;

/// The place of a send or another command among all of a session, including those from an earlier run.
pub(super) type Turn = u64;

/// An event that the driver reports to a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// Time has passed. It is due no later than [`Session::deadline`](super::Session::deadline).
    Tick,
    /// The result of [`Output::FetchToken`]. The error is a human-readable message.
    Token(Result<String, String>),
    /// The connection that the last [`Output::Connect`] requested is established.
    Connected,
    /// A text message arrived. It must not be from a connection before the last [`Output::Connect`] or
    /// [`Output::Disconnect`].
    Text(String),
    /// The connection was closed or could not be established. `code` is that of the close frame, if there was one.
    Closed { code: Option<u16>, why: String },
    /// The application took this many more events.
    Taken { count: u64 },
    /// The application dropped its event stream. The session then acks events by itself, so that it keeps working.
    Unheard,
    /// The application sends a message.
    Send { request: RequestId, to: SendTarget, body: Body, re: Option<Cseq> },
    /// The application sends a command that is abandoned if it has no response in time.
    Query { request: RequestId, command: Command },
    /// The application makes a change other than a send. It stays in the outbox, even if its caller times out.
    Write { request: RequestId, command: Command },
    /// The user is typing in this conversation.
    Typing { conversation: ConversationId },
    /// Like typing, it is dropped without a connection.
    Signal { conversation: ConversationId, data: Body },
    /// The store failed at [`Output::Persist`], and the outputs after it were not performed.
    StoreFailed { message: String },
    /// The application closes the session.
    Close,
}

/// An action for the driver. Outputs must be performed in order.
#[derive(Debug)]
pub enum Output {
    /// Store these records before performing any later output. If `synced` is set, sync them to disk.
    Persist { records: Vec<Record>, synced: bool },
    /// Ask the provider for a fresh JWT, and report it with [`Input::Token`].
    FetchToken,
    /// Abandon any previous attempt, connect to this URL, and report [`Input::Connected`] or [`Input::Closed`].
    Connect { url: String },
    /// Send this text message.
    Transmit(String),
    /// Close the connection after sending what is queued. Do not report [`Input::Closed`] for it.
    Disconnect,
    /// The send is durable in the outbox.
    InOutbox { request: RequestId, mid: MessageId },
    /// The send has completed, or was refused before it entered the outbox.
    Sent { request: RequestId, result: Result<Sent, Error> },
    /// The query has completed.
    Answer { request: RequestId, result: Result<Answer, Error> },
}

/// A message that a quorum of the cell has on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sent {
    pub mid: MessageId,
    pub conversation: ConversationId,
    pub cseq: Cseq,
    pub ts: Timestamp,
}

//! The messages between a gateway and a session's home. The server carries them between processes.

pub mod as_json;

use cell_protocol::Transient;
use std::fmt;

use cell_protocol::{Answer, Command, ErrorCode, Event, Failure, Order, PresenceView, Snapshot, WhyFresh};
use cell_types::{
    CellName, ConversationId, Cursor, DeviceId, HistoryEpoch, MessageId, PlacementKey, PushRegistration, Timestamp,
    Useq, UserId,
};
use serde::{Deserialize, Serialize};

/// A session in this process: unique for the life of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SessionId(pub u64);

/// The sequence number of a command in its session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId(pub u64);

/// Identifies one command in the debug logs of gateway, leader and apply. It consists of the connection's random number
/// and the request ID, and is shown as 32 hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceId(pub u64, pub RequestId);

impl TraceId {
    /// The deduplication ID for a change that came without a `mid`. It is unique, and the same however often the
    /// gateway resends the command. No client learns the random number, so none can use the ID first.
    pub fn as_mid(self) -> MessageId {
        MessageId::from_u128((u128::from(self.0) << 64) | u128::from(self.1.0))
    }
}

impl fmt::Display for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:016x}", self.0, self.1.0)
    }
}

/// From a session to a home.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ToHome {
    /// Subscribes, or re-subscribes after the home changed its leader. Answered by [`FromHome::Opened`].
    Open(Open),
    /// The device has everything up to here.
    Acknowledge { session: SessionId, upto: Useq },
    /// Answered by [`FromHome::Answered`] with the same request. A write states when its user's token was issued.
    Command {
        session: SessionId,
        trace: TraceId,
        request: RequestId,
        user: UserId,
        command: HomeCommand,
        issued_at: Option<Timestamp>,
    },
    /// The connection ended.
    Close { session: SessionId },
    /// Subscribes the session of user `by` to this user's presence, or unsubscribes it if `by` is `None`. Answered by
    /// [`FromHome::Presence`].
    Watch { session: SessionId, user: UserId, by: Option<UserId> },
    /// The user is typing in this conversation. Answered by [`FromHome::NotifyTyping`] if there are recipients.
    Typing { session: SessionId, user: UserId, conversation: ConversationId },
    /// A typing notification for all sessions of `to`.
    NotifyTyping { to: UserId, conversation: ConversationId, from: UserId },
    /// Follows each `Open` of a session that wants messages along with `head`.
    Inline { session: SessionId },
    /// A user's signal, for the conversation's home.
    Signal { user: UserId, conversation: ConversationId, data: cell_types::Body },
    /// This gateway has `count` viewers of a room, who have its events up to `since`. Answered by [`FromHome::Room`]. It is repeated
    /// every second, so it survives any failover, move or broken link.
    Viewers { conversation: ConversationId, count: u64, since: cell_types::Eseq },
}

/// A subscription.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Open {
    pub session: SessionId,
    pub user: UserId,
    pub device: DeviceId,
    /// When the gateway received the `hello`. Of two sessions of one device the later wins, regardless of which
    /// re-subscribes last.
    pub hello_at: Timestamp,
    /// Breaks ties of `hello_at`; random per connection.
    pub hello_nonce: u64,
    /// Increases with each `Open` of this session. [`Opened`] repeats it, so that a late response to an earlier attempt
    /// is recognized.
    pub attempt: u32,
    pub kind: SubscriptionKind,
    pub from: OpenFrom,
    /// With [`OpenFrom::Sent`], the frame size of each entry after `acked`, or 0 if it was not sent to the client. The
    /// mailbox cannot provide this, because a body may have been deleted since.
    pub unacked: Vec<u32>,
    /// The session is an event stream. Its acks arrive as separate requests, perhaps through another gateway.
    pub is_stream: bool,
    /// When the client's token was issued: it may have been revoked since.
    pub issued_at: Timestamp,
}

/// The kind of a subscription. A device has one of each kind, and a later one replaces the earlier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SubscriptionKind {
    /// A WebSocket or a stream of events.
    Connection,
    /// A single poll. Its user counts as online until the next one is due.
    Poll,
}

/// Where a subscription starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OpenFrom {
    /// A new connection without a cursor.
    Nothing,
    /// A new connection with the client's cursor; it acks.
    Cursor(Cursor),
    /// A `resume.ep` that no server issued.
    ForeignCursor,
    /// An existing connection. The client was sent everything up to `sent`, and has acked up to `acked`.
    Sent { ep: HistoryEpoch, sent: Useq, acked: Useq },
}

/// A client's command, or a request that the gateway makes for a device.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HomeCommand {
    /// Travels between replicas as the JSON that a client sends.
    Client(#[serde(with = "as_json")] Command),
    /// The device has everything up to here, and reports that outside the connection that received it.
    Acknowledge { device: DeviceId, upto: Useq },
    /// Registers the device for push notifications, or unregisters it.
    RegisterPush { device: DeviceId, registration: Option<PushRegistration> },
    /// Checks the token of a request that opens no session.
    Admit { device: DeviceId, issued_at: Timestamp },
    /// Replaces the users that the device's event stream watches ([`FromHome::Watch`]).
    WatchAs { device: DeviceId, users: Vec<UserId> },
    /// A client's query about a room that its connection views.
    AsViewer(#[serde(with = "as_json")] Command),
}

impl HomeCommand {
    pub const fn client(&self) -> Option<&Command> {
        if let Self::Client(command) | Self::AsViewer(command) = self { Some(command) } else { None }
    }

    /// The key whose home executes it: the conversation's, or the user's own.
    pub fn placement(&self, user: &UserId) -> PlacementKey {
        self.decided_by(user).map_or_else(|| user.placement(), ConversationId::home)
    }

    /// The `mid` of a send.
    pub const fn sent_mid(&self) -> Option<MessageId> {
        if let Self::Client(Command::Send { mid, .. }) = self { Some(*mid) } else { None }
    }

    /// Whether it only reads, and its answer may be large.
    pub fn is_query(&self) -> bool {
        self.client().is_some_and(|command| command.order() == Order::Query)
    }

    /// The conversation whose home answers it, or `None` if the user's own home does.
    pub fn decided_by(&self, user: &UserId) -> Option<ConversationId> {
        self.client()?.decided_by(user).ok()?
    }
}

/// Reads a cursor of `convs`, `members` or `receipts`: the position at which the last page ended, as a decimal number.
pub fn parse_cursor(cursor: Option<&str>) -> Result<Option<u64>, Failure> {
    let parse = |text: &str| text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()));
    let invalid = || Failure::new(ErrorCode::BadRequest, "invalid cursor: use one returned by the server");
    cursor.map(|text| parse(text).ok_or_else(invalid)).transpose()
}

/// From a home to a session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FromHome {
    Opened(Opened),
    /// In `useq` order without gaps, starting after what was sent before. Counted against the window by the home.
    Events {
        session: SessionId,
        events: Vec<Event>,
    },
    Response {
        session: SessionId,
        request: RequestId,
        result: Result<Answer, Failure>,
    },
    /// A later `hello` of the same device: close 4105.
    Replaced {
        session: SessionId,
    },
    /// The cursor fell below the mailbox's floor: close 4301.
    Trimmed {
        session: SessionId,
    },
    /// The presence of a user whom the session watches.
    Presence {
        session: SessionId,
        view: PresenceView,
    },
    /// The recipients of this user's typing notification. The gateway handles it, because the session may have ended.
    NotifyTyping {
        session: SessionId,
        from: UserId,
        conversation: ConversationId,
        to: Vec<UserId>,
    },
    Typing {
        session: SessionId,
        conversation: ConversationId,
        from: UserId,
    },
    /// The session's device has acknowledged events up to here in a separate request.
    Acknowledged {
        session: SessionId,
        upto: Useq,
    },
    /// The session's device has listed the users to watch in a separate request.
    Watch {
        session: SessionId,
        users: Vec<UserId>,
    },
    /// The user is at the connection limit, so this one is not opened.
    TooManyConnections {
        session: SessionId,
    },
    /// The home cannot open the session now. The session retries after a short delay.
    RetryLater {
        session: SessionId,
    },
    /// The token that it was opened with is revoked: `err 401`, close 4403.
    Revoked {
        session: SessionId,
    },
    /// The user's presence audience or home has changed, so the session must watch the user again.
    AudienceChanged {
        session: SessionId,
        user: UserId,
    },

    /// The user is banned: `err 403 banned`, close 4403.
    Banned {
        session: SessionId,
    },
    /// A command waits for something outside the cell, so the lack of an answer does not mean that the cell is down.
    Working {
        session: SessionId,
    },
    /// For a member of the conversation.
    Transient {
        session: SessionId,
        conversation: ConversationId,
        frame: Transient,
    },
    /// For all of the gateway's viewers of a room.
    Room {
        conversation: ConversationId,
        update: RoomUpdate,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RoomUpdate {
    Frame(Transient),
    /// The views of this user end.
    Removed(UserId),
}

impl SessionId {
    /// Stands for the gateway as a whole.
    pub const GATEWAY: Self = Self(0);
}

impl FromHome {
    pub fn session(&self) -> SessionId {
        match self {
            Self::Opened(Opened { session, .. })
            | Self::Banned { session }
            | Self::Working { session }
            | Self::Events { session, .. }
            | Self::Response { session, .. }
            | Self::Replaced { session }
            | Self::Trimmed { session }
            | Self::Presence { session, .. }
            | Self::NotifyTyping { session, .. }
            | Self::Typing { session, .. }
            | Self::Acknowledged { session, .. }
            | Self::Watch { session, .. }
            | Self::TooManyConnections { session }
            | Self::RetryLater { session }
            | Self::Revoked { session }
            | Self::Transient { session, .. }
            | Self::AudienceChanged { session, .. } => *session,
            Self::Room { .. } => SessionId::GATEWAY,
        }
    }
}

/// A subscription is open; events follow.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opened {
    pub session: SessionId,
    /// The [`Open::attempt`] that this answers.
    pub attempt: u32,
    pub ep: HistoryEpoch,
    /// Newest entry of the mailbox when the session was opened: `live` comes once it was sent.
    pub head: Useq,
    /// `None`: the cursor is honoured.
    pub fresh: Option<(WhyFresh, Snapshot)>,
}

/// The cell that is down. `None` for keys whose owner is unknown or does not serve them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Outage(pub Option<CellName>);

/// Routes messages by placement key to the leader of the owning cell.
pub trait Homes: Send + Sync + 'static {
    /// Sends a message, in order per placement key. Never blocks. If a message cannot be delivered, the session is
    /// reset ([`crate::Gateway::reset_ranges`]) once the home is reachable again.
    fn send(&self, key: PlacementKey, message: ToHome);

    /// Set while this home's cell has answered no command for longer than a failover takes. Never blocks.
    fn outage(&self, key: PlacementKey) -> Option<Outage>;
}

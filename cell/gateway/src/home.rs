//! The messages between a gateway and a session's home. The server carries them between processes.

mod as_json;

use std::fmt;

use cell_protocol::{Answer, Command, ErrorCode, Event, Order, PresenceView, Snapshot, WhyFresh};
use cell_types::{
    Audience, Body, CellName, ConversationId, Cseq, Cursor, DeviceId, Eseq, FileId, GroupHistory, HistoryEpoch,
    MemberRole, MessageId, PlacementKey, PushRegistration, Reaction, Timestamp, Ttl, Useq, UserId,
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
    /// Answered by [`FromHome::Response`] with the same request.
    Command { session: SessionId, trace: TraceId, request: RequestId, user: UserId, command: HomeCommand },
    /// The connection ended.
    Close { session: SessionId },
    /// Subscribes the session of user `by` to this user's presence, or unsubscribes it if `by` is `None`. Answered by
    /// [`FromHome::Presence`].
    Watch { session: SessionId, user: UserId, by: Option<UserId> },
    /// The user is typing in this conversation. Answered by [`FromHome::NotifyTyping`] if there are recipients.
    Typing { session: SessionId, user: UserId, conversation: ConversationId },
    /// A typing notification for all sessions of `to`.
    TellTyping { to: UserId, conversation: ConversationId, from: UserId },
    /// Follows each `Open` of a session that wants messages along with `head`. From feature level 6 on.
    Inline { session: SessionId },
    /// A [`Self::Command`] that writes, and when its user's token was issued. From feature level 7 on.
    Dated { issued_at: Timestamp, command: Box<ToHome> },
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
    pub stay: Stay,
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
pub enum Stay {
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

/// A command that the home of a user or of a conversation carries out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HomeCommand {
    Send {
        to: HomeTarget,
        mid: MessageId,
        body: Body,
        after: Option<MessageId>,
        re: Option<Cseq>,
    },
    History {
        conversation: ConversationId,
        page: HomePage,
        limit: u32,
    },
    /// `after` is the position where the last page ended.
    Conversations {
        after: Option<Useq>,
        limit: u32,
    },
    Read {
        conversation: ConversationId,
        upto: Cseq,
    },
    /// The group is [`ConversationId::group`] of the asking user and this `mid`.
    MakeGroup {
        mid: MessageId,
        name: String,
        users: Vec<UserId>,
        history: GroupHistory,
    },
    AddMembers {
        conversation: ConversationId,
        mid: MessageId,
        users: Vec<UserId>,
    },
    RemoveMembers {
        conversation: ConversationId,
        mid: MessageId,
        users: Vec<UserId>,
    },
    /// Without a `mid`, this command and the next are identified by [`TraceId::as_mid`].
    Leave {
        conversation: ConversationId,
        mid: Option<MessageId>,
    },
    ChangeRole {
        conversation: ConversationId,
        mid: Option<MessageId>,
        user: UserId,
        role: MemberRole,
    },
    /// `after` is the position where the last page ended. Its text form is a decimal number, as for `convs`.
    Members {
        conversation: ConversationId,
        after: Option<u64>,
    },
    Receipts {
        conversation: ConversationId,
        cseq: Cseq,
        after: Option<u64>,
    },
    Edit {
        conversation: ConversationId,
        cseq: Cseq,
        mid: MessageId,
        body: Body,
    },
    Delete {
        conversation: ConversationId,
        cseq: Cseq,
    },
    React {
        conversation: ConversationId,
        cseq: Cseq,
        reaction: Reaction,
        on: bool,
    },
    /// Acknowledges the device's events up to here, from outside the connection that delivered them.
    Acknowledge {
        device: DeviceId,
        upto: Useq,
    },
    /// Registers the device for push notifications, or unregisters it.
    RegisterPush {
        device: DeviceId,
        registration: Option<PushRegistration>,
    },
    Block {
        user: UserId,
        on: bool,
    },
    Hide {
        conversation: ConversationId,
        cseq: Cseq,
    },
    /// Absent fields stay unchanged.
    Arrange {
        conversation: ConversationId,
        mute_until: Option<Timestamp>,
        archived: Option<bool>,
    },
    /// Checks that a token is still valid for a client that only sends commands. Such a client opens no subscription,
    /// so there is no other check.
    Admit {
        device: DeviceId,
        issued_at: Timestamp,
    },
    SetTimer {
        conversation: ConversationId,
        ttl: Option<Ttl>,
    },
    ShowPresence {
        to: Audience,
    },
    /// Sent by a request of a device that reads an event stream. It makes the stream's session watch these users
    /// ([`FromHome::Watch`]).
    WatchAs {
        device: DeviceId,
        users: Vec<UserId>,
    },
    /// Every operation that was added after release 0.1.0, as the JSON that a client sends.
    Operation(#[serde(with = "as_json")] Command),
    /// [`Self::Send`] with at least one file, from feature level 6 on.
    SendFiles {
        to: HomeTarget,
        mid: MessageId,
        body: Body,
        after: Option<MessageId>,
        re: Option<Cseq>,
        files: Vec<FileId>,
    },
}

impl HomeCommand {
    /// The key whose home executes the command: the conversation's or the user's. The home uses this, because it has
    /// only this frame. The gateway uses [`Command::decided_by`].
    pub fn placement(&self, user: &UserId) -> PlacementKey {
        self.decided_by(user).map_or_else(|| user.placement(), ConversationId::home)
    }

    /// The `mid` of a send, with or without files.
    pub const fn sent_mid(&self) -> Option<MessageId> {
        if let Self::Send { mid, .. } | Self::SendFiles { mid, .. } = self { Some(*mid) } else { None }
    }

    /// Whether it only reads, and its answer may be large.
    pub fn is_query(&self) -> bool {
        match self {
            Self::History { .. } | Self::Conversations { .. } | Self::Members { .. } | Self::Receipts { .. } => true,
            Self::Operation(command) => command.order() == Order::Query,
            _ => false,
        }
    }

    /// The conversation whose home executes the command, or `None` for the user's own home.
    pub fn decided_by(&self, user: &UserId) -> Option<ConversationId> {
        match self {
            Self::Send { to, .. } | Self::SendFiles { to, .. } => Some(to.conversation(user)),
            Self::MakeGroup { mid, .. } => Some(ConversationId::group(user, *mid)),
            Self::History { conversation, .. }
            | Self::Read { conversation, .. }
            | Self::AddMembers { conversation, .. }
            | Self::RemoveMembers { conversation, .. }
            | Self::Leave { conversation, .. }
            | Self::ChangeRole { conversation, .. }
            | Self::Members { conversation, .. }
            | Self::Receipts { conversation, .. }
            | Self::Edit { conversation, .. }
            | Self::Delete { conversation, .. }
            | Self::React { conversation, .. }
            | Self::Hide { conversation, .. }
            | Self::SetTimer { conversation, .. } => Some(*conversation),
            Self::Operation(command) => command.decided_by(user).ok().flatten(),
            Self::Block { user: other, .. } => Some(ConversationId::direct(user, other)),
            Self::Conversations { .. }
            | Self::Acknowledge { .. }
            | Self::RegisterPush { .. }
            | Self::Arrange { .. }
            | Self::ShowPresence { .. }
            | Self::WatchAs { .. }
            | Self::Admit { .. } => None,
        }
    }
}

/// The text of a `convs` cursor, which is opaque to clients. It is the position where the last page ended.
pub fn conversations_cursor(after: Useq) -> String {
    after.to_string()
}

/// Parses the output of [`conversations_cursor`]. Returns `None` for any other text.
pub fn parse_conversations_cursor(text: &str) -> Option<Useq> {
    let digits = !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    digits.then(|| text.parse().ok()).flatten().map(Useq::new)
}

/// Where a message goes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HomeTarget {
    User(UserId),
    Conversation(ConversationId),
}

impl HomeTarget {
    /// The conversation that receives this sender's message.
    pub fn conversation(&self, sender: &UserId) -> ConversationId {
        match self {
            Self::User(other) => ConversationId::direct(sender, other),
            Self::Conversation(id) => *id,
        }
    }
}

/// Which page of history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HomePage {
    Newest,
    Before(Cseq),
    After(Cseq),
    Around(Cseq),
    Since(Eseq),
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
    Answered {
        session: SessionId,
        request: RequestId,
        result: Result<Answer, HomeError>,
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
    TellTyping {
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
    Crowded {
        session: SessionId,
    },
    /// The home cannot open the session now. The session retries after a short delay.
    NotNow {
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
    /// [`Self::Opened`] with the exact counts of its snapshot, from feature level 3 on.
    CountedOpened(Opened, cell_protocol::Unread),
    /// [`Self::CountedOpened`] with the newer fields of its snapshot, from feature level 5 on, like the variants below.
    ExtendedOpened(Opened, cell_protocol::Unread, cell_protocol::Extras),
    /// The user is banned: `err 403 banned`, close 4403.
    Banned {
        session: SessionId,
    },
    /// A command waits for something outside the cell, so the lack of an answer does not mean that the cell is down.
    Working {
        session: SessionId,
    },
}

impl FromHome {
    pub fn session(&self) -> SessionId {
        match self {
            Self::Opened(Opened { session, .. })
            | Self::CountedOpened(Opened { session, .. }, _)
            | Self::ExtendedOpened(Opened { session, .. }, ..)
            | Self::Banned { session }
            | Self::Working { session }
            | Self::Events { session, .. }
            | Self::Answered { session, .. }
            | Self::Replaced { session }
            | Self::Trimmed { session }
            | Self::Presence { session, .. }
            | Self::TellTyping { session, .. }
            | Self::Typing { session, .. }
            | Self::Acknowledged { session, .. }
            | Self::Watch { session, .. }
            | Self::Crowded { session }
            | Self::NotNow { session }
            | Self::Revoked { session }
            | Self::AudienceChanged { session, .. } => *session,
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

/// Why a command failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HomeError {
    pub code: ErrorCode,
    pub retry_ms: Option<u64>,
    pub message: String,
    /// The home refused without any effect, because it is not the leader or the owner. The command should be retried at
    /// the current home, within its deadline.
    pub elsewhere: bool,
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

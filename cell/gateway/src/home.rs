//! What a gateway and a session's home say to each other. Typed data: the server carries it between processes.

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

/// A command of a session: grows by one with each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId(pub u64);

/// Follows one command through gateway, leader and apply, in the logs of all of them (at level debug): the random
/// number of its connection, then its request. Shown as 32 hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceId(pub u64, pub RequestId);

impl TraceId {
    /// Names a change that came without a `mid`: alike however often the gateway sends it, and like no other. No client is told the
    /// random number, so none can take the name first.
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
    /// Answered by [`FromHome::Answered`] with the same request.
    Command { session: SessionId, trace: TraceId, request: RequestId, user: UserId, command: HomeCommand },
    /// The connection ended.
    Close { session: SessionId },
    /// The session of `by` wants to know whether this user is online; without `by`, it does not any more. Answered by
    /// [`FromHome::Presence`].
    Watch { session: SessionId, user: UserId, by: Option<UserId> },
    /// The user is writing there. Answered by [`FromHome::TellTyping`], if anybody is to hear of it.
    Typing { session: SessionId, user: UserId, conversation: ConversationId },
    /// For all sessions of `to`.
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
    /// When the gateway took the `hello`: of two sessions of one device the later wins, whoever re-subscribes last.
    pub hello_at: Timestamp,
    /// Breaks ties of `hello_at`; random per connection.
    pub hello_nonce: u64,
    /// Grows with each `Open` of this session; its [`Opened`] repeats it, so that a late answer to an earlier one is
    /// known as such.
    pub attempt: u32,
    pub stay: Stay,
    pub from: OpenFrom,
    /// Of [`OpenFrom::Sent`]: bytes that each entry after `acked` took as a frame, 0 if the client was spared it. The mailbox cannot
    /// tell: a body may have been deleted since.
    pub unacked: Vec<u32>,
    /// A stream of events: its acks come by requests of their own, perhaps through another gateway.
    pub is_stream: bool,
    /// When the client's token was issued: it may have been revoked since.
    pub issued_at: Timestamp,
}

/// What a subscription is for: of each kind a device has one, and the later takes the place of the earlier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stay {
    /// A WebSocket or a stream of events.
    Connection,
    /// One look at what is new. Its user counts as present until the next one is due.
    Poll,
}

/// Where a subscription starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OpenFrom {
    /// A new connection without a cursor.
    Nothing,
    /// A new connection with the client's cursor; it acks.
    Cursor(Cursor),
    /// A `resume.ep` that no server made.
    ForeignCursor,
    /// A connection that goes on: the client was sent everything up to `sent` and has acked up to `acked`.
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
    /// `after` is the place where the last page ended.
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
    /// Without a `mid` it is known by its [`TraceId::as_mid`], as is the next.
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
    /// `after` is the place where the last page ended; its text is a decimal number, as that of `convs`.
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
    /// The device has everything up to here, and says so outside of the connection that it was sent on.
    Acknowledge {
        device: DeviceId,
        upto: Useq,
    },
    /// The device wants to be told by push, or no more.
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
    /// What is absent stays as it is.
    Arrange {
        conversation: ConversationId,
        mute_until: Option<Timestamp>,
        archived: Option<bool>,
    },
    /// Whether a token still counts that a client shows for its commands alone: nobody else asks, because it opens nothing.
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
    /// From a request of a device that reads a stream: that stream's session is to watch these ([`FromHome::Watch`]).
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
    /// Whose home carries it out: the conversation's, or the user's own. For the home, which has only this frame; the
    /// gateway goes by [`Command::decided_by`].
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

    /// The conversation whose home answers it; `None`: the user's own does.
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

/// The text of a `convs` cursor, which is opaque to clients: the place where the last page ended.
pub fn conversations_cursor(after: Useq) -> String {
    after.to_string()
}

/// Reads what [`conversations_cursor`] wrote; `None` for text that no server made.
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
    /// The one that a message of this sender goes into.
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
    /// How it is with somebody whom the session watches.
    Presence {
        session: SessionId,
        view: PresenceView,
    },
    /// These are to hear that this user is writing. For the gateway: the session may be over.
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
    /// The session's device said elsewhere that it has everything up to here.
    Acknowledged {
        session: SessionId,
        upto: Useq,
    },
    /// The session's device said elsewhere whose presence it wants to know.
    Watch {
        session: SessionId,
        users: Vec<UserId>,
    },
    /// The user has as many connections as one may have: this one is not opened.
    Crowded {
        session: SessionId,
    },
    /// The home could not open the session now; the session asks again after a short while.
    NotNow {
        session: SessionId,
    },
    /// The token that it was opened with is revoked: `err 401`, close 4403.
    Revoked {
        session: SessionId,
    },
    /// Others may see this user now, or may not any more, or the home is elsewhere: the session is to watch anew.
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

/// Why a command has no answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HomeError {
    pub code: ErrorCode,
    pub retry_ms: Option<u64>,
    pub message: String,
    /// The home refused without doing anything, because it is not (or no longer) the leader or the owner: ask again
    /// where the home is now, within the command's deadline.
    pub elsewhere: bool,
}

/// The cell that is down; none for keys whose owner is unknown, or does not serve them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Outage(pub Option<CellName>);

/// The way to homes: routes by placement key to the leader of the owning cell.
pub trait Homes: Send + Sync + 'static {
    /// Hands a message over, in order per placement key; never blocks. A message that cannot be delivered is answered
    /// by a reset of the session ([`crate::Gateway::reset_ranges`]) once the home is reachable again.
    fn send(&self, key: PlacementKey, message: ToHome);

    /// Set while this home's cell has answered no command for longer than a failover takes. Never blocks.
    fn outage(&self, key: PlacementKey) -> Option<Outage>;
}

//! The frames that a server sends, as data.

use cell_types::{
    Audience, Body, ConversationId, Cseq, Eseq, FileId, FileName, HistoryEpoch, MemberChange, MemberRole, Notice,
    Notify, Reaction, Timestamp, Ttl, Useq, UserId,
};
use serde::{Deserialize, Serialize};

use crate::error::ErrorFrame;
use crate::{Conversation, Message};

/// One JSON object from a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServerFrame {
    /// `{}` when idle.
    KeepAlive,
    Welcome(Welcome),
    Snapshot(Snapshot),
    Event(Event),
    Live {
        head: Useq,
    },
    Answer {
        id: u32,
        answer: Answer,
    },
    Error(ErrorFrame),
    /// A user is typing in this conversation.
    Typing {
        conversation: ConversationId,
        from: UserId,
    },
    /// Watched users have come online or gone offline.
    Presence {
        users: Vec<PresenceView>,
    },
    GoAway {
        after_ms: u64,
        url: Option<String>,
        why: Option<String>,
    },
    Transient {
        conversation: ConversationId,
        frame: crate::Transient,
    },
    /// A kind of frame that this version does not know; clients skip it.
    Unknown,
}

/// The answer to `hello`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Welcome {
    pub user: UserId,
    pub session: String,
    pub resume_token: String,
    /// Opaque text to clients.
    pub ep: String,
    pub head: Useq,
    /// Why the cursor was not honoured; `None` when it was (`"resumed":true`).
    pub fresh: Option<WhyFresh>,
    pub heartbeat_ms: u64,
    pub limits: Limits,
    pub now: Timestamp,
    /// The key with which browsers subscribe to push notifications (`"vapid"`), if they are configured.
    pub vapid: Option<String>,
    /// The same for each further app.
    pub vapids: std::collections::BTreeMap<String, String>,
    /// The optional features that are available.
    pub features: Option<Vec<String>>,
}

/// The limits that `welcome` announces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// Bytes of one WebSocket message from a client.
    pub frame: u64,
    /// Bytes of a message's body.
    pub body: u64,
    /// Unanswered commands.
    pub inflight: u64,
    /// Unacked events.
    pub window: u64,
}

/// Why a session starts from a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WhyFresh {
    New,
    Trimmed,
    Epoch,
    Ahead,
}

/// The state as of `at`. Replay continues from `at` + 1.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    pub at: Useq,
    #[serde(with = "cell_types::tagged")]
    pub conversations: Vec<Conversation>,
    /// Cursor for `convs`.
    pub next: Option<String>,
    /// Who may see when this user is online.
    pub shown_to: Audience,
    /// The unread messages in all of the user's conversations that are not muted, listed or not.
    pub unread: Option<u64>,
}

/// A user's read watermark, and the position up to which one of their devices has received everything.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerView {
    pub read: Cseq,
    #[serde(rename = "dlvd")]
    pub delivered: Cseq,
}

/// A member's private settings of a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OwnView {
    /// The other user of a direct conversation may not write there.
    pub blocked: bool,
    /// Zero if the conversation is not muted. The time may be in the past.
    pub mute_until: Timestamp,
    pub archived: bool,
}

/// A mailbox entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub useq: Useq,
    /// How many numbers it stands for, ending in `useq`; at least 1.
    pub covers: u64,
    pub kind: EventKind,
}

/// What changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventKind {
    Message(#[serde(with = "cell_types::tagged")] Message),
    Read {
        conversation: ConversationId,
        user: UserId,
        upto: Cseq,
    },
    Delivered {
        conversation: ConversationId,
        user: UserId,
        upto: Cseq,
    },
    Conversation(#[serde(with = "cell_types::tagged")] Conversation),
    /// A group's membership or a member's role has changed.
    Member {
        conversation: ConversationId,
        user: UserId,
        change: MemberChange,
        /// The role from now on, where there is one.
        role: Option<MemberRole>,
        by: UserId,
        ts: Timestamp,
    },
    /// A large group has messages up to here. Its members fetch them (`hist` with `since`).
    Head {
        conversation: ConversationId,
        cseq: Cseq,
        eseq: Eseq,
    },
    /// A message was edited.
    Edited {
        conversation: ConversationId,
        cseq: Cseq,
        rev: u32,
        body: Body,
        ts: Timestamp,
    },
    /// A message was deleted for all members.
    Deleted {
        conversation: ConversationId,
        cseq: Cseq,
        rev: u32,
        ts: Timestamp,
    },
    Reacted {
        conversation: ConversationId,
        cseq: Cseq,
        user: UserId,
        reaction: Reaction,
        on: bool,
    },
    /// A kind that this version does not know; clients ack and skip it.
    Unknown,
    /// This user has blocked or unblocked another user.
    Blocked {
        user: UserId,
        on: bool,
    },
    /// A message was deleted for this user alone.
    Hidden {
        conversation: ConversationId,
        cseq: Cseq,
    },
    /// This user's settings of a conversation have changed.
    Arranged {
        conversation: ConversationId,
        /// Zero: not muted.
        mute_until: Timestamp,
        archived: bool,
        marked: bool,
        notify: Notify,
    },
    /// Messages that are sent from now on expire after this time. `None` disables the timer.
    Timer {
        conversation: ConversationId,
        ttl: Option<Ttl>,
        by: UserId,
        ts: Timestamp,
    },
    /// Who may see from now on when this user is online.
    Shown {
        to: Audience,
    },
    /// Every kind that was added later.
    Notice(Notice),

    /// [`Self::Head`] with all events after `since`, each of which is a new message. Only after [`Command::Inline`](crate::Command).
    InlineHead {
        conversation: ConversationId,
        cseq: Cseq,
        eseq: Eseq,
        since: Eseq,
        #[serde(with = "cell_types::tagged")]
        messages: Vec<Message>,
    },
    /// This user's whole view of a conversation, without `last`. It supersedes earlier ones.
    State(#[serde(with = "cell_types::tagged")] Conversation),
    /// The application's backend has set or removed a message's `meta`.
    Annotated {
        conversation: ConversationId,
        cseq: Cseq,
        meta: Option<Body>,
    },
}

/// A change of members, name or timer, with its place in history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageNotice {
    /// The last message before it.
    pub after: Cseq,
    /// It identifies the notice within its conversation.
    pub eseq: Eseq,
    pub event: EventKind,
}

/// The answer to a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// `ok` to a send.
    Sent {
        conversation: ConversationId,
        cseq: Cseq,
        ts: Timestamp,
        again: bool,
    },
    /// `ok` without fields.
    Done,
    /// `ok` to `edit`, `del` and `react`, with the message's current revision.
    Amended {
        rev: u32,
    },
    Page {
        conversation: ConversationId,
        /// Ascending `cseq`.
        #[serde(with = "cell_types::tagged")]
        messages: Vec<Message>,
        more: PageMore,
        /// Ascending.
        notices: Vec<PageNotice>,
    },
    Conversations {
        #[serde(with = "cell_types::tagged")]
        conversations: Vec<Conversation>,
        next: Option<String>,
        /// As in [`Snapshot::unread`].
        unread: Option<u64>,
    },
    /// `ok` to `mk`.
    Made {
        conversation: ConversationId,
    },
    Members {
        conversation: ConversationId,
        members: Vec<MemberView>,
        next: Option<String>,
    },
    Receipts {
        conversation: ConversationId,
        receipts: Vec<ReceiptView>,
        next: Option<String>,
    },
    /// The known presence of the watched users.
    Presence {
        users: Vec<PresenceView>,
    },
    Pong {
        now: Timestamp,
    },
    Pins {
        conversation: ConversationId,
        /// Ascending.
        pins: Vec<Cseq>,
    },

    /// In the order of the request.
    Profiles {
        profiles: Vec<ProfileView>,
    },

    /// A reserved file. `url` is a signed path and query that takes its bytes by PUT until `exp`.
    Upload {
        conversation: ConversationId,
        file: FileId,
        url: String,
        exp: Timestamp,
    },
    /// The answer to `download`. `url` is a signed path and query that serves the bytes until `exp`.
    File {
        file: FileId,
        name: FileName,
        size: u64,
        media_type: String,
        url: String,
        exp: Timestamp,
    },
    /// A page of a search. It may be empty although `next` is set.
    Found {
        /// Newest first within each conversation.
        #[serde(with = "cell_types::tagged")]
        messages: Vec<Message>,
        next: Option<String>,
    },
    Blocks {
        users: Vec<UserId>,
        next: Option<String>,
    },
    /// `ok` to a `view` that begins. Its frames follow `eseq`.
    Viewing {
        conversation: ConversationId,
        name: String,
        head: Cseq,
        eseq: Eseq,
        viewers: u64,
    },
    /// A `found` that is `incomplete`: the search has skipped old history that cannot be read.
    PartlyFound {
        #[serde(with = "cell_types::tagged")]
        messages: Vec<Message>,
        next: Option<String>,
    },
}

/// What the application's backend has stored about a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProfileView {
    pub user: UserId,
    /// Starts at 0 and grows with each change.
    pub rev: u64,
    pub name: Option<String>,
    pub avatar: Option<String>,
    pub data: Option<Body>,
}

impl ProfileView {
    /// Bytes of the text in it, for limits on queues.
    pub fn text_len(&self) -> usize {
        let texts: usize = [&self.name, &self.avatar].into_iter().flatten().map(String::len).sum();
        texts + self.data.as_ref().map_or(0, |data| data.as_bytes().len())
    }
}

/// A member of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberView {
    pub user: UserId,
    pub role: MemberRole,
}

/// Whether a user is online.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PresenceView {
    pub user: UserId,
    #[serde(rename = "on")]
    pub online: bool,
    /// When they were last connected, if they are not now and it is known.
    pub seen: Option<Timestamp>,
}

/// The watermarks of a group's member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceiptView {
    pub user: UserId,
    pub read: Cseq,
    pub delivered: Cseq,
}

/// Whether there is more than a page holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PageMore {
    /// Whether there are more messages in the requested direction.
    OneWay(bool),
    Around {
        before: bool,
        after: bool,
    },
    /// For `since`: the event number to continue from.
    Since {
        more: bool,
        eseq: Eseq,
    },
}

/// The opaque `ep` of a cursor.
pub fn ep_text(ep: HistoryEpoch) -> String {
    ep.to_string()
}

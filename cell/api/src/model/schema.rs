//! OpenAPI schemas of values that other crates parse or write: IDs, and the objects of the client protocol.
//!
//! No value of these types exists. `e2e/conformance/schemathesis.sh` checks real responses against them.

#![expect(dead_code, reason = "these types exist only for the OpenAPI document")]

use std::collections::BTreeMap;

use serde::Serialize;
use utoipa::ToSchema;

/// 1 to 128 bytes of UTF-8 without control characters.
#[derive(Serialize, ToSchema)]
#[schema(min_length = 1, max_length = 128)]
pub(crate) struct UserId(String);

/// An opaque ID that the server generates.
#[derive(Serialize, ToSchema)]
#[schema(pattern = "^[A-Za-z0-9_-]{1,64}$")]
pub(crate) struct ConversationId(String);

/// An opaque ID that the server generates.
#[derive(ToSchema)]
pub(crate) struct FileId(String);

/// 1 to 255 bytes of UTF-8 without control characters or slashes.
#[derive(ToSchema)]
#[schema(min_length = 1, max_length = 255)]
pub(crate) struct FileName(String);

/// The application's own name for a conversation: 1 to 128 bytes of UTF-8 without control characters.
#[derive(ToSchema)]
#[schema(min_length = 1, max_length = 128)]
pub(crate) struct GroupKey(String);

/// 1 to 64 bytes of UTF-8.
#[derive(ToSchema)]
#[schema(min_length = 1, max_length = 64)]
pub(crate) struct Tag(String);

/// 1 to 128 characters without control characters.
#[derive(ToSchema)]
#[schema(min_length = 1, max_length = 128)]
pub(crate) struct GroupName(String);

/// Any JSON value of at most 65,536 bytes and 32 levels. It is kept byte for byte, except for line breaks between tokens.
#[derive(ToSchema)]
#[schema(value_type = Value)]
pub(crate) struct Body(());

/// Any JSON value of at most 4,096 bytes and 32 levels.
#[derive(ToSchema)]
#[schema(value_type = Value)]
pub(crate) struct Data(());

/// Each reaction, with the users who added it.
#[derive(ToSchema)]
pub(crate) struct Reactions(BTreeMap<String, Vec<UserId>>);

/// A user, for the direct conversation with the sender, or a conversation.
#[derive(Serialize, ToSchema)]
#[serde(untagged)]
pub(crate) enum Recipient {
    User { user: UserId },
    Conversation { conv: ConversationId },
}

/// `{}`.
#[derive(ToSchema)]
pub(crate) struct Empty {}

#[derive(ToSchema)]
#[schema(rename_all = "lowercase")]
pub(crate) enum ConversationKind {
    Direct,
    Group,
}

#[derive(ToSchema)]
#[schema(rename_all = "lowercase")]
pub(crate) enum MemberRole {
    Member,
    Admin,
    Owner,
}

#[derive(ToSchema)]
#[schema(rename_all = "lowercase")]
pub(crate) enum MemberChange {
    Add,
    Remove,
    Leave,
    Role,
}

/// Whether members see only the messages since they joined (the default), or all.
#[derive(ToSchema)]
#[schema(rename_all = "lowercase")]
pub(crate) enum GroupHistory {
    Join,
    All,
}

#[derive(ToSchema)]
pub(crate) struct Message {
    conv: ConversationId,
    cseq: u64,
    from: UserId,
    /// Absent on imported messages, and on those older than the deduplication window.
    #[schema(format = "uuid")]
    mid: Option<String>,
    ts: u64,
    #[schema(required = false)]
    body: Body,
    /// Absent if 0.
    rev: Option<u32>,
    /// A deleted or expired message has no `body`.
    deleted: Option<bool>,
    /// Only in a user's conversation list: that user has hidden the message.
    hidden: Option<bool>,
    /// A placeholder for a message whose sealed history was declared lost. `from` is no user, and `ts` is approximate.
    lost: Option<bool>,
    system: Option<bool>,
    /// The `cseq` of the message that this one replies to.
    re: Option<u64>,
    reacts: Option<Reactions>,
    /// When the message expires.
    exp: Option<u64>,
    /// The number of its replies that are not deleted. Absent if 0, in events, and in `last`.
    replies: Option<u32>,
    /// Its text is still being written.
    streaming: Option<bool>,
    /// This revision is the final body of a stream, and so no correction.
    streamed: Option<bool>,
    #[schema(required = false)]
    meta: Data,
    /// The total of each reaction, if the message has had more than 256. `reacts` then lists only some users.
    counts: Option<BTreeMap<String, u32>>,
}

#[derive(ToSchema)]
pub(crate) struct MessagePage {
    conv: ConversationId,
    /// In ascending order.
    msgs: Vec<Message>,
    /// Whether there are further messages in the requested direction. Absent with `around`.
    more: Option<bool>,
    /// Only with `around`.
    more_before: Option<bool>,
    /// Only with `around`.
    more_after: Option<bool>,
    /// Only with `since`: the next `since`.
    eseq: Option<u64>,
    /// The changes of members, name and timer in the span of the page, in ascending order.
    notices: Option<Vec<Notice>>,
}

/// A `member`, `rename` or `timer` event of the client protocol, with its place in history.
#[derive(ToSchema)]
pub(crate) struct Notice {
    /// The last message before it.
    after: u64,
    eseq: u64,
    k: String,
    conv: ConversationId,
    ts: u64,
    by: Option<UserId>,
    user: Option<UserId>,
    op: Option<MemberChange>,
    role: Option<MemberRole>,
    name: Option<GroupName>,
    ttl_ms: Option<u64>,
}

/// A conversation as one user sees it.
#[derive(ToSchema)]
pub(crate) struct UserConversation {
    conv: ConversationId,
    kind: ConversationKind,
    /// The other user of a direct conversation.
    with: Option<UserId>,
    /// The same for one that has a key.
    other: Option<UserId>,
    rules: Option<Rules>,
    name: Option<GroupName>,
    #[schema(required = false)]
    data: Data,
    members: Option<u32>,
    head: u64,
    read: u64,
    unread: u64,
    peer: Option<Watermarks>,
    blocked: Option<bool>,
    mute_until: Option<u64>,
    archived: Option<bool>,
    /// At most 15 of the newest messages, oldest first.
    last: Vec<Message>,
    ttl_ms: Option<u64>,
    /// The unread messages that mention the user.
    mentions: Option<u64>,
    marked: Option<bool>,
    role: Option<MemberRole>,
    frozen: Option<bool>,
    silenced: Option<bool>,
    key: Option<GroupKey>,
    tags: Option<Vec<Tag>>,
    /// `mentions` or `none`. Absent if all messages cause a push notification.
    notify: Option<String>,
    /// Only in a large group.
    eseq: Option<u64>,
}

/// How far the other user of a direct conversation has read and received it.
#[derive(ToSchema)]
pub(crate) struct Watermarks {
    read: u64,
    dlvd: u64,
}

/// A CloudEvents 1.0 event.
#[derive(ToSchema)]
pub(crate) struct Event {
    specversion: String,
    /// The same in every delivery of the event.
    id: String,
    source: String,
    /// For example `dev.chatcells.message.created`.
    r#type: String,
    subject: ConversationId,
    data: EventData,
}

/// Which of the optional fields are present depends on the event's type.
#[derive(ToSchema)]
pub(crate) struct EventData {
    conv: ConversationId,
    kind: ConversationKind,
    eseq: u64,
    users: Option<Vec<UserId>>,
    msg: Option<Message>,
    cseq: Option<u64>,
    by: Option<UserId>,
    reason: Option<String>,
    user: Option<UserId>,
    tags: Option<Vec<Tag>>,
    rules: Option<Rules>,
    /// The ID of a report.
    report: Option<String>,
    /// A reaction, or the key of a conversation.
    key: Option<String>,
    on: Option<bool>,
    name: Option<GroupName>,
    #[schema(required = false)]
    data: Data,
    op: Option<MemberChange>,
    role: Option<MemberRole>,
    ts: Option<u64>,
    ttl_ms: Option<u64>,
}

/// What clients may do in a conversation. A direct conversation has only `slow_ms`, `edit`, `delete`, `timer` and `keep_days`. In a request, absent rules are kept.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rules {
    /// Who may send. Default: `member`.
    #[schema(pattern = "^(member|admin)$")]
    send: Option<String>,
    /// Who may add members. Default: `admin`.
    #[schema(pattern = "^(admin|member|nobody)$")]
    add: Option<String>,
    /// Whether members may leave. Default: true.
    leave: Option<bool>,
    /// Who may list members and receipts. Default: `member`.
    #[schema(pattern = "^(member|admin)$")]
    members: Option<String>,
    #[schema(pattern = "^(join|all)$")]
    history: Option<String>,
    /// With `open`, any user may join. Default: `invited`.
    #[schema(pattern = "^(invited|open)$")]
    join: Option<String>,
    /// The least time between two messages of an ordinary member.
    #[schema(maximum = 3600000)]
    slow_ms: Option<u32>,
    /// Whether clients may edit messages. Default: true.
    edit: Option<bool>,
    /// Whether clients may delete messages for all members. Default: true.
    delete: Option<bool>,
    /// Whether clients may set the timer. Default: true.
    timer: Option<bool>,
    /// The conversation's retention: 40 to 36,500 days, or 0 for the cluster's. Default: 0.
    #[schema(maximum = 36500)]
    keep_days: Option<u16>,
}

/// `false` for no push notification, or what devices that show text get in it.
#[derive(Serialize, ToSchema)]
#[serde(untagged)]
pub(crate) enum PushChoice {
    Flag(bool),
    Custom(CustomPush),
}

#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CustomPush {
    #[schema(max_length = 128)]
    title: Option<String>,
    /// At most 1,024 bytes.
    #[schema(max_length = 1024)]
    body: Option<String>,
    /// Any JSON value of at most 1,024 bytes.
    #[schema(value_type = Value, required = false)]
    data: (),
}

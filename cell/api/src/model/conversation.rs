//! Responses about conversations and messages.

use cell_types::{ConversationId, ConversationKind, Cseq, Eseq, MemberRole, MessageId, Tag, Timestamp, UserId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Raw, is_false, schema};

/// A `<message>` as the client protocol writes it.
pub type Message = Raw;

/// The client protocol's `page` frame without `t` and `id`.
pub type MessagePage = Raw;

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Sent {
    #[schema(value_type = schema::ConversationId)]
    pub conv: ConversationId,
    #[schema(value_type = u64)]
    pub cseq: Cseq,
    #[schema(value_type = u64)]
    pub ts: Timestamp,
    #[schema(value_type = String, format = "uuid")]
    pub mid: MessageId,
    #[serde(default, skip_serializing_if = "is_false")]
    pub dup: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Created {
    #[schema(value_type = schema::ConversationId)]
    pub conv: ConversationId,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Conversation {
    #[schema(value_type = schema::ConversationId)]
    pub conv: ConversationId,
    #[schema(value_type = schema::ConversationKind)]
    pub kind: ConversationKind,
    #[schema(value_type = u64)]
    pub head: Cseq,
    #[schema(value_type = u64)]
    pub eseq: Eseq,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = schema::Data, required = false)]
    pub data: Option<Raw>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<schema::UserId>>)]
    pub users: Option<Vec<UserId>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<schema::Tag>)]
    pub tags: Vec<Tag>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<schema::Rules>)]
    pub rules: Option<cell_types::Rules>,
    pub frozen: bool,
    #[schema(value_type = Vec<schema::UserId>)]
    pub silenced: Vec<UserId>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Member {
    #[schema(value_type = schema::UserId)]
    pub user: UserId,
    #[schema(value_type = schema::MemberRole)]
    pub role: MemberRole,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Members {
    pub members: Vec<Member>,
    /// The `cursor` of the next page, or `null` after the last one.
    #[schema(required)]
    pub next: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Revision {
    pub rev: u32,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Pins {
    #[schema(value_type = Vec<u64>)]
    pub pins: Vec<Cseq>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Imported {
    #[schema(value_type = schema::ConversationId)]
    pub conv: ConversationId,
    #[schema(value_type = u64)]
    pub head: Cseq,
    #[serde(default, skip_serializing_if = "is_false")]
    pub dup: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Found {
    /// Newest first within each conversation. A page may be short or empty.
    #[schema(value_type = Vec<schema::Message>)]
    pub msgs: Vec<Message>,
    /// The `cursor` of the next page, or `null` after the last one.
    #[schema(required)]
    pub next: Option<String>,
    /// Present if this page has skipped old history that cannot be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incomplete: Option<bool>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Conversations {
    pub convs: Vec<Conversation>,
    /// The `cursor` of the next page, or `null` after the last one.
    #[schema(required)]
    pub next: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Receipt {
    #[schema(value_type = schema::UserId)]
    pub user: UserId,
    #[schema(value_type = u64)]
    pub read: Cseq,
    /// It equals `read`.
    #[schema(value_type = u64)]
    pub dlvd: Cseq,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Receipts {
    #[schema(value_type = schema::ConversationId)]
    pub conv: ConversationId,
    pub receipts: Vec<Receipt>,
    /// The `cursor` of the next page, or `null` after the last one.
    #[schema(required)]
    pub next: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Streamed {
    /// The bytes of the text so far.
    pub at: usize,
}

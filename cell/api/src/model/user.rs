//! Responses about users.

use cell_types::{Timestamp, UserId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Raw, schema};

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Profile {
    #[schema(value_type = schema::UserId)]
    pub user: UserId,
    pub rev: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub avatar: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = schema::Data, required = false)]
    pub data: Option<Raw>,
}

/// Each item is a `<conversation>` as the client protocol writes it.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct UserConversations {
    #[schema(value_type = Vec<schema::UserConversation>)]
    pub convs: Vec<Raw>,
    /// The `cursor` of the next page, or `null` after the last one.
    #[schema(required)]
    pub next: Option<String>,
    /// The unread messages in all matching conversations that are not muted.
    #[schema(required = false)]
    pub unread: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Blocks {
    #[schema(value_type = Vec<schema::UserId>)]
    pub users: Vec<UserId>,
    /// The `cursor` of the next page, or `null` after the last one.
    #[schema(required)]
    pub next: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct BanState {
    pub banned: bool,
    /// Absent for a ban without an end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub until: Option<Timestamp>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Unread {
    pub unread: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Token {
    pub tok: String,
    #[schema(value_type = u64)]
    pub exp: Timestamp,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Revocation {
    #[schema(value_type = u64)]
    pub valid_from: Timestamp,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Erasure {
    pub state: ErasureState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ErasureState {
    None,
    Running,
    Done,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Profiles {
    /// In the order of the request.
    pub profiles: Vec<Profile>,
}

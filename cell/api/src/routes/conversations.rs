//! Routes for direct conversations, groups, members and restrictions.

use cell_protocol::Failure;
use cell_protocol::limits::{GROUP_NAME_CHARS_MAX, GROUP_USERS_MAX};
use cell_types::listing::TAGS_MAX;
use cell_types::{Attributes, ConversationId, Cseq, GroupHistory, MemberChange, MemberRole, Tag, UserId};
use serde::{Deserialize, Deserializer};
use utoipa::ToSchema;

use super::parameters::{Cursor, Idempotent, Limit, Receipted, Tagged};
use super::{Action, Parsed, on_conversation};
use crate::input::{self, Input, invalid};
use crate::model::{self, Raw, schema};
use crate::op::{ConversationOp, NewGroup, Request};

/// The list is part of the conversation's state, and every send is checked against it.
const SILENCED_MAX: usize = 256;

#[derive(Deserialize, ToSchema)]
struct OpenDirect {
    #[schema(value_type = Vec<schema::UserId>, min_items = 2, max_items = 2)]
    users: Vec<UserId>,
}

/// Open a direct conversation
///
/// It is harmless to repeat. The conversation is in no list until its first message.
#[utoipa::path(post, path = "/v1/directs", request_body = OpenDirect, responses((status = 200, body = model::Created)))]
pub(super) fn open_direct(input: &Input<'_>) -> Parsed {
    let OpenDirect { users } = input.json()?;
    let (one, other) = input::pair(users)?;
    Ok(Action::Call(Request::Conversation(
        ConversationId::direct(&one, &other),
        ConversationOp::OpenDirect(one, other),
    )))
}

#[derive(Deserialize, ToSchema)]
struct CreateGroup {
    #[schema(value_type = schema::GroupName)]
    name: String,
    #[schema(value_type = Vec<schema::UserId>, max_items = 256)]
    users: Vec<UserId>,
    /// Becomes a member too. Only the backend manages a group without an owner.
    #[schema(value_type = Option<schema::UserId>)]
    owner: Option<UserId>,
    #[schema(value_type = Option<schema::GroupKey>)]
    key: Option<String>,
    #[schema(value_type = schema::Data, required = false)]
    data: Option<Raw>,
    #[schema(value_type = Option<schema::GroupHistory>)]
    history: Option<GroupHistory>,
    #[schema(value_type = Option<Vec<schema::Tag>>, max_items = 16)]
    tags: Option<Vec<Tag>>,
}

/// Create a group
///
/// Repeating the request with the same `key` and arguments returns the same `conv`.
#[utoipa::path(post, path = "/v1/groups", params(Idempotent), request_body = CreateGroup,
    responses((status = 200, body = model::Created)))]
pub(super) fn create_group(input: &Input<'_>) -> Parsed {
    let CreateGroup { name, users, owner, key, data, history, tags } = input.json()?;
    let group = NewGroup {
        mid: input.mid()?,
        name: group_name(name)?,
        users: input::items("users", users, 0..=GROUP_USERS_MAX)?,
        owner,
        key,
        data: input::data(data)?,
        history: history.unwrap_or_default(),
    };
    let id = match (&group.key, &group.owner) {
        (Some(key), _) => keyed_group(key)?,
        (None, Some(owner)) => ConversationId::group(owner, group.mid),
        (None, None) => ConversationId::group_without_owner(group.mid),
    };
    let op = match distinct_tags(tags)?.filter(|tags| !tags.is_empty()) {
        None => ConversationOp::CreateGroup(group),
        tags => ConversationOp::CreateGroupWith(group, Attributes { tags }),
    };
    Ok(Action::Call(Request::Conversation(id, op)))
}

/// Find a group by its key
#[utoipa::path(get, path = "/v1/groups/{key}", responses((status = 200, body = model::Conversation)))]
pub(super) fn find_group(input: &Input<'_>) -> Parsed {
    Ok(Action::Call(Request::Conversation(keyed_group(&input.path::<String>("key")?)?, ConversationOp::Describe)))
}

/// Get a conversation
#[utoipa::path(get, path = "/v1/conversations/{conv}", responses((status = 200, body = model::Conversation)))]
pub(super) fn get_conversation(input: &Input<'_>) -> Parsed {
    on_conversation(input, ConversationOp::Describe)
}

#[derive(Deserialize, ToSchema)]
struct UpdateGroup {
    #[schema(value_type = Option<schema::GroupName>)]
    name: Option<String>,
    /// `null` removes the data.
    #[serde(default, deserialize_with = "even_if_null")]
    #[schema(value_type = schema::Data)]
    data: Option<Raw>,
    /// Replaces all tags.
    #[schema(value_type = Option<Vec<schema::Tag>>, max_items = 16)]
    tags: Option<Vec<Tag>>,
}

/// Change a conversation's tags, or a group's name or data
///
/// Absent fields are kept.
#[utoipa::path(patch, path = "/v1/conversations/{conv}", params(Idempotent), request_body = UpdateGroup,
    responses((status = 200, body = schema::Empty)))]
pub(super) fn update_group(input: &Input<'_>) -> Parsed {
    let UpdateGroup { name, data, tags } = input.json()?;
    let (mid, name, data) = (input.mid()?, name.map(group_name).transpose()?, input::data(data)?);
    let op = match distinct_tags(tags)? {
        None => ConversationOp::Update { mid, name, data },
        tags => ConversationOp::UpdateWith { mid, name, data, attributes: Attributes { tags } },
    };
    on_conversation(input, op)
}

/// Delete a group
///
/// Removes all members and messages. The group's `key` stays taken.
#[utoipa::path(delete, path = "/v1/conversations/{conv}", responses((status = 200, body = schema::Empty)))]
pub(super) fn delete_group(input: &Input<'_>) -> Parsed {
    on_conversation(input, ConversationOp::Delete(input.random_mid()))
}

/// List the members
#[utoipa::path(get, path = "/v1/conversations/{conv}/members", params(Cursor, Limit),
    responses((status = 200, body = model::Members)))]
pub(super) fn list_members(input: &Input<'_>) -> Parsed {
    on_conversation(input, ConversationOp::Members { cursor: input.cursor()?, limit: input.limit()? })
}

/// List the members who have read a message
#[utoipa::path(get, path = "/v1/conversations/{conv}/receipts", params(Receipted, Cursor, Limit),
    responses((status = 200, body = model::Receipts)))]
pub(super) fn list_receipts(input: &Input<'_>) -> Parsed {
    let cseq = input.query_number("cseq")?.map(Cseq::new).ok_or_else(|| invalid("cseq", "is missing"))?;
    on_conversation(input, ConversationOp::Receipts { cseq, cursor: input.cursor()?, limit: input.limit()? })
}

/// List the conversations of all cells
///
/// They come in no particular order. A page may be short or empty, so follow `next` until it is `null`.
#[utoipa::path(get, path = "/v1/conversations", params(Tagged, Cursor, Limit),
    responses((status = 200, body = model::Conversations)))]
pub(super) fn find_conversations(input: &Input<'_>) -> Parsed {
    let from = input.cursor()?.map_or(Ok(ConversationId::FIRST), |cursor| cursor.parse());
    let from = from.map_err(|_| invalid("cursor", "must be the `next` of an earlier page"))?;
    Ok(Action::Call(Request::Conversation(
        from,
        ConversationOp::List { tag: input.query_text("tag")?, limit: input.limit()? },
    )))
}

#[derive(Deserialize, ToSchema)]
struct ChangeMembers {
    #[schema(value_type = schema::MemberChange)]
    op: MemberChange,
    /// Exactly one user for `role` and `leave`.
    #[schema(value_type = Vec<schema::UserId>, max_items = 256)]
    users: Vec<UserId>,
    /// Required for `role`.
    #[schema(value_type = Option<schema::MemberRole>)]
    role: Option<MemberRole>,
}

/// Add or remove members, or change a role
#[utoipa::path(post, path = "/v1/conversations/{conv}/members", params(Idempotent), request_body = ChangeMembers,
    responses((status = 200, body = schema::Empty)))]
pub(super) fn change_members(input: &Input<'_>) -> Parsed {
    let ChangeMembers { op, users, role } = input.json()?;
    let users = input::items("users", users, 0..=GROUP_USERS_MAX)?;
    on_conversation(input, ConversationOp::ChangeMembers { mid: input.mid()?, change: op, users, role })
}

#[derive(Deserialize, ToSchema)]
struct Restrictions {
    frozen: Option<bool>,
    #[schema(value_type = Option<Vec<schema::UserId>>, max_items = 256)]
    silenced: Option<Vec<UserId>>,
}

/// Freeze a conversation or silence users in it
///
/// Replaces all restrictions, so an absent field lifts its restriction.
#[utoipa::path(put, path = "/v1/conversations/{conv}/restrictions", request_body = Restrictions,
    responses((status = 200, body = schema::Empty)))]
pub(super) fn set_restrictions(input: &Input<'_>) -> Parsed {
    let Restrictions { frozen, silenced } = input.json()?;
    let silenced = input::items("silenced", silenced.unwrap_or_default(), 0..=SILENCED_MAX)?;
    on_conversation(input, ConversationOp::Restrict { frozen: frozen.unwrap_or(false), silenced })
}

fn distinct_tags(tags: Option<Vec<Tag>>) -> Result<Option<Vec<Tag>>, Failure> {
    let Some(tags) = tags.map(|tags| input::items("tags", tags, 0..=TAGS_MAX)).transpose()? else { return Ok(None) };
    let firsts = tags.iter().enumerate().filter(|(index, tag)| !tags[..*index].contains(tag));
    Ok(Some(firsts.map(|(_, tag)| tag.clone()).collect()))
}

fn group_name(name: String) -> Result<String, Failure> {
    if !(1..=GROUP_NAME_CHARS_MAX).contains(&name.chars().count()) || name.chars().any(char::is_control) {
        return Err(invalid("name", "must have 1 to 128 characters, none of them a control character"));
    }
    Ok(name)
}

/// A key has the format of a user ID.
fn keyed_group(key: &str) -> Result<ConversationId, Failure> {
    match key.parse::<UserId>() {
        Ok(_) => Ok(ConversationId::group_with_key(key)),
        Err(_) => Err(invalid("key", "must have 1 to 128 bytes and no control character")),
    }
}

fn even_if_null<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Raw>, D::Error> {
    Raw::deserialize(deserializer).map(Some)
}

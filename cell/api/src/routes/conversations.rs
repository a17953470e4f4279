//! Routes for direct conversations, groups, members and restrictions.

use crate::input::Object;
use cell_core::record::{self, DataChange};
use cell_protocol::Failure;
use cell_protocol::limits::{GROUP_NAME_CHARS_MAX, GROUP_USERS_MAX};
use cell_types::RulesChange;
use cell_types::listing::TAGS_MAX;
use cell_types::rules::SLOW_MS_MAX;
use cell_types::{Attributes, Body, ConversationId, Cseq, GroupHistory, MemberChange, MemberRole, Tag, UserId};
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use utoipa::ToSchema;

use super::parameters::{Cursor, Idempotent, Limit, Receipted, Tagged};
use super::{Action, Parsed, change, on_conversation};
use crate::input::{self, Input, invalid};
use crate::model::{self, Raw, schema};
use crate::op::{ConversationOp, Request};

/// The list is part of the conversation's state, and every send is checked against it.
const SILENCED_MAX: usize = 256;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct OpenDirect {
    #[schema(value_type = Vec<schema::UserId>, min_items = 2, max_items = 2)]
    users: Vec<UserId>,
    /// Each key gives the two users a separate conversation.
    #[schema(value_type = Option<schema::GroupKey>)]
    key: Option<String>,
    #[schema(value_type = schema::Data, required = false)]
    data: Option<Raw>,
    #[schema(value_type = Option<Vec<schema::Tag>>, max_items = 16)]
    tags: Option<Vec<Tag>>,
    #[schema(value_type = Option<schema::Rules>)]
    rules: Option<Object<RulesChange>>,
}

/// Open a direct conversation
///
/// A repeat changes nothing. The conversation is in no list until its first message.
#[utoipa::path(post, path = "/v1/directs", request_body = OpenDirect, responses((status = 200, body = model::Created)))]
pub(super) fn open_direct(input: &Input<'_>) -> Parsed {
    let OpenDirect { users, key, data, tags, rules } = input.json()?;
    let mut open = record::OpenDirect::new(input::pair(users)?);
    (open.data, open.attributes) = (input::data(data)?.filter(is_set), attributes(tags, rules)?);
    open.key = key.map(check_key).transpose()?;
    change(None, open)
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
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
    #[schema(value_type = Option<schema::Rules>)]
    rules: Option<Object<RulesChange>>,
}

/// Create a group
///
/// Repeating the request with the same `key` and arguments returns the same `conv`.
#[utoipa::path(post, path = "/v1/groups", params(Idempotent), request_body = CreateGroup,
    responses((status = 200, body = model::Created)))]
pub(super) fn create_group(input: &Input<'_>) -> Parsed {
    let CreateGroup { name, users, owner, key, data, history, tags, rules } = input.json()?;
    let mut attributes = attributes(tags.filter(|tags| !tags.is_empty()), rules)?;
    let history = attributes.rules.history.take().or(history).unwrap_or_default();
    let (mid, name, users) = (input.mid()?, group_name(name)?, input::items("users", users, 0..=GROUP_USERS_MAX)?);
    let (data, key) = (input::data(data)?.filter(is_set), key.map(check_key).transpose()?);
    change(owner, record::MakeGroup { key, data, attributes, ..record::MakeGroup::new(mid, name, history, users) })
}

/// Find a group by its key
#[utoipa::path(get, path = "/v1/groups/{key}", responses((status = 200, body = model::Conversation)))]
pub(super) fn find_group(input: &Input<'_>) -> Parsed {
    let id = ConversationId::group_with_key(&check_key(input.path("key")?)?);
    Ok(Action::Call(Request::Conversation(id, ConversationOp::Describe)))
}

/// Get a conversation
#[utoipa::path(get, path = "/v1/conversations/{conv}", responses((status = 200, body = model::Conversation)))]
pub(super) fn get_conversation(input: &Input<'_>) -> Parsed {
    on_conversation(input, ConversationOp::Describe)
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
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
    #[schema(value_type = Option<schema::Rules>)]
    rules: Option<Object<RulesChange>>,
}

/// Change a conversation's data, tags or rules, or a group's name
///
/// Absent fields are kept.
#[utoipa::path(patch, path = "/v1/conversations/{conv}", params(Idempotent), request_body = UpdateGroup,
    responses((status = 200, body = schema::Empty)))]
pub(super) fn update_group(input: &Input<'_>) -> Parsed {
    let UpdateGroup { name, data, tags, rules } = input.json()?;
    let is_unknown = name.is_none() && data.is_none() && tags.is_none() && rules.is_none();
    if is_unknown
        && input
            .json::<BTreeMap<String, IgnoredAny>>()?
            .keys()
            .any(|field| !["name", "tags", "rules"].contains(&field.as_str()))
    {
        return Err(invalid("name", "or one of `data`, `tags` and `rules` is required"));
    }
    let (attributes, id) = (attributes(tags, rules)?, input.conversation()?);
    let mut update = record::Update { attributes, ..record::Update::new(id, input.mid()?) };
    update.name = name.map(group_name).transpose()?;
    update.data = input::data(data)?
        .map_or(DataChange::Keep, |data| if is_set(&data) { DataChange::Set(data) } else { DataChange::Remove });
    change(None, update)
}

/// Delete a group
///
/// Removes all members and messages. The group's `key` stays taken.
#[utoipa::path(delete, path = "/v1/conversations/{conv}", responses((status = 200, body = schema::Empty)))]
pub(super) fn delete_group(input: &Input<'_>) -> Parsed {
    // A repeat of this change succeeds, but a second request does not.
    change(None, record::DeleteGroup::new(input.conversation()?, input.random_mid()))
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
    let (mid, id) = (input.mid()?, input.conversation()?);
    match (op, role) {
        (MemberChange::Role | MemberChange::Leave, _) if users.len() != 1 => {
            Err(invalid("users", "must name exactly one user if `op` is `role` or `leave`"))
        }
        (MemberChange::Role, None) => Err(invalid("role", "is required if `op` is `role`")),
        // It would be wrong to give the users a different role from the one in the request.
        (MemberChange::Add, Some(MemberRole::Admin | MemberRole::Owner)) => {
            Err(invalid("role", "cannot be given by `add`; add the users, then send `op` `role` for each"))
        }
        _ => {
            let role = role.filter(|_| op == MemberChange::Role);
            change(None, record::ChangeMembers { role, ..record::ChangeMembers::new(id, Some(mid), op, users) })
        }
    }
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
    change(None, record::Restrict::new(input.conversation()?, frozen.unwrap_or(false), silenced))
}

fn attributes(tags: Option<Vec<Tag>>, rules: Option<Object<RulesChange>>) -> Result<Attributes, Failure> {
    let rules = rules.map_or_else(RulesChange::default, |Object(rules)| rules);
    input::within("rules.slow_ms", rules.slow_ms.unwrap_or(0), 0..=SLOW_MS_MAX)?;
    if let Some(days @ 1..) = rules.keep_days {
        input::within("rules.keep_days", days, cell_types::rules::KEEP_DAYS)?;
    }
    Ok(Attributes { tags: distinct_tags(tags)?, rules })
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

fn is_set(data: &Body) -> bool {
    data.as_bytes() != b"null"
}

/// A key has the format of a user ID.
fn check_key(key: String) -> Result<String, Failure> {
    key.parse::<UserId>().map(|_| key).map_err(|_| invalid("key", "must have 1 to 128 bytes and no control character"))
}

pub(super) fn even_if_null<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Raw>, D::Error> {
    Raw::deserialize(deserializer).map(Some)
}

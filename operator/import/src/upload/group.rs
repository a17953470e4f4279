//! Creates a group, and makes every sender a member while its messages are imported.
//!
//! The group's `data` has `"importing": true` from before the first change of its members until after the last one. A later run
//! therefore finishes what an interrupted one has left, and does not touch the members of a group that is complete.

use std::collections::BTreeSet;

use cell_types::UserId;
use http::Method;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value, json};

use super::chat::Conversation;
use crate::api::{Api, Failure, segment};
use crate::export::{Group, Message};

/// The most users in one request.
const USERS_MAX: usize = 256;

const MARKER: &str = "importing";

#[derive(Deserialize)]
struct Members {
    members: Vec<Member>,
    next: Option<String>,
}

#[derive(Deserialize)]
struct Member {
    user: UserId,
}

pub(super) async fn find_or_create(api: &Api, name: &str, group: &Group) -> Result<Conversation, Failure> {
    if let Some(existing) = api.get(&format!("/v1/groups/{}", segment(&group.key))).await? {
        return Ok(existing);
    }
    // The owner may count as one more.
    let users: Vec<_> = group.members.iter().take(USERS_MAX - 1).collect();
    let mut request = json!({"name": name, "key": group.key, "users": users, "data": {MARKER: true}});
    if let Some(owner) = &group.owner {
        request["owner"] = json!(owner);
    }
    let created: Conversation = api.call(Method::POST, "/v1/groups", request.to_string()).await?;
    Ok(Conversation { data: request["data"].take(), ..created })
}

pub(super) fn is_unfinished(conversation: &Conversation) -> bool {
    conversation.data[MARKER] == true
}

/// Adds the missing members: those of a new or unfinished group, and every user whom the pending messages name.
pub(super) async fn begin(
    api: &Api,
    conversation: &Conversation,
    group: &Group,
    pending: &[Message],
) -> Result<(), Failure> {
    if !is_unfinished(conversation) {
        set_marker(api, conversation, Some(true.into())).await?;
    }
    let present = members(api, conversation).await?;
    let wanted = participants(pending).chain(&group.members);
    change(api, conversation, "add", wanted.filter(|user| !present.contains(*user)).collect()).await
}

/// Removes the users who were added only because of their messages or reactions.
pub(super) async fn finish(
    api: &Api,
    conversation: &Conversation,
    group: &Group,
    all: &[Message],
) -> Result<(), Failure> {
    let present = members(api, conversation).await?;
    let former = participants(all).filter(|user| present.contains(*user) && !group.members.contains(*user));
    change(api, conversation, "remove", former.collect()).await?;
    set_marker(api, conversation, None).await
}

fn participants(messages: &[Message]) -> impl Iterator<Item = &UserId> {
    messages.iter().flat_map(|message| message.reactions.iter().map(|(user, _)| user).chain([&message.from]))
}

async fn members(api: &Api, conversation: &Conversation) -> Result<BTreeSet<UserId>, Failure> {
    let (mut members, mut query) = (BTreeSet::new(), String::new());
    loop {
        let path = format!("{}/members?limit=100{query}", conversation.path());
        let page: Members = api.call(Method::GET, &path, "").await?;
        members.extend(page.members.into_iter().map(|member| member.user));
        let Some(next) = page.next else { return Ok(members) };
        query = format!("&cursor={}", segment(&next));
    }
}

async fn change(api: &Api, conversation: &Conversation, op: &str, users: BTreeSet<&UserId>) -> Result<(), Failure> {
    let path = format!("{}/members", conversation.path());
    for users in Vec::from_iter(users).chunks(USERS_MAX) {
        api.call::<IgnoredAny>(Method::POST, &path, json!({"op": op, "users": users}).to_string()).await?;
    }
    Ok(())
}

/// Keeps the application's own data. If that is not an object, the group has no marker.
async fn set_marker(api: &Api, conversation: &Conversation, marker: Option<Value>) -> Result<(), Failure> {
    let mut data = match &conversation.data {
        Value::Object(data) => data.clone(),
        Value::Null => Map::new(),
        _ => return Ok(()),
    };
    data.remove(MARKER);
    data.extend(marker.map(|marker| (MARKER.to_owned(), marker)));
    api.call::<IgnoredAny>(Method::PATCH, &conversation.path(), json!({"data": data}).to_string()).await.map(drop)
}

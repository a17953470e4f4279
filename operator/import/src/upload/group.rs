//! Creates a group, gives it the export's members and settings, and makes every sender a member while its messages are imported.
//!
//! The group's `data` has `"importing": true` from before a former member is added until after the last one is removed. A later run
//! therefore finishes what an interrupted one has left.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use cell_types::UserId;
use http::Method;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value, json};

use super::chat::Conversation;
use super::resume::Position;
use crate::Error;
use crate::api::{Api, Failure, segment};
use crate::export::{Group, Message, participants};

/// The most users in one request, and in a group that is not large.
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
    role: String,
}

/// A group while it is imported.
pub(super) struct Roster<'a> {
    api: &'a Api,
    conversation: &'a Conversation,
    group: &'a Group,
    /// The present members, with their roles.
    present: BTreeMap<UserId, String>,
    /// The users who must not stay, by the number of messages after which they are removed.
    leaving: BTreeMap<usize, BTreeSet<UserId>>,
    data: Value,
}

pub(super) async fn find_or_create(
    api: &Api,
    name: &str,
    group: &Group,
    erased: &BTreeSet<UserId>,
) -> Result<Conversation, Failure> {
    if let Some(existing) = api.get(&format!("/v1/groups/{}", segment(&group.key))).await? {
        return Ok(existing);
    }
    // The owner may count as one more.
    let users: Vec<_> = group.members.difference(erased).take(USERS_MAX - 1).collect();
    let mut request =
        json!({"name": name, "key": group.key, "users": users, "history": group.history, "data": group.data});
    if let Some(owner) = group.owner.as_ref().filter(|owner| !erased.contains(*owner)) {
        request["owner"] = json!(owner);
    }
    if group.is_broadcast {
        request["rules"] = json!({"send": "admin"});
    }
    let created: Conversation = api.call(Method::POST, "/v1/groups", request.to_string()).await?;
    Ok(Conversation { data: request["data"].take(), ..created })
}

impl<'a> Roster<'a> {
    /// Removes those who have lost their access before any further message arrives. Once users chat, the members are theirs to manage.
    pub(super) async fn begin(
        api: &'a Api,
        conversation: &'a Conversation,
        (group, erased): (&'a Group, &BTreeSet<UserId>),
        messages: &[Message],
        position: &Position,
    ) -> Result<Self, Failure> {
        let (present, data) = (members(api, conversation).await?, conversation.data.clone());
        let mut roster = Self { api, conversation, group, present, leaving: BTreeMap::new(), data };
        if position.is_live && roster.data[MARKER] != true {
            return Ok(roster);
        }
        let is_current = !position.is_live && !position.is_ahead;
        // An erased user's ID may have a new owner, whom the application has added.
        let stays = |user: &UserId| {
            group.members.contains(user)
                && (!erased.contains(user) || (roster.present.contains_key(user) && roster.data[MARKER] != true))
        };
        let pending = if position.is_live { &[] } else { &messages[position.next()..] };
        let mut last_part: HashMap<_, _> =
            roster.present.keys().filter(|_| group.is_closed && !position.is_live).map(|user| (user, 0)).collect();
        if is_current || roster.data[MARKER] == true {
            for (count, message) in (1..).zip(messages) {
                last_part.extend(participants(std::slice::from_ref(message)).map(|user| (user, count)));
            }
        }
        let staying = group.members.iter().filter(|user| is_current && stays(user));
        let joining: BTreeSet<_> =
            participants(pending).chain(staying).filter(|user| !roster.present.contains_key(*user)).cloned().collect();
        // A former member of a large group can read the history up to the removal.
        let is_large = roster.present.len() + joining.len() > USERS_MAX;
        let mut leaving: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for (user, count) in last_part.into_iter().filter(|(user, _)| !stays(user)) {
            leaving
                .entry(if is_large || count <= position.next() { count } else { messages.len() })
                .or_default()
                .insert(user.clone());
        }
        let has_guests = joining.iter().any(|user| !stays(user));
        roster.leaving = leaving;
        roster.remove_until(position.next()).await?;
        roster.set_data(has_guests || roster.data[MARKER] == true, is_current).await?;
        roster.change("add", &Vec::from_iter(&joining)).await?;
        roster.present.extend(joining.into_iter().map(|user| (user, String::new())));
        Ok(roster)
    }

    /// The number of messages after which the next user is removed.
    pub(super) fn next_removal(&self) -> Option<usize> {
        self.leaving.keys().next().copied()
    }

    /// Removes the users who have no part in the messages from this index on.
    pub(super) async fn remove_until(&mut self, next: usize) -> Result<(), Failure> {
        let users = self.leaving.extract_if(..=next, |_, _| true).flat_map(|(_, users)| users);
        let users: Vec<_> = users.filter_map(|user| self.present.remove_entry(&user)).collect();
        // Nobody can remove an owner.
        for (op, is_owner) in [("remove", false), ("leave", true)] {
            let users = users.iter().filter(|(_, role)| (role == "owner") == is_owner);
            self.change(op, &Vec::from_iter(users.map(|(user, _)| user))).await?;
        }
        Ok(())
    }

    /// Returns a warning, if there is one.
    pub(super) async fn finish(mut self, position: &Position) -> Result<Option<String>, Failure> {
        self.remove_until(usize::MAX).await?;
        self.set_data(false, false).await?;
        if !self.group.is_archived || self.conversation.frozen || position.is_live || position.is_ahead {
            return Ok(None);
        }
        let (path, frozen) = (
            self.conversation.path() + "/restrictions",
            json!({"frozen": true, "silenced": self.conversation.silenced}),
        );
        match self.api.call::<IgnoredAny>(Method::PUT, &path, frozen.to_string()).await {
            Err(Failure::Fatal(Error::Key(_))) => {
                Ok(Some("it is archived, but freezing it needs a key with the scope moderate".into()))
            }
            outcome => outcome.map(|_| None),
        }
    }

    async fn change(&self, op: &str, users: &[&UserId]) -> Result<(), Failure> {
        let path = format!("{}/members", self.conversation.path());
        for users in users.chunks(USERS_MAX) {
            self.api.call::<IgnoredAny>(Method::POST, &path, json!({"op": op, "users": users}).to_string()).await?;
        }
        Ok(())
    }

    /// Keeps the application's own data. If that is not an object, it stays as it is.
    async fn set_data(&mut self, is_marked: bool, with_topic: bool) -> Result<(), Failure> {
        let earlier = match &self.data {
            Value::Object(data) => data.clone(),
            Value::Null => Map::new(),
            _ => return Ok(()),
        };
        let mut data = earlier.clone();
        data.remove(MARKER);
        data.extend(is_marked.then(|| (MARKER.to_owned(), true.into())));
        data.extend(
            self.group.data.iter().filter(|_| with_topic).map(|(field, text)| ((*field).to_owned(), json!(text))),
        );
        if data != earlier {
            self.data = data.into();
            self.api
                .call::<IgnoredAny>(Method::PATCH, &self.conversation.path(), json!({"data": self.data}).to_string())
                .await?;
        }
        Ok(())
    }
}

async fn members(api: &Api, conversation: &Conversation) -> Result<BTreeMap<UserId, String>, Failure> {
    let (mut members, mut query) = (BTreeMap::new(), String::new());
    loop {
        let path = format!("{}/members?limit=100{query}", conversation.path());
        let page: Members = api.call(Method::GET, &path, "").await?;
        members.extend(page.members.into_iter().map(|member| (member.user, member.role)));
        let Some(next) = page.next else { return Ok(members) };
        query = format!("&cursor={}", segment(&next));
    }
}

//! Infers the members of a Telegram chat. An export lists no members, and often names users without their IDs.

use std::collections::{BTreeMap, BTreeSet};

use super::Chat;
use super::message::Record;
use crate::json::Scalar;

/// The sender of messages that have neither an id nor a name.
const DELETED_ACCOUNT: &str = "deleted-account";

/// Users are known here by Telegram's ids, such as `user123` or `channel456`.
pub(super) struct People {
    by_name: BTreeMap<String, BTreeSet<String>>,
    /// The sender of messages that name none.
    anonymous: String,
    senders: BTreeSet<String>,
    /// The users who have appeared in the records so far, and have not left since.
    pub(super) members: BTreeSet<String>,
    pub(super) creator: Option<String>,
}

/// Older exports write a user's id as a bare number.
pub(super) fn peer_id(id: &Scalar) -> String {
    let id = id.text();
    if id.starts_with(|first: char| first.is_ascii_digit()) { format!("user{id}") } else { id }
}

impl People {
    pub(super) fn of<'a>(chat: &Chat<'_>, records: impl Iterator<Item = &'a Record>) -> Self {
        let mut by_name: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        let authors = records.map(Record::author).map(|(name, id)| (name.cloned(), id.map(peer_id)));
        for (name, id) in authors.chain([(chat.name.clone(), chat.peer())]) {
            if let (Some(name), Some(id)) = (name, id) {
                by_name.entry(name).or_default().insert(id);
            }
        }
        let anonymous = if chat.is_channel() { Some(format!("channel{}", chat.id())) } else { chat.peer() };
        let anonymous = anonymous.unwrap_or_else(|| DELETED_ACCOUNT.to_owned());
        Self { by_name, anonymous, senders: BTreeSet::new(), members: BTreeSet::new(), creator: None }
    }

    /// Without an id, the name stands for the only user in the chat who has it, or else becomes the id.
    pub(super) fn identify(&self, name: Option<&String>, id: Option<&Scalar>) -> String {
        let by_name = || name.map(|name| self.only_one_named(name).unwrap_or(name).clone());
        id.map(peer_id).or_else(by_name).unwrap_or_else(|| self.anonymous.clone())
    }

    fn only_one_named(&self, name: &str) -> Option<&String> {
        self.by_name.get(name).filter(|ids| ids.len() == 1)?.first()
    }

    pub(super) fn note_sender(&mut self, id: &str) {
        self.senders.insert(id.to_owned());
        self.members.insert(id.to_owned());
    }

    pub(super) fn note_invited(&mut self, name: &str) {
        self.members.extend(self.only_one_named(name).cloned());
    }

    /// If several users have this name, all of them count as removed until they appear again, so that none regains
    /// access by mistake.
    pub(super) fn note_removed(&mut self, name: &str) {
        self.members.remove(name);
        for id in self.by_name.get(name).into_iter().flatten() {
            self.members.remove(id);
        }
    }

    /// The user who has made the export, if this chat shows it.
    pub(super) fn account(&self, chat: &Chat<'_>) -> Option<String> {
        let peer = chat.peer()?;
        if chat.kind.as_deref() == Some("saved_messages") {
            return Some(peer);
        }
        self.senders
            .iter()
            .find(|sender| **sender != peer)
            .filter(|_| self.senders.len() == 1 + usize::from(self.senders.contains(&peer)))
            .cloned()
    }

    /// The two users of a personal chat.
    pub(super) fn pair(&self, chat: &Chat<'_>, account: Option<&str>) -> Result<[String; 2], String> {
        let senders: Vec<&str> = self.senders.iter().map(String::as_str).collect();
        let peer = chat.peer();
        let is_saved = chat.kind.as_deref() == Some("saved_messages");
        let pair = match (senders.as_slice(), peer.as_deref(), account) {
            (_, Some(own), _) | (_, None, Some(own)) | (&[own], None, None) if is_saved => [own, own],
            (&[one, other], ..) | (_, Some(one), Some(other)) => [one, other],
            (&[one], Some(other), None) | (&[one], None, Some(other)) if one != other => [one, other],
            _ => {
                return Err(
                    "cannot identify both users of this personal chat; pass your own id with --account".to_owned()
                );
            }
        };
        Ok(pair.map(str::to_owned))
    }
}

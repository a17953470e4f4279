//! An export in the cluster's terms, whichever system wrote it. Everything in it is within the server API's limits.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use cell_types::file::FILES_PER_MESSAGE_MAX;
use cell_types::{Reaction, Timestamp, UserId};
use serde::Serialize;

use crate::archive::Archive;
use crate::attachment::{Attachment, FileRef, placeholder};
use crate::report::{Location, Notes, Reason};
use crate::user_ids::UserIds;
use crate::{Error, Format, Options, slack, telegram};

/// Limits of the server API.
const BODY_LEN_MAX: usize = 65_536;
const REACTIONS_MAX: usize = 256;
const OWN_REACTIONS_MAX: usize = 32;
const NAME_CHARS_MAX: usize = 128;
const AVATAR_LEN_MAX: usize = 1_024;

#[derive(Debug, Default)]
pub struct Export {
    pub(crate) profiles: BTreeMap<UserId, Profile>,
    pub(crate) chats: Vec<Chat>,
    pub(crate) notes: Notes,
    /// Attached files are read only when they are uploaded.
    pub(crate) archive: RefCell<Archive>,
    pub(crate) skip_unreadable: bool,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Profile {
    pub(crate) name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) avatar: Option<String>,
}

#[derive(Debug)]
pub(crate) struct Chat {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// Ordered by time.
    pub(crate) messages: Vec<Message>,
    /// The chat has unreadable records. Messages cannot be inserted later, so it is not imported until they are fixed
    /// or waived.
    pub(crate) is_incomplete: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Direct([UserId; 2]),
    Group(Group),
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Group {
    pub(crate) key: String,
    pub(crate) owner: Option<UserId>,
    /// The members at the time of the export. Messages can also be from former members.
    pub(crate) members: BTreeSet<UserId>,
}

#[derive(Debug)]
pub(crate) struct Message {
    pub(crate) location: Location,
    pub(crate) from: UserId,
    pub(crate) ts: Timestamp,
    pub(crate) text: String,
    /// If false, `text` only lists the files that are not imported.
    pub(crate) has_own_text: bool,
    pub(crate) files: Vec<Attachment>,
    /// The index of an earlier message of the chat.
    pub(crate) re: Option<usize>,
    pub(crate) reactions: Vec<(UserId, Reaction)>,
}

/// A message as a parser has read it.
pub(crate) struct Draft {
    pub(crate) location: Location,
    /// The message's ID in the export, unique within its chat.
    pub(crate) id: Option<String>,
    pub(crate) reply_to: Option<String>,
    pub(crate) from: UserId,
    pub(crate) micros: u64,
    pub(crate) text: String,
    pub(crate) files: Vec<FileRef>,
    pub(crate) reactions: Vec<(UserId, Reaction)>,
}

impl Export {
    /// Reads the whole export into memory, except for attached files.
    ///
    /// # Errors
    /// If it is not an export of this format, or is too large. Unreadable records are not errors: the report lists them.
    pub fn read(options: &Options) -> Result<Self, Error> {
        let ids = UserIds::new(options)?;
        let mut archive = Archive::open(&options.path)?;
        let mut export = match options.format {
            Format::Slack => slack::read(&mut archive, &ids, options)?,
            Format::Telegram => telegram::read(&mut archive, &ids, options)?,
        };
        for chat in &mut export.chats {
            chat.is_incomplete &= !options.skip_unreadable;
        }
        archive.check_attached_len()?;
        Ok(Self { archive: archive.into(), skip_unreadable: options.skip_unreadable, ..export })
    }

    /// The first name for a user is kept.
    pub(crate) fn add_profile(&mut self, user: &UserId, name: &str, avatar: Option<&str>) {
        if !self.profiles.contains_key(user)
            && let Some(name) = short_name(name)
        {
            let avatar = avatar.filter(|url| {
                url.len() <= AVATAR_LEN_MAX && url.starts_with("https://") && url.parse::<http::Uri>().is_ok()
            });
            self.profiles.insert(user.clone(), Profile { name, avatar: avatar.map(str::to_owned) });
        }
    }

    /// Orders the messages, resolves their replies, and notes what the cluster would refuse.
    pub(crate) fn add_chat(&mut self, name: &str, kind: Kind, mut drafts: Vec<Draft>, is_incomplete: bool) {
        drafts.sort_by_key(|draft| draft.micros);
        let (mut messages, mut index_of) = (Vec::with_capacity(drafts.len()), HashMap::new());
        for draft in drafts {
            let Draft { location, id, reply_to, from, micros, mut text, files, reactions } = draft;
            let (has_own_text, has_files) = (!text.trim().is_empty(), !files.is_empty());
            let (files, left_out) = split_files(files, &text);
            if !has_own_text {
                text = left_out.iter().map(|(name, _)| placeholder(name)).collect::<Vec<_>>().join("\n");
            }
            let refusal = if has_own_text || has_files { refusal(&kind, &from, &text) } else { Some(Reason::NoText) };
            let is_duplicate = id.as_ref().is_some_and(|id| index_of.contains_key(id));
            if let Some(reason) = is_duplicate.then_some(Reason::Duplicate).or(refusal) {
                self.notes.skip(reason, &location);
                continue;
            }
            left_out.iter().for_each(|(_, reason)| self.notes.skip(*reason, &location));
            let re = reply_to.and_then(|id| index_of.get(&id).copied());
            index_of.extend(id.map(|id| (id, messages.len())));
            let reactions = self.allowed_reactions(&kind, reactions, &location);
            let ts = Timestamp::from_millis(micros / 1_000);
            messages.push(Message { location, from, ts, text, has_own_text, files, re, reactions });
        }
        let name = short_name(name).unwrap_or_else(|| "Unnamed".to_owned());
        self.chats.push(Chat { name, kind, messages, is_incomplete });
    }

    fn allowed_reactions(
        &mut self,
        kind: &Kind,
        mut reactions: Vec<(UserId, Reaction)>,
        location: &Location,
    ) -> Vec<(UserId, Reaction)> {
        let (mut seen, mut counts, mut total) = (HashSet::new(), HashMap::new(), 0);
        reactions.retain(|reaction| seen.insert(reaction.clone()));
        let len = reactions.len();
        reactions.retain(|(user, _)| {
            let own = counts.entry(user.clone()).or_insert(0);
            let is_allowed = kind.admits(user) && *own < OWN_REACTIONS_MAX && total < REACTIONS_MAX;
            *own += usize::from(is_allowed);
            total += usize::from(is_allowed);
            is_allowed
        });
        if reactions.len() < len {
            self.notes.skip(Reason::Reactions, location);
        }
        reactions
    }
}

impl Kind {
    /// Whether the user may send or react. A group admits any user, because missing members can be added.
    fn admits(&self, user: &UserId) -> bool {
        match self {
            Self::Direct(users) => users.contains(user),
            Self::Group(_) => true,
        }
    }
}

/// Splits a message's files into those that can be attached, and the names of the others with the reasons.
fn split_files(file_refs: Vec<FileRef>, text: &str) -> (Vec<Attachment>, Vec<(String, Reason)>) {
    let (mut files, mut left_out) = (Vec::new(), Vec::new());
    // Each file takes room in the body, as a reference or as a placeholder.
    let references_len: usize = file_refs.iter().map(|file_ref| Attachment::json_len_max(&file_ref.name)).sum();
    let has_room = file_refs.is_empty() || fits(text, BODY_LEN_MAX.saturating_sub(references_len));
    for FileRef { name, source } in file_refs {
        match source {
            Ok(source) if has_room && files.len() < FILES_PER_MESSAGE_MAX => files.push(Attachment::new(&name, source)),
            Ok(_) => left_out.push((name, Reason::FileSurplus)),
            Err(reason) => left_out.push((name, reason)),
        }
    }
    (files, left_out)
}

/// Whether the text has at most this many bytes as a JSON string. An escape has at most six.
fn fits(text: &str, len_max: usize) -> bool {
    6 * text.len() + 2 <= len_max || serde_json::json!(text).to_string().len() <= len_max
}

fn refusal(kind: &Kind, from: &UserId, text: &str) -> Option<Reason> {
    if !fits(text, BODY_LEN_MAX) { Some(Reason::TooLong) } else { (!kind.admits(from)).then_some(Reason::ThirdParty) }
}

/// A valid name for a group or a profile, unless nothing is left of it.
fn short_name(name: &str) -> Option<String> {
    let name = name.replace(char::is_control, " ");
    Some(name.trim().chars().take(NAME_CHARS_MAX).collect::<String>()).filter(|name| !name.is_empty())
}

//! An export in the cluster's terms, whichever system wrote it. Everything in it is within the server API's limits.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use cell_types::file::FILES_PER_MESSAGE_MAX;
use cell_types::{GroupHistory, Reaction, Timestamp, UserId};
use serde::Serialize;

use crate::archive::Archive;
use crate::attachment::{Attachment, FileRef, with_placeholders};
use crate::report::{Location, Notes, Reason};
use crate::user_ids::UserIds;
use crate::{Error, Format, History, Options, slack, telegram};

/// Limits of the server API.
const BODY_LEN_MAX: usize = 65_536;
const REACTIONS_MAX: usize = 256;
const OWN_REACTIONS_MAX: usize = 32;
const MENTIONS_MAX: usize = 64;
const MEMBERS_MAX: usize = 10_000;
const KEY_LEN_MAX: usize = 128;
const NAME_CHARS_MAX: usize = 128;
const AVATAR_LEN_MAX: usize = 1_024;

const INCOMPLETE: &str = "left out because it has unreadable records; fix them, or pass --skip-unreadable";

#[derive(Debug)]
pub struct Export {
    pub(crate) profiles: BTreeMap<UserId, Profile>,
    pub(crate) chats: Vec<Chat>,
    pub(crate) notes: Notes,
    /// Attached files are read only when they are uploaded.
    pub(crate) archive: RefCell<Archive>,
    pub(crate) skip_unreadable: bool,
    pub(crate) now: Timestamp,
    history: Option<History>,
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
    /// Why it is not imported. Messages cannot be inserted later, so unreadable records hold it back.
    pub(crate) error: Option<String>,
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
    /// The export lists all members, and nobody else may read.
    pub(crate) is_closed: bool,
    pub(crate) history: GroupHistory,
    pub(crate) is_archived: bool,
    /// Only admins may write.
    pub(crate) is_broadcast: bool,
    pub(crate) data: BTreeMap<&'static str, String>,
}

#[derive(Debug)]
pub(crate) struct Message {
    pub(crate) location: Location,
    pub(crate) id: Option<String>,
    pub(crate) parent: Option<Parent>,
    pub(crate) from: UserId,
    /// The time in the source.
    pub(crate) sent: Timestamp,
    /// Later than `sent` if the source's clock went back.
    pub(crate) ts: Timestamp,
    /// It ends with the names of the files that are not imported.
    pub(crate) text: String,
    pub(crate) mentions: Vec<UserId>,
    pub(crate) files: Vec<Attachment>,
    pub(crate) reactions: Vec<(UserId, Reaction)>,
    pub(crate) is_pinned: bool,
}

/// The message that another one replies to.
#[derive(Debug)]
pub(crate) struct Parent {
    pub(crate) id: String,
    /// If the source tells it, this finds a parent from an earlier export.
    pub(crate) sent: Option<Timestamp>,
}

/// A message as a parser has read it.
pub(crate) struct Draft {
    pub(crate) location: Location,
    /// The message's ID in the export, unique within its chat.
    pub(crate) id: Option<String>,
    pub(crate) parent: Option<Parent>,
    pub(crate) from: UserId,
    pub(crate) micros: u64,
    pub(crate) text: String,
    pub(crate) mentions: Vec<UserId>,
    pub(crate) files: Vec<FileRef>,
    pub(crate) reactions: Vec<(UserId, Reaction)>,
    pub(crate) is_pinned: bool,
    /// What it means if it has neither text nor files.
    pub(crate) if_empty: Reason,
}

impl Export {
    /// Reads the whole export into memory, except for attached files.
    ///
    /// # Errors
    /// If it is not an export of this format, or is too large. Unreadable records are not errors: the report lists them.
    pub fn read(options: &Options, now: Timestamp) -> Result<Self, Error> {
        let ids = UserIds::new(options)?;
        let mut archive = Archive::open(&options.path)?;
        let Options { skip_unreadable, history, .. } = *options;
        let (profiles, chats, notes) = Default::default();
        let empty = Self { profiles, chats, notes, archive: RefCell::default(), skip_unreadable, now, history };
        let mut export = match options.format {
            Format::Slack => slack::read(&mut archive, &ids, options, empty)?,
            Format::Telegram => telegram::read(&mut archive, &ids, options, empty)?,
        };
        archive.check_records()?;
        archive.check_attached_len()?;
        export.notes.warnings.extend(ids.check_map()?);
        Ok(Self { archive: archive.into(), ..export })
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

    /// Keeps the order of the messages, and notes what the cluster would refuse.
    pub(crate) fn add_chat(&mut self, name: &str, mut kind: Kind, drafts: Vec<Draft>, is_incomplete: bool) {
        let (mut messages, mut ids) = (Vec::<Message>::with_capacity(drafts.len()), HashSet::new());
        for draft in drafts {
            let Draft { location, id, parent, from, micros, text, mut mentions, files, reactions, is_pinned, if_empty } =
                draft;
            let (mut seen, sent) = (HashSet::new(), Timestamp::from_millis(micros / 1_000));
            mentions.retain(|user| seen.len() < MENTIONS_MAX && seen.insert(user.clone()));
            let ts = messages.last().map_or(sent, |last| last.ts.max(sent));
            let is_object = !mentions.is_empty() || ts != sent;
            let len_max = BODY_LEN_MAX - if is_object { 64 + serde_json::json!(mentions).to_string().len() } else { 0 };
            let is_empty = text.trim().is_empty() && files.is_empty();
            let (files, left_out) = split_files(files, &text, len_max);
            let text = with_placeholders(text, left_out.iter().map(|(name, _)| name.as_str()));
            let refusals = [
                (id.as_ref().is_some_and(|id| ids.contains(id)), Reason::Duplicate),
                (is_empty, if_empty),
                (sent > self.now, Reason::Future),
                (!fits(&text, len_max), Reason::TooLong),
                (!kind.admits(&from), Reason::ThirdParty),
            ];
            if let Some((_, reason)) = refusals.into_iter().find(|(applies, _)| *applies) {
                self.notes.skip(reason, &location);
                continue;
            }
            left_out.iter().for_each(|(_, reason)| self.notes.skip(*reason, &location));
            ids.extend(id.clone());
            let reactions = self.allowed_reactions(&kind, reactions, &location);
            messages.push(Message {
                location,
                id,
                parent,
                from,
                sent,
                ts,
                text,
                mentions,
                files,
                reactions,
                is_pinned,
            });
        }
        let mut error = (is_incomplete && !self.skip_unreadable).then(|| INCOMPLETE.to_owned());
        if let Kind::Group(group) = &mut kind {
            group.history = match self.history {
                Some(History::Join) => GroupHistory::Join,
                Some(History::All) => GroupHistory::All,
                None => group.history,
            };
            error = error.or_else(|| group.refusal(&messages));
        }
        let name = short_name(name).unwrap_or_else(|| "Unnamed".to_owned());
        self.chats.push(Chat { name, kind, messages, error });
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

impl Group {
    fn refusal(&self, messages: &[Message]) -> Option<String> {
        let users = participants(messages).chain(&self.members).collect::<HashSet<_>>().len();
        if users > MEMBERS_MAX {
            return Some(format!("it has {users} members and former senders, and a group can have {MEMBERS_MAX}"));
        }
        (self.key.len() > KEY_LEN_MAX || self.key.contains(char::is_control))
            .then(|| format!("its key must have at most {KEY_LEN_MAX} bytes and no control characters"))
    }
}

/// The users who have sent them or reacted to them.
pub(crate) fn participants(messages: &[Message]) -> impl Iterator<Item = &UserId> {
    messages.iter().flat_map(|message| message.reactions.iter().map(|(user, _)| user).chain([&message.from]))
}

/// Marks words that are not the sender's own.
pub(crate) fn forwarded(author: Option<&str>, text: &str) -> String {
    format!("Forwarded from {}:\n{text}", author.unwrap_or("an unknown sender")).trim_end().to_owned()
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
fn split_files(file_refs: Vec<FileRef>, text: &str, len_max: usize) -> (Vec<Attachment>, Vec<(String, Reason)>) {
    let (mut files, mut left_out) = (Vec::new(), Vec::new());
    // Each file takes room in the body, as a reference or as a placeholder.
    let references_len: usize = file_refs.iter().map(|file_ref| Attachment::json_len_max(&file_ref.name)).sum();
    let has_room = file_refs.is_empty() || fits(text, len_max.saturating_sub(references_len));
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

/// A valid name for a group or a profile, unless nothing is left of it.
pub(crate) fn short_name(name: &str) -> Option<String> {
    let name = name.replace(char::is_control, " ");
    Some(name.trim().chars().take(NAME_CHARS_MAX).collect::<String>()).filter(|name| !name.is_empty())
}

//! One record of a Slack day file.

use cell_types::{Reaction, Timestamp, UserId};
use serde::Deserialize;
use serde_json::Value;

use super::{Reader, UserProfile, blocks, emoji, markup};
use crate::attachment::FileRef;
use crate::export::{Draft, Kind, Parent, short_name};
use crate::json::{self, Scalar};
use crate::report::{Location, Reason};

#[derive(Deserialize)]
pub(super) struct Record {
    subtype: Option<String>,
    ts: Option<Scalar>,
    thread_ts: Option<Scalar>,
    user: Option<String>,
    user_profile: Option<UserProfile>,
    bot_id: Option<String>,
    bot_profile: Option<Named>,
    /// The name under which a bot has posted.
    username: Option<String>,
    /// A `file_comment` names its sender only here.
    comment: Option<Comment>,
    /// The text after the last edit.
    text: Option<String>,
    attachments: Option<Vec<Value>>,
    blocks: Option<Value>,
    pinned_to: Option<Vec<String>>,
    /// Older exports have `file`, newer ones `files`.
    file: Option<File>,
    files: Option<Vec<File>>,
    reactions: Option<Vec<ReactionRecord>>,
}

/// A message whose text is still markup, and whose sender may turn out to be a bot with several names.
pub(super) struct Post {
    pub(super) draft: Draft,
    /// The bot's id and the name under which it has posted this.
    alias: Option<(String, String)>,
}

#[derive(Deserialize)]
struct Named {
    name: Option<String>,
}

#[derive(Deserialize)]
struct File {
    id: Option<Scalar>,
    name: Option<String>,
    title: Option<String>,
}

#[derive(Deserialize)]
struct Comment {
    user: Option<String>,
}

#[derive(Deserialize)]
struct ReactionRecord {
    name: String,
    users: Option<Vec<String>>,
    /// Can exceed the length of `users`.
    count: Option<usize>,
}

impl Reader<'_> {
    /// `None` for a record that is skipped.
    pub(super) fn post(&mut self, location: &Location, record: Record) -> Result<Option<Post>, String> {
        if let Some(reason) = record.subtype.as_deref().and_then(skipped_subtype) {
            self.export.notes.skip(reason, location);
            return Ok(None);
        }
        let ts = record.ts.as_ref().ok_or("ts is missing")?;
        let micros = ts.micros().ok_or_else(|| format!("ts: expected Unix seconds, found {:?}", ts.text()))?;
        let root = record.thread_ts.as_ref().and_then(Scalar::micros).filter(|root| *root != micros);
        let (all_blocks, attachments) =
            (record.blocks.as_ref().map_or(&[][..], blocks::list), record.attachments.as_deref().unwrap_or_default());
        let shared_files = attachments.iter().flat_map(|shared| blocks::list(&shared["files"])).map(File::deserialize);
        let shared_files =
            shared_files.collect::<Result<Vec<_>, _>>().map_err(|error| format!("attachments: {error}"))?;
        let files: Vec<_> = record.files.iter().flatten().chain(&record.file).chain(&shared_files).collect();
        let reactors = record.reactions.iter().flatten().map(|reaction| reaction.users.as_ref().map_or(0, Vec::len));
        self.archive.count_records(files.len() + reactors.sum::<usize>())?;
        let (from, alias) = self.sender(&record)?;
        let draft = Draft {
            location: location.clone(),
            id: Some(micros.to_string()),
            parent: root.map(|root| Parent { id: root.to_string(), sent: Some(Timestamp::from_millis(root / 1_000)) }),
            from,
            micros,
            text: blocks::shown(
                record.text.as_deref().unwrap_or_default(),
                all_blocks,
                attachments,
                record.bot_id.is_some(),
            ),
            mentions: Vec::new(),
            files: files.into_iter().map(|file| self.file_ref(file)).collect(),
            is_pinned: record.pinned_to.is_some_and(|channels| !channels.is_empty()),
            if_empty: if all_blocks.is_empty() && attachments.is_empty() {
                Reason::NoText
            } else {
                Reason::Unsupported
            },
            reactions: self.reactions(location, record.reactions.unwrap_or_default())?,
        };
        Ok(Some(Post { draft, alias }))
    }

    /// Each name of a bot with several becomes a user. Where that cannot be, the name precedes the text.
    pub(super) fn finish(&mut self, Post { mut draft, alias }: Post, kind: &Kind) -> Draft {
        draft.mentions = markup::mentions(&draft.text).filter_map(|id| self.ids.user(id).ok()).collect();
        draft.text = markup::plain(&draft.text, &self.names);
        if let Some((bot, name)) = alias.filter(|(bot, _)| self.aliases[bot].len() > 1) {
            match self.ids.user(&format!("{bot}:{name}")) {
                Ok(user) if matches!(kind, Kind::Group(_)) && !self.ids.is_mapped(&bot) => {
                    self.export.add_profile(&user, &name, None);
                    draft.from = user;
                }
                _ => draft.text = format!("{name}:\n{}", draft.text),
            }
        }
        draft
    }

    fn file_ref(&mut self, file: &File) -> FileRef {
        let name = json::first([&file.name, &file.title]).unwrap_or("unavailable").to_owned();
        let path = file.id.as_ref().and_then(|id| self.files.get(&id.text()));
        FileRef { name, source: path.ok_or(Reason::File).and_then(|path| self.archive.attach("", path)) }
    }

    /// Bots and users of other workspaces are not in `users.json`, so their profiles come from their messages.
    fn sender(&mut self, record: &Record) -> Result<(UserId, Option<(String, String)>), String> {
        let commenter = record.comment.as_ref().map_or(&None, |comment| &comment.user);
        let id = json::first([&record.user, commenter, &record.bot_id, &record.username]);
        let id = id.ok_or("the message has no user, bot_id or username")?;
        let user = self.ids.user(id)?;
        let profile = record.user_profile.as_ref();
        let names = profile.into_iter().flat_map(|profile| [&profile.display_name, &profile.real_name]);
        let bot_names = record.bot_profile.iter().map(|bot| &bot.name).chain([&record.username]);
        if let Some(name) = json::first(names.chain(bot_names)).and_then(short_name) {
            self.export.add_profile(&user, &name, profile.and_then(|profile| profile.image_72.as_deref()));
            self.names.entry(id.to_owned()).or_insert(name);
        }
        // An app that posts for a person has that person's profile.
        let own_names = [&record.username].into_iter().chain(record.bot_profile.iter().map(|bot| &bot.name));
        let alias =
            json::first(own_names).and_then(short_name).filter(|_| record.bot_id.is_some() && profile.is_none());
        self.aliases.entry(id.to_owned()).or_default().extend(alias.clone());
        Ok((user, alias.filter(|_| record.username.is_some()).map(|name| (id.to_owned(), name))))
    }

    fn reactions(&mut self, location: &Location, all: Vec<ReactionRecord>) -> Result<Vec<(UserId, Reaction)>, String> {
        let (mut reactions, mut is_partial) = (Vec::new(), false);
        for ReactionRecord { name, users, count } in all {
            let users = users.unwrap_or_default();
            let key = emoji::by_name(&name).map_or_else(|| format!(":{name}:"), str::to_owned).parse::<Reaction>();
            is_partial |= key.is_err() || count.is_some_and(|count| count > users.len());
            let Ok(key) = key else { continue };
            for user in users {
                reactions.push((self.ids.user(&user)?, key.clone()));
            }
        }
        if is_partial {
            self.export.notes.skip(Reason::Reactions, location);
        }
        Ok(reactions)
    }
}

/// Every other subtype is imported like a plain message, so that an unknown one loses no text.
fn skipped_subtype(subtype: &str) -> Option<Reason> {
    match subtype {
        "message_changed" | "message_replied" => Some(Reason::EditHistory),
        "message_deleted" | "tombstone" => Some(Reason::Deleted),
        "bot_add" | "bot_remove" | "bot_enable" | "bot_disable" | "pinned_item" | "unpinned_item" | "reminder_add"
        | "huddle_thread" => Some(Reason::Service),
        _ => (subtype.starts_with("channel_") || subtype.starts_with("group_")).then_some(Reason::Service),
    }
}

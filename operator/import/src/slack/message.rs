//! One record of a Slack day file.

use cell_types::{Reaction, UserId};
use serde::Deserialize;
use serde_json::Value;

use super::{Reader, UserProfile, emoji, markup};
use crate::attachment::FileRef;
use crate::export::Draft;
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
    attachments: Option<Vec<Attachment>>,
    blocks: Option<Value>,
    /// Older exports have `file`, newer ones `files`.
    file: Option<File>,
    files: Option<Vec<File>>,
    reactions: Option<Vec<ReactionRecord>>,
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

/// A link preview, or the content of a bot's message.
#[derive(Deserialize)]
struct Attachment {
    pretext: Option<String>,
    title: Option<String>,
    text: Option<String>,
    fallback: Option<String>,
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
    pub(super) fn draft(&mut self, location: &Location, record: Record) -> Result<Option<Draft>, String> {
        if let Some(reason) = record.subtype.as_deref().and_then(skipped_subtype) {
            self.export.notes.skip(reason, location);
            return Ok(None);
        }
        let ts = record.ts.as_ref().ok_or("ts is missing")?;
        let micros = ts.micros().ok_or_else(|| format!("ts: expected Unix seconds, found {:?}", ts.text()))?;
        Ok(Some(Draft {
            location: location.clone(),
            id: Some(micros.to_string()),
            reply_to: record.thread_ts.as_ref().and_then(Scalar::micros).map(|root| root.to_string()),
            from: self.sender(&record)?,
            micros,
            text: markup::plain(&text(&record), &self.names),
            files: record.files.iter().flatten().chain(&record.file).map(|file| self.file_ref(file)).collect(),
            reactions: self.reactions(location, record.reactions.unwrap_or_default())?,
        }))
    }

    fn file_ref(&mut self, file: &File) -> FileRef {
        let name = json::first([&file.name, &file.title]).unwrap_or("unavailable").to_owned();
        let path = file.id.as_ref().and_then(|id| self.files.get(&id.text()));
        FileRef { name, source: path.ok_or(Reason::File).and_then(|path| self.archive.attach("", path)) }
    }

    /// Bots and users of other workspaces are not in `users.json`, so their profiles come from their messages.
    fn sender(&mut self, record: &Record) -> Result<UserId, String> {
        let commenter = record.comment.as_ref().map_or(&None, |comment| &comment.user);
        let id = json::first([&record.user, commenter, &record.bot_id, &record.username]);
        let user = self.ids.user(id.ok_or("the message has no user, bot_id or username")?)?;
        let profile = record.user_profile.as_ref();
        let names = profile.into_iter().flat_map(|profile| [&profile.display_name, &profile.real_name]);
        let bot_names = record.bot_profile.iter().map(|bot| &bot.name).chain([&record.username]);
        if let Some(name) = json::first(names.chain(bot_names)) {
            self.export.add_profile(&user, name, profile.and_then(|profile| profile.image_72.as_deref()));
        }
        Ok(user)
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

/// Bots often leave `text` empty, and write into attachments or blocks.
fn text(record: &Record) -> String {
    if let Some(text) = json::first([&record.text]) {
        return text.to_owned();
    }
    let mut lines = Vec::from_iter(record.blocks.as_ref().map(json::text_of_blocks));
    for Attachment { pretext, title, text, fallback } in record.attachments.iter().flatten() {
        let parts =
            if json::first([title, text]).is_some() { [pretext, title, text] } else { [pretext, fallback, &None] };
        lines.extend(parts.into_iter().flatten().cloned());
    }
    lines.retain(|line| !line.trim().is_empty());
    lines.join("\n")
}

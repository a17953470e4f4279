//! One element of a Telegram chat's `messages`.

use cell_types::{Reaction, UserId};
use jiff::tz::Offset;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::Reader;
use super::people::People;
use crate::attachment::FileRef;
use crate::export::Draft;
use crate::json::{self, Scalar};
use crate::report::{Location, Reason};

#[derive(Deserialize)]
pub(super) struct Record {
    id: Option<Scalar>,
    #[serde(rename = "type")]
    kind: Option<String>,
    /// In the time zone of the computer that made the export.
    date: Option<String>,
    date_unixtime: Option<Scalar>,
    /// Null for a deleted account.
    from: Option<String>,
    from_id: Option<Scalar>,
    actor: Option<String>,
    actor_id: Option<Scalar>,
    action: Option<String>,
    /// The names of the users whom the action concerns.
    members: Option<Vec<Option<String>>>,
    reply_to_message_id: Option<Scalar>,
    /// Present if the reply is to a message in another chat.
    reply_to_peer_id: Option<IgnoredAny>,
    forwarded_from: Option<String>,
    text: Option<Text>,
    rich_message: Option<Value>,
    sticker_emoji: Option<String>,
    poll: Option<Poll>,
    /// Paths, or notes in parentheses if the files were not exported.
    photo: Option<String>,
    file: Option<String>,
    file_name: Option<String>,
    media_type: Option<String>,
    reactions: Option<Vec<ReactionRecord>>,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a string, or an array of strings and objects with a `text`")]
enum Text {
    Plain(String),
    Parts(Vec<Text>),
    Formatted { text: String, href: Option<String> },
}

#[derive(Deserialize)]
struct Poll {
    question: Text,
    #[serde(default)]
    answers: Vec<Answer>,
}

#[derive(Deserialize)]
struct Answer {
    text: Text,
}

#[derive(Deserialize)]
struct ReactionRecord {
    /// Absent for custom emoji and paid reactions.
    emoji: Option<String>,
    count: Option<usize>,
    /// Only the last few users.
    recent: Option<Vec<Reactor>>,
}

#[derive(Deserialize)]
struct Reactor {
    from: Option<String>,
    from_id: Option<Scalar>,
}

impl Text {
    fn plain(&self) -> String {
        match self {
            Self::Parts(parts) => parts.iter().map(Self::plain).collect(),
            Self::Formatted { text, href: Some(href) } if href != text => format!("{text} ({href})"),
            Self::Plain(text) | Self::Formatted { text, .. } => text.clone(),
        }
    }
}

impl Record {
    /// The name and ID of the sender, or of the actor of a service message.
    pub(super) fn author(&self) -> (Option<&String>, Option<&Scalar>) {
        (self.from.as_ref().or(self.actor.as_ref()), self.from_id.as_ref().or(self.actor_id.as_ref()))
    }

    fn text(&self) -> String {
        let poll = self.poll.as_ref().map(|poll| {
            let answers = poll.answers.iter().map(|answer| format!("\n- {}", answer.text.plain()));
            poll.question.plain() + &answers.collect::<String>()
        });
        let (text, rich) = (self.text.as_ref().map(Text::plain), self.rich_message.as_ref().map(json::text_of_blocks));
        match (json::first([&text, &rich, &poll, &self.sticker_emoji]), &self.forwarded_from) {
            (Some(text), Some(origin)) => format!("Forwarded from {origin}:\n{text}"),
            (text, _) => text.unwrap_or_default().to_owned(),
        }
    }

    fn file_path(&self) -> Option<&str> {
        self.photo.as_deref().or(self.file.as_deref())
    }

    fn file_name(&self, path: &str) -> String {
        let exported = path.rsplit('/').next().filter(|_| !path.starts_with('('));
        let kind = if self.photo.is_some() { "photo" } else { self.media_type.as_deref().unwrap_or("unavailable") };
        self.file_name.as_deref().or(exported).unwrap_or(kind).to_owned()
    }
}

impl Reader<'_> {
    /// `None` for a record that is skipped.
    pub(super) fn draft(
        &mut self,
        location: &Location,
        record: Record,
        people: &mut People,
    ) -> Result<Option<Draft>, String> {
        let (name, id) = record.author();
        let author = people.identify(name, id);
        match record.kind.as_deref() {
            Some("service") => {
                if name.is_some() || id.is_some() {
                    self.user(&author, name)?;
                    people.members.insert(author);
                }
                follow_members(&record, people);
                self.export.notes.skip(Reason::Service, location);
                return Ok(None);
            }
            // The exporting program did not understand it, and wrote only its id.
            Some("unsupported") => {
                self.export.notes.skip(Reason::NoText, location);
                return Ok(None);
            }
            _ => {}
        }
        let (micros, from) = (self.micros(&record)?, self.user(&author, name)?);
        people.note_sender(&author);
        let reply_to = record.reply_to_message_id.as_ref().filter(|_| record.reply_to_peer_id.is_none());
        let file_ref = |path| FileRef { name: record.file_name(path), source: self.archive.attach(self.folder, path) };
        let files = Vec::from_iter(record.file_path().map(file_ref));
        Ok(Some(Draft {
            location: location.clone(),
            id: record.id.as_ref().map(Scalar::text),
            reply_to: reply_to.map(Scalar::text),
            from,
            micros,
            text: record.text(),
            files,
            reactions: self.reactions(location, record.reactions.unwrap_or_default(), people)?,
        }))
    }

    fn user(&mut self, id: &str, name: Option<&String>) -> Result<UserId, String> {
        let user = self.ids.user(id)?;
        self.export.add_profile(&user, name.map_or("Deleted Account", String::as_str), None);
        Ok(user)
    }

    fn micros(&mut self, record: &Record) -> Result<u64, String> {
        if let Some(time) = &record.date_unixtime {
            return time
                .micros()
                .ok_or_else(|| format!("date_unixtime: expected Unix seconds, found {:?}", time.text()));
        }
        let date = record.date.as_deref().ok_or("date and date_unixtime are missing")?;
        let time = date.parse::<jiff::Timestamp>().or_else(|_| {
            self.local_times += 1;
            self.options.utc_offset.unwrap_or(Offset::UTC).to_timestamp(date.parse()?)
        });
        let micros = time.ok().and_then(|time| u64::try_from(time.as_microsecond()).ok());
        micros.ok_or_else(|| format!("date: expected a time such as 2024-03-01T10:00:00, found {date:?}"))
    }

    fn reactions(
        &mut self,
        location: &Location,
        all: Vec<ReactionRecord>,
        people: &People,
    ) -> Result<Vec<(UserId, Reaction)>, String> {
        let (mut reactions, mut is_partial) = (Vec::new(), false);
        for ReactionRecord { emoji, count, recent } in all {
            let (key, recent) = (emoji.and_then(|emoji| emoji.parse::<Reaction>().ok()), recent.unwrap_or_default());
            is_partial |= key.is_none() || count.is_some_and(|count| count > recent.len());
            let Some(key) = key else { continue };
            for Reactor { from, from_id } in recent {
                let id = people.identify(from.as_ref(), from_id.as_ref());
                reactions.push((self.user(&id, from.as_ref())?, key.clone()));
            }
        }
        if is_partial {
            self.export.notes.skip(Reason::Reactions, location);
        }
        Ok(reactions)
    }
}

fn follow_members(record: &Record, people: &mut People) {
    for name in record.members.iter().flatten().flatten() {
        match record.action.as_deref() {
            Some("create_group" | "invite_members") => people.note_invited(name),
            Some("remove_members") => people.note_removed(name),
            _ => {}
        }
    }
}

//! One element of a Telegram chat's `messages`.

use cell_types::{Reaction, UserId};
use jiff::tz::Offset;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::Reader;
use super::people::{People, peer_id};
use crate::attachment::FileRef;
use crate::export::{Draft, Parent, forwarded};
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
    /// Of a pin.
    message_id: Option<Scalar>,
    /// Of a forum's topic.
    title: Option<String>,
    /// Null for a deleted account.
    #[serde(default, deserialize_with = "present")]
    forwarded_from: Option<Value>,
    text: Option<Text>,
    rich_message: Option<Value>,
    sticker_emoji: Option<String>,
    poll: Option<Poll>,
    todo_list: Option<Poll>,
    place_name: Option<String>,
    address: Option<String>,
    location_information: Option<Coordinates>,
    contact_information: Option<Contact>,
    game_title: Option<String>,
    game_link: Option<String>,
    invoice_information: Option<Invoice>,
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
    Formatted { text: String, href: Option<String>, user_id: Option<Scalar> },
}

#[derive(Deserialize)]
struct Coordinates {
    latitude: Scalar,
    longitude: Scalar,
}

#[derive(Deserialize)]
struct Contact {
    first_name: Option<String>,
    last_name: Option<String>,
    phone_number: Option<String>,
}

#[derive(Deserialize)]
struct Invoice {
    title: Option<String>,
    description: Option<String>,
}

/// Or a checklist.
#[derive(Deserialize)]
struct Poll {
    #[serde(alias = "title")]
    question: Text,
    #[serde(default, alias = "items")]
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
            Self::Formatted { text, href: Some(href), .. } if href != text => format!("{text} ({href})"),
            Self::Plain(text) | Self::Formatted { text, .. } => text.clone(),
        }
    }

    fn mentions(&self) -> Vec<String> {
        match self {
            Self::Parts(parts) => parts.iter().flat_map(Self::mentions).collect(),
            Self::Formatted { user_id, .. } => user_id.iter().map(peer_id).collect(),
            Self::Plain(_) => Vec::new(),
        }
    }

    fn parts(&self) -> usize {
        if let Self::Parts(parts) = self { parts.iter().map(Self::parts).sum::<usize>() + parts.len() } else { 0 }
    }
}

fn present<'a, D: serde::Deserializer<'a>>(deserializer: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(deserializer).map(Some)
}

impl Record {
    /// The name and ID of the sender, or of the actor of a service message.
    pub(super) fn author(&self) -> (Option<&String>, Option<&Scalar>) {
        (self.from.as_ref().or(self.actor.as_ref()), self.from_id.as_ref().or(self.actor_id.as_ref()))
    }

    /// The ID of the message that this one pins.
    pub(super) fn pinned(&self) -> Option<String> {
        self.message_id.as_ref().filter(|_| self.action.as_deref() == Some("pin_message")).map(Scalar::text)
    }

    /// The reactions and pieces of text that it keeps in memory.
    pub(super) fn parts(&self) -> usize {
        let reactions =
            self.reactions.iter().flatten().map(|reaction| 1 + reaction.recent.as_ref().map_or(0, Vec::len));
        reactions.sum::<usize>() + self.text.as_ref().map_or(0, Text::parts) + self.members.as_ref().map_or(0, Vec::len)
    }

    fn is_topic(&self) -> bool {
        self.action.as_deref() == Some("topic_created")
    }

    fn text(&self) -> String {
        let lists = self.poll.iter().chain(&self.todo_list).map(|poll| {
            let answers = poll.answers.iter().map(|answer| format!("\n- {}", answer.text.plain()));
            Some(poll.question.plain() + &answers.collect::<String>())
        });
        let contact = self.contact_information.as_ref().map(|Contact { first_name, last_name, phone_number }| {
            let parts = [first_name, last_name, phone_number].into_iter().filter_map(|part| json::first([part]));
            format!("Contact: {}", Vec::from_iter(parts).join(" "))
        });
        let place = self
            .location_information
            .as_ref()
            .map(|at| format!("Location: {}, {}", at.latitude.text(), at.longitude.text()));
        let topic = self.title.as_ref().filter(|_| self.is_topic()).map(|title| format!("Topic: {title}"));
        let (text, rich) = (self.text.as_ref().map(Text::plain), self.rich_message.as_ref().map(json::text_of_blocks));
        let own = json::first([&text, &rich, &self.sticker_emoji]).map(str::to_owned);
        let invoice = self.invoice_information.iter().flat_map(|invoice| [&invoice.title, &invoice.description]);
        let named =
            [&self.place_name, &self.address, &self.game_title, &self.game_link].into_iter().chain(invoice).cloned();
        let parts = [own, topic, contact].into_iter().chain(lists).chain(named).chain([place]).flatten();
        let text = Vec::from_iter(parts.filter(|part| !part.trim().is_empty())).join("\n");
        match &self.forwarded_from {
            Some(origin) if !text.is_empty() || self.file_path().is_some() => forwarded(origin.as_str(), &text),
            _ => text,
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
            Some("service") if !record.is_topic() => {
                if name.is_some() || id.is_some() {
                    self.user(&author, name)?;
                    if matches!(record.action.as_deref(), Some("create_group" | "create_channel"))
                        && author.starts_with("user")
                    {
                        people.creator = Some(author.clone());
                    }
                    people.members.insert(author);
                }
                follow_members(&record, people);
                self.export.notes.skip(Reason::Service, location);
                return Ok(None);
            }
            // The exporting program did not understand it, and wrote only its id.
            Some("unsupported") => {
                self.export.notes.skip(Reason::NotExported, location);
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
            parent: reply_to.map(|id| Parent { id: id.text(), sent: None }),
            from,
            micros,
            text: record.text(),
            mentions: record
                .text
                .iter()
                .flat_map(Text::mentions)
                .map(|id| self.ids.user(&id))
                .collect::<Result<_, _>>()?,
            files,
            is_pinned: false,
            if_empty: Reason::Unsupported,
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

//! The records of a store, and the state that results from applying them.

use std::collections::{BTreeMap, VecDeque};

use cell_protocol::{ClientFrame, ClientMessage, Command, Resume, parse_client, write_client};
use cell_types::{Body, ConversationId, Cseq, Eseq, MessageId, Timestamp, Useq, UserId};
use serde::{Deserialize, Serialize};

use crate::target::SendTarget;

/// One change to a client's persistent state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Record {
    /// The user who owns this outbox.
    User(UserId),
    /// A send entered the outbox.
    Send(SavedSend),
    /// A send was transmitted for the first time.
    Tried { mid: MessageId, at: Timestamp },
    /// Another write entered the outbox.
    Write(SavedWrite),
    /// A send or another write succeeded or failed permanently, and left the outbox.
    Done(MessageId),
    /// The application has taken all events up to this cursor.
    Cursor(Resume),
    /// The application has taken these groups' messages up to these positions.
    Groups(Vec<(ConversationId, GroupPlace)>),
    /// History was rewritten, which invalidates all group positions.
    NoGroups,
    /// A group has announced messages up to this `cseq` that could not be pulled. Zero cancels that.
    Owed(ConversationId, Cseq),
    /// The time of the last snapshot, if it left conversations out.
    LeftOut(Option<Timestamp>),
}

impl Record {
    /// Whether the record must be on disk before the client acts on it.
    pub(crate) fn must_be_synced(&self) -> bool {
        match self {
            Self::User(_) | Self::Send(_) | Self::Tried { .. } => true,
            // The next `read` of the conversation makes up for a lost one.
            Self::Write(SavedWrite { content: Content::Command(command), .. }) => {
                !matches!(**command, Command::Read { .. })
            }
            // The session knows which of these matter.
            Self::Write(SavedWrite { content: Content::Note(_), .. }) => false,
            // Losing one of these only causes a duplicate, which the server or the client recognizes.
            Self::Done(_) | Self::Cursor(_) | Self::Groups(_) | Self::NoGroups | Self::Owed(..) | Self::LeftOut(_) => {
                false
            }
        }
    }
}

/// An unacknowledged send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedSend {
    pub mid: MessageId,
    pub to: SendTarget,
    /// JSON that a store must keep byte for byte. It includes the IDs of the message's files, if there are any.
    pub body: Body,
    /// The message that this one replies to.
    pub re: Option<Cseq>,
    /// The time of the first attempt, or `None` before it.
    pub tried: Option<Timestamp>,
}

/// An unanswered write other than a send, or a note of the client, such as the copy of a confirmed message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedWrite {
    /// Its ID in [`Record::Done`].
    pub id: MessageId,
    pub(crate) content: Content,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Content {
    Command(Box<Command>),
    /// JSON that starts with [`NOTE_PREFIX`]. Releases before 0.4.0 skip it.
    Note(String),
}

const NOTE_PREFIX: &str = r#"{"note":"#;

impl SavedWrite {
    /// The write as one line of JSON, which a store must keep byte for byte.
    pub fn to_json(&self) -> String {
        let command = match &self.content {
            Content::Command(command) => Command::clone(command),
            Content::Note(json) => return json.clone(),
        };
        let mut line = Vec::new();
        write_client(&ClientFrame { ack: None, message: ClientMessage::Command { id: 0, command } }, &mut line);
        String::from_utf8(line).expect("frames are JSON, which is UTF-8")
    }

    /// Reads what [`Self::to_json`] wrote. `None` for a command that the server would refuse as invalid.
    pub fn from_json(id: MessageId, json: &str) -> Option<Self> {
        if json.starts_with(NOTE_PREFIX) {
            return Some(Self { id, content: Content::Note(json.to_owned()) });
        }
        let ClientMessage::Command { command, .. } = parse_client(json).ok()?.message else { return None };
        Some(Self { id, content: Content::Command(Box::new(command)) })
    }
}

/// A position in a group, up to which the application has taken everything.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct GroupPlace {
    pub cseq: Cseq,
    /// Zero if unknown, and otherwise never below `cseq`.
    pub eseq: Eseq,
}

impl GroupPlace {
    /// The later of the two positions.
    #[must_use]
    pub fn max(self, other: Self) -> Self {
        Self { cseq: self.cseq.max(other.cseq), eseq: self.eseq.max(other.eseq) }
    }

    /// The last event that is known to have been emitted. Every message is an event, so its `cseq` never exceeds its
    /// `eseq`.
    pub(crate) fn known_eseq(self) -> Eseq {
        self.eseq.max(Eseq::new(self.cseq.get()))
    }
}

/// The state that results from applying records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Saved {
    pub user: Option<UserId>,
    pub cursor: Option<Resume>,
    pub groups: BTreeMap<ConversationId, GroupPlace>,
    /// Groups that the next run must pull, each with its highest announced `cseq`.
    pub owed: BTreeMap<ConversationId, Cseq>,
    /// The time of the last snapshot, if it left conversations out. A group that is not in `groups` starts with the
    /// messages since then.
    pub left_out_since: Option<Timestamp>,
    /// In the order in which they must be sent.
    pub sends: VecDeque<SavedSend>,
    /// The other writes in their order, each with the number of sends before it.
    pub writes: Vec<(usize, SavedWrite)>,
}

impl Saved {
    /// Applies one record.
    pub fn apply(&mut self, record: &Record) {
        match record {
            Record::User(user) => self.user = Some(user.clone()),
            Record::Send(send) => self.sends.push_back(send.clone()),
            Record::Write(write) => self.writes.push((self.sends.len(), write.clone())),
            Record::Tried { mid, at } => {
                if let Some(send) = self.sends.iter_mut().find(|send| send.mid == *mid) {
                    send.tried.get_or_insert(*at);
                }
            }
            Record::Done(mid) => {
                if let Some(at) = self.sends.iter().position(|send| send.mid == *mid) {
                    self.sends.remove(at);
                    self.writes.iter_mut().filter(|(before, _)| *before > at).for_each(|(before, _)| *before -= 1);
                }
                self.writes.retain(|(_, write)| write.id != *mid);
            }
            Record::Cursor(cursor) => self.cursor = Some(cursor.clone()),
            Record::Groups(groups) => {
                self.groups.extend(groups.iter().copied());
                self.prune_owed();
            }
            Record::LeftOut(since) => self.left_out_since = *since,
            Record::NoGroups => {
                self.groups.clear();
                self.owed.clear();
            }
            Record::Owed(group, cseq) => {
                self.owed.insert(*group, *cseq);
                self.prune_owed();
            }
        }
    }

    /// Removes the groups from `owed` whose announced messages have all been taken.
    fn prune_owed(&mut self) {
        let groups = &self.groups;
        self.owed.retain(|group, cseq| groups.get(group).copied().unwrap_or_default().cseq < *cseq);
    }

    /// The fewest records that produce this state.
    pub fn to_records(&self) -> Vec<Record> {
        let user = self.user.iter().cloned().map(Record::User);
        let cursor = self.cursor.iter().cloned().map(Record::Cursor);
        let groups = (!self.groups.is_empty()).then(|| Record::Groups(self.groups.clone().into_iter().collect()));
        let owed = self.owed.iter().map(|(group, cseq)| Record::Owed(*group, *cseq));
        let left_out = self.left_out_since.map(|since| Record::LeftOut(Some(since)));
        let mut outbox: Vec<_> = self.sends.iter().cloned().map(Record::Send).collect();
        self.writes.iter().rev().for_each(|(before, write)| outbox.insert(*before, Record::Write(write.clone())));
        user.chain(cursor).chain(groups).chain(owed).chain(left_out).chain(outbox).collect()
    }
}

/// The JSON of a record.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct RecordWire<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<UserId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cursor: Option<(String, Useq)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    groups: Option<Vec<(ConversationId, Cseq, Eseq)>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    no_groups: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    owed: Option<(ConversationId, Cseq)>,
    /// Wrapped in an array, because `null` would read as an absent field.
    #[serde(skip_serializing_if = "Option::is_none")]
    left_out: Option<[Option<Timestamp>; 1]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    done: Option<MessageId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tried: Option<(MessageId, Timestamp)>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    send: Option<SendWire<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    write: Option<(MessageId, String)>,
}

#[derive(Serialize, Deserialize)]
struct SendWire<'a> {
    mid: MessageId,
    to: SendTarget,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    re: Option<Cseq>,
    tried: Option<Timestamp>,
    #[serde(borrow)]
    body: &'a serde_json::value::RawValue,
}

impl<'a> RecordWire<'a> {
    /// Returns `None` if the body is not JSON, which cannot happen for a validated body.
    pub(super) fn new(record: &'a Record) -> Option<Self> {
        let mut wire = Self::default();
        match record {
            Record::User(user) => wire.user = Some(user.clone()),
            Record::Cursor(cursor) => wire.cursor = Some((cursor.ep.clone(), cursor.useq)),
            Record::Groups(groups) => {
                wire.groups = Some(groups.iter().map(|(id, place)| (*id, place.cseq, place.eseq)).collect());
            }
            Record::NoGroups => wire.no_groups = Some(true),
            Record::Owed(group, cseq) => wire.owed = Some((*group, *cseq)),
            Record::LeftOut(since) => wire.left_out = Some([*since]),
            Record::Done(mid) => wire.done = Some(*mid),
            Record::Write(write) => wire.write = Some((write.id, write.to_json())),
            Record::Tried { mid, at } => wire.tried = Some((*mid, *at)),
            Record::Send(SavedSend { mid, to, body, re, tried }) => {
                let body = serde_json::from_slice(body.as_bytes()).ok()?;
                wire.send = Some(SendWire { mid: *mid, to: to.clone(), re: *re, tried: *tried, body });
            }
        }
        Some(wire)
    }

    /// `None` for a kind that this version does not know.
    pub(super) fn into_record(self) -> Option<Record> {
        match self {
            Self { user: Some(user), .. } => Some(Record::User(user)),
            Self { cursor: Some((ep, useq)), .. } => Some(Record::Cursor(Resume { ep, useq })),
            Self { groups: Some(groups), .. } => {
                let place = |(id, cseq, eseq)| (id, GroupPlace { cseq, eseq });
                Some(Record::Groups(groups.into_iter().map(place).collect()))
            }
            Self { no_groups: Some(true), .. } => Some(Record::NoGroups),
            Self { owed: Some((group, cseq)), .. } => Some(Record::Owed(group, cseq)),
            Self { left_out: Some([since]), .. } => Some(Record::LeftOut(since)),
            Self { write: Some((id, json)), .. } => SavedWrite::from_json(id, &json).map(Record::Write),
            Self { done: Some(mid), .. } => Some(Record::Done(mid)),
            Self { tried: Some((mid, at)), .. } => Some(Record::Tried { mid, at }),
            Self { send: Some(SendWire { mid, to, re, tried, body }), .. } => {
                let body = Body::from_checked(bytes::Bytes::copy_from_slice(body.get().as_bytes()));
                Some(Record::Send(SavedSend { mid, to, body, re, tried }))
            }
            _ => None,
        }
    }
}

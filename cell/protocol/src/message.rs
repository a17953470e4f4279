//! A message as a member sees it, with its JSON and its encoding between replicas.

use std::collections::BTreeMap;

use cell_types::{Body, ConversationId, Cseq, MessageId, Reaction, Timestamp, UserId, tagged};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::json::ObjectWriter;
use crate::smuggled::parse_body;
use crate::wire::{opaque, present};

/// A message as one member sees it. Later releases add fields.
// Applications store this type, so a new field needs `#[serde(default)]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Message {
    pub conversation: ConversationId,
    pub cseq: Cseq,
    pub from: UserId,
    /// Absent on messages that are older than the deduplication window.
    pub mid: Option<MessageId>,
    pub ts: Timestamp,
    /// Absent if the message is deleted or hidden.
    pub body: Option<Body>,
    /// Above 0 after an edit or a deletion.
    pub rev: u32,
    pub deleted: bool,
    /// Deleted for this member only. `deleted` is then true as well.
    pub hidden: bool,
    /// The message that this one replies to.
    pub re: Option<Cseq>,
    /// Oldest first.
    pub reactions: Vec<(UserId, Reaction)>,
    /// When the message expires.
    pub exp: Option<Timestamp>,
    /// The application's backend posted it as a system message. `from` need not be a member.
    #[serde(default)]
    pub system: bool,
    /// The number of its replies that are not deleted. Pages of history and searches have it, and events do not.
    #[serde(default)]
    pub replies: u32,
    /// The backend is still writing its text, which arrives as [`crate::Transient::Delta`]. An edit ends that.
    #[serde(default)]
    pub streaming: bool,
    /// This revision is the final body of a stream. Do not label it as edited.
    #[serde(default)]
    pub streamed: bool,
    /// JSON that the backend has attached to this revision, such as a link preview.
    #[serde(default)]
    pub meta: Option<Body>,
    /// The total of each reaction, if the message has had more than `reactions` can list.
    #[serde(default)]
    pub counts: BTreeMap<Reaction, u32>,
    /// A placeholder for a message that the server has lost. `deleted` is true, `from` is no user, and `ts` is approximate.
    #[serde(default)]
    pub lost: bool,
}

tagged!(Message { conversation, cseq, from, mid, ts, body; 1 rev, 2 deleted, 3 hidden, 4 re, 5 reactions, 6 exp, 7 system, 8 replies, 9 streaming, 10 meta, 11 counts, 12 streamed, 13 lost });

impl Message {
    /// A message without any optional field. It is deleted if it has no body.
    pub fn new(conversation: ConversationId, cseq: Cseq, from: UserId, ts: Timestamp, body: Option<Body>) -> Self {
        let deleted = body.is_none();
        Self {
            conversation,
            cseq,
            from,
            mid: None,
            ts,
            body,
            rev: 0,
            deleted,
            hidden: false,
            re: None,
            reactions: Vec::new(),
            exp: None,
            system: false,
            replies: 0,
            streaming: false,
            streamed: false,
            meta: None,
            counts: BTreeMap::new(),
            lost: false,
        }
    }

    /// Sets the fields that [`Self::new`] leaves out.
    #[must_use]
    pub fn with(mut self, set: impl FnOnce(&mut Self)) -> Self {
        set(&mut self);
        self
    }

    /// The approximate size of its body and annotation.
    pub fn content_len(&self) -> usize {
        [&self.body, &self.meta].into_iter().flatten().map(|json| json.as_bytes().len()).sum()
    }

    /// Deserializes the body. Returns `None` if the message has no body, or the body is not a `T`.
    pub fn body_as<T: DeserializeOwned>(&self) -> Option<T> {
        self.body.as_ref().and_then(parse_body)
    }

    /// Appends a `<message>`.
    pub fn write_json(&self, out: &mut Vec<u8>) {
        let mut object = ObjectWriter::begin(out);
        self.write_fields(&mut object);
        object.end();
    }

    pub(crate) fn write_fields(&self, object: &mut ObjectWriter<'_>) {
        object.plain("conv", self.conversation);
        object.number("cseq", self.cseq.get());
        object.text("from", self.from.as_str());
        if let Some(mid) = self.mid {
            object.plain("mid", mid);
        }
        object.number("ts", self.ts.as_millis());
        // A deleted message never shows a body, even if the field is set.
        if let Some(body) = self.body.as_ref().filter(|_| !self.deleted) {
            object.raw("body", body.as_bytes());
        }
        if self.rev > 0 {
            object.number("rev", u64::from(self.rev));
        }
        object.flag_if_set("deleted", self.deleted);
        object.flag_if_set("hidden", self.hidden);
        object.flag_if_set("lost", self.lost);
        object.optional("re", &self.re);
        if !self.reactions.is_empty() {
            let mut by_reaction: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
            for (user, reaction) in &self.reactions {
                by_reaction.entry(reaction.as_str()).or_default().push(user.as_str());
            }
            object.value("reacts", &by_reaction);
        }
        if let Some(exp) = self.exp {
            object.number("exp", exp.as_millis());
        }
        object.flag_if_set("system", self.system);
        if self.replies > 0 {
            object.number("replies", self.replies.into());
        }
        object.flag_if_set("streaming", self.streaming);
        object.flag_if_set("streamed", self.streamed);
        if let Some(meta) = &self.meta {
            object.raw("meta", meta.as_bytes());
        }
        object.optional("counts", &Some(&self.counts).filter(|counts| !counts.is_empty()));
    }
}

#[derive(Deserialize)]
pub(crate) struct MessageWire<'a> {
    conv: ConversationId,
    cseq: Cseq,
    from: UserId,
    mid: Option<MessageId>,
    ts: Timestamp,
    #[serde(borrow, default, deserialize_with = "present")]
    body: Option<&'a RawValue>,
    #[serde(default)]
    rev: u32,
    #[serde(default)]
    deleted: bool,
    #[serde(default)]
    hidden: bool,
    #[serde(default)]
    lost: bool,
    re: Option<Cseq>,
    #[serde(default)]
    reacts: BTreeMap<Reaction, Vec<UserId>>,
    exp: Option<Timestamp>,
    #[serde(default)]
    system: bool,
    #[serde(default)]
    replies: u32,
    #[serde(default)]
    streaming: bool,
    #[serde(default)]
    streamed: bool,
    #[serde(borrow)]
    meta: Option<&'a RawValue>,
    #[serde(default)]
    counts: BTreeMap<Reaction, u32>,
}

impl From<MessageWire<'_>> for Message {
    fn from(wire: MessageWire<'_>) -> Self {
        let MessageWire {
            conv, cseq, from, mid, ts, body, rev, deleted, hidden, re, reacts, exp, system, replies, ..
        } = wire;
        let by =
            |(reaction, users): (Reaction, Vec<UserId>)| users.into_iter().map(move |user| (user, reaction.clone()));
        let (body, reactions) = (body.map(opaque), reacts.into_iter().flat_map(by).collect());
        Self {
            conversation: conv,
            cseq,
            from,
            mid,
            ts,
            body,
            rev,
            deleted,
            hidden,
            lost: wire.lost,
            re,
            reactions,
            exp,
            system,
            replies,
            streaming: wire.streaming,
            streamed: wire.streamed,
            meta: wire.meta.map(opaque),
            counts: wire.counts,
        }
    }
}

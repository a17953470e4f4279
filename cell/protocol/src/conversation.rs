//! A conversation as a member sees it, with its JSON and its encoding between replicas.

use cell_types::{
    Body, ConversationId, ConversationKind, Cseq, Eseq, MemberRole, Notify, Tag, Timestamp, Ttl, UserId, tagged,
};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::json::ObjectWriter;
use crate::message::{Message, MessageWire};
use crate::server::{OwnView, PeerView};
use crate::wire::{all, known, opaque, present, role_of, ttl_of};

/// A conversation as one member sees it. Later releases add fields.
// Applications store this type, so a new field needs `#[serde(default)]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Conversation {
    pub id: ConversationId,
    pub kind: ConversationKind,
    /// The other user of a direct conversation, or this user in a conversation with themselves.
    pub with: Option<UserId>,
    pub name: Option<String>,
    pub members: Option<u32>,
    pub head: Cseq,
    pub read: Cseq,
    /// The receipts of the other user of a direct conversation.
    pub peer: Option<PeerView>,
    /// This member's private settings.
    pub own: OwnView,
    /// The latest messages, oldest first.
    pub last: Vec<Message>,
    /// The time after which new messages expire.
    pub ttl: Option<Ttl>,
    /// JSON that the application's backend has attached to a group.
    #[serde(default)]
    pub data: Option<Body>,
    /// The messages after `read` that the server found deleted, expired or hidden. They do not count as unread.
    #[serde(default)]
    pub unread_gone: u64,
    /// The unread messages that mention this member.
    #[serde(default)]
    pub mentions: u64,
    /// This member has marked it as unread.
    #[serde(default)]
    pub marked: bool,
    /// This member's role in a group.
    #[serde(default)]
    pub role: Option<MemberRole>,
    /// No client may write in it.
    #[serde(default)]
    pub frozen: bool,
    /// This member's clients may not write in it.
    #[serde(default)]
    pub silenced: bool,
    /// The application's own name for it.
    #[serde(default)]
    pub key: Option<String>,
    /// The labels that the application's backend has given to it.
    #[serde(default)]
    pub tags: Vec<Tag>,
    /// Which of its messages cause a push notification for this member.
    #[serde(default)]
    pub notify: Notify,
    /// In a large group, the event after which `hist` with `since` returns every later change.
    #[serde(default)]
    pub eseq: Option<Eseq>,
    /// In place of `with`, the other user of a direct conversation that has a key. Address it by its ID.
    #[serde(default)]
    pub other: Option<UserId>,
    #[serde(default)]
    pub rules: cell_types::Rules,
}

tagged!(Conversation {
    id, kind, head, read; nested last; 1 with, 2 name, 3 members, 4 peer, 5 own, 6 ttl, 7 data, 8 unread_gone,
    9 mentions, 10 marked, 11 role, 12 frozen, 13 silenced, 14 key, 15 tags, 16 notify, 17 eseq, 18 other, 19 rules
});

impl Conversation {
    /// A conversation without messages and without any optional field.
    pub fn new(id: ConversationId) -> Self {
        Self {
            id,
            kind: id.kind(),
            with: None,
            name: None,
            members: None,
            head: Cseq::ZERO,
            read: Cseq::ZERO,
            peer: None,
            own: OwnView::default(),
            last: Vec::new(),
            ttl: None,
            data: None,
            unread_gone: 0,
            mentions: 0,
            marked: false,
            role: None,
            frozen: false,
            silenced: false,
            key: None,
            tags: Vec::new(),
            notify: Notify::All,
            eseq: None,
            other: None,
            rules: cell_types::Rules::default(),
        }
    }

    /// Sets the fields that [`Self::new`] leaves out.
    #[must_use]
    pub fn with(mut self, set: impl FnOnce(&mut Self)) -> Self {
        set(&mut self);
        self
    }

    /// The number of messages after `read`, without those that are deleted, expired or hidden.
    pub fn unread(&self) -> u64 {
        let gone = self.last.iter().filter(|message| message.cseq > self.read && message.body.is_none()).count();
        self.after_read().saturating_sub(self.unread_gone.max(gone as u64))
    }

    /// Stores the server's count. Set `head` and `read` first.
    pub fn set_unread(&mut self, unread: u64) {
        self.unread_gone = self.after_read().saturating_sub(unread);
    }

    fn after_read(&self) -> u64 {
        self.head.get().saturating_sub(self.read.get())
    }

    /// Appends a `<conversation>`.
    pub fn write_json(&self, out: &mut Vec<u8>) {
        let mut object = ObjectWriter::begin(out);
        self.write_fields(&mut object);
        object.end();
    }

    pub(crate) fn write_fields(&self, object: &mut ObjectWriter<'_>) {
        self.write_summary(object, Some(&self.last));
    }

    /// A `state` event has no `last`.
    pub(crate) fn write_summary(&self, object: &mut ObjectWriter<'_>, last: Option<&[Message]>) {
        object.plain("conv", self.id);
        object.value("kind", &self.kind);
        object.optional("with", &self.with);
        object.optional("other", &self.other);
        object.optional("name", &self.name);
        object.optional("members", &self.members);
        object.number("head", self.head.get());
        object.number("read", self.read.get());
        object.number("unread", self.after_read().saturating_sub(self.unread_gone));
        object.optional("peer", &self.peer);
        let OwnView { blocked, mute_until, archived } = self.own;
        object.flag_if_set("blocked", blocked);
        if mute_until > Timestamp::default() {
            object.number("mute_until", mute_until.as_millis());
        }
        object.flag_if_set("archived", archived);
        if let Some(last) = last {
            object.array("last", last, Message::write_json);
        }
        object.optional("ttl_ms", &self.ttl.map(Ttl::as_millis));
        if let Some(data) = &self.data {
            object.raw("data", data.as_bytes());
        }
        object.optional("mentions", &Some(self.mentions).filter(|mentions| *mentions > 0));
        object.flag_if_set("marked", self.marked);
        object.optional("role", &self.role);
        object.flag_if_set("frozen", self.frozen);
        object.flag_if_set("silenced", self.silenced);
        object.optional("key", &self.key);
        object.optional("tags", &Some(&self.tags).filter(|tags| !tags.is_empty()));
        object.optional("notify", &Some(self.notify).filter(|notify| *notify != Notify::All));
        object.optional("eseq", &self.eseq);
        object.optional("rules", &self.rules.shown());
    }
}

#[derive(Deserialize)]
pub(crate) struct ConversationWire<'a> {
    conv: ConversationId,
    kind: ConversationKind,
    with: Option<UserId>,
    name: Option<String>,
    members: Option<u32>,
    head: Cseq,
    read: Cseq,
    unread: Option<u64>,
    peer: Option<PeerView>,
    #[serde(default)]
    blocked: bool,
    #[serde(default)]
    mute_until: Timestamp,
    #[serde(default)]
    archived: bool,
    #[serde(borrow, default)]
    last: Vec<MessageWire<'a>>,
    #[serde(default)]
    ttl_ms: u64,
    #[serde(borrow, default, deserialize_with = "present")]
    data: Option<&'a RawValue>,
    #[serde(default)]
    mentions: u64,
    #[serde(default)]
    marked: bool,
    role: Option<String>,
    #[serde(default)]
    frozen: bool,
    #[serde(default)]
    silenced: bool,
    key: Option<String>,
    #[serde(default)]
    tags: Vec<Tag>,
    #[serde(default)]
    notify: String,
    eseq: Option<Eseq>,
    other: Option<UserId>,
    #[serde(default)]
    rules: cell_types::Rules,
}

impl From<ConversationWire<'_>> for Conversation {
    fn from(wire: ConversationWire<'_>) -> Self {
        let ConversationWire { conv: id, kind, with, name, members, head, read, peer, .. } = wire;
        let own = OwnView { blocked: wire.blocked, mute_until: wire.mute_until, archived: wire.archived };
        let (last, ttl, data) = (all(wire.last), ttl_of(wire.ttl_ms), wire.data.map(opaque));
        let ConversationWire { mentions, marked, frozen, silenced, key, tags, eseq, other, rules, .. } = wire;
        let (role, notify) = (wire.role.as_deref().map(role_of), known(&wire.notify).unwrap_or_default());
        Self {
            id,
            kind,
            with,
            name,
            members,
            head,
            read,
            peer,
            own,
            last,
            ttl,
            data,
            unread_gone: 0,
            mentions,
            marked,
            role,
            frozen,
            silenced,
            key,
            tags,
            notify,
            eseq,
            other,
            rules,
        }
        .with(|conversation| conversation.set_unread(wire.unread.unwrap_or(u64::MAX)))
    }
}

//! The JSON shapes of messages, conversations and members, as a client reads them.

use std::collections::BTreeMap;

use cell_types::{
    Body, ConversationId, ConversationKind, Cseq, MemberChange, MemberRole, MessageId, Reaction, Timestamp, Ttl, UserId,
};
use serde::de::value::{Error as NameError, StrDeserializer};
use serde::de::{DeserializeOwned, IntoDeserializer};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::extras::{Extra, Extras, Subject};
use crate::server::{
    ConversationView, EventKind, MemberView, MessageView, OwnView, PeerView, ProfileView, ReceiptView,
};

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
    re: Option<Cseq>,
    #[serde(default)]
    reacts: BTreeMap<Reaction, Vec<UserId>>,
    exp: Option<Timestamp>,
    #[serde(default)]
    system: bool,
}

/// Unlike serde's own `Option`, keeps `null`: it is a body like any other.
fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<&'de RawValue>, D::Error> {
    Deserialize::deserialize(deserializer).map(Some)
}

/// The server validated the body when it accepted it.
pub(crate) fn opaque(raw: &RawValue) -> Body {
    Body::copy_checked(raw.get().as_bytes())
}

impl MessageWire<'_> {
    pub(crate) fn into_view(self, extras: &mut Extras) -> MessageView {
        let Self { conv, cseq, from, mid, ts, body, rev, deleted, hidden, re, reacts, exp, system } = self;
        extras.add(Subject::Message(conv, cseq), system.then_some(Extra::System));
        let body = body.map(opaque);
        let by =
            |(reaction, users): (Reaction, Vec<UserId>)| users.into_iter().map(move |user| (user, reaction.clone()));
        let reactions = reacts.into_iter().flat_map(by).collect();
        MessageView { conversation: conv, cseq, from, mid, ts, body, rev, deleted, hidden, re, reactions, exp }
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
}

impl ConversationWire<'_> {
    pub(crate) fn into_view(self, extras: &mut Extras) -> ConversationView {
        let Self { conv: id, kind, with, name, members, head, read, peer, last, .. } = self;
        extras.add(Subject::Conversation(id), self.data.map(opaque).map(Extra::Data));
        let own = OwnView { blocked: self.blocked, mute_until: self.mute_until, archived: self.archived };
        let last = last.into_iter().map(|message| message.into_view(extras)).collect();
        ConversationView { id, kind, with, name, members, head, read, peer, own, last, ttl: ttl_of(self.ttl_ms) }
    }
}

#[derive(Deserialize)]
pub(crate) struct ProfileWire<'a> {
    user: UserId,
    rev: u64,
    name: Option<String>,
    avatar: Option<String>,
    #[serde(borrow, default, deserialize_with = "present")]
    data: Option<&'a RawValue>,
}

impl From<ProfileWire<'_>> for ProfileView {
    fn from(ProfileWire { user, rev, name, avatar, data }: ProfileWire<'_>) -> Self {
        Self { user, rev, name, avatar, data: data.map(opaque) }
    }
}

#[derive(Deserialize)]
pub(crate) struct MemberEventWire {
    conv: ConversationId,
    user: UserId,
    op: String,
    role: Option<String>,
    by: UserId,
    ts: Timestamp,
}

impl From<MemberEventWire> for EventKind {
    fn from(wire: MemberEventWire) -> Self {
        let MemberEventWire { conv, user, op, role, by, ts } = wire;
        match known::<MemberChange>(&op) {
            Some(change) => {
                Self::Member { conversation: conv, user, change, role: role.as_deref().map(role_of), by, ts }
            }
            None => Self::Unknown,
        }
    }
}

#[derive(Deserialize)]
pub(crate) struct MemberWire {
    user: UserId,
    role: String,
}

impl From<MemberWire> for MemberView {
    fn from(wire: MemberWire) -> Self {
        Self { user: wire.user, role: role_of(&wire.role) }
    }
}

#[derive(Deserialize)]
pub(crate) struct ReceiptWire {
    user: UserId,
    read: Cseq,
    dlvd: Cseq,
}

impl From<ReceiptWire> for ReceiptView {
    fn from(wire: ReceiptWire) -> Self {
        Self { user: wire.user, read: wire.read, delivered: wire.dlvd }
    }
}

/// An unknown role from a later version is treated as the least privileged one.
fn role_of(name: &str) -> MemberRole {
    known(name).unwrap_or(MemberRole::Member)
}

#[derive(Deserialize)]
pub(crate) struct TimerWire {
    conv: ConversationId,
    ttl_ms: u64,
    by: UserId,
    ts: Timestamp,
}

impl From<TimerWire> for EventKind {
    fn from(TimerWire { conv, ttl_ms, by, ts }: TimerWire) -> Self {
        Self::Timer { conversation: conv, ttl: ttl_of(ttl_ms), by, ts }
    }
}

/// Zero means no timer. So does a value from a later version that this one cannot represent, because each message
/// carries its own expiry time.
fn ttl_of(millis: u64) -> Option<Ttl> {
    Ttl::try_from(millis).ok()
}

/// One of a closed list of names, if this version has it.
fn known<T: DeserializeOwned>(name: &str) -> Option<T> {
    let name: StrDeserializer<'_, NameError> = name.into_deserializer();
    T::deserialize(name).ok()
}

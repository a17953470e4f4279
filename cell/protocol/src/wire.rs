//! The JSON shapes of profiles, members and timers, as a client reads them.

use cell_types::{Body, ConversationId, Cseq, MemberChange, MemberRole, Timestamp, Ttl, UserId};
use serde::de::value::{Error as NameError, StrDeserializer};
use serde::de::{DeserializeOwned, IntoDeserializer};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::server::{EventKind, MemberView, ProfileView, ReceiptView};

/// Unlike serde's own `Option`, keeps `null`: it is a body like any other.
pub(crate) fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<&'de RawValue>, D::Error> {
    Deserialize::deserialize(deserializer).map(Some)
}

/// The server validated the body when it accepted it.
pub(crate) fn opaque(raw: &RawValue) -> Body {
    Body::copy_checked(raw.get().as_bytes())
}

pub(crate) fn all<T, U: From<T>>(items: Vec<T>) -> Vec<U> {
    items.into_iter().map(U::from).collect()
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
pub(crate) fn role_of(name: &str) -> MemberRole {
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
pub(crate) fn ttl_of(millis: u64) -> Option<Ttl> {
    Ttl::try_from(millis).ok()
}

/// One of a closed list of names, if this version has it.
pub(crate) fn known<T: DeserializeOwned>(name: &str) -> Option<T> {
    let name: StrDeserializer<'_, NameError> = name.into_deserializer();
    T::deserialize(name).ok()
}

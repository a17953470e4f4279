//! Parses the events of a mailbox, and the notices of a page, which have the same fields.

use crate::conversation::ConversationWire;
use crate::message::MessageWire;
use crate::server::{Event, EventKind};
use crate::wire::{MemberEventWire, TimerWire, all, known, opaque};
use cell_types::{Audience, ConversationId, Cseq, Eseq, Reaction, Timestamp, Useq, UserId};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

#[derive(Deserialize)]
struct EventHead<'a> {
    u: Useq,
    #[serde(default)]
    n: u64,
    #[serde(borrow, default)]
    k: Cow<'a, str>,
}

#[derive(Deserialize)]
struct WatermarkWire {
    conv: ConversationId,
    user: UserId,
    upto: Cseq,
}

#[derive(Deserialize)]
struct HeadWire<'a> {
    conv: ConversationId,
    cseq: Cseq,
    eseq: Eseq,
    since: Option<Eseq>,
    #[serde(borrow, default)]
    msgs: Vec<MessageWire<'a>>,
}

#[derive(Deserialize)]
struct EditWire<'a> {
    conv: ConversationId,
    cseq: Cseq,
    rev: u32,
    #[serde(borrow)]
    body: &'a RawValue,
    ts: Timestamp,
}

#[derive(Deserialize)]
struct DeleteWire {
    conv: ConversationId,
    cseq: Cseq,
    rev: u32,
    ts: Timestamp,
}

#[derive(Deserialize)]
struct ReactWire {
    conv: ConversationId,
    cseq: Cseq,
    user: UserId,
    key: Reaction,
    on: bool,
}

#[derive(Deserialize)]
struct MetaWire<'a> {
    conv: ConversationId,
    cseq: Cseq,
    #[serde(borrow)]
    meta: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct BlockWire {
    user: UserId,
    on: bool,
}

#[derive(Deserialize)]
struct HideWire {
    conv: ConversationId,
    cseq: Cseq,
}

#[derive(Deserialize)]
struct ArrangeWire {
    conv: ConversationId,
    mute_until: Timestamp,
    archived: bool,
    #[serde(default)]
    marked: bool,
    #[serde(default)]
    notify: String,
}

#[derive(Deserialize)]
struct ShowWire {
    presence: Audience,
}

pub(super) fn event(line: &str) -> Result<Event, serde_json::Error> {
    let EventHead { u, n, k } = serde_json::from_str(line)?;
    Ok(Event { useq: u, covers: n.max(1), kind: event_kind(&k, line)? })
}

pub(super) fn event_kind(k: &str, line: &str) -> Result<EventKind, serde_json::Error> {
    Ok(match k {
        "msg" => EventKind::Message(serde_json::from_str::<MessageWire<'_>>(line)?.into()),
        "read" => {
            let WatermarkWire { conv, user, upto } = serde_json::from_str(line)?;
            EventKind::Read { conversation: conv, user, upto }
        }
        "dlvd" => {
            let WatermarkWire { conv, user, upto } = serde_json::from_str(line)?;
            EventKind::Delivered { conversation: conv, user, upto }
        }
        "conv" => EventKind::Conversation(serde_json::from_str::<ConversationWire<'_>>(line)?.into()),
        "state" => EventKind::State(serde_json::from_str::<ConversationWire<'_>>(line)?.into()),
        "member" => serde_json::from_str::<MemberEventWire>(line)?.into(),
        "head" => match serde_json::from_str(line)? {
            HeadWire { conv, cseq, eseq, since: None, .. } => EventKind::Head { conversation: conv, cseq, eseq },
            HeadWire { conv, cseq, eseq, since: Some(since), msgs } => {
                EventKind::InlineHead { conversation: conv, cseq, eseq, since, messages: all(msgs) }
            }
        },
        "edit" => {
            let EditWire { conv, cseq, rev, body, ts } = serde_json::from_str(line)?;
            EventKind::Edited { conversation: conv, cseq, rev, body: opaque(body), ts }
        }
        "del" => {
            let DeleteWire { conv, cseq, rev, ts } = serde_json::from_str(line)?;
            EventKind::Deleted { conversation: conv, cseq, rev, ts }
        }
        "react" => {
            let ReactWire { conv, cseq, user, key, on } = serde_json::from_str(line)?;
            EventKind::Reacted { conversation: conv, cseq, user, reaction: key, on }
        }
        "meta" => {
            let MetaWire { conv, cseq, meta } = serde_json::from_str(line)?;
            EventKind::Annotated { conversation: conv, cseq, meta: meta.map(opaque) }
        }
        "block" => {
            let BlockWire { user, on } = serde_json::from_str(line)?;
            EventKind::Blocked { user, on }
        }
        "hide" => {
            let HideWire { conv, cseq } = serde_json::from_str(line)?;
            EventKind::Hidden { conversation: conv, cseq }
        }
        "set" => {
            let ArrangeWire { conv, mute_until, archived, marked, notify } = serde_json::from_str(line)?;
            EventKind::Arranged {
                conversation: conv,
                mute_until,
                archived,
                marked,
                notify: known(&notify).unwrap_or_default(),
            }
        }
        "timer" => serde_json::from_str::<TimerWire>(line)?.into(),
        "show" => EventKind::Shown { to: serde_json::from_str::<ShowWire>(line)?.presence },
        kind => crate::notice::read(kind, line).map_or(EventKind::Unknown, EventKind::Notice),
    })
}

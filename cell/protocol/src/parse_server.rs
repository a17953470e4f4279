//! Parses a server's frames leniently: fields and kinds that a later version added are skipped.

use std::borrow::Cow;

use cell_types::{Audience, ConversationId, Cseq, Eseq, FileId, FileName, Reaction, Timestamp, Useq, UserId};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::conversation::ConversationWire;
use crate::error::{ErrorCode, ErrorFrame};
use crate::message::MessageWire;
use crate::server::{
    Answer, Event, EventKind, Limits, PageMore, PresenceView, ServerFrame, Snapshot, Welcome, WhyFresh,
};
use crate::wire::{MemberEventWire, MemberWire, ProfileWire, ReceiptWire, TimerWire, all, opaque};

/// The line is not a server frame.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("a server frame must be a JSON object")]
    NotAnObject,
    #[error("failed to parse a server frame")]
    Json(#[from] serde_json::Error),
}

/// Reads one line.
pub fn parse_server(line: &str) -> Result<ServerFrame, Error> {
    // Derived readers would take an array of the fields' values as well.
    if !line.trim_ascii_start().starts_with('{') {
        return Err(Error::NotAnObject);
    }
    let head: Head<'_> = serde_json::from_str(line)?;
    Ok(match &*head.t {
        "" => ServerFrame::KeepAlive,
        "ev" => ServerFrame::Event(event(line)?),
        "ok" | "page" | "convs" | "members" | "receipts" | "pong" | "pins" | "profiles" | "upload" | "file"
        | "found" => {
            let AnswerHead { id } = serde_json::from_str(line)?;
            ServerFrame::Answer { id, answer: answer(&head.t, line)? }
        }
        "welcome" => ServerFrame::Welcome(welcome(line)?),
        "snap" => ServerFrame::Snapshot(snapshot(line)?),
        "live" => ServerFrame::Live { head: serde_json::from_str::<LiveWire>(line)?.u },
        "err" => ServerFrame::Error(error(line)?),
        "pres" => {
            let PresenceWire { id, users } = serde_json::from_str(line)?;
            match id {
                Some(id) => ServerFrame::Answer { id, answer: Answer::Presence { users } },
                None => ServerFrame::Presence { users },
            }
        }
        "typing" => {
            let TypingWire { conv, from } = serde_json::from_str(line)?;
            ServerFrame::Typing { conversation: conv, from }
        }
        "goaway" => {
            let GoAwayWire { after_ms, url, why } = serde_json::from_str(line)?;
            ServerFrame::GoAway { after_ms, url, why }
        }
        _ => ServerFrame::Unknown,
    })
}

#[derive(Deserialize)]
struct Head<'a> {
    #[serde(borrow, default)]
    t: Cow<'a, str>,
}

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
}

#[derive(Deserialize)]
struct ShowWire {
    presence: Audience,
}

fn event(line: &str) -> Result<Event, serde_json::Error> {
    let EventHead { u, n, k } = serde_json::from_str(line)?;
    let kind = match &*k {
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
        "block" => {
            let BlockWire { user, on } = serde_json::from_str(line)?;
            EventKind::Blocked { user, on }
        }
        "hide" => {
            let HideWire { conv, cseq } = serde_json::from_str(line)?;
            EventKind::Hidden { conversation: conv, cseq }
        }
        "set" => {
            let ArrangeWire { conv, mute_until, archived } = serde_json::from_str(line)?;
            EventKind::Arranged { conversation: conv, mute_until, archived }
        }
        "timer" => serde_json::from_str::<TimerWire>(line)?.into(),
        "show" => EventKind::Shown { to: serde_json::from_str::<ShowWire>(line)?.presence },
        kind => crate::notice::read(kind, line).map_or(EventKind::Unknown, EventKind::Notice),
    };
    Ok(Event { useq: u, covers: n.max(1), kind })
}

#[derive(Deserialize)]
struct AnswerHead {
    id: u32,
}

#[derive(Deserialize)]
struct OkWire {
    conv: Option<ConversationId>,
    cseq: Option<Cseq>,
    #[serde(default)]
    ts: Timestamp,
    #[serde(default)]
    dup: bool,
    rev: Option<u32>,
}

#[derive(Deserialize)]
struct PageWire<'a> {
    conv: ConversationId,
    #[serde(borrow)]
    msgs: Vec<MessageWire<'a>>,
    #[serde(default)]
    more: bool,
    more_before: Option<bool>,
    more_after: Option<bool>,
    eseq: Option<Eseq>,
}

#[derive(Deserialize)]
struct ConversationsWire<'a> {
    #[serde(borrow)]
    convs: Vec<ConversationWire<'a>>,
    next: Option<String>,
    unread: Option<u64>,
}

#[derive(Deserialize)]
struct MembersWire {
    conv: ConversationId,
    members: Vec<MemberWire>,
    next: Option<String>,
}

#[derive(Deserialize)]
struct ReceiptsWire {
    conv: ConversationId,
    receipts: Vec<ReceiptWire>,
    next: Option<String>,
}

#[derive(Deserialize)]
struct PinsWire {
    conv: ConversationId,
    pins: Vec<Cseq>,
}

#[derive(Deserialize)]
struct ProfilesWire<'a> {
    #[serde(borrow)]
    profiles: Vec<ProfileWire<'a>>,
}

#[derive(Deserialize)]
struct UploadWire {
    conv: ConversationId,
    file: FileId,
    url: String,
    exp: Timestamp,
}

#[derive(Deserialize)]
struct FileWire {
    file: FileId,
    name: FileName,
    size: u64,
    r#type: String,
    url: String,
    exp: Timestamp,
}

#[derive(Deserialize)]
struct FoundWire<'a> {
    #[serde(borrow)]
    msgs: Vec<MessageWire<'a>>,
    next: Option<String>,
}

#[derive(Deserialize)]
struct PongWire {
    now: Timestamp,
}

/// An answer does not name its command, so the variant is inferred from its `t` and its fields.
fn answer(t: &str, line: &str) -> Result<Answer, serde_json::Error> {
    Ok(match t {
        "page" => page(serde_json::from_str(line)?),
        "convs" => {
            let ConversationsWire { convs, next, unread } = serde_json::from_str(line)?;
            Answer::Conversations { conversations: all(convs), next, unread }
        }
        "members" => {
            let MembersWire { conv, members, next } = serde_json::from_str(line)?;
            Answer::Members { conversation: conv, members: all(members), next }
        }
        "receipts" => {
            let ReceiptsWire { conv, receipts, next } = serde_json::from_str(line)?;
            Answer::Receipts { conversation: conv, receipts: all(receipts), next }
        }
        "pins" => {
            let PinsWire { conv, pins } = serde_json::from_str(line)?;
            Answer::Pins { conversation: conv, pins }
        }
        "profiles" => {
            let ProfilesWire { profiles } = serde_json::from_str(line)?;
            Answer::Profiles { profiles: all(profiles) }
        }
        "upload" => {
            let UploadWire { conv, file, url, exp } = serde_json::from_str(line)?;
            Answer::Upload { conversation: conv, file, url, exp }
        }
        "file" => {
            let FileWire { file, name, size, r#type: media_type, url, exp } = serde_json::from_str(line)?;
            Answer::File { file, name, size, media_type, url, exp }
        }
        "found" => {
            let FoundWire { msgs, next } = serde_json::from_str(line)?;
            Answer::Found { messages: all(msgs), next }
        }
        "pong" => Answer::Pong { now: serde_json::from_str::<PongWire>(line)?.now },
        _ => match serde_json::from_str(line)? {
            OkWire { conv: Some(conversation), cseq: Some(cseq), ts, dup, .. } => {
                Answer::Sent { conversation, cseq, ts, again: dup }
            }
            OkWire { conv: Some(conversation), .. } => Answer::Made { conversation },
            OkWire { rev: Some(rev), .. } => Answer::Amended { rev },
            OkWire { .. } => Answer::Done,
        },
    })
}

fn page(wire: PageWire<'_>) -> Answer {
    let more = match wire {
        PageWire { eseq: Some(eseq), more, .. } => PageMore::Since { more, eseq },
        PageWire { more_before: None, more_after: None, more, .. } => PageMore::OneWay(more),
        PageWire { more_before, more_after, .. } => {
            PageMore::Around { before: more_before.unwrap_or(false), after: more_after.unwrap_or(false) }
        }
    };
    let messages = all(wire.msgs);
    Answer::Page { conversation: wire.conv, messages, more }
}

#[derive(Deserialize)]
struct WelcomeWire {
    user: UserId,
    sess: String,
    rt: String,
    ep: String,
    head: Useq,
    resumed: bool,
    why: Option<String>,
    hb_ms: u64,
    limits: Limits,
    now: Timestamp,
    vapid: Option<String>,
    features: Option<Vec<String>>,
}

fn welcome(line: &str) -> Result<Welcome, serde_json::Error> {
    let WelcomeWire { user, sess, rt, ep, head, resumed, why, hb_ms, limits, now, vapid, features } =
        serde_json::from_str(line)?;
    // An unknown reason from a later version still means that the session is fresh.
    let why = match why.as_deref() {
        Some("trimmed") => WhyFresh::Trimmed,
        Some("epoch") => WhyFresh::Epoch,
        Some("ahead") => WhyFresh::Ahead,
        _ => WhyFresh::New,
    };
    Ok(Welcome {
        user,
        session: sess,
        resume_token: rt,
        ep,
        head,
        fresh: (!resumed).then_some(why),
        heartbeat_ms: hb_ms,
        limits,
        now,
        vapid,
        features,
    })
}

#[derive(Deserialize)]
struct SnapshotWire<'a> {
    at: Useq,
    #[serde(borrow)]
    convs: Vec<ConversationWire<'a>>,
    next: Option<String>,
    #[serde(default)]
    show: Option<Audience>,
    unread: Option<u64>,
}

fn snapshot(line: &str) -> Result<Snapshot, serde_json::Error> {
    let SnapshotWire { at, convs, next, show, unread } = serde_json::from_str(line)?;
    Ok(Snapshot { at, conversations: all(convs), next, shown_to: show.unwrap_or_default(), unread })
}

#[derive(Deserialize)]
struct PresenceWire {
    id: Option<u32>,
    users: Vec<PresenceView>,
}

#[derive(Deserialize)]
struct TypingWire {
    conv: ConversationId,
    from: UserId,
}

#[derive(Deserialize)]
struct LiveWire {
    u: Useq,
}

#[derive(Deserialize)]
struct GoAwayWire {
    #[serde(default)]
    after_ms: u64,
    url: Option<String>,
    why: Option<String>,
}

#[derive(Deserialize)]
struct ErrorWire {
    id: Option<u32>,
    code: u16,
    #[serde(default)]
    name: String,
    #[serde(default)]
    temp: bool,
    retry_ms: Option<u64>,
    #[serde(default)]
    msg: String,
}

fn error(line: &str) -> Result<ErrorFrame, serde_json::Error> {
    let ErrorWire { id, code, name, temp, retry_ms, msg } = serde_json::from_str(line)?;
    let code = ErrorCode::by_name(&name).unwrap_or_else(|| ErrorCode::nearest(code, temp));
    let name = if name.is_empty() { code.name().into() } else { name.into() };
    Ok(ErrorFrame { id, code, name, retry_ms, message: msg })
}

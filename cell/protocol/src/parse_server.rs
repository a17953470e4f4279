//! Parses a server's frames leniently: fields and kinds that a later version added are skipped.

mod event;

use std::borrow::Cow;

use cell_types::{Audience, ConversationId, Cseq, Eseq, FileId, FileName, Timestamp, Useq, UserId};
use serde::Deserialize;
use serde_json::value::RawValue;

use self::event::{event, event_kind};
use crate::conversation::ConversationWire;
use crate::error::{ErrorCode, ErrorFrame};
use crate::message::MessageWire;
use crate::server::{Answer, Limits, PageMore, PageNotice, PresenceView, ServerFrame, Snapshot, Welcome, WhyFresh};
use crate::wire::{MemberWire, ProfileWire, ReceiptWire, all};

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
        | "found" | "blocks" => {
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
        t @ ("signal" | "delta" | "viewed" | "unviewed") => {
            let (conversation, frame) = crate::Transient::read(t, line)?;
            ServerFrame::Transient { conversation, frame }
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
    viewers: Option<u64>,
    #[serde(default)]
    name: String,
    #[serde(default)]
    head: Cseq,
    #[serde(default)]
    eseq: Eseq,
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
    #[serde(borrow, default)]
    notices: Vec<&'a RawValue>,
}

#[derive(Deserialize)]
struct NoticeHead {
    after: Cseq,
    eseq: Eseq,
    k: String,
}

#[derive(Deserialize)]
struct BlocksWire {
    users: Vec<UserId>,
    next: Option<String>,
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
    #[serde(default)]
    incomplete: bool,
}

#[derive(Deserialize)]
struct PongWire {
    now: Timestamp,
}

/// An answer does not name its command, so the variant is inferred from its `t` and its fields.
fn answer(t: &str, line: &str) -> Result<Answer, serde_json::Error> {
    Ok(match t {
        "page" => page(serde_json::from_str(line)?)?,
        "blocks" => {
            let BlocksWire { users, next } = serde_json::from_str(line)?;
            Answer::Blocks { users, next }
        }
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
            let FoundWire { msgs, next, incomplete } = serde_json::from_str(line)?;
            let messages = all(msgs);
            if incomplete { Answer::PartlyFound { messages, next } } else { Answer::Found { messages, next } }
        }
        "pong" => Answer::Pong { now: serde_json::from_str::<PongWire>(line)?.now },
        _ => match serde_json::from_str(line)? {
            OkWire { conv: Some(conversation), cseq: Some(cseq), ts, dup, .. } => {
                Answer::Sent { conversation, cseq, ts, again: dup }
            }
            OkWire { conv: Some(conversation), viewers: Some(viewers), name, head, eseq, .. } => {
                Answer::Viewing { conversation, name, head, eseq, viewers }
            }
            OkWire { conv: Some(conversation), .. } => Answer::Made { conversation },
            OkWire { rev: Some(rev), .. } => Answer::Amended { rev },
            OkWire { .. } => Answer::Done,
        },
    })
}

fn page(wire: PageWire<'_>) -> Result<Answer, serde_json::Error> {
    let more = match wire {
        PageWire { eseq: Some(eseq), more, .. } => PageMore::Since { more, eseq },
        PageWire { more_before: None, more_after: None, more, .. } => PageMore::OneWay(more),
        PageWire { more_before, more_after, .. } => {
            PageMore::Around { before: more_before.unwrap_or(false), after: more_after.unwrap_or(false) }
        }
    };
    let notice = |json: &RawValue| {
        let NoticeHead { after, eseq, k } = serde_json::from_str(json.get())?;
        Ok(PageNotice { after, eseq, event: event_kind(&k, json.get())? })
    };
    let notices = wire.notices.into_iter().map(notice).collect::<Result<_, serde_json::Error>>()?;
    Ok(Answer::Page { conversation: wire.conv, messages: all(wire.msgs), more, notices })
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
    #[serde(default)]
    vapids: std::collections::BTreeMap<String, String>,
    features: Option<Vec<String>>,
}

fn welcome(line: &str) -> Result<Welcome, serde_json::Error> {
    let WelcomeWire { user, sess, rt, ep, head, resumed, why, hb_ms, limits, now, vapid, vapids, features } =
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
        vapids,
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

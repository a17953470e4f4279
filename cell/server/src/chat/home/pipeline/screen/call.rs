//! One call of the before-send hook: the JSON of the request, and the check of the response.

use bytes::Bytes;
use cell_api::model::raw;
use cell_core::mailboxes::Labels;
use cell_core::record::{Action, AmendKind, Change};
use cell_protocol::check_push;
use cell_protocol::limits::BODY_LEN_MAX;
use cell_protocol::{InvalidJson, check_json};
use cell_types::backend::HookType;
use cell_types::{Body, ConversationId, ConversationKind, Cseq, FileId, MessageId, UserId};
use cell_types::{PushChoice, Tag, Timestamp};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use sha2::{Digest, Sha256};
use tokio::time::timeout;

use crate::common::application::{Hook, PostRequest, PostResponse};

/// The largest body, with room for indentation and other fields.
const RESPONSE_LEN_MAX: usize = 2 * BODY_LEN_MAX;

const REASON_CHARS_MAX: usize = 256;
const REASON_DEFAULT: &str = "the application rejected this command";

/// A hash of the request, so repeats of a command have the same `webhook-id`.
pub(super) type Id = u128;

pub(super) struct Call {
    pub(super) id: Id,
    json: Bytes,
    has_body: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Decision {
    Allow(Ruling),
    /// With the text for the client.
    Reject(String),
}

/// What the hook changes in a command that it allows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Ruling {
    pub(super) replacement: Option<Body>,
    pub(super) push: PushChoice,
}

/// Its text goes into the log, so it quotes nothing from the response.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Error {
    #[error("failed to post the request: {0}")]
    Post(String),
    #[error("there was no response within `timeoutMs`")]
    TimedOut,
    #[error("the status is {0} instead of 200")]
    Status(u16),
    #[error("the response is not a JSON object of at most {RESPONSE_LEN_MAX} bytes with a valid `action` and `reason`")]
    Malformed,
    #[error("`replace` has no `body`")]
    NoBody,
    #[error("only `send` and `edit` can be replaced")]
    NotReplaceable,
    #[error("`body` {0}")]
    Body(InvalidJson),
    #[error("{0}")]
    Push(String),
}

#[derive(Default, Serialize)]
struct Request<'a> {
    r#type: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    conv: Option<ConversationId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<ConversationKind>,
    #[serde(skip_serializing_if = "Option::is_none")]
    users: Option<&'a [UserId]>,
    from: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    mid: Option<MessageId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cseq: Option<Cseq>,
    #[serde(skip_serializing_if = "Option::is_none")]
    re: Option<Cseq>,
    #[serde(skip_serializing_if = "Option::is_none")]
    files: Option<&'a [FileId]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<Box<RawValue>>,
    /// It keeps equal signals from having the same `webhook-id`.
    #[serde(skip_serializing_if = "Option::is_none")]
    ts: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    conversation: Option<Labelled<'a>>,
}

#[derive(Serialize)]
struct Labelled<'a> {
    key: Option<&'a str>,
    tags: &'a [Tag],
    data: Option<Box<RawValue>>,
}

#[derive(Deserialize)]
struct Response<'a> {
    action: String,
    #[serde(borrow, default, deserialize_with = "present")]
    body: Option<&'a RawValue>,
    reason: Option<String>,
    #[serde(borrow)]
    push: Option<&'a RawValue>,
}

/// Keeps `null`, which is a body like any other.
fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<&'de RawValue>, D::Error> {
    Deserialize::deserialize(deserializer).map(Some)
}

impl Call {
    /// `users` are the members of a direct conversation.
    pub(super) fn new(kind: HookType, change: &Change, users: Option<&[UserId]>, labels: &Labels) -> Self {
        Self::of(request(kind, change, users), labels)
    }

    pub(super) fn of_signal(from: &UserId, id: ConversationId, data: &Body, labels: &Labels, now: Timestamp) -> Self {
        let (conv, kind, from, data, ts) = (Some(id), Some(id.kind()), from.as_str(), Some(raw(data)), Some(now));
        Self::of(Request { r#type: "signal", conv, kind, from, data, ts, ..Request::default() }, labels)
    }

    fn of<'a>(mut request: Request<'a>, Labels { key, data, tags, .. }: &'a Labels) -> Self {
        request.conversation =
            request.conv.map(|_| Labelled { key: key.as_deref(), tags, data: data.as_ref().map(raw) });
        let json = serde_json::to_vec(&request).expect("a request is plain data");
        let id = Id::from_be_bytes(*Sha256::digest(&json).first_chunk().expect("a SHA-256 hash has 32 bytes"));
        Self { id, json: json.into(), has_body: request.body.is_some() }
    }

    pub(super) async fn post(&self, hook: &Hook) -> Result<Decision, Error> {
        let post = PostRequest {
            id: format!("hook_{:032x}", self.id),
            content_type: "application/json",
            body: self.json.clone(),
            timeout: hook.timeout,
            response_len_max: RESPONSE_LEN_MAX,
        };
        let reply = timeout(hook.timeout, hook.endpoint.post(post)).await.map_err(|_| Error::TimedOut)?;
        self.read(&reply.map_err(Error::Post)?)
    }

    fn read(&self, reply: &PostResponse) -> Result<Decision, Error> {
        if reply.status != 200 {
            return Err(Error::Status(reply.status));
        }
        // The derived reader would also accept an array of the fields' values.
        let is_object = reply.body.trim_ascii_start().starts_with(b"{");
        let response = serde_json::from_slice(&reply.body).ok().filter(|_| is_object);
        let Response { action, body, reason, push } = response.ok_or(Error::Malformed)?;
        let replacement = match action.as_str() {
            "allow" => None,
            "replace" if !self.has_body => return Err(Error::NotReplaceable),
            "replace" => Some(check_json(body.ok_or(Error::NoBody)?, BODY_LEN_MAX).map_err(Error::Body)?),
            "reject" => {
                let reason = reason.as_deref().unwrap_or(REASON_DEFAULT);
                return Ok(Decision::Reject(reason.chars().take(REASON_CHARS_MAX).collect()));
            }
            _ => return Err(Error::Malformed),
        };
        let push = check_push(push).map_err(|failure| Error::Push(failure.message))?;
        Ok(Decision::Allow(Ruling { replacement, push }))
    }
}

fn request<'a>(kind: HookType, change: &'a Change, users: Option<&'a [UserId]>) -> Request<'a> {
    let (conv, from) = (change.conversation(), change.actor.user().map_or("", UserId::as_str));
    let plain = Request { r#type: kind.name(), conv, from, mid: change.mid, ..Request::default() };
    let described = |plain| Request { kind: conv.map(ConversationId::kind), users, ..plain };
    match &change.action {
        Action::Send(send) => {
            let files = Some(&send.files[..]).filter(|files| !files.is_empty());
            described(Request { mid: Some(send.mid), re: send.re, files, body: Some(raw(&send.body)), ..plain })
        }
        Action::Amend(amend) => described(match (&amend.change, Some(amend.cseq)) {
            (AmendKind::Edit { mid, body }, cseq) => Request { mid: Some(*mid), cseq, body: Some(raw(body)), ..plain },
            (AmendKind::React { reaction, .. }, cseq) => Request { cseq, key: Some(reaction.as_str()), ..plain },
            (AmendKind::Delete, cseq) => Request { cseq, ..plain },
        }),
        Action::Update(update) => described(Request { mid: Some(update.mid), name: update.name.as_deref(), ..plain }),
        Action::ReserveFile(file) => described(Request {
            mid: Some(file.request),
            name: Some(file.name.as_str()),
            size: Some(file.size),
            ..plain
        }),
        Action::MakeGroup(make) => {
            Request { conv: None, mid: Some(make.mid), name: Some(&make.name), users: Some(&make.users), ..plain }
        }
        Action::ChangeMembers(add) => Request { mid: add.mid, users: Some(&add.users), ..plain },
        _ => described(plain),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(has_body: bool, status: u16, response: &str) -> Result<Decision, Error> {
        let reply = PostResponse { status, retry_after: None, body: response.to_owned().into() };
        Call { id: 0, json: Bytes::new(), has_body }.read(&reply)
    }

    #[test]
    fn a_replacement_is_kept_as_written_except_for_line_breaks() {
        let replaced = |json: &'static str| {
            Ok(Decision::Allow(Ruling { replacement: Some(Body::from_checked(json.into())), ..Ruling::default() }))
        };
        assert_eq!(read(true, 200, "{\"action\":\"replace\",\"body\":[1.0,\n 2]}"), replaced("[1.0, 2]"));
        assert_eq!(read(true, 200, r#"{"action":"replace","body":null}"#), replaced("null"));
    }

    #[test]
    fn a_reason_is_optional_and_cut_to_256_characters() {
        let long = format!(r#"{{"action":"reject","reason":"{}"}}"#, "ü".repeat(300));
        assert_eq!(read(false, 200, &long), Ok(Decision::Reject("ü".repeat(256))));
        assert_eq!(read(true, 200, r#"{"action":"reject"}"#), Ok(Decision::Reject(REASON_DEFAULT.into())));
    }

    #[test]
    fn every_other_response_is_a_failure() {
        assert_eq!(read(true, 201, r#"{"action":"allow"}"#), Err(Error::Status(201)));
        for malformed in ["", "{}", r#"["allow",1,null]"#, r#"{"action":"Allow"}"#, r#"{"action":"allow""#] {
            assert_eq!(read(true, 200, malformed), Err(Error::Malformed), "{malformed}");
        }
        assert_eq!(read(true, 200, r#"{"action":"replace"}"#), Err(Error::NoBody));
        assert_eq!(read(false, 200, r#"{"action":"replace","body":1}"#), Err(Error::NotReplaceable));
        let large = format!(r#"{{"action":"replace","body":"{}"}}"#, "x".repeat(BODY_LEN_MAX));
        assert!(matches!(read(true, 200, &large), Err(Error::Body(_))));
    }
}

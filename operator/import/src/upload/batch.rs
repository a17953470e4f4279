//! Builds the requests of `POST /v1/imports`.

use std::collections::{BTreeMap, HashMap};

use cell_types::UserId;
use cell_types::file::UNATTACHED_FILES_MAX;
use serde::Serialize;
use serde_json::json;

use super::files::{Outcome, Uploaded};
use crate::attachment::{Attachment, with_placeholders};
use crate::export::Message;

/// Limits of the server API. The bytes leave room for the fields around the messages.
const MESSAGES_MAX: usize = 256;
const MESSAGES_LEN_MAX: usize = 260_000;

/// The most files of one sender in one batch. The other half of the server's limit is left for unattached files from
/// the import of another export.
const SENDER_FILES_MAX: usize = UNATTACHED_FILES_MAX / 2;

#[derive(Serialize)]
struct Wire<'a> {
    from: &'a UserId,
    ts: u64,
    body: Body<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    re: Option<u64>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    reacts: BTreeMap<&'a str, Vec<&'a UserId>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<&'a str>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Body<'a> {
    Text(String),
    Object {
        text: String,
        #[serde(skip_serializing_if = "<[_]>::is_empty")]
        mentions: &'a [UserId],
        #[serde(skip_serializing_if = "Vec::is_empty")]
        files: Vec<&'a Uploaded>,
        #[serde(skip_serializing_if = "Option::is_none")]
        sent: Option<u64>,
    },
}

/// The messages of the next request: at least one. `replies` has the `re` of each.
pub(super) fn next<'a>(pending: &'a [Message], replies: &[Option<u64>]) -> &'a [Message] {
    let (mut len, mut files_of) = (0, HashMap::new());
    let fitting = pending.iter().zip(replies).take(MESSAGES_MAX).take_while(|(message, re)| {
        let references = message.files.iter().map(|file| Attachment::json_len_max(file.name.as_str()));
        len += encode(message, &[], **re).len() + 1 + references.sum::<usize>();
        let files = files_of.entry(&message.from).or_insert(0);
        *files += message.files.len();
        len <= MESSAGES_LEN_MAX && *files <= SENDER_FILES_MAX
    });
    &pending[..fitting.count().max(1)]
}

/// `target` is the JSON field that names the conversation. `files` has the outcomes of each message's uploads.
pub(super) fn request(
    target: &str,
    head: u64,
    batch: &[Message],
    files: &[Vec<Outcome>],
    replies: &[Option<u64>],
) -> String {
    let encoded: Vec<_> =
        batch.iter().zip(files).zip(replies).map(|((message, files), re)| encode(message, files, *re)).collect();
    format!(r#"{{{target},"after":{head},"msgs":[{}]}}"#, encoded.join(","))
}

/// A request that is always refused, because its message replies to itself. The server checks that after position and time.
pub(super) fn probe(target: &str, first: &Message, head: u64) -> String {
    let message = json!({"from": first.from, "ts": first.ts.as_millis(), "body": "-", "re": head + 1});
    format!(r#"{{{target},"after":{head},"msgs":[{message}]}}"#)
}

fn encode(message: &Message, outcomes: &[Outcome], re: Option<u64>) -> String {
    let mut reacts: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (user, key) in &message.reactions {
        reacts.entry(key.as_str()).or_default().push(user);
    }
    let skipped = message.files.iter().zip(outcomes).filter(|(_, outcome)| outcome.is_err());
    let text = with_placeholders(message.text.clone(), skipped.map(|(file, _)| file.name.as_str()));
    let (uploaded, mentions) = (Vec::from_iter(outcomes.iter().flatten()), &message.mentions);
    let sent = (message.sent != message.ts).then(|| message.sent.as_millis());
    let files = uploaded.iter().map(|file| file.id.as_str()).collect();
    let body = if uploaded.is_empty() && mentions.is_empty() && sent.is_none() {
        Body::Text(text)
    } else {
        Body::Object { text, mentions, files: uploaded, sent }
    };
    let wire = Wire { from: &message.from, ts: message.ts.as_millis(), body, re, reacts, files };
    serde_json::to_string(&wire).expect("a message is plain data with string keys")
}

//! Builds the requests of `POST /v1/imports`.

use std::collections::{BTreeMap, HashMap};

use cell_types::UserId;
use cell_types::file::UNATTACHED_FILES_MAX;
use serde::Serialize;
use serde_json::json;

use super::files::{Outcome, Uploaded};
use super::resume::Position;
use crate::attachment::{Attachment, placeholder};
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
    WithFiles { text: String, files: Vec<&'a Uploaded> },
}

/// The messages of the next request: at least one.
pub(super) fn next<'a>(messages: &'a [Message], position: &Position) -> &'a [Message] {
    let pending = &messages[position.next..];
    let (mut len, mut files_of) = (0, HashMap::new());
    let fitting = pending.iter().take(MESSAGES_MAX).take_while(|message| {
        let references = message.files.iter().map(|file| Attachment::json_len_max(file.name.as_str()));
        len += encode(message, &[], position).len() + 1 + references.sum::<usize>();
        let files = files_of.entry(&message.from).or_insert(0);
        *files += message.files.len();
        len <= MESSAGES_LEN_MAX && *files <= SENDER_FILES_MAX
    });
    &pending[..fitting.count().max(1)]
}

/// `target` is the JSON field that names the conversation. `files` has the outcomes of each message's uploads.
pub(super) fn request(target: &str, batch: &[Message], files: &[Vec<Outcome>], position: &Position) -> String {
    let encoded: Vec<_> = batch.iter().zip(files).map(|(message, files)| encode(message, files, position)).collect();
    format!(r#"{{{target},"after":{},"msgs":[{}]}}"#, position.head, encoded.join(","))
}

/// A request that is always refused, because its message replies to itself. The server checks that after position and time.
pub(super) fn probe(target: &str, first: &Message, position: &Position) -> String {
    let message = json!({"from": first.from, "ts": first.ts.as_millis(), "body": "-", "re": position.head + 1});
    format!(r#"{{{target},"after":{},"msgs":[{message}]}}"#, position.head)
}

fn encode(message: &Message, outcomes: &[Outcome], position: &Position) -> String {
    let mut reacts: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (user, key) in &message.reactions {
        reacts.entry(key.as_str()).or_default().push(user);
    }
    let re = message.re.and_then(|index| position.cseq_of(index));
    let (text, uploaded) = (text(message, outcomes), Vec::from_iter(outcomes.iter().flatten()));
    let files = uploaded.iter().map(|file| file.id.as_str()).collect();
    let body = if uploaded.is_empty() { Body::Text(text) } else { Body::WithFiles { text, files: uploaded } };
    let wire = Wire { from: &message.from, ts: message.ts.as_millis(), body, re, reacts, files };
    serde_json::to_string(&wire).expect("a message is plain data with string keys")
}

/// A message without a text of its own names the files that were skipped.
fn text(message: &Message, outcomes: &[Outcome]) -> String {
    let skipped = message.files.iter().zip(outcomes).filter(|(_, outcome)| outcome.is_err() && !message.has_own_text);
    let lines = std::iter::once(message.text.clone()).chain(skipped.map(|(file, _)| placeholder(file.name.as_str())));
    lines.filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
}

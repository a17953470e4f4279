//! The route for imports. It checks only the shape: the leader checks times, senders and replies, after repeats and conflicts.

use std::collections::BTreeMap;

use cell_core::record::{Import, ImportedMessage};
use cell_protocol::Failure;
use cell_types::{ConversationId, Cseq, FileId, Reaction, Timestamp, UserId};
use serde::Deserialize;
use utoipa::ToSchema;

use super::{Parsed, change};
use crate::input::{self, Input, Object, invalid};
use crate::model::{self, Raw, schema};

/// A batch is one entry of the Raft log.
const MESSAGES_MAX: usize = 256;

/// Exactly one of `conv` and `users` names the conversation.
#[derive(Deserialize, ToSchema)]
struct ImportBatch {
    #[schema(value_type = Option<schema::ConversationId>)]
    conv: Option<String>,
    /// The users of a direct conversation.
    #[schema(value_type = Option<Vec<schema::UserId>>, min_items = 2, max_items = 2)]
    users: Option<Vec<UserId>>,
    /// The conversation's `head`. The messages are numbered from `after` + 1.
    #[schema(value_type = u64)]
    after: Cseq,
    #[schema(value_type = Vec<ImportMessage>, min_items = 1, max_items = 256)]
    msgs: Vec<Object<ImportMessage>>,
}

#[derive(Deserialize, ToSchema)]
struct ImportMessage {
    #[schema(value_type = schema::UserId)]
    from: UserId,
    /// The original time. It never decreases within a conversation.
    #[schema(value_type = u64)]
    ts: Timestamp,
    #[schema(value_type = schema::Body)]
    body: Raw,
    /// The `cseq` of an earlier message that this one replies to.
    #[schema(value_type = Option<u64>)]
    re: Option<Cseq>,
    #[schema(value_type = Option<schema::Reactions>)]
    reacts: Option<BTreeMap<Reaction, Vec<UserId>>>,
    /// Files that the sender has reserved for this conversation and uploaded, and that no other message has.
    #[schema(value_type = Option<Vec<schema::FileId>>, max_items = 10)]
    files: Option<Vec<String>>,
}

/// Import a batch of messages
///
/// Appends all messages or none. An exact repeat returns `dup`. A conflict returns 409 with the conversation's `head`.
#[utoipa::path(post, path = "/v1/imports", request_body = ImportBatch,
    responses((status = 200, body = model::Imported)))]
pub(super) fn import_messages(input: &Input<'_>) -> Parsed {
    let ImportBatch { conv, users, after, msgs } = input.json()?;
    let numbered = input::items("msgs", msgs, 1..=MESSAGES_MAX)?.into_iter().enumerate();
    let (messages, files): (Vec<_>, Vec<_>) =
        numbered.map(|(index, Object(imported))| message(index, imported)).collect::<Result<_, _>>()?;
    let users = users.map(input::pair).transpose()?;
    let conversation = match (conv, &users) {
        (Some(conv), None) => input::conversation("conv", &conv)?,
        (None, Some((one, other))) => ConversationId::direct(one, other),
        _ => return Err(invalid("conv", "or `users` is required, but not both")),
    };
    let files = if files.iter().all(Vec::is_empty) { Vec::new() } else { files };
    change(None, Import { files, ..Import::new(conversation, users, after, messages) })
}

fn message(index: usize, message: ImportMessage) -> Result<(ImportedMessage, Vec<FileId>), Failure> {
    let ImportMessage { from, ts, body, re, reacts, files } = message;
    let files = input::files(&format!("msgs[{index}].files"), files)?;
    let of_key = |(key, users): (Reaction, Vec<UserId>)| users.into_iter().map(move |user| (user, key.clone()));
    let reactions = reacts.into_iter().flatten().flat_map(of_key).collect();
    let body = input::body(&format!("msgs[{index}].body"), &body)?;
    Ok((ImportedMessage { sender: from, ts, body, re, reactions }, files))
}

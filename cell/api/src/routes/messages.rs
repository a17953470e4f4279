//! Routes for messages, reactions, pins and read receipts.

use cell_core::record::{self, AmendKind};
use cell_protocol::Failure;
use cell_types::{Cseq, Eseq, UserId};
use serde::Deserialize;
use utoipa::ToSchema;

use super::parameters::{Idempotent, Limit, Position, Since};
use super::{Parsed, change, on_conversation};
use crate::input::{self, Input, Object, invalid};
use crate::model::{self, Raw, schema};
use crate::op::{ConversationOp, HistoryPage};

#[derive(Deserialize, ToSchema)]
struct SendMessage {
    #[schema(value_type = schema::UserId)]
    from: UserId,
    #[schema(value_type = schema::Recipient)]
    to: Object<Recipient>,
    #[schema(value_type = schema::Body)]
    body: Raw,
    /// The `cseq` of the message that this one replies to.
    #[schema(value_type = Option<u64>)]
    re: Option<Cseq>,
    /// A system message names a `conv`, and its sender need not be a member.
    system: Option<bool>,
    /// Files that the sender has reserved for this conversation and uploaded, and that no other message has.
    #[schema(value_type = Option<Vec<schema::FileId>>, max_items = 10)]
    files: Option<Vec<String>>,
    /// The body is a placeholder. Send the text as deltas, and then edit the message. Only that edit causes push notifications.
    stream: Option<bool>,
    #[schema(value_type = Option<schema::PushChoice>)]
    push: Option<Raw>,
}

#[derive(Deserialize)]
pub(super) struct Recipient {
    user: Option<UserId>,
    conv: Option<String>,
}

impl Recipient {
    pub(super) fn parse(self) -> Result<record::Recipient, Failure> {
        match (self.user, self.conv) {
            (Some(user), None) => Ok(record::Recipient::User(user)),
            (None, Some(conv)) => input::conversation("to.conv", &conv).map(record::Recipient::Conversation),
            _ => Err(invalid("to", "must have exactly one of `user` and `conv`")),
        }
    }
}

/// Send a message
///
/// The sender must be a member, unless it is a system message.
#[utoipa::path(post, path = "/v1/messages", params(Idempotent), request_body = SendMessage,
    responses((status = 200, body = model::Sent)))]
pub(super) fn send_message(input: &Input<'_>) -> Parsed {
    let SendMessage { from, to: Object(to), body, re, system, files, stream, push } = input.json()?;
    let (is_stream, push) = (stream.unwrap_or(false), cell_protocol::check_push(push.as_deref())?);
    let files = input::files("files", files)?;
    let (mid, body, is_system) = (input.mid()?, input::body("body", &body)?, system.unwrap_or(false));
    let to = to.parse()?;
    if is_system && matches!(to, record::Recipient::User(_)) {
        return Err(invalid("to", "must name a `conv` in a `system` message"));
    }
    change(
        Some(from),
        record::SendMessage { re, files, is_system, is_stream, push, ..record::SendMessage::new(to, mid, body) },
    )
}

/// List messages
///
/// Takes at most one of `before`, `after`, `around` and `since`. Without any, it returns the newest messages.
#[utoipa::path(get, path = "/v1/conversations/{conv}/messages", params(Limit, Position, Since),
    responses((status = 200, body = schema::MessagePage)))]
pub(super) fn list_messages(input: &Input<'_>) -> Parsed {
    let cseq = |name| input.query_number(name).map(|number| number.map(Cseq::new));
    let positions = [
        cseq("before")?.map(HistoryPage::Before),
        cseq("after")?.map(HistoryPage::After),
        cseq("around")?.map(HistoryPage::Around),
        input.query_number("since")?.map(Eseq::new).map(HistoryPage::Since),
    ];
    let mut given = positions.into_iter().flatten();
    let page = given.next().unwrap_or(HistoryPage::Newest);
    if given.next().is_some() {
        return Err(invalid("before", "and `after`, `around` and `since` exclude each other"));
    }
    on_conversation(input, ConversationOp::History { page, limit: input.limit()? })
}

/// Get a message
#[utoipa::path(get, path = "/v1/conversations/{conv}/messages/{cseq}",
    responses((status = 200, body = schema::Message)))]
pub(super) fn get_message(input: &Input<'_>) -> Parsed {
    on_conversation(input, ConversationOp::Message(input.cseq()?))
}

#[derive(Deserialize, ToSchema)]
struct EditMessage {
    #[schema(value_type = schema::Body)]
    body: Raw,
}

/// Edit a message as its sender
#[utoipa::path(patch, path = "/v1/conversations/{conv}/messages/{cseq}", params(Idempotent),
    request_body = EditMessage, responses((status = 200, body = model::Revision)))]
pub(super) fn edit_message(input: &Input<'_>) -> Parsed {
    let EditMessage { body } = input.json()?;
    let body = input::body("body", &body)?;
    amend(input, None, AmendKind::Edit { mid: input.mid()?, body })
}

/// Delete a message
#[utoipa::path(delete, path = "/v1/conversations/{conv}/messages/{cseq}",
    responses((status = 200, body = model::Revision)))]
pub(super) fn delete_message(input: &Input<'_>) -> Parsed {
    amend(input, None, AmendKind::Delete)
}

/// Add a member's reaction
#[utoipa::path(put, path = "/v1/conversations/{conv}/messages/{cseq}/reactions/{key}/{user}",
    responses((status = 200, body = model::Revision)))]
pub(super) fn add_reaction(input: &Input<'_>) -> Parsed {
    amend(input, Some(input.path("user")?), AmendKind::React { reaction: input.path("key")?, on: true })
}

/// Remove a member's reaction
#[utoipa::path(delete, path = "/v1/conversations/{conv}/messages/{cseq}/reactions/{key}/{user}",
    responses((status = 200, body = model::Revision)))]
pub(super) fn remove_reaction(input: &Input<'_>) -> Parsed {
    amend(input, Some(input.path("user")?), AmendKind::React { reaction: input.path("key")?, on: false })
}

/// Pin a message
#[utoipa::path(put, path = "/v1/conversations/{conv}/messages/{cseq}/pin",
    responses((status = 200, body = schema::Empty)))]
pub(super) fn pin_message(input: &Input<'_>) -> Parsed {
    change(None, record::Pin::new(input.conversation()?, input.cseq()?, true))
}

/// Unpin a message
#[utoipa::path(delete, path = "/v1/conversations/{conv}/messages/{cseq}/pin",
    responses((status = 200, body = schema::Empty)))]
pub(super) fn unpin_message(input: &Input<'_>) -> Parsed {
    change(None, record::Pin::new(input.conversation()?, input.cseq()?, false))
}

/// List the pinned messages
#[utoipa::path(get, path = "/v1/conversations/{conv}/pins", responses((status = 200, body = model::Pins)))]
pub(super) fn list_pins(input: &Input<'_>) -> Parsed {
    on_conversation(input, ConversationOp::Pins)
}

#[derive(Deserialize, ToSchema)]
struct MarkRead {
    /// The `cseq` of the last message that the user has read.
    #[schema(value_type = u64)]
    upto: Cseq,
}

/// Advance a member's read mark
#[utoipa::path(put, path = "/v1/conversations/{conv}/read/{user}", request_body = MarkRead,
    responses((status = 200, body = schema::Empty)))]
pub(super) fn mark_read(input: &Input<'_>) -> Parsed {
    let MarkRead { upto } = input.json()?;
    change(Some(input.path("user")?), record::MarkRead::new(input.conversation()?, upto))
}

fn amend(input: &Input<'_>, user: Option<UserId>, kind: AmendKind) -> Parsed {
    change(user, record::Amend::new(input.conversation()?, input.cseq()?, kind))
}

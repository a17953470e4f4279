//! Routes for messages, reactions, pins and read receipts.

use cell_protocol::Failure;
use cell_types::{ConversationId, Cseq, Eseq, UserId};
use serde::Deserialize;
use utoipa::ToSchema;

use super::parameters::{Idempotent, Limit, Position, Since};
use super::{Action, Parsed, on_conversation};
use crate::input::{self, Input, Object, invalid};
use crate::model::{self, Raw, schema};
use crate::op::{ConversationOp, FileOp, HistoryPage, NewMessage, Request};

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
    pub(super) user: Option<UserId>,
    conv: Option<String>,
}

impl Recipient {
    pub(super) fn conversation(&self, from: &UserId) -> Result<ConversationId, Failure> {
        match (&self.user, &self.conv) {
            (Some(user), None) => Ok(ConversationId::direct(from, user)),
            (None, Some(conv)) => input::conversation("to.conv", conv),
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
    let (mid, body, system) = (input.mid()?, input::body("body", &body)?, system.unwrap_or(false));
    let id = to.conversation(&from)?;
    if system && to.user.is_some() {
        return Err(invalid("to", "must name a `conv` in a `system` message"));
    }
    let message = NewMessage { from, to_user: to.user, mid, body, re, system };
    Ok(Action::Call(if is_stream || push != cell_types::PushChoice::Usual {
        Request::Conversation(id, ConversationOp::App(crate::op::AppOp::Send { message, files, is_stream, push }))
    } else if files.is_empty() {
        Request::Conversation(id, ConversationOp::Send(message))
    } else {
        Request::File(id, FileOp::Send(message, files))
    }))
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
    on_conversation(input, ConversationOp::Edit { cseq: input.cseq()?, mid: input.mid()?, body })
}

/// Delete a message
#[utoipa::path(delete, path = "/v1/conversations/{conv}/messages/{cseq}",
    responses((status = 200, body = model::Revision)))]
pub(super) fn delete_message(input: &Input<'_>) -> Parsed {
    on_conversation(input, ConversationOp::DeleteMessage(input.cseq()?))
}

/// Add a member's reaction
#[utoipa::path(put, path = "/v1/conversations/{conv}/messages/{cseq}/reactions/{key}/{user}",
    responses((status = 200, body = model::Revision)))]
pub(super) fn add_reaction(input: &Input<'_>) -> Parsed {
    let (cseq, reaction, user) = (input.cseq()?, input.path("key")?, input.path("user")?);
    on_conversation(input, ConversationOp::React { cseq, user, reaction, on: true })
}

/// Remove a member's reaction
#[utoipa::path(delete, path = "/v1/conversations/{conv}/messages/{cseq}/reactions/{key}/{user}",
    responses((status = 200, body = model::Revision)))]
pub(super) fn remove_reaction(input: &Input<'_>) -> Parsed {
    let (cseq, reaction, user) = (input.cseq()?, input.path("key")?, input.path("user")?);
    on_conversation(input, ConversationOp::React { cseq, user, reaction, on: false })
}

/// Pin a message
#[utoipa::path(put, path = "/v1/conversations/{conv}/messages/{cseq}/pin",
    responses((status = 200, body = schema::Empty)))]
pub(super) fn pin_message(input: &Input<'_>) -> Parsed {
    on_conversation(input, ConversationOp::Pin { cseq: input.cseq()?, on: true })
}

/// Unpin a message
#[utoipa::path(delete, path = "/v1/conversations/{conv}/messages/{cseq}/pin",
    responses((status = 200, body = schema::Empty)))]
pub(super) fn unpin_message(input: &Input<'_>) -> Parsed {
    on_conversation(input, ConversationOp::Pin { cseq: input.cseq()?, on: false })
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
    on_conversation(input, ConversationOp::Read { user: input.path("user")?, upto })
}

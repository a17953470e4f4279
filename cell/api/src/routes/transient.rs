//! Routes for streamed text, signals and annotations.

use cell_core::record;
use cell_protocol::limits::{BODY_LEN_MAX, SIGNAL_LEN_MAX};
use cell_types::UserId;
use serde::Deserialize;
use utoipa::ToSchema;

use super::{Parsed, change, on_conversation};
use crate::input::{self, DATA_LEN_MAX, Input, too_large};
use crate::model::{self, Raw, schema};
use crate::op::ConversationOp;

#[derive(Deserialize, ToSchema)]
struct SendDelta {
    /// The UTF-8 bytes of the text before this piece.
    at: usize,
    text: String,
}

/// Send a piece of a streamed message's text
///
/// A repeat is harmless. A gap is a conflict whose `at` is the position to continue from, which is 0 after a failover. The whole text
/// has at most 65,536 bytes. After five minutes without a piece, the stream ends by itself.
#[utoipa::path(post, path = "/v1/conversations/{conv}/messages/{cseq}/deltas", request_body = SendDelta,
    responses((status = 200, body = model::Streamed)))]
pub(super) fn send_delta(input: &Input<'_>) -> Parsed {
    let SendDelta { at, text } = input.json()?;
    if text.len() > BODY_LEN_MAX {
        return Err(too_large("text", format_args!("must have at most {BODY_LEN_MAX} bytes")));
    }
    on_conversation(input, ConversationOp::Delta { cseq: input.cseq()?, at, text })
}

#[derive(Deserialize, ToSchema)]
struct SendSignal {
    #[schema(value_type = schema::UserId)]
    from: UserId,
    /// Any JSON value of at most 1,024 bytes.
    #[schema(value_type = Value)]
    data: Raw,
}

/// Send a signal to the connected members and viewers
///
/// It is not stored. Its sender need not be a member, and may send five a second in a conversation.
#[utoipa::path(post, path = "/v1/conversations/{conv}/signals", request_body = SendSignal,
    responses((status = 200, body = schema::Empty)))]
pub(super) fn send_signal(input: &Input<'_>) -> Parsed {
    let SendSignal { from, data } = input.json()?;
    on_conversation(input, ConversationOp::Signal { from, data: input::opaque("data", &data, SIGNAL_LEN_MAX)? })
}

#[derive(Deserialize, ToSchema)]
struct Annotate {
    /// `null` removes it.
    #[schema(value_type = schema::Data)]
    meta: Raw,
    /// The revision that the annotation is for. Another one is a conflict.
    rev: Option<u32>,
}

/// Set a message's `meta`
///
/// This is no edit, and an edit removes it.
#[utoipa::path(put, path = "/v1/conversations/{conv}/messages/{cseq}/meta", request_body = Annotate,
    responses((status = 200, body = model::Revision)))]
pub(super) fn annotate_message(input: &Input<'_>) -> Parsed {
    let Annotate { meta, rev } = input.json()?;
    let meta = (meta.get() != "null").then(|| input::opaque("meta", &meta, DATA_LEN_MAX)).transpose()?;
    change(None, record::Annotate::new(input.conversation()?, input.cseq()?, meta, rev))
}

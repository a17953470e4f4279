//! Routes that search messages.

use cell_protocol::{Failure, SearchFilter, SearchScope};
use cell_types::Cseq;

use super::parameters::{Cursor, Filters, Limit, Thread};
use super::{Action, Parsed, on_conversation};
use crate::input::Input;
use crate::model;
use crate::op::{ConversationOp, Request, Search, UserOp};

/// Search a conversation
///
/// Takes at least one of `q`, `from`, `mentions` and `re`, all of which must match. A request does a bounded amount of work, so
/// follow `next` until it is `null`.
#[utoipa::path(get, path = "/v1/conversations/{conv}/search", params(Filters, Thread, Cursor, Limit),
    responses((status = 200, body = model::Found)))]
pub(super) fn search_conversation(input: &Input<'_>) -> Parsed {
    on_conversation(input, ConversationOp::Search(search(input, SearchScope::Conversation)?))
}

/// Search a user's conversations
///
/// Takes at least one of `q`, `from` and `mentions`, all of which must match. It finds only what the user can read, one conversation
/// after the other. A request does a bounded amount of work, so follow `next` until it is `null`.
#[utoipa::path(get, path = "/v1/users/{user}/search", params(Filters, Cursor, Limit),
    responses((status = 200, body = model::Found)))]
pub(super) fn search_user(input: &Input<'_>) -> Parsed {
    Ok(Action::Call(Request::User(input.path("user")?, UserOp::Search(search(input, SearchScope::User)?))))
}

fn search(input: &Input<'_>, scope: SearchScope) -> Result<Search, Failure> {
    let filter = SearchFilter {
        q: input.query_text("q")?,
        from: input.query_text("from")?,
        mentions: input.query_text("mentions")?,
        re: input.query_number("re")?.map(Cseq::new),
    };
    filter.check(scope).map_err(|invalid| Failure::new(invalid.code(), invalid.to_string()))?;
    Ok(Search { filter, cursor: input.cursor()?, limit: input.limit()? })
}

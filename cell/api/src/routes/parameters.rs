//! Describes the query parameters and headers that [`crate::input::Input`] reads.

#![expect(dead_code, reason = "these types exist only for the OpenAPI document")]

use utoipa::IntoParams;

#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
pub(super) struct Idempotent {
    /// Makes the request safe to repeat. A UUID is used as the `mid`, and any other key becomes one as UUIDv5 in the URL namespace.
    #[param(rename = "Idempotency-Key", pattern = "^[!-~]{1,255}$", nullable = false)]
    key: Option<String>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Limit {
    /// The maximum number of items. It is clamped to the range 1 to 100.
    #[param(default = 50)]
    limit: Option<u64>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Cursor {
    /// The `next` of the previous page.
    #[param(max_length = 256)]
    cursor: Option<String>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Position {
    /// Messages before this `cseq`.
    before: Option<u64>,
    /// Messages after this `cseq`.
    after: Option<u64>,
    /// Messages around this `cseq`, including it.
    around: Option<u64>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Since {
    /// What happened after this `eseq`.
    since: Option<u64>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Filters {
    /// Up to 8 words or phrases in quotation marks, of 256 bytes in all. Each must be a substring of the message's text or of a file's
    /// name. Case, accents, width, the kind of kana or apostrophe, and invisible characters are ignored.
    #[param(max_length = 256)]
    q: Option<String>,
    /// The sender.
    #[param(min_length = 1, max_length = 128)]
    from: Option<String>,
    /// A user among the first 64 strings of the body's `mentions`.
    #[param(min_length = 1, max_length = 128)]
    mentions: Option<String>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Thread {
    /// Replies to this `cseq`.
    re: Option<u64>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Tagged {
    /// Only conversations with this tag.
    #[param(min_length = 1, max_length = 64)]
    tag: Option<String>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Selection {
    /// With `true`, only conversations that have unread messages or are marked as unread.
    unread: Option<bool>,
    /// Only conversations that are archived, or only the others.
    archived: Option<bool>,
    #[param(pattern = "^(direct|group)$")]
    kind: Option<String>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Receipted {
    /// The message.
    cseq: u64,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct ReportFilter {
    #[param(pattern = "^(open|resolved)$", default = "open")]
    state: Option<String>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Users {
    /// Repeat it for each user.
    #[param(min_items = 1, max_items = 100)]
    user: Vec<String>,
}

//! Turns a [`Failure`] into an RFC 9457 problem document.

use axum::response::{IntoResponse, Response};
use cell_protocol::{ErrorCode, Failure};
use cell_types::Cseq;
use http::StatusCode;
use http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use serde::Serialize;
use utoipa::ToSchema;

use crate::Json;

pub(crate) const MEDIA_TYPE: &str = "application/problem+json";

/// An RFC 9457 problem document.
#[derive(Serialize, ToSchema)]
#[schema(as = Problem)]
pub(crate) struct ProblemDocument {
    /// `https://chatcells.dev/problems/` and the `name`.
    r#type: String,
    title: &'static str,
    status: u16,
    /// For logs. It names the field that is wrong, if there is one.
    detail: String,
    /// For programs, for example `mid_reuse`.
    name: &'static str,
    /// Whether the same request may succeed later.
    temp: bool,
    /// The conversation's head, in the conflict of an import.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>, nullable = false)]
    head: Option<Cseq>,
    /// The position to continue from, in the conflict of a delta.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    at: Option<u64>,
}

/// A failure as an HTTP response.
pub struct Problem(pub Failure);

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        self.respond(false)
    }
}

impl Problem {
    /// A failure has one position, which the route of deltas calls `at`.
    pub(crate) fn respond(self, is_of_delta: bool) -> Response {
        let Self(Failure { code: error, message, retry_ms, head, .. }) = self;
        let (head, at) = if is_of_delta { (None, head.map(Cseq::get)) } else { (head, None) };
        let (status, name, temp) = (error.code(), error.name(), error.is_temporary());
        let code = StatusCode::from_u16(status).expect("error codes are HTTP statuses");
        let document = ProblemDocument {
            r#type: format!("https://chatcells.dev/problems/{name}"),
            title: code.canonical_reason().unwrap_or(name),
            status,
            detail: message,
            name,
            temp,
            head,
            at,
        };
        let seconds = retry_ms.unwrap_or(0).div_ceil(1000).max(1);
        let retry = temp.then_some([(RETRY_AFTER, seconds)]);
        let challenge = (error == ErrorCode::Token).then_some([(WWW_AUTHENTICATE, "Bearer")]);
        (code, [(CONTENT_TYPE, MEDIA_TYPE)], retry, challenge, Json::of(&document).0).into_response()
    }
}

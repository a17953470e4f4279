//! Routes for reports, bans, silences and the load of cells.

use cell_core::record;
use cell_protocol::limits::COMMENT_CHARS_MAX;
use cell_protocol::{ErrorCode, Failure};
use cell_types::{FileId, Timestamp};
use serde::Deserialize;
use utoipa::ToSchema;

use super::parameters::{Cursor, Limit, ReportFilter};
use super::{Action, Parsed, change};
use crate::input::{Input, invalid, too_large};
use crate::model::{self, ReportId, schema};
use crate::op::{ClusterOp, Listed, Request};

/// List reports
///
/// They come in no particular order. A page may be short or empty, so follow `next` until it is `null`.
#[utoipa::path(get, path = "/v1/reports", params(ReportFilter, Cursor, Limit), responses((status = 200, body = model::Reports)))]
pub(super) fn list_reports(input: &Input<'_>) -> Parsed {
    match input.query_text::<String>("state")?.as_deref() {
        None | Some("open") => list(input, Listed::OpenReports),
        Some("resolved") => list(input, Listed::ResolvedReports),
        Some(_) => Err(invalid("state", "must be `open` or `resolved`")),
    }
}

#[derive(Deserialize, ToSchema)]
struct Resolution {
    #[schema(max_length = 1000)]
    note: Option<String>,
}

/// Resolve a report
///
/// The report is removed 30 days later.
#[utoipa::path(post, path = "/v1/reports/{id}/resolution", request_body = Resolution, responses((status = 200, body = schema::Empty)))]
pub(super) fn resolve_report(input: &Input<'_>) -> Parsed {
    let Resolution { note } = input.json()?;
    if note.as_ref().is_some_and(|note| note.chars().count() > COMMENT_CHARS_MAX) {
        return Err(too_large("note", format_args!("must have at most {COMMENT_CHARS_MAX} characters")));
    }
    let ReportId(id, report) = report_id(input)?;
    change(None, record::Resolve::new(id, report, note))
}

/// Download a file of a reported message
#[utoipa::path(get, path = "/v1/reports/{id}/files/{file}", responses((status = 200, description = "The bytes.", content_type = "*/*")))]
pub(super) fn get_reported_file(input: &Input<'_>) -> Parsed {
    Ok(Action::Evidence(report_id(input)?, FileId::named(&input.path::<String>("file")?)))
}

/// List the banned users
///
/// They come in no particular order. A page may be short or empty, so follow `next` until it is `null`.
#[utoipa::path(get, path = "/v1/bans", params(Cursor, Limit), responses((status = 200, body = model::Bans)))]
pub(super) fn list_bans(input: &Input<'_>) -> Parsed {
    list(input, Listed::Bans)
}

#[derive(Deserialize, ToSchema)]
struct Silence {
    /// Without a time, the silence lasts until it is deleted.
    #[schema(value_type = Option<u64>)]
    until: Option<Timestamp>,
}

/// Silence one user in a conversation
///
/// This is separate from the conversation's restrictions, and has no limit on the number of users.
#[utoipa::path(put, path = "/v1/conversations/{conv}/silenced/{user}", request_body = Silence,
    responses((status = 200, body = schema::Empty)))]
pub(super) fn silence_user(input: &Input<'_>) -> Parsed {
    let Silence { until } = input.json()?;
    // Zero would lift the silence. The leader refuses any other past time.
    silence(input, until.unwrap_or(Timestamp::MAX).max(Timestamp::from_millis(1)))
}

/// Lift one user's silence
#[utoipa::path(delete, path = "/v1/conversations/{conv}/silenced/{user}", responses((status = 200, body = schema::Empty)))]
pub(super) fn unsilence_user(input: &Input<'_>) -> Parsed {
    silence(input, Timestamp::default())
}

/// List the cells with their load
#[utoipa::path(get, path = "/v1/cells", responses((status = 200, body = model::Cells)))]
pub(super) fn list_cells(_: &Input<'_>) -> Parsed {
    Ok(Action::Call(Request::Cluster(ClusterOp::Cells)))
}

fn silence(input: &Input<'_>, until: Timestamp) -> Parsed {
    change(None, record::Silence::new(input.conversation()?, input.path("user")?, until))
}

fn list(input: &Input<'_>, of: Listed) -> Parsed {
    Ok(Action::Call(Request::Cluster(ClusterOp::List { of, cursor: input.cursor()?, limit: input.limit()? })))
}

fn report_id(input: &Input<'_>) -> Result<ReportId, Failure> {
    input.path::<String>("id")?.parse().map_err(|()| Failure::new(ErrorCode::NotFound, "no such report"))
}

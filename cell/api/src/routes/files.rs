//! Routes that issue the signed URLs of attachments. The bytes do not pass through this crate's routes.

use cell_core::record;
use cell_types::{FileId, FileName, UserId};
use serde::Deserialize;
use utoipa::ToSchema;

use super::messages::Recipient;
use super::parameters::Idempotent;
use super::{Action, Parsed, change};
use crate::input::{Input, Object, invalid};
use crate::model::{self, schema};
use crate::op::{FileOp, Request};

#[derive(Deserialize, ToSchema)]
struct ReserveFile {
    #[schema(value_type = schema::UserId)]
    from: UserId,
    #[schema(value_type = schema::Recipient)]
    to: Object<Recipient>,
    #[schema(value_type = schema::FileName)]
    name: FileName,
    /// In bytes, at most the cluster's `files.sizeMax`.
    #[schema(minimum = 1)]
    size: u64,
}

/// Reserve a file
///
/// Upload the bytes to `url` within 15 minutes, then name the file in the `files` of a message. A user has at most 32 unattached
/// files per conversation.
#[utoipa::path(post, path = "/v1/files", params(Idempotent), request_body = ReserveFile,
    responses((status = 200, body = model::Reservation)))]
pub(super) fn reserve_file(input: &Input<'_>) -> Parsed {
    let ReserveFile { from, to: Object(to), name, size } = input.json()?;
    if size == 0 {
        return Err(invalid("size", "must be at least 1"));
    }
    change(Some(from), record::ReserveFile::new(to.parse()?, input.mid()?, name, size))
}

/// Get a file's download URL
///
/// The URL lasts five minutes and supports a single `Range`.
#[utoipa::path(get, path = "/v1/conversations/{conv}/files/{file}", responses((status = 200, body = model::FileLink)))]
pub(super) fn get_file(input: &Input<'_>) -> Parsed {
    let file = FileId::named(&input.path::<String>("file")?);
    Ok(Action::Call(Request::File(input.conversation()?, FileOp::Link(file))))
}

//! Keeps a message's files with its body in the outbox.
//!
//! Applications implement [`Store`](crate::store::Store) against records that cannot gain a field. A message with files
//! is therefore stored as the JSON array `[MARKER,["<file>",…],<body>]`. The marker nests deeper than the protocol
//! allows, so no real body has this form. If an older client sends one, the server refuses it instead of accepting it
//! without its files.

use bytes::Bytes;
use cell_protocol::Command;
use cell_types::{Body, FileId, MessageId};

use crate::store::SavedSend;

/// The opening of the array, and a marker that brings the depth to 33.
const PREFIX: &[u8] = b"[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]],";

/// The body for an [`Input::Send`](super::Input::Send) that binds these uploaded files to the message.
pub fn with_files(body: Body, files: &[FileId]) -> Body {
    if files.is_empty() {
        return body;
    }
    let ids = serde_json::to_vec(files).expect("file IDs are JSON strings");
    Body::from_checked([PREFIX, &ids, b",", body.as_bytes(), b"]"].concat().into())
}

pub(super) fn command(send: SavedSend, after: Option<MessageId>) -> Command {
    let SavedSend { mid, to, body, re, tried: _ } = send;
    let (body, files) = split(&body).unwrap_or((body, Vec::new()));
    Command::Send { to: to.into(), mid, body, after, re, files }
}

fn split(stored: &Body) -> Option<(Body, Vec<FileId>)> {
    let rest = stored.as_bytes().strip_prefix(PREFIX)?.strip_suffix(b"]")?;
    let (ids, body) = rest.split_at(rest.iter().position(|byte| *byte == b']')? + 1);
    let body = Body::from_checked(Bytes::copy_from_slice(body.strip_prefix(b",")?));
    Some((body, serde_json::from_slice(ids).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::to_body;

    #[test]
    fn the_stored_form_is_json_but_never_a_valid_body() {
        let (body, files) = (to_body(&["a]", "b"]).unwrap(), vec![FileId::FIRST, FileId::LAST]);
        let stored = with_files(body.clone(), &files);
        assert_eq!(split(&stored), Some((body.clone(), files)));
        assert!(to_body(&serde_json::from_slice::<serde_json::Value>(stored.as_bytes()).unwrap()).is_err());
        assert_eq!((split(&body), with_files(body.clone(), &[])), (None, body));
    }
}

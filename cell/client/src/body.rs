//! Message bodies. They are validated once, with the server's own parser, before they enter the outbox.

use bytes::Bytes;
use cell_protocol::{ClientFrame, ClientMessage, Command, Target, parse_client, write_client};
use cell_types::{Body, MessageId, UserId};
use serde::Serialize;

use crate::error::Error;

/// Serializes a value as a body.
///
/// # Errors
/// [`Error::Body`] if it cannot be serialized as JSON, or exceeds 64 KiB or 32 levels of nesting.
pub fn to_body<T: Serialize + ?Sized>(value: &T) -> Result<Body, Error> {
    let json = serde_json::to_vec(value).map_err(|error| Error::Body { why: error.to_string() })?;
    check(Body::from_checked(Bytes::from(json)))
}

/// Parses the body as the server will, because a body that the server would refuse must not enter the outbox.
fn check(body: Body) -> Result<Body, Error> {
    let to = Target::User("x".parse::<UserId>().expect("one letter is a user id"));
    let command = Command::send(to, MessageId::from_u128(0), body.clone());
    let mut line = Vec::new();
    write_client(&ClientFrame { ack: None, message: ClientMessage::Command { id: 0, command } }, &mut line);
    let line = str::from_utf8(&line).map_err(|error| Error::Body { why: error.to_string() })?;
    parse_client(line).map_err(|error| Error::Body { why: error.message })?;
    Ok(body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_json_within_the_limits_is_a_body() {
        assert_eq!(to_body("hé\n").unwrap().as_bytes(), "\"hé\\n\"".as_bytes());
        assert_eq!(to_body(&serde_json::json!({"text": "hi"})).unwrap().as_bytes(), br#"{"text":"hi"}"#);
    }

    #[test]
    fn json_in_a_string_is_not_unpacked() {
        let body = Body::from_checked(r#"{"$serde_json::private::RawValue":"[1]"}"#.into());
        assert_eq!(cell_protocol::parse_body::<serde_json::Value>(&body), None);
    }

    #[test]
    fn bodies_too_large_or_too_deep_are_refused_before_they_enter_the_outbox() {
        assert!(matches!(to_body(&"x".repeat(65_535)), Err(Error::Body { .. })));
        let deep: serde_json::Value = serde_json::from_str(&format!("{}{}", "[".repeat(33), "]".repeat(33))).unwrap();
        assert!(matches!(to_body(&deep), Err(Error::Body { .. })));
    }
}

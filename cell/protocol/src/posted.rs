//! The request bodies of clients without a WebSocket: an array of commands, and for a poll also the fields of a
//! `hello`.

use cell_types::DeviceId;

use crate::client::{ClientFrame, Hello};
use crate::limits::{INFLIGHT_MAX, VERSION};
use crate::object::{Field, Object};
use crate::parse_client::{parse_client, resume};
use crate::parse_error::{Fault, ParseError, ParseErrorKind};

/// A parsed command, or its parse error. Each is answered separately.
pub type PostedCommand = Result<ClientFrame, ParseError>;

/// The body of `POST /v1/poll`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Poll {
    pub hello: Hello,
    pub commands: Vec<PostedCommand>,
    /// How long to wait for new events, in milliseconds.
    pub wait_ms: u64,
}

/// Parses the body of `POST /v1/poll`.
///
/// # Errors
///
/// Fails if it is not one JSON object with the fields of a poll.
pub fn parse_poll(text: &str) -> Result<Poll, ParseError> {
    read(text, |object| {
        let hello = Hello {
            version: VERSION,
            device: object.required(Field::Dev)?.id()?,
            token: object.required(Field::Tok)?.text()?.into_owned(),
            resume: object.optional(Field::Resume)?.map(resume).transpose()?,
        };
        let wait_ms = object.optional(Field::WaitMs)?.map_or(Ok(0), |value| value.number())?;
        Ok(Poll { hello, commands: commands(object)?, wait_ms })
    })
}

/// Parses the body of `POST /v1/cmd`.
///
/// # Errors
///
/// Fails if it is not one JSON object, or has too many commands.
pub fn parse_commands(text: &str) -> Result<Vec<PostedCommand>, ParseError> {
    read(text, commands)
}

/// Parses the device ID that a client without a `hello` puts in its URL.
///
/// # Errors
///
/// Fails if the ID is not valid.
pub fn parse_device(text: &str) -> Result<DeviceId, ParseError> {
    text.parse().map_err(|error| refused(Fault::bad_request(format!("`dev` is not valid: {error}"))))
}

fn read<T>(text: &str, fields: impl FnOnce(&Object<'_>) -> Result<T, Fault>) -> Result<T, ParseError> {
    let object = Object::parse(text)
        .map_err(|error| refused(Fault::malformed(format!("expected a single JSON object: {error}"))))?;
    fields(&object).map_err(refused)
}

fn refused(fault: Fault) -> ParseError {
    ParseError { kind: fault.kind, id: None, ack: None, hello: false, message: fault.message }
}

fn commands(object: &Object<'_>) -> Result<Vec<PostedCommand>, Fault> {
    let Some(commands) = object.optional(Field::Cmds)? else { return Ok(Vec::new()) };
    let commands = commands.items()?;
    if commands.len() > INFLIGHT_MAX {
        return Err(Fault {
            kind: ParseErrorKind::TooLarge,
            message: format!("`cmds` must contain at most {INFLIGHT_MAX} commands"),
        });
    }
    Ok(commands.into_iter().map(|command| parse_client(command.get())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::{ClientMessage, Command};
    use crate::{ErrorCode, Resume};

    #[test]
    fn a_poll_has_the_fields_of_a_hello_and_commands() {
        let poll = parse_poll(
            r#"{"tok":"x","dev":"phone","resume":{"ep":"k3","useq":7},"cmds":[{"t":"ping","id":1}, {"t":"dance"}],"wait_ms":9}"#,
        )
        .unwrap();
        assert_eq!(poll.hello.resume, Some(Resume { ep: "k3".into(), useq: cell_types::Useq::new(7) }));
        assert_eq!(poll.wait_ms, 9);
        let ping = ClientMessage::Command { id: 1, command: Command::Ping };
        assert_eq!(poll.commands[0].as_ref().unwrap().message, ping);
        assert_eq!(poll.commands[1].as_ref().unwrap_err().to_frame().code, ErrorCode::UnknownCommand);
    }

    #[test]
    fn a_poll_without_its_fields_is_refused_as_a_whole() {
        for text in
            ["", "[]", "{}", r#"{"tok":"x"}"#, r#"{"tok":"x","dev":"a b"}"#, r#"{"tok":"x","dev":"a","cmds":{}}"#]
        {
            assert_eq!(parse_poll(text).unwrap_err().to_frame().code, ErrorCode::BadRequest, "{text}");
        }
        let many = format!("{{\"cmds\":[{}{{}}]}}", "{},".repeat(INFLIGHT_MAX));
        assert_eq!(parse_commands(&many).unwrap_err().to_frame().code, ErrorCode::TooLarge);
        assert_eq!(parse_commands("{}").unwrap(), []);
    }
}

//! Parses a client's frame: one pass over the JSON object, and a second over the fields of its command.

use std::borrow::Cow;

use cell_types::Useq;

use crate::client::{ClientFrame, ClientMessage, Hello, Resume};
use crate::fields::{Codec, Conv};
use crate::limits::EP_LEN_MAX;
use crate::object::{Field, Object};
use crate::operation::Operation;
use crate::parse_error::{Fault, ParseError, ParseErrorKind};
use crate::value::Value;

/// How much of an unknown `t` an error repeats, in characters.
const ECHO_CHARS_MAX: usize = 32;

/// Reads one line of a WebSocket text message.
pub fn parse_client(line: &str) -> Result<ClientFrame, ParseError> {
    let object = Object::parse(line).map_err(|error| ParseError {
        kind: ParseErrorKind::Malformed,
        id: None,
        ack: None,
        hello: false,
        message: format!("expected a single JSON object: {error}"),
    })?;
    frame(&object).map_err(|fault| ParseError {
        kind: fault.kind,
        id: readable(&object, Field::Id).and_then(|value| value.number_u32().ok()),
        ack: readable(&object, Field::A).and_then(|value| value.number().ok()).map(Useq::new),
        hello: readable(&object, Field::T).and_then(|value| value.text().ok()).is_some_and(|t| t == "hello"),
        message: fault.message,
    })
}

/// Reads a field leniently, for the error that answers a refused frame.
fn readable<'a>(object: &Object<'a>, field: Field) -> Option<Value<'a>> {
    object.get(field).ok().flatten()
}

fn frame(object: &Object<'_>) -> Result<ClientFrame, Fault> {
    let ack = object.optional(Field::A)?.map(Value::number).transpose()?.map(Useq::new);
    let Some(t) = object.get(Field::T)? else {
        return Ok(ClientFrame { ack, message: ClientMessage::KeepAlive });
    };
    let t = t.text()?;
    let operation = match &*t {
        "ack" => {
            let upto = Useq::new(object.required(Field::U)?.number()?);
            // Acks are cumulative, so the higher of the two is enough.
            return Ok(ClientFrame { ack: ack.max(Some(upto)), message: ClientMessage::Ack });
        }
        "typing" => {
            let conversation = Conv.read(object)?;
            return Ok(ClientFrame { ack, message: ClientMessage::Typing { conversation } });
        }
        "signal" => {
            let message =
                ClientMessage::Signal { conversation: Conv.read(object)?, data: crate::fields::Data.read(object)? };
            return Ok(ClientFrame { ack, message });
        }
        "hello" => return Ok(ClientFrame { ack, message: ClientMessage::Hello(hello(object)?) }),
        "read" if object.optional(Field::All)?.map(Value::flag).transpose()? == Some(true) => Operation::ReadAll,
        name => Operation::of(name).ok_or_else(|| unknown_command(name))?,
    };
    let id = object.required(Field::Id)?.number_u32()?;
    Ok(ClientFrame { ack, message: ClientMessage::Command { id, command: operation.read(object)? } })
}

fn unknown_command(t: &str) -> Fault {
    let echo: Cow<'_, str> = t.chars().take(ECHO_CHARS_MAX).collect();
    Fault { kind: ParseErrorKind::UnknownCommand, message: format!("unknown command {echo:?}") }
}

fn hello(object: &Object<'_>) -> Result<Hello, Fault> {
    Ok(Hello {
        version: object.required(Field::V)?.number_u32()?,
        device: object.required(Field::Dev)?.id()?,
        token: object.required(Field::Tok)?.text()?.into_owned(),
        resume: object.optional(Field::Resume)?.map(resume).transpose()?,
    })
}

pub(crate) fn resume(value: Value<'_>) -> Result<Resume, Fault> {
    let object = value.object()?;
    Ok(Resume {
        ep: object.required(Field::Ep)?.short_text(EP_LEN_MAX)?,
        useq: Useq::new(object.required(Field::Useq)?.number()?),
    })
}

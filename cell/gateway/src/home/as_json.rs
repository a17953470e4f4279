//! A client's command inside a peer frame. Its JSON is a released format, so it needs no second encoding.

use cell_protocol::{ClientFrame, ClientMessage, Command, parse_client, write_client};
use serde::de::Error as _;
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serializer};

pub fn serialize<S: Serializer>(command: &Command, serializer: S) -> Result<S::Ok, S::Error> {
    let mut json = Vec::new();
    let message = ClientMessage::Command { id: 0, command: command.clone() };
    write_client(&ClientFrame { ack: None, message }, &mut json);
    serializer.serialize_str(str::from_utf8(&json).map_err(S::Error::custom)?)
}

pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Command, D::Error> {
    match parse_client(&String::deserialize(deserializer)?).map_err(D::Error::custom)?.message {
        ClientMessage::Command { command, .. } => Ok(command),
        _ => Err(D::Error::custom("expected a command")),
    }
}

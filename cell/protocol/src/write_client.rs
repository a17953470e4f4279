//! Writes a client's frames as JSON.

use crate::client::{ClientFrame, ClientMessage, Hello};
use crate::fields::{Codec, Conv};
use crate::json::ObjectWriter;

/// Appends one JSON object, without a line break.
pub fn write_client(frame: &ClientFrame, out: &mut Vec<u8>) {
    let mut object = match &frame.message {
        ClientMessage::KeepAlive => ObjectWriter::begin(out),
        ClientMessage::Ack => {
            let mut object = ObjectWriter::frame(out, "ack");
            // An ack without a number acks nothing, which is the same as 0.
            object.number("u", frame.ack.unwrap_or_default().get());
            return object.end();
        }
        ClientMessage::Hello(message) => hello(message, out),
        ClientMessage::Typing { conversation: id } => {
            let mut object = ObjectWriter::frame(out, "typing");
            Conv.write(id, &mut object);
            object
        }
        ClientMessage::Signal { conversation, data } => {
            let mut object = ObjectWriter::frame(out, "signal");
            Conv.write(conversation, &mut object);
            crate::fields::Data.write(data, &mut object);
            object
        }
        ClientMessage::Command { id, command } => {
            let mut object = ObjectWriter::frame(out, command.name());
            object.number("id", u64::from(*id));
            command.write_fields(&mut object);
            object
        }
    };
    if let Some(ack) = frame.ack {
        object.number("a", ack.get());
    }
    object.end();
}

fn hello<'a>(hello: &Hello, out: &'a mut Vec<u8>) -> ObjectWriter<'a> {
    let mut object = ObjectWriter::frame(out, "hello");
    object.number("v", u64::from(hello.version));
    object.plain("dev", hello.device.as_str());
    object.text("tok", &hello.token);
    if let Some(resume) = &hello.resume {
        let mut cursor = ObjectWriter::begin(object.key("resume"));
        cursor.text("ep", &resume.ep);
        cursor.number("useq", resume.useq.get());
        cursor.end();
    }
    object
}

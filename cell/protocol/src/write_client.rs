//! Writes what a client says.

use cell_types::{Cseq, GroupHistory, MessageId, PushRegistration, Timestamp, Ttl};

use crate::client::{ClientFrame, ClientMessage, Command, ConversationRef, Hello, Page, Target};
use crate::json::ObjectWriter;

/// Stands for a conversation that no server made: well-formed, and never an id.
const NO_CONVERSATION: &str = "-";

/// Appends one JSON object, without a line break.
pub fn write_client(frame: &ClientFrame, out: &mut Vec<u8>) {
    let mut object = match &frame.message {
        ClientMessage::KeepAlive => ObjectWriter::begin(out),
        ClientMessage::Ack => {
            let mut object = ObjectWriter::frame(out, "ack");
            // Without a number it acks nothing, which 0 says too.
            object.number("u", frame.ack.unwrap_or_default().get());
            return object.end();
        }
        ClientMessage::Hello(message) => hello(message, out),
        ClientMessage::Typing { conversation: id } => {
            let mut object = ObjectWriter::frame(out, "typing");
            conversation(id, &mut object);
            object
        }
        ClientMessage::Command { id, command } => {
            let mut object = ObjectWriter::frame(out, name(command));
            object.number("id", u64::from(*id));
            fields(command, &mut object);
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
    object.plain("dev", &hello.device);
    object.text("tok", &hello.token);
    if let Some(resume) = &hello.resume {
        let mut cursor = ObjectWriter::begin(object.key("resume"));
        cursor.text("ep", &resume.ep);
        cursor.number("useq", resume.useq.get());
        cursor.end();
    }
    object
}

fn name(command: &Command) -> &'static str {
    match command {
        Command::Send { .. } => "send",
        Command::Edit { .. } => "edit",
        Command::Delete { .. } => "del",
        Command::React { .. } => "react",
        Command::History { .. } => "hist",
        Command::Conversations { .. } => "convs",
        Command::Read { .. } => "read",
        Command::MakeGroup { .. } => "mk",
        Command::AddMembers { .. } => "add",
        Command::RemoveMembers { .. } => "remove",
        Command::Leave { .. } => "leave",
        Command::ChangeRole { .. } => "role",
        Command::Members { .. } => "members",
        Command::Receipts { .. } => "receipts",
        Command::Watch { .. } => "watch",
        Command::Ping => "ping",
        Command::RegisterPush(_) => "push.reg",
        Command::UnregisterPush => "push.unreg",
        Command::Block { on: true, .. } => "block",
        Command::Block { on: false, .. } => "unblock",
        Command::Hide { .. } => "hide",
        Command::Arrange { .. } => "set",
        Command::SetTimer { .. } => "timer",
        Command::ShowPresence { .. } => "show",
    }
}

fn fields(command: &Command, object: &mut ObjectWriter<'_>) {
    match command {
        Command::Send { to, mid, body, after, re } => {
            let mut target = ObjectWriter::begin(object.key("to"));
            match to {
                Target::User(user) => target.text("user", user.as_str()),
                Target::Conversation(id) => conversation(id, &mut target),
            }
            target.end();
            object.plain("mid", mid);
            object.raw("body", body.as_bytes());
            optional_mid("after", *after, object);
            optional_number("re", re.map(Cseq::get), object);
        }
        Command::Edit { mid, conversation: id, cseq, body } => {
            object.plain("mid", mid);
            conversation(id, object);
            object.number("cseq", cseq.get());
            object.raw("body", body.as_bytes());
        }
        Command::Delete { conversation: id, cseq } => {
            conversation(id, object);
            object.number("cseq", cseq.get());
        }
        Command::React { conversation: id, cseq, reaction, on } => {
            conversation(id, object);
            object.number("cseq", cseq.get());
            object.text("key", reaction.as_str());
            object.flag("on", *on);
        }
        Command::History { conversation: id, page, limit } => {
            conversation(id, object);
            match page {
                Page::Newest => {}
                Page::Before(cseq) => object.number("before", cseq.get()),
                Page::After(cseq) => object.number("after", cseq.get()),
                Page::Around(cseq) => object.number("around", cseq.get()),
                Page::Since(eseq) => object.number("since", eseq.get()),
            }
            optional_number("limit", *limit, object);
        }
        Command::Conversations { cursor, limit } => {
            optional_text("cursor", cursor.as_deref(), object);
            optional_number("limit", *limit, object);
        }
        Command::Read { conversation: id, upto } => {
            conversation(id, object);
            object.number("upto", upto.get());
        }
        Command::MakeGroup { mid, name, users, history } => {
            object.plain("mid", mid);
            object.text("name", name);
            object.value("users", users);
            if *history != GroupHistory::Join {
                object.value("history", history);
            }
        }
        Command::AddMembers { mid, conversation: id, users }
        | Command::RemoveMembers { mid, conversation: id, users } => {
            object.plain("mid", mid);
            conversation(id, object);
            object.value("users", users);
        }
        Command::Leave { mid, conversation: id } => {
            optional_mid("mid", *mid, object);
            conversation(id, object);
        }
        Command::ChangeRole { mid, conversation: id, user, role } => {
            optional_mid("mid", *mid, object);
            conversation(id, object);
            object.text("user", user.as_str());
            object.value("role", role);
        }
        Command::Members { conversation: id, cursor } => {
            conversation(id, object);
            optional_text("cursor", cursor.as_deref(), object);
        }
        Command::Receipts { conversation: id, cseq, cursor } => {
            conversation(id, object);
            object.number("cseq", cseq.get());
            optional_text("cursor", cursor.as_deref(), object);
        }
        Command::Watch { users } => object.value("users", users),
        Command::RegisterPush(PushRegistration { provider, token, shows_text, quiet }) => {
            object.text("provider", provider);
            object.text("token", token);
            if *shows_text {
                object.flag("text", true);
            }
            if let Some(quiet) = quiet {
                let mut hours = ObjectWriter::begin(object.key("quiet"));
                hours.number("from", quiet.from_min.into());
                hours.number("to", quiet.to_min.into());
                hours.end();
            }
        }
        Command::Ping | Command::UnregisterPush => {}
        Command::Block { user, on: _ } => object.text("user", user.as_str()),
        Command::Hide { conversation: id, cseq } => {
            conversation(id, object);
            object.number("cseq", cseq.get());
        }
        Command::Arrange { conversation: id, mute_until, archived } => {
            conversation(id, object);
            optional_number("mute_until", mute_until.map(Timestamp::as_millis), object);
            if let Some(archived) = archived {
                object.flag("archived", *archived);
            }
        }
        Command::SetTimer { conversation: id, ttl } => {
            conversation(id, object);
            object.number("ttl_ms", ttl.map_or(0, Ttl::as_millis));
        }
        Command::ShowPresence { to } => object.value("presence", to),
    }
}

fn conversation(conversation: &ConversationRef, object: &mut ObjectWriter<'_>) {
    match conversation {
        Ok(id) => object.plain("conv", id),
        Err(_) => object.plain("conv", NO_CONVERSATION),
    }
}

fn optional_text(name: &str, text: Option<&str>, object: &mut ObjectWriter<'_>) {
    if let Some(text) = text {
        object.text(name, text);
    }
}

fn optional_mid(name: &str, mid: Option<MessageId>, object: &mut ObjectWriter<'_>) {
    if let Some(mid) = mid {
        object.plain(name, mid);
    }
}

fn optional_number(name: &str, number: Option<u64>, object: &mut ObjectWriter<'_>) {
    if let Some(number) = number {
        object.number(name, number);
    }
}

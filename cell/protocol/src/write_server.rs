//! Writes a server's frames as JSON. Bodies are copied unchanged.

use cell_types::{Audience, ConversationId, Cseq, Ttl, UserId};

use crate::error::ErrorFrame;
use crate::json::ObjectWriter;
use crate::limits::VERSION;
use crate::server::{
    Answer, Event, EventKind, MemberView, PageMore, PageNotice, PresenceView, ProfileView, ReceiptView, ServerFrame,
    Snapshot, Welcome,
};
use crate::{Conversation, Message};

/// The kind under which an unknown frame or event is written. No version defines it.
const UNKNOWN: &str = "unknown";

/// Appends one JSON object, without a line break.
pub fn write_server(frame: &ServerFrame, out: &mut Vec<u8>) {
    match frame {
        ServerFrame::Event(event) => write_event(event, out),
        ServerFrame::Answer { id, answer } => write_answer(*id, answer, out),
        ServerFrame::KeepAlive => out.extend_from_slice(b"{}"),
        ServerFrame::Welcome(welcome) => write_welcome(welcome, out),
        ServerFrame::Snapshot(snapshot) => write_snapshot(snapshot, out),
        ServerFrame::Live { head } => {
            let mut object = ObjectWriter::frame(out, "live");
            object.number("u", head.get());
            object.end();
        }
        ServerFrame::Error(error) => write_error(error, out),
        ServerFrame::Typing { conversation, from } => {
            let mut object = ObjectWriter::frame(out, "typing");
            object.plain("conv", conversation);
            object.text("from", from.as_str());
            object.end();
        }
        ServerFrame::Presence { users } => {
            let mut object = ObjectWriter::frame(out, "pres");
            object.array("users", users, write_presence);
            object.end();
        }
        ServerFrame::GoAway { after_ms, url, why } => {
            let mut object = ObjectWriter::frame(out, "goaway");
            object.number("after_ms", *after_ms);
            object.optional("url", url);
            object.optional("why", why);
            object.end();
        }
        ServerFrame::Transient { conversation, frame } => frame.write(*conversation, out),
        ServerFrame::Unknown => ObjectWriter::frame(out, UNKNOWN).end(),
    }
}

fn write_event(event: &Event, out: &mut Vec<u8>) {
    let mut object = ObjectWriter::frame(out, "ev");
    object.number("u", event.useq.get());
    if event.covers > 1 {
        object.number("n", event.covers);
    }
    event_fields(&event.kind, &mut object);
    object.end();
}

fn event_fields(kind: &EventKind, object: &mut ObjectWriter<'_>) {
    match kind {
        EventKind::Message(message) => {
            object.plain("k", "msg");
            message.write_fields(object);
        }
        EventKind::Read { conversation, user, upto } => watermark("read", *conversation, user, *upto, object),
        EventKind::Delivered { conversation, user, upto } => watermark("dlvd", *conversation, user, *upto, object),
        EventKind::Conversation(conversation) => {
            object.plain("k", "conv");
            conversation.write_fields(object);
        }
        EventKind::Member { conversation, user, change, role, by, ts } => {
            object.plain("k", "member");
            object.plain("conv", conversation);
            object.text("user", user.as_str());
            object.value("op", change);
            if let Some(role) = role {
                object.value("role", role);
            }
            object.text("by", by.as_str());
            object.number("ts", ts.as_millis());
        }
        EventKind::Head { conversation, cseq, eseq } => {
            of_message("head", *conversation, *cseq, object);
            object.number("eseq", eseq.get());
        }
        EventKind::InlineHead { conversation, cseq, eseq, since, messages } => {
            of_message("head", *conversation, *cseq, object);
            object.number("eseq", eseq.get());
            object.number("since", since.get());
            object.array("msgs", messages, Message::write_json);
        }
        EventKind::Edited { conversation, cseq, rev, body, ts } => {
            of_message("edit", *conversation, *cseq, object);
            object.number("rev", u64::from(*rev));
            object.raw("body", body.as_bytes());
            object.number("ts", ts.as_millis());
        }
        EventKind::Deleted { conversation, cseq, rev, ts } => {
            of_message("del", *conversation, *cseq, object);
            object.number("rev", u64::from(*rev));
            object.number("ts", ts.as_millis());
        }
        EventKind::Reacted { conversation, cseq, user, reaction, on } => {
            of_message("react", *conversation, *cseq, object);
            object.text("user", user.as_str());
            object.text("key", reaction.as_str());
            object.flag("on", *on);
        }
        EventKind::Annotated { conversation, cseq, meta } => {
            of_message("meta", *conversation, *cseq, object);
            object.raw("meta", meta.as_ref().map_or(b"null", |meta| meta.as_bytes()));
        }
        EventKind::Unknown => object.plain("k", UNKNOWN),
        EventKind::Blocked { user, on } => {
            object.plain("k", "block");
            object.text("user", user.as_str());
            object.flag("on", *on);
        }
        EventKind::Hidden { conversation, cseq } => of_message("hide", *conversation, *cseq, object),
        EventKind::Arranged { conversation, mute_until, archived, marked, notify } => {
            object.plain("k", "set");
            object.plain("conv", conversation);
            object.number("mute_until", mute_until.as_millis());
            object.flag("archived", *archived);
            object.flag("marked", *marked);
            object.value("notify", notify);
        }
        EventKind::State(conversation) => {
            object.plain("k", "state");
            conversation.write_summary(object, None);
        }
        EventKind::Timer { conversation, ttl, by, ts } => {
            object.plain("k", "timer");
            object.plain("conv", conversation);
            object.number("ttl_ms", ttl.map_or(0, Ttl::as_millis));
            object.text("by", by.as_str());
            object.number("ts", ts.as_millis());
        }
        EventKind::Shown { to } => {
            object.plain("k", "show");
            object.value("presence", to);
        }
        EventKind::Notice(notice) => crate::notice::write(notice, object),
    }
}

fn watermark(kind: &str, conversation: ConversationId, user: &UserId, upto: Cseq, object: &mut ObjectWriter<'_>) {
    object.plain("k", kind);
    object.plain("conv", conversation);
    object.text("user", user.as_str());
    object.number("upto", upto.get());
}

fn of_message(kind: &str, conversation: ConversationId, cseq: Cseq, object: &mut ObjectWriter<'_>) {
    object.plain("k", kind);
    object.plain("conv", conversation);
    object.number("cseq", cseq.get());
}

fn write_answer(id: u32, answer: &Answer, out: &mut Vec<u8>) {
    let t = match answer {
        Answer::Sent { .. } | Answer::Done | Answer::Amended { .. } | Answer::Made { .. } | Answer::Viewing { .. } => {
            "ok"
        }
        Answer::Page { .. } => "page",
        Answer::Conversations { .. } => "convs",
        Answer::Members { .. } => "members",
        Answer::Receipts { .. } => "receipts",
        Answer::Presence { .. } => "pres",
        Answer::Pong { .. } => "pong",
        Answer::Pins { .. } => "pins",
        Answer::Profiles { .. } => "profiles",
        Answer::Upload { .. } => "upload",
        Answer::File { .. } => "file",
        Answer::Found { .. } | Answer::PartlyFound { .. } => "found",
        Answer::Blocks { .. } => "blocks",
    };
    let mut object = ObjectWriter::frame(out, t);
    object.number("id", u64::from(id));
    match answer {
        Answer::Sent { conversation, cseq, ts, again } => {
            object.plain("conv", conversation);
            object.number("cseq", cseq.get());
            object.number("ts", ts.as_millis());
            if *again {
                object.flag("dup", true);
            }
        }
        Answer::Done => {}
        Answer::Viewing { conversation, name, head, eseq, viewers } => {
            object.plain("conv", conversation);
            object.text("name", name);
            object.number("head", head.get());
            object.number("eseq", eseq.get());
            object.number("viewers", *viewers);
        }
        Answer::Amended { rev } => object.number("rev", u64::from(*rev)),
        Answer::Page { conversation, messages, more, notices } => {
            page_fields(*conversation, messages, *more, notices, &mut object);
        }
        Answer::Blocks { users, next } => {
            object.value("users", users);
            object.text_or_null("next", next.as_deref());
        }
        Answer::Conversations { conversations, next, unread } => {
            conversation_list(conversations, next.as_deref(), *unread, &mut object)
        }
        Answer::Profiles { profiles } => object.array("profiles", profiles, write_profile),
        Answer::Made { conversation } => object.plain("conv", conversation),
        Answer::Members { conversation, members, next } => {
            object.plain("conv", conversation);
            object.array("members", members, write_member);
            object.text_or_null("next", next.as_deref());
        }
        Answer::Receipts { conversation, receipts, next } => {
            object.plain("conv", conversation);
            object.array("receipts", receipts, write_receipt);
            object.text_or_null("next", next.as_deref());
        }
        Answer::Presence { users } => object.array("users", users, write_presence),
        Answer::Pong { now } => object.number("now", now.as_millis()),
        Answer::Pins { conversation, pins } => {
            object.plain("conv", conversation);
            object.value("pins", pins);
        }
        Answer::Upload { conversation, file, url, exp } => {
            object.plain("conv", conversation);
            object.value("file", file);
            object.text("url", url);
            object.number("exp", exp.as_millis());
        }
        Answer::File { file, name, size, media_type, url, exp } => {
            object.value("file", file);
            object.value("name", name);
            object.number("size", *size);
            object.text("type", media_type);
            object.text("url", url);
            object.number("exp", exp.as_millis());
        }
        Answer::Found { messages, next } | Answer::PartlyFound { messages, next } => {
            object.flag_if_set("incomplete", matches!(answer, Answer::PartlyFound { .. }));
            object.array("msgs", messages, Message::write_json);
            object.text_or_null("next", next.as_deref());
        }
    }
    object.end();
}

fn write_member(member: &MemberView, out: &mut Vec<u8>) {
    let mut object = ObjectWriter::begin(out);
    object.text("user", member.user.as_str());
    object.value("role", &member.role);
    object.end();
}

fn write_profile(profile: &ProfileView, out: &mut Vec<u8>) {
    let mut object = ObjectWriter::begin(out);
    object.text("user", profile.user.as_str());
    object.number("rev", profile.rev);
    object.optional("name", &profile.name);
    object.optional("avatar", &profile.avatar);
    if let Some(data) = &profile.data {
        object.raw("data", data.as_bytes());
    }
    object.end();
}

fn write_presence(presence: &PresenceView, out: &mut Vec<u8>) {
    let mut object = ObjectWriter::begin(out);
    object.text("user", presence.user.as_str());
    object.flag("on", presence.online);
    if let Some(seen) = presence.seen {
        object.number("seen", seen.as_millis());
    }
    object.end();
}

fn write_receipt(receipt: &ReceiptView, out: &mut Vec<u8>) {
    let mut object = ObjectWriter::begin(out);
    object.text("user", receipt.user.as_str());
    object.number("read", receipt.read.get());
    object.number("dlvd", receipt.delivered.get());
    object.end();
}

/// Appends a `page` frame without `t` and `id`.
pub fn write_page(
    conversation: ConversationId,
    messages: &[Message],
    more: PageMore,
    notices: &[PageNotice],
    out: &mut Vec<u8>,
) {
    let mut object = ObjectWriter::begin(out);
    page_fields(conversation, messages, more, notices, &mut object);
    object.end();
}

fn page_fields(
    conversation: ConversationId,
    messages: &[Message],
    more: PageMore,
    notices: &[PageNotice],
    object: &mut ObjectWriter<'_>,
) {
    object.plain("conv", conversation);
    object.array("msgs", messages, Message::write_json);
    if !notices.is_empty() {
        object.array("notices", notices, write_notice);
    }
    match more {
        PageMore::OneWay(more) => object.flag("more", more),
        PageMore::Around { before, after } => {
            object.flag("more_before", before);
            object.flag("more_after", after);
        }
        PageMore::Since { more, eseq } => {
            object.flag("more", more);
            object.number("eseq", eseq.get());
        }
    }
}

fn write_notice(notice: &PageNotice, out: &mut Vec<u8>) {
    let mut object = ObjectWriter::begin(out);
    object.number("after", notice.after.get());
    object.number("eseq", notice.eseq.get());
    event_fields(&notice.event, &mut object);
    object.end();
}

fn write_welcome(welcome: &Welcome, out: &mut Vec<u8>) {
    let mut object = ObjectWriter::frame(out, "welcome");
    object.number("v", u64::from(VERSION));
    object.text("user", welcome.user.as_str());
    object.text("sess", &welcome.session);
    object.text("rt", &welcome.resume_token);
    object.text("ep", &welcome.ep);
    object.number("head", welcome.head.get());
    object.flag("resumed", welcome.fresh.is_none());
    if let Some(why) = &welcome.fresh {
        object.value("why", why);
    }
    object.number("hb_ms", welcome.heartbeat_ms);
    object.value("limits", &welcome.limits);
    object.number("now", welcome.now.as_millis());
    if let Some(vapid) = &welcome.vapid {
        object.text("vapid", vapid);
    }
    object.optional("vapids", &Some(&welcome.vapids).filter(|vapids| !vapids.is_empty()));
    if let Some(features) = &welcome.features {
        object.value("features", features);
    }
    object.end();
}

fn write_snapshot(snapshot: &Snapshot, out: &mut Vec<u8>) {
    let mut object = ObjectWriter::frame(out, "snap");
    object.number("at", snapshot.at.get());
    conversation_list(&snapshot.conversations, snapshot.next.as_deref(), snapshot.unread, &mut object);
    if snapshot.shown_to != Audience::default() {
        object.value("show", &snapshot.shown_to);
    }
    object.end();
}

fn write_error(error: &ErrorFrame, out: &mut Vec<u8>) {
    let mut object = ObjectWriter::frame(out, "err");
    if let Some(id) = error.id {
        object.number("id", u64::from(id));
    }
    object.number("code", u64::from(error.code.code()));
    object.plain("name", error.code.name());
    object.flag("temp", error.code.is_temporary());
    if let Some(retry_ms) = error.retry_ms {
        object.number("retry_ms", retry_ms);
    }
    object.text("msg", &error.message);
    object.end();
}

fn conversation_list(list: &[Conversation], next: Option<&str>, unread: Option<u64>, object: &mut ObjectWriter<'_>) {
    object.array("convs", list, Conversation::write_json);
    object.text_or_null("next", next);
    object.optional("unread", &unread);
}

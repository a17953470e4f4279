//! The core's messages and conversations as the client protocol shows them: as views for frames, and as JSON for the server API.

use cell_api::model::Raw;
use cell_core::stored::Message;
use cell_core::view::{ConversationSummary, Counterpart, History, HistoryPage, OwnSettings};
use cell_protocol::write_server::write_page;
use cell_protocol::{OwnView, PageMore, PeerView};
use cell_types::ConversationId;
use serde_json::value::RawValue;

/// A `<message>`.
pub(crate) fn message(conversation: ConversationId, message: &Message) -> Raw {
    raw(|out| message_view(conversation, message.clone()).write_json(out))
}

/// A `page` frame without `t` and `id`.
pub(crate) fn page(conversation: ConversationId, page: HistoryPage, history: &History) -> Raw {
    let views = message_views(conversation, history.messages.clone());
    raw(|out| write_page(conversation, &views, more(page, history), out))
}

/// A `<conversation>`.
pub(crate) fn conversation(summary: ConversationSummary) -> Raw {
    raw(|out| conversation_view(summary).write_json(out))
}

fn raw(write: impl FnOnce(&mut Vec<u8>)) -> Raw {
    const VALID: &str = "frames are JSON, and bodies are checked before they are stored";
    let mut json = Vec::new();
    write(&mut json);
    RawValue::from_string(String::from_utf8(json).expect(VALID)).expect(VALID)
}

/// Whether more messages follow in the requested direction.
pub(crate) fn more(page: HistoryPage, history: &History) -> PageMore {
    match page {
        HistoryPage::Newest | HistoryPage::Before(_) => PageMore::OneWay(history.more_before),
        HistoryPage::After(_) => PageMore::OneWay(history.more_after),
        HistoryPage::Around(_) => PageMore::Around { before: history.more_before, after: history.more_after },
        HistoryPage::Since(_) => PageMore::Since { more: history.more_after, eseq: history.eseq },
    }
}

pub(crate) fn message_views(conversation: ConversationId, messages: Vec<Message>) -> Vec<cell_protocol::Message> {
    messages.into_iter().map(|message| message_view(conversation, message)).collect()
}

pub(crate) fn message_view(conversation: ConversationId, message: Message) -> cell_protocol::Message {
    let Message { cseq, eseq: _, sender, mid, ts, body, flags, revision, re, reactions, exp } = message;
    cell_protocol::Message::new(conversation, cseq, sender, ts, body).with(|view| {
        (view.mid, view.rev, view.re, view.reactions, view.exp) = (mid, revision, re, reactions, exp);
        (view.hidden, view.system) = (flags.hidden, flags.system);
    })
}

pub(crate) fn conversation_view(summary: ConversationSummary) -> cell_protocol::Conversation {
    let mut view = cell_protocol::Conversation::new(summary.id);
    match summary.with {
        Counterpart::User(user) => view.with = Some(user),
        Counterpart::Group { name, members } => (view.name, view.members) = (Some(name), Some(members)),
    }
    let OwnSettings { blocked, mute_until, archived } = summary.own;
    view.own = OwnView { blocked, mute_until, archived };
    (view.head, view.read, view.ttl, view.data) = (summary.head, summary.read, summary.ttl, summary.data);
    view.peer = summary.peer.map(|(read, delivered)| PeerView { read, delivered });
    view.last = message_views(summary.id, summary.last);
    view.set_unread(summary.unread);
    view
}

//! The core's messages and conversations as the client protocol shows them: as views for frames, and as JSON for the server API.

use cell_api::model::Raw;
use cell_core::stored::Message;
use cell_core::view::{ConversationSummary, History, HistoryPage, OwnSettings, With};
use cell_protocol::write_server::{write_conversation, write_message, write_page};
use cell_protocol::{ConversationView, Extra, Extras, MessageView, OwnView, PageMore, PeerView, Subject};
use cell_types::ConversationId;
use serde_json::value::RawValue;

/// A `<message>`.
pub(crate) fn message(conversation: ConversationId, message: &Message) -> Raw {
    let mut extras = Extras::default();
    let view = message_view(conversation, message.clone(), &mut extras);
    raw(|out| write_message(&view, &extras, out))
}

/// A `page` frame without `t` and `id`.
pub(crate) fn page(conversation: ConversationId, page: HistoryPage, history: &History) -> Raw {
    let mut extras = Extras::default();
    let views = message_views(conversation, history.messages.clone(), &mut extras);
    raw(|out| write_page(conversation, &views, more(page, history), &extras, out))
}

/// A `<conversation>`.
pub(crate) fn conversation(summary: ConversationSummary) -> Raw {
    let (mut extras, unread) = (Extras::default(), summary.unread);
    add_extras(&summary, &mut extras);
    raw(|out| write_conversation(&conversation_view(summary), unread, &extras, out))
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

pub(crate) fn message_views(
    conversation: ConversationId,
    messages: Vec<Message>,
    extras: &mut Extras,
) -> Vec<MessageView> {
    messages.into_iter().map(|message| message_view(conversation, message, extras)).collect()
}

pub(crate) fn message_view(conversation: ConversationId, message: Message, extras: &mut Extras) -> MessageView {
    add_message_extras(conversation, &message, extras);
    plain_view(conversation, message)
}

fn add_message_extras(conversation: ConversationId, message: &Message, extras: &mut Extras) {
    extras.add(Subject::Message(conversation, message.cseq), message.flags.system.then_some(Extra::System));
}

fn plain_view(conversation: ConversationId, message: Message) -> MessageView {
    MessageView {
        conversation,
        cseq: message.cseq,
        from: message.sender,
        mid: message.mid,
        ts: message.ts,
        deleted: message.body.is_none(),
        body: message.body,
        rev: message.revision,
        hidden: message.flags.hidden,
        re: message.re,
        reactions: message.reactions,
        exp: message.exp,
    }
}

/// Adds the fields that [`conversation_view`] cannot hold.
pub(crate) fn add_extras(summary: &ConversationSummary, extras: &mut Extras) {
    extras.add(Subject::Conversation(summary.id), summary.data.clone().map(Extra::Data));
    summary.last.iter().for_each(|message| add_message_extras(summary.id, message, extras));
}

pub(crate) fn conversation_view(summary: ConversationSummary) -> ConversationView {
    let (with, name, members) = match summary.with {
        With::User(user) => (Some(user), None, None),
        With::Group { name, members } => (None, Some(name), Some(members)),
    };
    let OwnSettings { blocked, mute_until, archived } = summary.own;
    ConversationView {
        id: summary.id,
        kind: summary.id.kind(),
        with,
        name,
        members,
        head: summary.head,
        read: summary.read,
        peer: summary.peer.map(|(read, delivered)| PeerView { read, delivered }),
        own: OwnView { blocked, mute_until, archived },
        last: summary.last.into_iter().map(|message| plain_view(summary.id, message)).collect(),
        ttl: summary.ttl,
    }
}

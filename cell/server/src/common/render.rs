//! The core's messages and conversations as the client protocol shows them: as views for frames, and as JSON for the server API.

use cell_api::model::Raw;
use cell_core::mailboxes::{ConversationSummary, Counterpart, OwnSettings};
use cell_core::mailboxes::{Labels, Message, Standing};
use cell_core::messages::{History, HistoryPage, ReplyCounts};
use cell_protocol::{OwnView, PageMore, PeerView};
use cell_types::ConversationId;
use serde_json::value::RawValue;

/// A `<message>`.
pub(crate) fn message(conversation: ConversationId, message: &Message) -> Raw {
    counted_message(conversation, message, &ReplyCounts::new())
}

/// A `<message>` with its `replies`.
pub(crate) fn counted_message(conversation: ConversationId, message: &Message, replies: &ReplyCounts) -> Raw {
    raw(|out| counted_view(conversation, message.clone(), replies).write_json(out))
}

/// A `<conversation>`.
pub(crate) fn conversation(summary: ConversationSummary) -> Raw {
    raw(|out| conversation_view(summary).write_json(out))
}

pub(crate) fn raw(write: impl FnOnce(&mut Vec<u8>)) -> Raw {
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

pub(crate) fn counted_view(
    conversation: ConversationId,
    message: Message,
    replies: &ReplyCounts,
) -> cell_protocol::Message {
    message_view(conversation, message).with(|view| view.replies = replies.get(&view.cseq).copied().unwrap_or_default())
}

pub(crate) fn message_view(conversation: ConversationId, message: Message) -> cell_protocol::Message {
    let Message { cseq, eseq: _, sender, mid, ts, body, flags, revision, re, reactions, exp } = message;
    cell_protocol::Message::new(conversation, cseq, sender, ts, body).with(|view| {
        (view.mid, view.rev, view.re, view.reactions, view.exp) = (mid, revision, re, reactions, exp);
        (view.hidden, view.system, view.lost) = (flags.hidden, flags.system, flags.lost);
        let Some(extras) = &flags.extras else { return };
        (view.streaming, view.streamed, view.meta) = (extras.is_streaming, extras.is_streamed, extras.meta.clone());
        let listed =
            view.reactions.iter().filter(|_| !extras.unlisted.is_empty()).map(|(_, reaction)| (reaction.clone(), 1));
        for (reaction, count) in listed.chain(extras.unlisted.iter().cloned()).filter(|(_, count)| *count > 0) {
            *view.counts.entry(reaction).or_default() += count;
        }
    })
}

pub(crate) fn conversation_view(summary: ConversationSummary) -> cell_protocol::Conversation {
    let mut view = cell_protocol::Conversation::new(summary.id);
    match summary.with {
        // Released clients address a conversation that has `with` by its user.
        Counterpart::User(user) if summary.id.is_keyed_direct() => view.other = Some(user),
        Counterpart::User(user) => view.with = Some(user),
        Counterpart::Group { name, members } => (view.name, view.members) = (Some(name), Some(members)),
    }
    let OwnSettings { blocked, mute_until, archived, marked, notify } = summary.own;
    view.own = OwnView { blocked, mute_until, archived };
    (view.marked, view.notify, view.mentions) = (marked, notify, summary.mentions);
    (view.head, view.read, view.ttl, view.eseq) = (summary.head, summary.read, summary.ttl, summary.eseq);
    Standing { role: view.role, frozen: view.frozen, silenced: view.silenced, .. } = summary.standing;
    Labels { key: view.key, data: view.data, tags: view.tags, rules: view.rules } = summary.labels;
    view.peer = summary.peer.map(|(read, delivered)| PeerView { read, delivered });
    view.last = message_views(summary.id, summary.last);
    view.set_unread(summary.unread);
    view
}

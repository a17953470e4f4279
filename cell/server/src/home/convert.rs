//! Converts between the core's rows and the protocol's frames.

use std::collections::HashSet;
use std::sync::Arc;

use cell_api::model::{Profile, Raw};
use cell_core::stored::{Amendment, MailboxEntry, MailboxKind, Message};
use cell_core::view::{ConversationPage, History, HistoryPage, Why};
use cell_core::{Page, ReadUpto, Said};
use cell_gateway::home::{FromHome, HomePage, Opened, conversations_cursor};
use cell_protocol::server::{MemberView, OwnView, PageMore, ReceiptView};
use cell_protocol::{
    Answer, ConversationView, Event, EventKind, Extra, Extras, MessageView, ProfileView, ServerFrame, Snapshot,
    Subject, Unread, WhyFresh, write_server,
};
use cell_types::{Audience, Body, ConversationId, Cseq, Level, MemberRole, Reaction, Timestamp, Useq, UserId};

use crate::render;

/// The size of the field names, numbers and IDs around a body.
const ENVELOPE_LEN: usize = 220;

/// A mailbox entry as its user sees it.
pub(super) fn event(useq: Useq, entry: &MailboxEntry) -> Event {
    let mut extras = Extras::default();
    let kind = event_kind(&entry.kind, &mut extras);
    Event { useq, covers: 1, kind: kind.with(extras) }
}

fn event_kind(kind: &MailboxKind, extras: &mut Extras) -> EventKind {
    match kind {
        MailboxKind::Conversation { conversation, with } => EventKind::Conversation(ConversationView {
            id: *conversation,
            kind: conversation.kind(),
            with: Some(with.clone()),
            name: None,
            members: None,
            // The event precedes the conversation's first message.
            head: Cseq::ZERO,
            read: Cseq::ZERO,
            peer: None,
            own: OwnView::default(),
            last: Vec::new(),
            ttl: None,
        }),
        MailboxKind::Message { conversation, message } => {
            EventKind::Message(render::message_view(*conversation, message.clone(), extras))
        }
        MailboxKind::Read { conversation, user, upto } => {
            EventKind::Read { conversation: *conversation, user: user.clone(), upto: *upto }
        }
        MailboxKind::Delivered { conversation, user, upto } => {
            EventKind::Delivered { conversation: *conversation, user: user.clone(), upto: *upto }
        }
        MailboxKind::Group { conversation, name, members, head, ttl } => EventKind::Conversation(ConversationView {
            id: *conversation,
            kind: conversation.kind(),
            with: None,
            name: Some(name.clone()),
            members: Some(*members),
            head: *head,
            // Earlier messages do not count as unread.
            read: *head,
            peer: None,
            own: OwnView::default(),
            last: Vec::new(),
            ttl: *ttl,
        }),
        MailboxKind::Member { conversation, user, change, role, by, ts } => EventKind::Member {
            conversation: *conversation,
            user: user.clone(),
            change: *change,
            role: *role,
            by: by.clone(),
            ts: *ts,
        },
        MailboxKind::Head { conversation, cseq, eseq } => {
            EventKind::Head { conversation: *conversation, cseq: *cseq, eseq: *eseq }
        }
        MailboxKind::Amended { conversation, cseq, revision, ts, amendment, .. } => {
            amended((*conversation, *cseq), (*revision, *ts), amendment)
        }
        MailboxKind::Blocked { user, on } => EventKind::Blocked { user: user.clone(), on: *on },
        MailboxKind::Hidden { conversation, cseq } => EventKind::Hidden { conversation: *conversation, cseq: *cseq },
        MailboxKind::Arranged { conversation, mute_until, archived } => {
            EventKind::Arranged { conversation: *conversation, mute_until: *mute_until, archived: *archived }
        }
        MailboxKind::Timer { conversation, ttl, by, ts } => {
            EventKind::Timer { conversation: *conversation, ttl: *ttl, by: by.clone(), ts: *ts }
        }
        MailboxKind::Shown { to } => EventKind::Shown { to: *to },
        MailboxKind::Notice(notice) => EventKind::Notice(notice.clone()),
        MailboxKind::WithData { group, data } => {
            let kind = event_kind(group, extras);
            if let EventKind::Conversation(view) = &kind {
                extras.add(Subject::Conversation(view.id), data.clone().map(Extra::Data));
            }
            kind
        }
        // This kind only travels between cells. A mailbox gets a `member` event instead.
        MailboxKind::GroupDeleted { .. } => EventKind::Unknown,
    }
}

fn amended(
    (conversation, cseq): (ConversationId, Cseq),
    (rev, ts): (u32, Timestamp),
    amendment: &Amendment,
) -> EventKind {
    match amendment.clone() {
        Amendment::Edited(body) => EventKind::Edited { conversation, cseq, rev, body, ts },
        Amendment::Deleted => EventKind::Deleted { conversation, cseq, rev, ts },
        Amendment::Reacted { user, reaction, on } => EventKind::Reacted { conversation, cseq, user, reaction, on },
    }
}

/// The approximate size of an entry as a frame, which counts against a session's window.
pub(super) fn frame_len(entry: &MailboxEntry) -> usize {
    match &entry.kind {
        MailboxKind::Message { message, .. } => {
            let reaction = |(user, reaction): &(UserId, Reaction)| user.as_str().len() + reaction.as_str().len() + 8;
            let reactions = message.reactions.iter().map(reaction).sum::<usize>();
            ENVELOPE_LEN + message.body.as_ref().map_or(0, |body| body.as_bytes().len()) + reactions
        }
        MailboxKind::Amended { amendment: Amendment::Edited(body), .. } => ENVELOPE_LEN + body.as_bytes().len(),
        MailboxKind::Notice(notice) => ENVELOPE_LEN + notice.text_len(),
        MailboxKind::WithData { data: Some(data), .. } => ENVELOPE_LEN + data.as_bytes().len(),
        _ => ENVELOPE_LEN,
    }
}

/// The approximate size of a `head` with its inline messages.
pub(super) fn head_len(head: &EventKind) -> usize {
    let EventKind::InlineHead { messages, .. } = head else { return ENVELOPE_LEN };
    ENVELOPE_LEN + messages.iter().map(view_len).sum::<usize>()
}

fn view_len(message: &MessageView) -> usize {
    ENVELOPE_LEN + message.body.as_ref().map_or(0, |body| body.as_bytes().len())
}

/// The [`frame_len`] of consecutive entries. It is 0 for an entry that a later one supersedes, which the client does
/// not need: a large group's newest `head` implies all earlier ones.
pub(super) fn frame_lens(entries: &[(Useq, Arc<MailboxEntry>)]) -> Vec<usize> {
    let mut groups = HashSet::new();
    let len = |(_, entry): &(Useq, Arc<MailboxEntry>)| match &entry.kind {
        MailboxKind::Head { conversation, .. } if !groups.insert(*conversation) => 0,
        _ => frame_len(entry),
    };
    let mut lens: Vec<usize> = entries.iter().rev().map(len).collect();
    lens.reverse();
    lens
}

pub(super) fn snapshot(at: Useq, page: ConversationPage, shown_to: Audience) -> Snapshot {
    let (conversations, next) = conversations(page);
    Snapshot { at, conversations, next, shown_to }
}

/// The data that a [`Snapshot`] has no field for. `None` below the level from which every gateway can decode it.
pub(super) fn snapshot_extras(page: &ConversationPage, level: Level) -> Option<(Unread, Extras)> {
    (level >= Level::THIRD).then(|| {
        let mut extras = Extras::default();
        page.conversations.iter().for_each(|summary| render::add_extras(summary, &mut extras));
        let each = page.conversations.iter().map(|conversation| conversation.unread).collect();
        (Unread { total: page.unread, each }, extras)
    })
}

/// Chooses the oldest frame type that can hold all the data.
pub(super) fn opened(opened: Opened, extras: Option<(Unread, Extras)>) -> FromHome {
    match extras {
        None => FromHome::Opened(opened),
        Some((unread, extras)) if extras.is_empty() => FromHome::CountedOpened(opened, unread),
        Some((unread, extras)) => FromHome::ExtendedOpened(opened, unread, extras),
    }
}

pub(super) fn conversation_list(page: ConversationPage, level: Level) -> Answer {
    let extras = snapshot_extras(&page, level);
    let (conversations, next) = conversations(page);
    match extras {
        Some((unread, extras)) => Answer::CountedConversations { conversations, next, unread }.with(extras),
        None => Answer::Conversations { conversations, next },
    }
}

/// The approximate size of a message in a frame.
pub(super) fn message_bytes(message: &Message) -> usize {
    ENVELOPE_LEN + message.body.as_ref().map_or(0, |body| body.as_bytes().len())
}

/// The approximate size of the messages or members in an answer.
pub(super) fn body_bytes(answer: &Answer) -> usize {
    match answer {
        Answer::Page { messages, .. } | Answer::ExtendedPage { messages, .. } => messages.iter().map(view_len).sum(),
        Answer::Conversations { conversations, .. }
        | Answer::CountedConversations { conversations, .. }
        | Answer::ExtendedConversations { conversations, .. } => {
            conversations.iter().flat_map(|conversation| &conversation.last).map(view_len).sum()
        }
        Answer::Members { members, .. } => ENVELOPE_LEN * members.len(),
        Answer::Receipts { receipts, .. } => ENVELOPE_LEN * receipts.len(),
        Answer::Profiles { profiles } => profiles.iter().map(|profile| ENVELOPE_LEN + profile.text_len()).sum(),
        _ => 0,
    }
}

fn conversations(page: ConversationPage) -> (Vec<ConversationView>, Option<String>) {
    (page.conversations.into_iter().map(render::conversation_view).collect(), page.next.map(conversations_cursor))
}

/// Positions in a group's member list are opaque text to clients.
fn next(next: Option<u64>) -> Option<String> {
    next.map(|next| next.to_string())
}

pub(crate) fn members(conversation: ConversationId, page: Page<(UserId, MemberRole)>) -> Answer {
    let members = page.items.into_iter().map(|(user, role)| MemberView { user, role }).collect();
    Answer::Members { conversation, members, next: next(page.next) }
}

/// A message that was read was also delivered. Groups do not track delivery separately.
pub(super) fn receipts(conversation: ConversationId, page: Page<ReadUpto>) -> Answer {
    let receipt = |ReadUpto { user, read }| ReceiptView { user, read, delivered: read };
    let receipts = page.items.into_iter().map(receipt).collect();
    Answer::Receipts { conversation, receipts, next: next(page.next) }
}

pub(super) fn why(why: Why) -> WhyFresh {
    match why {
        Why::New => WhyFresh::New,
        Why::Trimmed => WhyFresh::Trimmed,
        Why::Epoch => WhyFresh::Epoch,
        Why::Ahead => WhyFresh::Ahead,
    }
}

pub(super) fn history_page(page: HomePage) -> HistoryPage {
    match page {
        HomePage::Newest => HistoryPage::Newest,
        HomePage::Before(cseq) => HistoryPage::Before(cseq),
        HomePage::After(cseq) => HistoryPage::After(cseq),
        HomePage::Around(cseq) => HistoryPage::Around(cseq),
        HomePage::Since(eseq) => HistoryPage::Since(eseq),
    }
}

/// The answer to a history command, which indicates whether more follows in the requested direction.
pub(crate) fn history(conversation: ConversationId, page: HomePage, history: History) -> Answer {
    let more = render::more(history_page(page), &history);
    self::page(conversation, history.messages, more)
}

/// A page of the messages that one user sent.
pub(crate) fn said(conversation: ConversationId, said: &Said) -> Answer {
    page(conversation, said.messages.clone(), PageMore::OneWay(said.next.is_some()))
}

pub(super) fn page(conversation: ConversationId, messages: Vec<Message>, more: PageMore) -> Answer {
    let mut extras = Extras::default();
    let messages = render::message_views(conversation, messages, &mut extras);
    Answer::Page { conversation, messages, more }.with(extras)
}

pub(super) fn profiles(profiles: Vec<Profile>) -> Answer {
    let opaque = |json: Raw| Body::from_checked(json.get().to_owned().into());
    let view =
        |Profile { user, rev, name, avatar, data }| ProfileView { user, rev, name, avatar, data: data.map(opaque) };
    Answer::Profiles { profiles: profiles.into_iter().map(view).collect() }
}

/// Encodes an answer as a frame, outside any client connection.
pub(crate) fn frame(answer: Answer) -> String {
    let mut frame = Vec::new();
    write_server(&ServerFrame::Answer { id: 0, answer }, &mut frame);
    String::from_utf8(frame).expect("frames are JSON")
}

#[cfg(test)]
mod tests {
    use cell_types::{Eseq, MessageId, Timestamp};

    use super::*;

    #[test]
    fn of_the_heads_of_a_group_only_the_newest_is_shown() {
        let group = |mid| ConversationId::group(&"alice".parse().unwrap(), MessageId::from_u128(mid));
        let head = |useq, mid| {
            let kind = MailboxKind::Head { conversation: group(mid), cseq: Cseq::new(useq), eseq: Eseq::new(useq) };
            (Useq::new(useq), Arc::new(MailboxEntry { at: Timestamp::from_millis(0), kind }))
        };
        let lens = frame_lens(&[head(1, 7), head(2, 8), head(3, 7), head(4, 7)]);
        assert_eq!(lens.iter().map(|len| *len > 0).collect::<Vec<_>>(), [false, true, false, true]);
    }
}

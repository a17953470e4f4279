//! Converts between the core's rows and the protocol's frames.

use std::collections::HashSet;
use std::sync::Arc;

use cell_api::model::{Profile, Raw};
use cell_core::mailboxes::OwnSettings;
use cell_core::mailboxes::{Amendment, MailboxEntry, MailboxKind, Message};
use cell_core::mailboxes::{ConversationPage, FreshReason};
use cell_core::messages::{History, HistoryNotice, HistoryPage};
use cell_core::{Page, ReadUpto, SentMessages};
use cell_protocol::server::{MemberView, PageMore, ReceiptView};
use cell_protocol::write_server::write_page;
use cell_protocol::{
    Answer, Conversation, ErrorCode, Event, EventKind, Failure, PageNotice, ProfileView, ServerFrame, Snapshot,
    WhyFresh, write_server,
};
use cell_types::{Audience, Body, ConversationId, Cseq, MemberRole, Notify, Reaction, Timestamp, Useq, UserId};

use crate::common::render;

/// The size of the field names, numbers and IDs around a body.
const ENVELOPE_LEN: usize = 220;

/// A mailbox entry as its user sees it.
pub(crate) fn event(useq: Useq, entry: &MailboxEntry) -> Event {
    Event { useq, covers: 1, kind: event_kind(&entry.kind) }
}

fn event_kind(kind: &MailboxKind) -> EventKind {
    match kind {
        // The event precedes the conversation's first message.
        MailboxKind::Conversation { conversation, with } => {
            EventKind::Conversation(Conversation::new(*conversation).with(|direct| {
                *if conversation.is_keyed_direct() { &mut direct.other } else { &mut direct.with } = Some(with.clone());
            }))
        }
        MailboxKind::Message { conversation, message } => {
            EventKind::Message(render::message_view(*conversation, message.clone()))
        }
        MailboxKind::Read { conversation, user, upto } => {
            EventKind::Read { conversation: *conversation, user: user.clone(), upto: *upto }
        }
        MailboxKind::Delivered { conversation, user, upto } => {
            EventKind::Delivered { conversation: *conversation, user: user.clone(), upto: *upto }
        }
        MailboxKind::Group { conversation, name, members, head, ttl } => {
            EventKind::Conversation(Conversation::new(*conversation).with(|group| {
                (group.name, group.members, group.ttl) = (Some(name.clone()), Some(*members), *ttl);
                // Earlier messages do not count as unread.
                (group.head, group.read) = (*head, *head);
            }))
        }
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
        MailboxKind::Arranged { conversation, mute_until, archived } => EventKind::Arranged {
            conversation: *conversation,
            mute_until: *mute_until,
            archived: *archived,
            marked: false,
            notify: Notify::All,
        },
        MailboxKind::Marked { conversation, own } => {
            let OwnSettings { mute_until, archived, marked, notify, blocked: _ } = *own;
            EventKind::Arranged { conversation: *conversation, mute_until, archived, marked, notify }
        }
        MailboxKind::Summary { summary, is_new } => {
            let view = render::conversation_view((**summary).clone());
            if *is_new { EventKind::Conversation(view) } else { EventKind::State(view) }
        }
        MailboxKind::Timer { conversation, ttl, by, ts } => {
            EventKind::Timer { conversation: *conversation, ttl: *ttl, by: by.clone(), ts: *ts }
        }
        MailboxKind::AudienceChanged { to } => EventKind::Shown { to: *to },
        MailboxKind::Notice(notice) => EventKind::Notice(notice.clone()),
        MailboxKind::WithData { group, data } => {
            let mut kind = event_kind(group);
            if let EventKind::Conversation(view) = &mut kind {
                view.data.clone_from(data);
            }
            kind
        }
        // These kinds only travel between cells.
        MailboxKind::GroupDeleted { .. } | MailboxKind::WithDetails { .. } => EventKind::Unknown,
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
        Amendment::Annotated(meta) => EventKind::Annotated { conversation, cseq, meta },
        Amendment::Reacted { user, reaction, on } | Amendment::Counted { user, reaction, on, .. } => {
            EventKind::Reacted { conversation, cseq, user, reaction, on }
        }
    }
}

/// The approximate size of an entry as a frame, which counts against a session's window.
pub(crate) fn frame_len(entry: &MailboxEntry) -> usize {
    match &entry.kind {
        MailboxKind::Message { message, .. } => {
            let reaction = |(user, reaction): &(UserId, Reaction)| user.as_str().len() + reaction.as_str().len() + 8;
            let reactions = message.reactions.iter().map(reaction).sum::<usize>();
            ENVELOPE_LEN
                + message.body.as_ref().map_or(0, |body| body.as_bytes().len())
                + reactions
                + entry.kind.data_len()
        }
        MailboxKind::Amended { amendment: Amendment::Edited(body), .. } => ENVELOPE_LEN + body.as_bytes().len(),
        MailboxKind::Notice(notice) => ENVELOPE_LEN + notice.text_len(),
        MailboxKind::WithData { data: Some(data), .. } => ENVELOPE_LEN + data.as_bytes().len(),
        MailboxKind::Summary { summary, .. } => 2 * ENVELOPE_LEN + summary.labels.frame_len(),
        other => ENVELOPE_LEN + other.data_len(),
    }
}

/// The approximate size of a `head` with its inline messages.
pub(crate) fn head_len(head: &EventKind) -> usize {
    let EventKind::InlineHead { messages, .. } = head else { return ENVELOPE_LEN };
    ENVELOPE_LEN + messages.iter().map(view_len).sum::<usize>()
}

fn view_len(message: &cell_protocol::Message) -> usize {
    ENVELOPE_LEN + message.content_len()
}

/// The [`frame_len`] of consecutive entries. It is 0 for an entry that a later one supersedes, which the client does
/// not need: a large group's newest `head` implies all earlier ones, and so does a conversation's newest `state`.
/// A streamed message that already has its final body implies the `edit` that brought it.
pub(crate) fn frame_lens(entries: &[(Useq, Arc<MailboxEntry>)]) -> Vec<usize> {
    let (mut groups, mut states) = (HashSet::new(), HashSet::new());
    let streamed: HashSet<_> = entries
        .iter()
        .filter_map(|(_, entry)| match &entry.kind {
            MailboxKind::Message { conversation, message } if message.flags.extras().is_streamed => {
                Some((*conversation, message.cseq, message.revision))
            }
            _ => None,
        })
        .collect();
    let len = |(_, entry): &(Useq, Arc<MailboxEntry>)| match &entry.kind {
        MailboxKind::Head { conversation, .. } if !groups.insert(*conversation) => 0,
        MailboxKind::Summary { summary, is_new: false } if !states.insert(summary.id) => 0,
        MailboxKind::Amended { conversation, cseq, revision, amendment: Amendment::Edited(_), .. }
            if streamed.contains(&(*conversation, *cseq, *revision)) =>
        {
            0
        }
        _ => frame_len(entry),
    };
    let mut lens: Vec<usize> = entries.iter().rev().map(len).collect();
    lens.reverse();
    lens
}

pub(crate) fn snapshot(at: Useq, page: ConversationPage, shown_to: Audience) -> Snapshot {
    let unread = Some(page.unread);
    let (conversations, next) = conversations(page);
    Snapshot { at, conversations, next, shown_to, unread }
}

pub(crate) fn conversation_list(page: ConversationPage) -> Answer {
    let unread = Some(page.unread);
    let (conversations, next) = conversations(page);
    Answer::Conversations { conversations, next, unread }
}

/// The approximate size of a message in a frame.
pub(crate) fn message_bytes(message: &Message) -> usize {
    ENVELOPE_LEN + message.body.as_ref().map_or(0, |body| body.as_bytes().len())
}

/// The approximate size of the messages or members in an answer.
pub(crate) fn body_bytes(answer: &Answer) -> usize {
    match answer {
        Answer::Page { messages, notices, .. } => {
            messages.iter().map(view_len).sum::<usize>() + ENVELOPE_LEN * notices.len()
        }
        Answer::Blocks { users, .. } => ENVELOPE_LEN * users.len(),
        Answer::Conversations { conversations, .. } => {
            conversations.iter().flat_map(|conversation| &conversation.last).map(view_len).sum()
        }
        Answer::Members { members, .. } => ENVELOPE_LEN * members.len(),
        Answer::Receipts { receipts, .. } => ENVELOPE_LEN * receipts.len(),
        Answer::Profiles { profiles } => profiles.iter().map(|profile| ENVELOPE_LEN + profile.text_len()).sum(),
        _ => 0,
    }
}

fn conversations(page: ConversationPage) -> (Vec<Conversation>, Option<String>) {
    (page.conversations.into_iter().map(render::conversation_view).collect(), next(page.next.map(Useq::get)))
}

/// Positions in a group's member list are opaque text to clients.
fn next(next: Option<u64>) -> Option<String> {
    next.map(|next| next.to_string())
}

/// The position that a page's `cursor` names.
pub(crate) fn parse_position<T: std::str::FromStr>(cursor: Option<String>) -> Result<Option<T>, Failure> {
    let position = cursor.map(|cursor| cursor.parse()).transpose();
    position.map_err(|_| Failure::new(ErrorCode::BadRequest, "`cursor` must be the `next` of an earlier page"))
}

pub(crate) fn members(conversation: ConversationId, page: Page<(UserId, MemberRole)>) -> Answer {
    let members = page.items.into_iter().map(|(user, role)| MemberView { user, role }).collect();
    Answer::Members { conversation, members, next: next(page.next) }
}

/// A message that was read was also delivered. Groups do not track delivery separately.
pub(crate) fn receipts(conversation: ConversationId, page: Page<ReadUpto>) -> Answer {
    let receipt = |ReadUpto { user, read }| ReceiptView { user, read, delivered: read };
    let receipts = page.items.into_iter().map(receipt).collect();
    Answer::Receipts { conversation, receipts, next: next(page.next) }
}

pub(crate) fn why(why: FreshReason) -> WhyFresh {
    match why {
        FreshReason::New => WhyFresh::New,
        FreshReason::Trimmed => WhyFresh::Trimmed,
        FreshReason::Epoch => WhyFresh::Epoch,
        FreshReason::Ahead => WhyFresh::Ahead,
    }
}

pub(crate) fn history_page(page: cell_protocol::Page) -> HistoryPage {
    match page {
        cell_protocol::Page::Newest => HistoryPage::Newest,
        cell_protocol::Page::Before(cseq) => HistoryPage::Before(cseq),
        cell_protocol::Page::After(cseq) => HistoryPage::After(cseq),
        cell_protocol::Page::Around(cseq) => HistoryPage::Around(cseq),
        cell_protocol::Page::Since(eseq) => HistoryPage::Since(eseq),
    }
}

/// The answer to a history command, which indicates whether more follows in the requested direction.
pub(crate) fn history(conversation: ConversationId, page: HistoryPage, history: History) -> Answer {
    let more = render::more(page, &history);
    let (messages, notices) = page_views(conversation, history);
    Answer::Page { conversation, messages, more, notices }
}

/// The same without `t` and `id`, for the server API.
pub(crate) fn history_json(conversation: ConversationId, page: HistoryPage, history: History) -> Raw {
    let more = render::more(page, &history);
    let (messages, notices) = page_views(conversation, history);
    render::raw(|out| write_page(conversation, &messages, more, &notices, out))
}

fn page_views(conversation: ConversationId, history: History) -> (Vec<cell_protocol::Message>, Vec<PageNotice>) {
    let message = |message| render::counted_view(conversation, message, &history.replies);
    let notice = |HistoryNotice { after, eseq, event }| PageNotice { after, eseq, event: event_kind(&event) };
    (history.messages.into_iter().map(message).collect(), history.notices.into_iter().map(notice).collect())
}

/// A page of the messages that one user sent.
pub(crate) fn sent_messages(conversation: ConversationId, sent: &SentMessages) -> Answer {
    page(conversation, sent.messages.clone(), PageMore::OneWay(sent.next.is_some()))
}

pub(crate) fn page(conversation: ConversationId, messages: Vec<Message>, more: PageMore) -> Answer {
    Answer::Page { conversation, messages: render::message_views(conversation, messages), more, notices: Vec::new() }
}

pub(crate) fn profiles(profiles: Vec<Profile>) -> Answer {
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
    fn only_the_newest_head_of_a_group_is_sent() {
        let group = |mid| ConversationId::group(&"alice".parse().unwrap(), MessageId::from_u128(mid));
        let head = |useq, mid| {
            let kind = MailboxKind::Head { conversation: group(mid), cseq: Cseq::new(useq), eseq: Eseq::new(useq) };
            (Useq::new(useq), Arc::new(MailboxEntry { at: Timestamp::from_millis(0), kind }))
        };
        let lens = frame_lens(&[head(1, 7), head(2, 8), head(3, 7), head(4, 7)]);
        assert_eq!(lens.iter().map(|len| *len > 0).collect::<Vec<_>>(), [false, true, false, true]);
    }
}

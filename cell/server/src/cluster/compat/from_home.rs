//! What a home of level 6 sends to a gateway.

use cell_gateway::home::{FromHome, Opened, RequestId, SessionId};
use cell_protocol::{
    Answer, ErrorCode, Event, EventKind, Failure, MemberView, PageMore, PresenceView, ProfileView, ReceiptView,
    Snapshot, WhyFresh,
};
use cell_types::{
    Audience, Body, ConversationId as Id, Cseq, Eseq, FileId, FileName, HistoryEpoch, MemberChange, MemberRole, Notice,
    Notify, Reaction, Timestamp, Ttl, Useq, UserId,
};
use serde::{Deserialize, Serialize};

use super::views::{Conversation6, Extras, Message6, Unread};
use super::{SAME, frozen};

frozen!(FromHome6 for FromHome {
    Opened(Opened6),
    Events(SessionId, Vec<(Useq, u64, Event6)>),
    Answered(SessionId, RequestId, Result<Answer6, Failure6>),
    Replaced { session: SessionId },
    Trimmed { session: SessionId },
    Presence { session: SessionId, view: PresenceView },
    NotifyTyping { session: SessionId, from: UserId, conversation: Id, to: Vec<UserId> },
    Typing { session: SessionId, conversation: Id, from: UserId },
    Acknowledged { session: SessionId, upto: Useq },
    Watch { session: SessionId, users: Vec<UserId> },
    TooManyConnections { session: SessionId },
    RetryLater { session: SessionId },
    Revoked { session: SessionId },
    AudienceChanged { session: SessionId, user: UserId },
    CountedOpened(Opened6, Unread),
    ExtendedOpened(Opened6, Unread, Extras),
    Banned { session: SessionId },
    Working { session: SessionId },
});

frozen!(Event6 for EventKind {
    Message(Message6),
    Read { conversation: Id, user: UserId, upto: Cseq },
    Delivered { conversation: Id, user: UserId, upto: Cseq },
    Conversation(Conversation6),
    Member { conversation: Id, user: UserId, change: MemberChange, role: Option<MemberRole>, by: UserId, ts: Timestamp },
    Head { conversation: Id, cseq: Cseq, eseq: Eseq },
    Edited { conversation: Id, cseq: Cseq, rev: u32, body: Body, ts: Timestamp },
    Deleted { conversation: Id, cseq: Cseq, rev: u32, ts: Timestamp },
    Reacted { conversation: Id, cseq: Cseq, user: UserId, reaction: Reaction, on: bool },
    Unknown {},
    Blocked { user: UserId, on: bool },
    Hidden { conversation: Id, cseq: Cseq },
    Arranged(Id, Timestamp, bool),
    Timer { conversation: Id, ttl: Option<Ttl>, by: UserId, ts: Timestamp },
    Shown { to: Audience },
    Notice(Notice),
    ExtendedMessage(Message6, Extras),
    ExtendedConversation(Conversation6, Extras),
    InlineHead(Id, Cseq, Eseq, Eseq, Vec<Message6>, Extras),
});

frozen!(Answer6 for Answer {
    Sent { conversation: Id, cseq: Cseq, ts: Timestamp, again: bool },
    Done {},
    Amended { rev: u32 },
    Page(Id, Vec<Message6>, PageMore),
    Conversations(Vec<Conversation6>, Option<String>),
    Made { conversation: Id },
    Members { conversation: Id, members: Vec<MemberView>, next: Option<String> },
    Receipts { conversation: Id, receipts: Vec<ReceiptView>, next: Option<String> },
    Presence { users: Vec<PresenceView> },
    Pong { now: Timestamp },
    Pins { conversation: Id, pins: Vec<Cseq> },
    CountedConversations(Vec<Conversation6>, Option<String>, Unread),
    Profiles { profiles: Vec<ProfileView> },
    ExtendedPage(Id, Vec<Message6>, PageMore, Extras),
    ExtendedConversations(Vec<Conversation6>, Option<String>, Option<Unread>, Extras),
    Upload { conversation: Id, file: FileId, url: String, exp: Timestamp },
    File { file: FileId, name: FileName, size: u64, media_type: String, url: String, exp: Timestamp },
    Found(Vec<Message6>, Option<String>),
    ExtendedFound(Vec<Message6>, Option<String>, Extras),
});

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Opened6 {
    session: SessionId,
    attempt: u32,
    ep: HistoryEpoch,
    head: Useq,
    fresh: Option<(WhyFresh, Snapshot6)>,
}

/// The code, `retry_ms`, the message, and whether the command was misrouted.
type Failure6 = (ErrorCode, Option<u64>, String, bool);

type Snapshot6 = (Useq, Vec<Conversation6>, Option<String>, Audience);

/// Level 6 sends these as `denied`, with `[name] ` before the message.
const NAMED_IN_MESSAGE: [ErrorCode; 2] = [ErrorCode::Banned, ErrorCode::Rejected];

impl From<FromHome> for FromHome6 {
    fn from(message: FromHome) -> Self {
        Self::from_same(message, |message| match message {
            FromHome::Opened(opened) => downgrade_opened(opened),
            FromHome::Events { session, events } => Self::Events(
                session,
                events.into_iter().map(|event| (event.useq, event.covers, downgrade_event(event.kind))).collect(),
            ),
            FromHome::Response { session, request, result } => {
                Self::Answered(session, request, result.map(downgrade_answer).map_err(downgrade_error))
            }
            _ => unreachable!("{SAME}"),
        })
    }
}

impl From<FromHome6> for FromHome {
    fn from(old: FromHome6) -> Self {
        old.into_same(|old| match old {
            FromHome6::Opened(opened) => upgrade_opened(opened, None, &Extras::default()),
            FromHome6::CountedOpened(opened, unread) => upgrade_opened(opened, Some(&unread), &Extras::default()),
            FromHome6::ExtendedOpened(opened, unread, extras) => upgrade_opened(opened, Some(&unread), &extras),
            FromHome6::Events(session, events) => {
                let events =
                    events.into_iter().map(|(useq, covers, kind)| Event { useq, covers, kind: upgrade_event(kind) });
                Self::Events { session, events: events.collect() }
            }
            FromHome6::Answered(session, request, result) => {
                Self::Response { session, request, result: result.map(upgrade_answer).map_err(upgrade_error) }
            }
            _ => unreachable!("{SAME}"),
        })
    }
}

fn downgrade_opened(Opened { session, attempt, ep, head, fresh }: Opened) -> FromHome6 {
    let (mut extras, mut unread) = (Extras::default(), None);
    let fresh = fresh.map(|(why, snapshot)| {
        let list;
        (list, unread) = extras.split_list(snapshot.conversations, snapshot.unread);
        (why, (snapshot.at, list, snapshot.next, snapshot.shown_to))
    });
    let opened = Opened6 { session, attempt, ep, head, fresh };
    match unread {
        None => FromHome6::Opened(opened),
        Some(unread) if extras.is_empty() => FromHome6::CountedOpened(opened, unread),
        Some(unread) => FromHome6::ExtendedOpened(opened, unread, extras),
    }
}

fn upgrade_opened(
    Opened6 { session, attempt, ep, head, fresh }: Opened6,
    unread: Option<&Unread>,
    extras: &Extras,
) -> FromHome {
    let fresh = fresh.map(|(why, (at, list, next, shown_to))| {
        (
            why,
            Snapshot {
                at,
                conversations: extras.join_list(list, unread),
                next,
                shown_to,
                unread: unread.map(|unread| unread.total),
            },
        )
    });
    FromHome::Opened(Opened { session, attempt, ep, head, fresh })
}

fn downgrade_event(kind: EventKind) -> Event6 {
    let mut extras = Extras::default();
    Event6::from_same(kind, |kind| match kind {
        EventKind::Message(message) => match extras.split_message(message) {
            message if extras.is_empty() => Event6::Message(message),
            message => Event6::ExtendedMessage(message, extras),
        },
        EventKind::Conversation(conversation) => match extras.split_conversation(conversation) {
            conversation if extras.is_empty() => Event6::Conversation(conversation),
            conversation => Event6::ExtendedConversation(conversation, extras),
        },
        EventKind::InlineHead { conversation, cseq, eseq, since, messages } => {
            Event6::InlineHead(conversation, cseq, eseq, since, extras.split_messages(messages), extras)
        }
        EventKind::Notice(notice) => Event6::Notice(notice),
        EventKind::Arranged { conversation, mute_until, archived, .. } => {
            Event6::Arranged(conversation, mute_until, archived)
        }
        _ => Event6::Unknown {},
    })
}

fn upgrade_event(old: Event6) -> EventKind {
    old.into_same(|old| match old {
        Event6::Message(message) => EventKind::Message(Extras::default().join_message(message)),
        Event6::ExtendedMessage(message, extras) => EventKind::Message(extras.join_message(message)),
        Event6::Conversation(conversation) => {
            EventKind::Conversation(Extras::default().join_conversation(conversation))
        }
        Event6::ExtendedConversation(conversation, extras) => {
            EventKind::Conversation(extras.join_conversation(conversation))
        }
        Event6::InlineHead(conversation, cseq, eseq, since, messages, extras) => {
            EventKind::InlineHead { conversation, cseq, eseq, since, messages: extras.join_messages(messages) }
        }
        Event6::Notice(notice) => EventKind::Notice(notice),
        Event6::Arranged(conversation, mute_until, archived) => {
            EventKind::Arranged { conversation, mute_until, archived, marked: false, notify: Notify::All }
        }
        _ => unreachable!("{SAME}"),
    })
}

fn downgrade_answer(answer: Answer) -> Answer6 {
    let mut extras = Extras::default();
    Answer6::from_same(answer, |answer| match answer {
        Answer::Page { conversation, messages, more, .. } => match extras.split_messages(messages) {
            messages if extras.is_empty() => Answer6::Page(conversation, messages, more),
            messages => Answer6::ExtendedPage(conversation, messages, more, extras),
        },
        Answer::Found { messages, next } => match extras.split_messages(messages) {
            messages if extras.is_empty() => Answer6::Found(messages, next),
            messages => Answer6::ExtendedFound(messages, next, extras),
        },
        Answer::Conversations { conversations, next, unread } => match extras.split_list(conversations, unread) {
            (list, None) if extras.is_empty() => Answer6::Conversations(list, next),
            (list, Some(unread)) if extras.is_empty() => Answer6::CountedConversations(list, next, unread),
            (list, unread) => Answer6::ExtendedConversations(list, next, unread, extras),
        },
        _ => unreachable!("a gateway of level 6 sends no command that has a newer answer"),
    })
}

fn upgrade_answer(old: Answer6) -> Answer {
    let none = Extras::default;
    old.into_same(|old| match old {
        Answer6::Page(id, messages, more) => upgrade_answer(Answer6::ExtendedPage(id, messages, more, none())),
        Answer6::Found(messages, next) => upgrade_answer(Answer6::ExtendedFound(messages, next, none())),
        Answer6::Conversations(list, next) => upgrade_answer(Answer6::ExtendedConversations(list, next, None, none())),
        Answer6::CountedConversations(list, next, unread) => {
            upgrade_answer(Answer6::ExtendedConversations(list, next, Some(unread), none()))
        }
        Answer6::ExtendedPage(conversation, messages, more, extras) => {
            Answer::Page { conversation, messages: extras.join_messages(messages), more, notices: Vec::new() }
        }
        Answer6::ExtendedFound(messages, next, extras) => {
            Answer::Found { messages: extras.join_messages(messages), next }
        }
        Answer6::ExtendedConversations(list, next, unread, extras) => Answer::Conversations {
            conversations: extras.join_list(list, unread.as_ref()),
            next,
            unread: unread.map(|unread| unread.total),
        },
        _ => unreachable!("{SAME}"),
    })
}

fn downgrade_error(Failure { code, message, retry_ms, is_misrouted, .. }: Failure) -> Failure6 {
    if NAMED_IN_MESSAGE.contains(&code) {
        return (ErrorCode::Denied, retry_ms, format!("[{}] {message}", code.name()), is_misrouted);
    }
    (code.for_clients(), retry_ms, message, is_misrouted)
}

fn upgrade_error((code, retry_ms, message, is_misrouted): Failure6) -> Failure {
    let named = |code: ErrorCode| Some((code, message.strip_prefix(&format!("[{}] ", code.name()))?));
    let named = NAMED_IN_MESSAGE.into_iter().find_map(named).filter(|_| code == ErrorCode::Denied);
    let (code, message) = named.unwrap_or((code, &message));
    Failure { retry_ms, is_misrouted, ..Failure::new(code, message) }
}

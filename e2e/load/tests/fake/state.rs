//! The users, mailboxes and conversations of the fake server, and the planted bugs that affect storage.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use cell_protocol::{
    Answer, ErrorCode, ErrorFrame, Event, EventKind, Message, Page, PageMore, ServerFrame, Snapshot, write_server,
};
use cell_types::{Body, ConversationId, Cseq, MessageId, Timestamp, Useq, UserId};
use tokio::sync::watch;

use super::{Behavior, Bug};

/// The opportunity at which a bug triggers. It is late enough for a normal run to be in progress.
const TRIGGER_AT: u64 = 40;

#[derive(Debug)]
pub(crate) struct State {
    pub(crate) behavior: Behavior,
    users: HashMap<UserId, User>,
    conversations: HashMap<ConversationId, Conversation>,
    pub(crate) commands: u64,
    sends: u64,
    opportunities: u64,
}

#[derive(Debug)]
struct User {
    /// The serialized events by `useq`. A planted bug may skip a number or use one twice.
    events: Vec<(u64, Arc<str>)>,
    head: u64,
    updates: watch::Sender<usize>,
}

#[derive(Debug)]
struct Conversation {
    members: [UserId; 2],
    messages: Vec<Message>,
    sent: HashMap<(UserId, MessageId), (Cseq, Body)>,
    delivered: BTreeMap<UserId, u64>,
    /// A message that waits for the next one of its sender, to be stored after it.
    held: Option<Message>,
}

impl Default for User {
    fn default() -> Self {
        Self { events: Vec::new(), head: 0, updates: watch::Sender::new(0) }
    }
}

impl State {
    pub(crate) fn new(behavior: Behavior) -> Self {
        Self { behavior, users: HashMap::new(), conversations: HashMap::new(), commands: 0, sends: 0, opportunities: 0 }
    }

    /// Whether this bug triggers now.
    pub(crate) fn triggers(&mut self, bug: Bug) -> bool {
        if self.behavior.bug != Some(bug) {
            return false;
        }
        self.opportunities += 1;
        self.opportunities == TRIGGER_AT
    }

    pub(crate) fn subscribe(&mut self, user: &UserId) -> watch::Receiver<usize> {
        self.users.entry(user.clone()).or_default().updates.subscribe()
    }

    pub(crate) fn head(&self, user: &UserId) -> u64 {
        self.users.get(user).map_or(0, |user| user.head)
    }

    /// The events from `index` on, and the index at which to continue.
    pub(crate) fn events_from(&self, user: &UserId, index: usize) -> (Vec<(u64, Arc<str>)>, usize) {
        let events = &self.users[user].events;
        (events[index.min(events.len())..].to_vec(), events.len())
    }

    /// The index of the first event after a cursor.
    pub(crate) fn index_after(&self, user: &UserId, useq: u64) -> usize {
        self.users.get(user).map_or(0, |user| user.events.partition_point(|(u, _)| *u <= useq))
    }

    pub(crate) fn snapshot(&self, user: &UserId) -> Snapshot {
        let mine = self.conversations.iter().filter(|(_, conversation)| conversation.members.contains(user));
        let conversations = mine.map(|(id, conversation)| conversation.view(*id, user)).collect();
        Snapshot {
            at: Useq::new(self.head(user)),
            conversations,
            next: None,
            shown_to: Default::default(),
            unread: None,
        }
    }

    fn push(&mut self, user: &UserId, kind: EventKind) {
        let skips = matches!(kind, EventKind::Message(_)) && self.triggers(Bug::SkipsAUseq);
        let user = self.users.entry(user.clone()).or_default();
        user.head += if skips { 2 } else { 1 };
        let mut line = Vec::new();
        write_server(&ServerFrame::Event(Event { useq: Useq::new(user.head), covers: 1, kind }), &mut line);
        user.events.push((user.head, String::from_utf8(line).unwrap().into()));
        user.updates.send_replace(user.events.len());
    }

    pub(crate) fn send(
        &mut self,
        from: &UserId,
        to: Recipient,
        mid: MessageId,
        body: Body,
        after: Option<MessageId>,
    ) -> Outcome {
        self.sends += 1;
        let refuses = self.behavior.refuses_every.is_some_and(|every| self.sends.is_multiple_of(every));
        let id = match to {
            Recipient::User(to) => {
                let id = ConversationId::direct(from, &to);
                if !self.conversations.contains_key(&id) {
                    self.create_conversation(id, [from.clone(), to]);
                }
                id
            }
            Recipient::Conversation(id) => id,
        };
        let Some(conversation) = self.conversations.get_mut(&id) else { return refusal(ErrorCode::NotFound) };
        if let Some((cseq, first)) = conversation.sent.get(&(from.clone(), mid)) {
            return if first.as_bytes() == body.as_bytes() {
                sent(id, *cseq, true)
            } else {
                refusal(ErrorCode::MidReuse)
            };
        }
        if refuses {
            return refusal(ErrorCode::Unavailable);
        }
        if after.is_some_and(|after| !conversation.sent.contains_key(&(from.clone(), after))) {
            return refusal(ErrorCode::OutOfOrder);
        }
        let cseq = Cseq::new(conversation.messages.len() as u64 + 1);
        conversation.sent.insert((from.clone(), mid), (cseq, body.clone()));
        if self.triggers(Bug::DropsAnAckedMessage) {
            return sent(id, cseq, false);
        }
        let body = if self.triggers(Bug::ChangesABody) { change(&body) } else { body };
        let message = message(id, cseq, from, mid, body);
        if self.triggers(Bug::ForgetsTheNewest) {
            // The message is delivered and acked, and then its number is reused.
            self.deliver(id, message);
            self.conversations.get_mut(&id).unwrap().messages.pop();
            return sent(id, cseq, false);
        }
        if self.triggers(Bug::SwapsTwoMessages) {
            self.conversations.get_mut(&id).unwrap().held = Some(message);
            return sent(id, cseq.next(), false);
        }
        if let Some(held) = self.conversations.get_mut(&id).unwrap().held.take() {
            self.deliver(id, message);
            self.deliver(id, held.with(|it| it.cseq = cseq.next()));
            return sent(id, cseq, false);
        }
        self.deliver(id, message.clone());
        if self.triggers(Bug::StoresOneTwice) {
            self.deliver(id, message.with(|it| it.cseq = cseq.next()));
        }
        let acked_cseq = if self.triggers(Bug::AcksAnotherCseq) { cseq.next() } else { cseq };
        sent(id, acked_cseq, false)
    }

    fn create_conversation(&mut self, id: ConversationId, members: [UserId; 2]) {
        let conversation = Conversation {
            members: members.clone(),
            messages: Vec::new(),
            sent: HashMap::new(),
            delivered: BTreeMap::new(),
            held: None,
        };
        let views = members.each_ref().map(|user| conversation.view(id, user));
        self.conversations.insert(id, conversation);
        for (user, view) in members.iter().zip(views) {
            self.push(user, EventKind::Conversation(view));
        }
    }

    fn deliver(&mut self, id: ConversationId, message: Message) {
        let conversation = self.conversations.get_mut(&id).unwrap();
        conversation.messages.push(message.clone());
        let members = conversation.members.clone();
        for user in &members {
            self.push(user, EventKind::Message(message.clone()));
            if self.triggers(Bug::DeliversOneTwice) {
                self.push(user, EventKind::Message(message.clone()));
            }
        }
    }

    /// Handles a device's ack: the other member of its conversation gets `dlvd`.
    pub(crate) fn acked(&mut self, user: &UserId, useq: u64) {
        let early = self.triggers(Bug::ReportsDeliveryTooEarly);
        let Some(mailbox) = self.users.get(user) else { return };
        let acked = mailbox.events.iter().rev().find(|(u, line)| *u <= useq && line.contains("\"k\":\"msg\""));
        let Some((_, line)) = acked else { return };
        let Ok(ServerFrame::Event(Event { kind: EventKind::Message(message), .. })) = cell_protocol::parse_server(line)
        else {
            return;
        };
        let conversation = self.conversations.get_mut(&message.conversation).unwrap();
        let upto = message.cseq.get() + if early { 100_000 } else { 0 };
        let known = conversation.delivered.entry(user.clone()).or_default();
        if upto <= *known {
            return;
        }
        *known = upto;
        let other = conversation.members.iter().find(|member| *member != user).unwrap_or(user).clone();
        let kind =
            EventKind::Delivered { conversation: message.conversation, user: user.clone(), upto: Cseq::new(upto) };
        self.push(&other, kind);
    }

    pub(crate) fn page(&mut self, id: ConversationId, page: Page, limit: usize) -> Answer {
        let all = &self.conversations[&id].messages;
        let chosen: Vec<_> = match page {
            Page::After(after) => all.iter().filter(|message| message.cseq > after).cloned().collect(),
            Page::Before(before) => all.iter().filter(|message| message.cseq < before).cloned().collect(),
            other => panic!("the generator does not ask this: {other:?}"),
        };
        let more = PageMore::OneWay(chosen.len() > limit);
        let mut messages = match page {
            Page::Before(_) => chosen[chosen.len().saturating_sub(limit)..].to_vec(),
            _ => chosen.into_iter().take(limit).collect(),
        };
        if self.behavior.bug == Some(Bug::HidesOneFromHistory) {
            messages.retain(|message| message.cseq.get() != TRIGGER_AT);
        }
        Answer::Page { conversation: id, messages, more, notices: Vec::new() }
    }
}

impl Conversation {
    fn view(&self, id: ConversationId, user: &UserId) -> cell_protocol::Conversation {
        let last = self.messages.len().saturating_sub(15);
        cell_protocol::Conversation::new(id).with(|view| {
            view.with = self.members.iter().find(|member| *member != user).cloned();
            view.head = Cseq::new(self.messages.len() as u64);
            view.last = self.messages[last..].to_vec();
        })
    }
}

/// The recipient of a send.
#[derive(Debug, Clone)]
pub(crate) enum Recipient {
    User(UserId),
    Conversation(ConversationId),
}

/// The response to a send.
pub(crate) type Outcome = Result<Answer, ErrorFrame>;

fn sent(conversation: ConversationId, cseq: Cseq, again: bool) -> Outcome {
    Ok(Answer::Sent { conversation, cseq, ts: Timestamp::from_millis(1), again })
}

fn refusal(code: ErrorCode) -> Outcome {
    Err(ErrorFrame::new(None, code, Some(5), "not now".into()))
}

fn change(body: &Body) -> Body {
    let mut bytes = body.as_bytes().to_vec();
    let last_letter = bytes.len() - 2;
    bytes[last_letter] ^= 1;
    Body::from_checked(bytes.into())
}

fn message(conversation: ConversationId, cseq: Cseq, from: &UserId, mid: MessageId, body: Body) -> Message {
    Message::new(conversation, cseq, from.clone(), Timestamp::from_millis(1), Some(body))
        .with(|message| message.mid = Some(mid))
}

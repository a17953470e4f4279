//! Messages and conversations at level 6. Their newer fields travel beside them, in [`Extras`] and [`Unread`].

use std::collections::BTreeMap;

use cell_protocol::{Conversation, Message, OwnView, PeerView};
use cell_types::{Body, ConversationId, ConversationKind, Cseq, MessageId, Reaction, Timestamp, Ttl, UserId};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Message6 {
    conversation: ConversationId,
    cseq: Cseq,
    from: UserId,
    mid: Option<MessageId>,
    ts: Timestamp,
    body: Option<Body>,
    rev: u32,
    deleted: bool,
    hidden: bool,
    re: Option<Cseq>,
    reactions: Vec<(UserId, Reaction)>,
    exp: Option<Timestamp>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Conversation6 {
    id: ConversationId,
    kind: ConversationKind,
    with: Option<UserId>,
    name: Option<String>,
    members: Option<u32>,
    head: Cseq,
    read: Cseq,
    peer: Option<PeerView>,
    own: OwnView,
    last: Vec<Message6>,
    ttl: Option<Ttl>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Unread {
    pub(super) total: u64,
    /// In the order of the list.
    each: Vec<u64>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Extras(BTreeMap<Subject, Vec<Extra>>);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Subject {
    Conversation(ConversationId),
    Message(ConversationId, Cseq),
}

#[derive(Debug, Serialize, Deserialize)]
enum Extra {
    System,
    Data(Body),
}

impl Extras {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn split_message(&mut self, message: Message) -> Message6 {
        let Message {
            conversation, cseq, from, mid, ts, body, rev, deleted, hidden, re, reactions, exp, system, ..
        } = message;
        if system {
            self.0.insert(Subject::Message(conversation, cseq), vec![Extra::System]);
        }
        Message6 { conversation, cseq, from, mid, ts, body, rev, deleted, hidden, re, reactions, exp }
    }

    pub(super) fn join_message(&self, old: Message6) -> Message {
        Message::new(old.conversation, old.cseq, old.from, old.ts, old.body).with(|new| {
            (new.mid, new.rev, new.deleted, new.hidden) = (old.mid, old.rev, old.deleted, old.hidden);
            (new.re, new.reactions, new.exp) = (old.re, old.reactions, old.exp);
            new.system = self.0.contains_key(&Subject::Message(old.conversation, old.cseq));
        })
    }

    pub(super) fn split_messages(&mut self, messages: Vec<Message>) -> Vec<Message6> {
        messages.into_iter().map(|message| self.split_message(message)).collect()
    }

    pub(super) fn join_messages(&self, old: Vec<Message6>) -> Vec<Message> {
        old.into_iter().map(|message| self.join_message(message)).collect()
    }

    pub(super) fn split_conversation(&mut self, conversation: Conversation) -> Conversation6 {
        let Conversation { id, kind, with, name, members, head, read, peer, own, last, ttl, data, .. } = conversation;
        self.0.extend(data.map(|data| (Subject::Conversation(id), vec![Extra::Data(data)])));
        Conversation6 { id, kind, with, name, members, head, read, peer, own, last: self.split_messages(last), ttl }
    }

    pub(super) fn join_conversation(&self, old: Conversation6) -> Conversation {
        Conversation::new(old.id).with(|new| {
            (new.kind, new.with, new.name, new.members) = (old.kind, old.with, old.name, old.members);
            (new.head, new.read, new.peer, new.own, new.ttl) = (old.head, old.read, old.peer, old.own, old.ttl);
            new.last = self.join_messages(old.last);
            if let Some([Extra::Data(data)]) = self.0.get(&Subject::Conversation(old.id)).map(Vec::as_slice) {
                new.data = Some(data.clone());
            }
        })
    }

    pub(super) fn split_list(
        &mut self,
        list: Vec<Conversation>,
        total: Option<u64>,
    ) -> (Vec<Conversation6>, Option<Unread>) {
        let count = |one: &Conversation| one.head.get().saturating_sub(one.read.get() + one.unread_gone);
        let unread = total.map(|total| Unread { total, each: list.iter().map(count).collect() });
        (list.into_iter().map(|one| self.split_conversation(one)).collect(), unread)
    }

    pub(super) fn join_list(&self, old: Vec<Conversation6>, unread: Option<&Unread>) -> Vec<Conversation> {
        let mut list: Vec<_> = old.into_iter().map(|one| self.join_conversation(one)).collect();
        for (conversation, count) in list.iter_mut().zip(unread.iter().flat_map(|unread| &unread.each)) {
            conversation.set_unread(*count);
        }
        list
    }
}

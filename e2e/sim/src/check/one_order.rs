//! Checks that all members see one order: numbers have no gaps, each number is the same message for every member, and a
//! sender's messages are in the order sent.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Answer, Command, EventKind, Message, PageMore, Target};
use cell_types::{Body, ConversationId, Cseq, MessageId, Timestamp, UserId};

use super::{Check, ClientInfo, Observation, Truth, Violation, name};

/// A message as it was first observed.
#[derive(Debug, Clone, PartialEq, Eq)]
struct FirstSeen {
    from: UserId,
    mid: Option<MessageId>,
    ts: Timestamp,
    /// `None` once the message is edited or deleted.
    body: Option<Body>,
}

impl FirstSeen {
    fn matches(&self, other: &Self) -> bool {
        let is_as_sent = self.body.is_some() && other.body.is_some();
        (&self.from, self.mid, self.ts) == (&other.from, other.mid, other.ts)
            && (!is_as_sent || self.body == other.body)
    }
}

#[derive(Default)]
pub(super) struct OneOrder {
    first_seen: BTreeMap<(ConversationId, Cseq), FirstSeen>,
    /// The messages that each app instance that sets `after` sent to each conversation, in the order of their first
    /// sends.
    sent: BTreeMap<(UserId, u32, ConversationId), Vec<MessageId>>,
}

impl OneOrder {
    fn check_message(&mut self, user: &UserId, message: &Message) -> Result<(), Violation> {
        let Message { conversation, cseq, from, mid, ts, body, rev, .. } = message;
        let now = FirstSeen { from: from.clone(), mid: *mid, ts: *ts, body: body.clone().filter(|_| *rev == 0) };
        let first = self.first_seen.entry((*conversation, *cseq)).or_insert_with(|| now.clone());
        if !first.matches(&now) {
            return Err(format!("number {cseq} is {now:?} to {}, and was {first:?}", name(user)));
        }
        Ok(())
    }

    fn record_send(&mut self, client: &ClientInfo, to: &Target, mid: MessageId) {
        let conversation = match to {
            Target::User(other) => ConversationId::direct(&client.user, other),
            Target::Conversation(Ok(conversation)) => *conversation,
            Target::Conversation(Err(_)) => return,
        };
        let sent = self.sent.entry((client.user.clone(), client.app, conversation)).or_default();
        if !sent.contains(&mid) {
            sent.push(mid);
        }
    }
}

impl Check for OneOrder {
    fn name(&self) -> &'static str {
        "one order"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        match observation {
            Observation::Request { command: Command::Send { to, mid, .. } } if client.sets_after => {
                self.record_send(client, to, *mid)
            }
            Observation::Event(event) => {
                if let EventKind::Message(message) = &event.kind {
                    self.check_message(&client.user, message)?;
                }
            }
            Observation::Snapshot(snapshot) => {
                for message in snapshot.conversations.iter().flat_map(|conversation| &conversation.last) {
                    self.check_message(&client.user, message)?;
                }
            }
            Observation::Response { answer: Ok(Answer::Page { messages, more, .. }), .. } => {
                let numbers: Vec<_> = messages.iter().map(|message| message.cseq.get()).collect();
                // A `since` page may have gaps, because changed messages can be anywhere.
                let step = if matches!(more, PageMore::Since { .. }) { u64::MAX } else { 1 };
                if numbers.windows(2).any(|pair| !(1..=step).contains(&pair[1].wrapping_sub(pair[0]))) {
                    return Err(format!("{} got a page with a gap: {numbers:?}", name(&client.user)));
                }
                for message in messages {
                    self.check_message(&client.user, message)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        for (id, known) in &truth.conversations {
            if let Some(pair) = known.messages.windows(2).find(|pair| pair[0].ts > pair[1].ts) {
                return Err(format!("time goes back in {:?}: {:?}, then {:?}", known.members, pair[0], pair[1]));
            }
            for (position, message) in (1..).zip(&known.messages) {
                if message.cseq.get() != position {
                    return Err(format!("message {position} of {:?} has number {}", known.members, message.cseq));
                }
                let stored = FirstSeen {
                    from: message.sender.clone(),
                    mid: message.mid,
                    ts: message.ts,
                    body: message.body.clone().filter(|_| message.revision == 0),
                };
                if let Some(first) = self.first_seen.get(&(*id, message.cseq)).filter(|first| !first.matches(&stored)) {
                    return Err(format!("number {} was {first:?} to somebody, and is {stored:?}", message.cseq));
                }
            }
        }
        for ((user, app, id), sent) in &self.sent {
            let messages = truth.conversations.get(id).map(|known| &*known.messages).unwrap_or_default();
            let numbers: BTreeMap<_, _> =
                messages.iter().filter(|m| m.sender == *user).filter_map(|m| Some((m.mid?, m.cseq))).collect();
            let order: Vec<_> = sent.iter().filter_map(|mid| Some((numbers.get(mid)?, mid))).collect();
            if let Some(pair) = order.windows(2).find(|pair| pair[0].0 > pair[1].0) {
                return Err(format!(
                    "{}'s application {app} sent {} first, then {}: {pair:?}",
                    name(user),
                    pair[0].1,
                    pair[1].1
                ));
            }
        }
        Ok(())
    }
}

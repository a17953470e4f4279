//! Checks that a user never sees the body of a message again after hiding it: neither in history pages after the
//! acknowledgement, nor from the mailbox after its `Hidden` entry.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Answer, Command, EventKind, Message};
use cell_types::{ConversationId, ConversationKind, Cseq, Useq, UserId};

use super::{Check, ClientInfo, Observation, Truth, Violation, name};

type MessageKey = (UserId, ConversationId, Cseq);

#[derive(Default)]
pub(super) struct HiddenStaysHidden {
    /// When each `hide` was first acknowledged.
    acked: BTreeMap<MessageKey, Duration>,
    /// The first `Hidden` entry for each message in the user's mailbox, and when a device received it.
    notified: BTreeMap<MessageKey, (Useq, Duration)>,
    /// When each connection began.
    began: BTreeMap<u64, Duration>,
}

impl HiddenStaysHidden {
    fn check_mailbox(&self, client: &ClientInfo, messages: &[Message], sent_at: Duration) -> Result<(), Violation> {
        let is_notified = |key: &MessageKey| self.notified.get(key).is_some_and(|(_, at)| *at < sent_at);
        messages.iter().try_for_each(|message| check_message(client, message, is_notified))
    }
}

impl Check for HiddenStaysHidden {
    fn name(&self) -> &'static str {
        "hidden stays hidden"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, now: Duration) -> Result<(), Violation> {
        match observation {
            Observation::Hello { .. } => drop(self.began.insert(client.connection, now)),
            Observation::Closed { .. } => drop(self.began.remove(&client.connection)),
            Observation::Response { command: Command::Hide { conversation: Ok(id), cseq }, answer: Ok(_), .. } => {
                self.acked.entry((client.user.clone(), *id, *cseq)).or_insert(now);
            }
            Observation::Response { sent_at, answer: Ok(Answer::Page { messages, .. }), .. } => {
                let is_acked = |key: &MessageKey| self.acked.get(key).is_some_and(|at| *at < sent_at);
                return messages.iter().try_for_each(|message| check_message(client, message, is_acked));
            }
            Observation::Response { sent_at, answer: Ok(Answer::Conversations { conversations, .. }), .. } => {
                return conversations.iter().try_for_each(|known| self.check_mailbox(client, &known.last, sent_at));
            }
            Observation::Snapshot(snapshot) => {
                let began = self.began.get(&client.connection).copied().unwrap_or_default();
                return snapshot
                    .conversations
                    .iter()
                    .try_for_each(|known| self.check_mailbox(client, &known.last, began));
            }
            Observation::Event(event) => {
                let began = self.began.get(&client.connection).copied().unwrap_or_default();
                // The body must be absent if this entry was written after the `Hidden` entry, or if the connection
                // began after it.
                let is_notified = |key: &MessageKey| {
                    self.notified.get(key).is_some_and(|(useq, at)| *useq < event.useq || *at < began)
                };
                match &event.kind {
                    EventKind::Message(message) => return check_message(client, message, is_notified),
                    EventKind::Edited { conversation, cseq, .. } => {
                        let key = (client.user.clone(), *conversation, *cseq);
                        if is_notified(&key) {
                            return Err(format!(
                                "{} is told of an edit of {cseq}, which is hidden",
                                name(&client.user)
                            ));
                        }
                    }
                    EventKind::Hidden { conversation, cseq } => {
                        let key = (client.user.clone(), *conversation, *cseq);
                        let notified = self.notified.entry(key).or_insert((event.useq, now));
                        notified.0 = notified.0.min(event.useq);
                    }
                    _ => {}
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        let direct = self.acked.keys().filter(|(_, id, _)| id.kind() == ConversationKind::Direct);
        for key @ (user, _, cseq) in direct {
            if !truth.hidden.contains(key) {
                return Err(format!("{} has hidden message {cseq}, and can see it", name(user)));
            }
        }
        Ok(())
    }
}

fn check_message(
    client: &ClientInfo,
    message: &Message,
    is_hidden: impl Fn(&MessageKey) -> bool,
) -> Result<(), Violation> {
    let Message { conversation, cseq, body, .. } = message;
    if body.is_some() && is_hidden(&(client.user.clone(), *conversation, *cseq)) {
        return Err(format!("{} has hidden message {cseq}, and is shown {message:?}", name(&client.user)));
    }
    Ok(())
}

//! Checks that sends and reads of a conversation are linearizable: each takes effect at one moment between request and
//! response.
//!
//! A conversation is an append-only list, and every response names a position in it: a send its own `cseq`, a read of
//! the newest page the head. A history is therefore linearizable exactly if no operation is ordered before one that
//! completed before it began, and nothing is read before its send began. Wing and Gong's search has no choices to make
//! here.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Answer, Command, EventKind, Page, Target};
use cell_types::{ConversationId, ConversationKind, Cseq, MessageId, UserId};

use super::{Check, ClientInfo, Observation, Violation, name};

#[derive(Default)]
struct History {
    /// The highest known `cseq` over time, ascending in both.
    known: Vec<(Duration, Cseq)>,
}

impl History {
    /// The highest `cseq` that a response had named before `sent_at`.
    fn floor(&self, sent_at: Duration) -> Cseq {
        let ended = self.known.partition_point(|(at, _)| *at < sent_at);
        ended.checked_sub(1).map_or(Cseq::ZERO, |last| self.known[last].1)
    }

    fn record(&mut self, now: Duration, cseq: Cseq) {
        if self.known.last().is_none_or(|(_, highest)| *highest < cseq) {
            self.known.push((now, cseq));
        }
    }
}

#[derive(Default)]
pub(super) struct Linearizable {
    histories: BTreeMap<ConversationId, History>,
    /// When each message was first sent. The response to a retry may name a `cseq` from long before the retry.
    sent: BTreeMap<(ConversationId, UserId, MessageId), Duration>,
}

impl Check for Linearizable {
    fn name(&self) -> &'static str {
        "linearizable"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, now: Duration) -> Result<(), Violation> {
        match observation {
            Observation::Request { command: Command::Send { to, mid, .. } } => {
                let conversation = match to {
                    Target::User(other) => ConversationId::direct(&client.user, other),
                    Target::Conversation(Ok(conversation)) => *conversation,
                    Target::Conversation(Err(_)) => return Ok(()),
                };
                self.sent.entry((conversation, client.user.clone(), *mid)).or_insert(now);
            }
            Observation::Response { command: Command::Send { mid, .. }, answer: Ok(answer), .. } => {
                let Answer::Sent { conversation, cseq, .. } = answer else { return Ok(()) };
                let history = self.histories.entry(*conversation).or_default();
                let began = self.sent.get(&(*conversation, client.user.clone(), *mid)).copied().unwrap_or(now);
                let floor = history.floor(began);
                if *cseq <= floor {
                    let user = name(&client.user);
                    return Err(format!("{user}'s {mid} became {cseq}, and {floor} was known before it was sent"));
                }
                history.record(now, *cseq);
            }
            Observation::Response {
                command: Command::History { page: Page::Newest, .. },
                sent_at,
                answer: Ok(answer),
            } => {
                let Answer::Page { conversation, messages, .. } = answer else { return Ok(()) };
                // A group's history may be invisible to a member.
                if conversation.kind() == ConversationKind::Group {
                    return Ok(());
                }
                let history = self.histories.entry(*conversation).or_default();
                let head = messages.last().map_or(Cseq::ZERO, |last| last.cseq);
                let floor = history.floor(sent_at);
                if head < floor {
                    let user = name(&client.user);
                    return Err(format!("{user} read up to {head}, and {floor} was known before the question"));
                }
                history.record(now, head);
            }
            // A message that was delivered to a device also counts as known.
            Observation::Event(event) => {
                if let EventKind::Message(message) = &event.kind {
                    self.histories.entry(message.conversation).or_default().record(now, message.cseq);
                }
            }
            _ => {}
        }
        Ok(())
    }
}

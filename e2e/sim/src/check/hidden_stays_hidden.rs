//! Checks that a user never sees the body of a message again after hiding it: neither in history pages after the
//! acknowledgement, nor from the mailbox after its `Hidden` entry.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Answer, Command, EventKind, Message};
use cell_types::{ConversationId, ConversationKind, Cseq, Useq, UserId};

use super::{Check, Seen, Truth, Violation, Who, name};

type Place = (UserId, ConversationId, Cseq);

#[derive(Default)]
pub(super) struct HiddenStaysHidden {
    /// When each `hide` was first acknowledged.
    answered: BTreeMap<Place, Duration>,
    /// The first `Hidden` entry for each message in the user's mailbox, and when a device received it.
    told: BTreeMap<Place, (Useq, Duration)>,
    /// When each connection began.
    began: BTreeMap<u64, Duration>,
}

impl HiddenStaysHidden {
    fn check_mailbox(&self, who: &Who, messages: &[Message], asked: Duration) -> Result<(), Violation> {
        let is_told = |place: &Place| self.told.get(place).is_some_and(|(_, at)| *at < asked);
        messages.iter().try_for_each(|message| shows(who, message, is_told))
    }
}

impl Check for HiddenStaysHidden {
    fn name(&self) -> &'static str {
        "hidden stays hidden"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, now: Duration) -> Result<(), Violation> {
        match seen {
            Seen::Hello { .. } => drop(self.began.insert(who.connection, now)),
            Seen::Closed { .. } => drop(self.began.remove(&who.connection)),
            Seen::Answered { command: Command::Hide { conversation: Ok(id), cseq }, answer: Ok(_), .. } => {
                self.answered.entry((who.user.clone(), *id, *cseq)).or_insert(now);
            }
            Seen::Answered { asked, answer: Ok(Answer::Page { messages, .. }), .. } => {
                let is_answered = |place: &Place| self.answered.get(place).is_some_and(|at| *at < asked);
                return messages.iter().try_for_each(|message| shows(who, message, is_answered));
            }
            Seen::Answered { asked, answer: Ok(Answer::Conversations { conversations, .. }), .. } => {
                return conversations.iter().try_for_each(|known| self.check_mailbox(who, &known.last, asked));
            }
            Seen::Snapshot(snapshot) => {
                let began = self.began.get(&who.connection).copied().unwrap_or_default();
                return snapshot.conversations.iter().try_for_each(|known| self.check_mailbox(who, &known.last, began));
            }
            Seen::Event(event) => {
                let began = self.began.get(&who.connection).copied().unwrap_or_default();
                // The body must be absent if this entry was written after the `Hidden` entry, or if the connection
                // began after it.
                let is_told =
                    |place: &Place| self.told.get(place).is_some_and(|(useq, at)| *useq < event.useq || *at < began);
                match &event.kind {
                    EventKind::Message(message) => return shows(who, message, is_told),
                    EventKind::Edited { conversation, cseq, .. } => {
                        let place = (who.user.clone(), *conversation, *cseq);
                        if is_told(&place) {
                            return Err(format!("{} is told of an edit of {cseq}, which is hidden", name(&who.user)));
                        }
                    }
                    EventKind::Hidden { conversation, cseq } => {
                        let place = (who.user.clone(), *conversation, *cseq);
                        let told = self.told.entry(place).or_insert((event.useq, now));
                        told.0 = told.0.min(event.useq);
                    }
                    _ => {}
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, truth: &Truth) -> Result<(), Violation> {
        let direct = self.answered.keys().filter(|(_, id, _)| id.kind() == ConversationKind::Direct);
        for place @ (user, _, cseq) in direct {
            if !truth.hidden.contains(place) {
                return Err(format!("{} has hidden message {cseq}, and can see it", name(user)));
            }
        }
        Ok(())
    }
}

fn shows(who: &Who, message: &Message, is_hidden: impl Fn(&Place) -> bool) -> Result<(), Violation> {
    let Message { conversation, cseq, body, .. } = message;
    if body.is_some() && is_hidden(&(who.user.clone(), *conversation, *cseq)) {
        return Err(format!("{} has hidden message {cseq}, and is shown {message:?}", name(&who.user)));
    }
    Ok(())
}

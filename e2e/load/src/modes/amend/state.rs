//! One user's view of a conversation, built from events or from pages. Both must give the same result.

use std::collections::{BTreeMap, BTreeSet};

use cell_protocol::EventKind;
use cell_protocol::server::OwnView;
use cell_types::{Body, Cseq, Reaction, UserId};

/// A message as one user sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Message {
    Says { body: Body, rev: u32, re: Option<Cseq>, reactions: BTreeSet<(UserId, Reaction)> },
    Deleted,
    Hidden,
}

/// The state of a conversation as one user sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ConversationState {
    messages: BTreeMap<Cseq, Message>,
    /// The user's settings for the conversation.
    pub(super) own: OwnView,
}

impl From<cell_protocol::Message> for Message {
    fn from(view: cell_protocol::Message) -> Self {
        match view.body {
            _ if view.hidden => Self::Hidden,
            Some(body) if !view.deleted => {
                Self::Says { body, rev: view.rev, re: view.re, reactions: view.reactions.into_iter().collect() }
            }
            _ => Self::Deleted,
        }
    }
}

impl ConversationState {
    /// Adds a page of messages.
    pub(super) fn page(&mut self, messages: Vec<cell_protocol::Message>) {
        self.messages.extend(messages.into_iter().map(|view| (view.cseq, view.into())));
    }

    pub(super) fn set(&mut self, cseq: Cseq, message: Message) {
        self.messages.insert(cseq, message);
    }

    /// Changes a message's content. A deleted or hidden message stays as it is.
    pub(super) fn amend(
        &mut self,
        cseq: Cseq,
        change: impl FnOnce(&mut Body, &mut u32, &mut BTreeSet<(UserId, Reaction)>),
    ) {
        if let Some(Message::Says { body, rev, reactions, .. }) = self.messages.get_mut(&cseq) {
            change(body, rev, reactions);
        }
    }

    /// Applies the next event.
    pub(super) fn event(&mut self, kind: EventKind) {
        match kind {
            // A `hide` event may arrive before the message that it hides.
            EventKind::Message(view) if self.messages.get(&view.cseq) != Some(&Message::Hidden) => {
                self.page(vec![view])
            }
            EventKind::Edited { cseq, rev: new, body: edited_body, .. } => self.amend(cseq, |body, rev, _| {
                if new > *rev {
                    (*body, *rev) = (edited_body, new);
                }
            }),
            EventKind::Deleted { cseq, .. } if self.messages.get(&cseq) != Some(&Message::Hidden) => {
                self.set(cseq, Message::Deleted);
            }
            EventKind::Reacted { cseq, user, reaction, on, .. } => self.amend(cseq, |_, _, reactions| {
                if on {
                    reactions.insert((user, reaction));
                } else {
                    reactions.remove(&(user, reaction));
                }
            }),
            EventKind::Hidden { cseq, .. } => self.set(cseq, Message::Hidden),
            EventKind::Blocked { on, .. } => self.own.blocked = on,
            EventKind::Arranged { mute_until, archived, .. } => {
                (self.own.mute_until, self.own.archived) = (mute_until, archived);
            }
            _ => {}
        }
    }

    pub(super) fn last(&self) -> Cseq {
        self.messages.last_key_value().map_or(Cseq::ZERO, |(cseq, _)| *cseq)
    }

    pub(super) fn len(&self) -> usize {
        self.messages.len()
    }

    /// The number of messages that still have a body.
    pub(super) fn readable(&self) -> usize {
        self.messages.values().filter(|message| matches!(message, Message::Says { .. })).count()
    }

    /// Describes the first difference from `expected`, if any.
    pub(super) fn differs(&self, expected: &Self) -> Option<String> {
        let numbers: BTreeSet<_> = self.messages.keys().chain(expected.messages.keys()).collect();
        let differs = |cseq: &&&Cseq| self.messages.get(cseq) != expected.messages.get(cseq);
        let Some(first) = numbers.iter().find(differs).map(|cseq| **cseq) else {
            return (self.own != expected.own)
                .then(|| format!("it is set to {:?}, and should be {:?}", self.own, expected.own));
        };
        let one =
            |state: &Self| state.messages.get(&first).map_or("nothing".to_owned(), |message| format!("{message:?}"));
        Some(format!("message {first} is {}, and should be {}", one(self), one(expected)))
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{ConversationId, Timestamp};

    use super::*;

    fn body(text: &str) -> Body {
        Body::from_checked(format!("\"{text}\"").into_bytes().into())
    }

    fn user(name: &str) -> UserId {
        name.parse().unwrap()
    }

    fn conversation() -> ConversationId {
        ConversationId::direct(&user("a"), &user("b"))
    }

    fn posted(cseq: u64, text: &str) -> EventKind {
        EventKind::Message(cell_protocol::Message::new(
            conversation(),
            Cseq::new(cseq),
            user("a"),
            Timestamp::from_millis(1),
            Some(body(text)),
        ))
    }

    fn edited(cseq: u64, rev: u32, text: &str) -> EventKind {
        let (conversation, cseq) = (conversation(), Cseq::new(cseq));
        EventKind::Edited { conversation, cseq, rev, body: body(text), ts: Timestamp::from_millis(2) }
    }

    fn reacted(cseq: u64, on: bool) -> EventKind {
        let (conversation, cseq, reaction) = (conversation(), Cseq::new(cseq), "👍".parse().unwrap());
        EventKind::Reacted { conversation, cseq, user: user("b"), reaction, on }
    }

    fn state(events: impl IntoIterator<Item = EventKind>) -> ConversationState {
        let mut state = ConversationState::default();
        events.into_iter().for_each(|event| state.event(event));
        state
    }

    #[test]
    fn the_highest_revision_wins_and_reactions_are_added_and_removed() {
        let events = [posted(1, "one"), edited(1, 2, "third"), edited(1, 1, "second"), reacted(1, true)];
        let page = |reactions: &[(UserId, Reaction)]| {
            let reactions = reactions.iter().cloned().collect();
            let mut expected = ConversationState::default();
            expected.set(Cseq::new(1), Message::Says { body: body("third"), rev: 2, re: None, reactions });
            expected
        };
        assert_eq!(state(events.clone()), page(&[(user("b"), "👍".parse().unwrap())]));
        assert_eq!(state(events.into_iter().chain([reacted(1, false)])), page(&[]));
    }

    #[test]
    fn a_hidden_message_stays_hidden() {
        let hidden = EventKind::Hidden { conversation: conversation(), cseq: Cseq::new(1) };
        let deleted = EventKind::Deleted {
            conversation: conversation(),
            cseq: Cseq::new(1),
            rev: 1,
            ts: Timestamp::from_millis(1),
        };
        let state = state([hidden, posted(1, "one"), edited(1, 1, "two"), deleted]);
        assert_eq!((state.len(), state.readable()), (1, 0));
        assert_eq!(state.messages[&Cseq::new(1)], Message::Hidden);
    }

    #[test]
    fn a_device_that_missed_an_amendment_is_detected() {
        let expected = state([posted(1, "one"), posted(2, "two"), edited(2, 1, "deux"), reacted(1, true)]);
        let without = |missed: usize| {
            let events = [posted(1, "one"), posted(2, "two"), edited(2, 1, "deux"), reacted(1, true)];
            let taken = events.into_iter().enumerate().filter(|(index, _)| *index != missed);
            state(taken.map(|(_, event)| event)).differs(&expected)
        };
        assert_eq!(without(9), None);
        assert!(without(1).is_some_and(|why| why.starts_with("message 2 is nothing")));
        assert!(without(2).is_some_and(|why| why.starts_with("message 2 is Says")));
        assert!(without(3).is_some_and(|why| why.starts_with("message 1 is Says")));
    }

    #[test]
    fn a_device_that_missed_a_block_is_detected() {
        let blocked = state([posted(1, "one"), EventKind::Blocked { user: user("b"), on: true }]);
        let why = state([posted(1, "one")]).differs(&blocked).unwrap();
        assert!(why.contains("blocked: false") && why.contains("blocked: true"), "{why}");
    }
}

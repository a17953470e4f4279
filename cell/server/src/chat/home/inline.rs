//! Sends a large group's new messages along with its `head`, to the sessions that requested that.
//!
//! A mailbox stores only the `head`. The members' home reads the messages from the group's home, once for all its
//! sessions, and delays their `head` meanwhile. A plain `head` is always correct, so it is the fallback for every
//! failure.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cell_api::op::{Json, Request, Tail};
use cell_core::cold::faulted;
use cell_gateway::home::FromHome;
use cell_protocol::server::PageMore;
use cell_protocol::{Answer, Event, EventKind, Message, ServerFrame, parse_server};
use cell_raft::runtime::spawn;
use cell_types::{ConversationId, Cseq, Eseq, Useq, UserKey};
use tokio::time::timeout;

use super::convert;
use super::sessions::Sessions;
use super::table::SessionKey;

/// The session's other events wait as long, so this is little more than a round trip between busy cells.
const FETCH_MAX: Duration = Duration::from_millis(50);

/// The most large groups whose last `head` a session remembers. For any other group, it gets only the newest message.
const GROUPS_MAX: usize = 8;

/// The last `head` of each of a session's most recently active groups.
#[derive(Default)]
pub(super) struct Announced(Vec<(ConversationId, Eseq)>);

impl Announced {
    /// Returns the event after which the session lacks messages.
    pub(super) fn advance(&mut self, head: Head) -> Eseq {
        let known = self.0.iter().position(|(group, _)| *group == head.conversation);
        let before = known.or((self.0.len() == GROUPS_MAX).then_some(0)).map(|index| self.0.remove(index));
        self.0.push((head.conversation, head.eseq));
        known.and(before).map_or(Eseq::new(head.eseq.get().saturating_sub(1)), |(_, eseq)| eseq)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Head {
    pub(super) conversation: ConversationId,
    pub(super) cseq: Cseq,
    pub(super) eseq: Eseq,
}

/// A session whose next event is a `head`.
pub(super) struct Reader {
    pub(super) session_key: SessionKey,
    pub(super) user: UserKey,
    pub(super) useq: Useq,
    pub(super) after: Eseq,
}

pub(super) type HeldHeads = BTreeMap<Head, Vec<Reader>>;

impl Head {
    /// Builds the event, with those of the group's last `messages` that follow `after`.
    fn event(self, after: Eseq, messages: &[Message]) -> EventKind {
        let Self { conversation, cseq, eseq } = self;
        let count = eseq.get().saturating_sub(after.get()).min(messages.len() as u64);
        if count == 0 {
            return EventKind::Head { conversation, cseq, eseq };
        }
        let (since, messages) = (Eseq::new(eseq.get() - count), messages[messages.len() - count as usize..].to_vec());
        EventKind::InlineHead { conversation, cseq, eseq, since, messages }
    }
}

impl Sessions {
    pub(super) fn send_inline(self: &Arc<Self>, held: HeldHeads) {
        for (head, readers) in held {
            let home = self.clone();
            spawn(async move {
                let messages = home.fetch_tail(head, &readers).await.unwrap_or_default();
                home.release(head, &readers, &messages);
            });
        }
    }

    async fn fetch_tail(&self, head: Head, readers: &[Reader]) -> Option<Vec<Message>> {
        let after = readers.iter().map(|reader| reader.after).min()?;
        let readers = readers.iter().map(|reader| reader.user).collect();
        let tail = Tail { conversation: head.conversation, readers, after, upto: head.eseq };
        let page = match self.read_own_tail(&tail) {
            Some(page) => Some(page),
            None => self.request_tail(tail).await,
        };
        match page {
            Some(Answer::Page { messages, .. }) => Some(messages),
            _ => {
                tracing::debug!(group = %head.conversation, "failed to read a group's new messages in time; its members fetch them");
                None
            }
        }
    }

    /// `None` unless this cell is the group's home. The read needs no confirmation: the messages precede the `head` in this replica's log.
    fn read_own_tail(&self, Tail { conversation, readers, after, upto }: &Tail) -> Option<Answer> {
        let messages = self
            .leader
            .replica
            .query(|state| faulted(state.tail(*conversation, readers, *after, *upto)))?
            .ok()?
            .ok()?;
        Some(convert::page(*conversation, messages, PageMore::OneWay(false)))
    }

    async fn request_tail(&self, tail: Tail) -> Option<Answer> {
        let outcome = timeout(FETCH_MAX, self.leader.router.call(tail.conversation.home(), Request::Tail(tail))).await;
        let Json(page) = outcome.ok()?.ok()?;
        match parse_server(str::from_utf8(&page).ok()?).ok()? {
            ServerFrame::Answer { answer, .. } => Some(answer),
            _ => None,
        }
    }

    fn release(&self, head: Head, readers: &[Reader], messages: &[Message]) {
        let (mut inner, mut behind) = (self.lock(), Vec::new());
        for Reader { session_key, useq, after, .. } in readers {
            let Some(subscription) = inner.table.get_mut(*session_key) else { continue };
            // An ack may have caused the plain `head` to be sent meanwhile.
            if subscription.on_appended(*useq) {
                let kind = head.event(*after, messages);
                subscription.record_sent(*useq, convert::head_len(&kind));
                self.leader.meters.events_sent(1);
                let events = vec![Event { useq: *useq, covers: 1, kind }];
                subscription.sink.push(FromHome::Events { session: session_key.1, events });
            }
            behind.extend(subscription.wants_more().then_some(*session_key));
        }
        drop(inner);
        behind.into_iter().for_each(|session_key| self.catch_up(session_key));
    }
}

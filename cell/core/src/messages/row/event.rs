//! A block of 64 consecutive events of a conversation's log. Each event refers to the data that it changed.

use cell_store::codec::{Row, read_postcard, write_postcard};
use cell_store::{Entity, KeyBytes};
use cell_types::{ConversationId, Cseq, Eseq, Level, Notice, Reaction, ReportReason, Timestamp, Ttl, UserId};
use serde::{Deserialize, Serialize};

use crate::state::key::{ChatEntity, RowKey};

/// Events per row: a reference has three to five bytes, so that a row still is small.
const EVENTS: u64 = 64;

/// An event in a conversation. Variants are only appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Event {
    Message(Cseq),
    /// The group was created. The details are in the group's row.
    Created,
    /// The group's members changed. The details are in the change row with the same number.
    Change,
    /// A message was edited or deleted at this time. The result is in the message's row.
    Revised(Cseq, Timestamp),
    /// The participant with the index `by` added or removed a reaction.
    Reacted {
        cseq: Cseq,
        by: u32,
        reaction: Reaction,
        on: bool,
    },
    /// The participant with the index `by` set the time to live of messages.
    Timer {
        ttl: Option<Ttl>,
        by: u32,
        ts: Timestamp,
    },
    /// Every later kind of event, as its members receive it. Boxed, because a block has 64 events of the largest size.
    Notice(Box<Notice>),
    /// The participant with the index `by` reported a message.
    Reported {
        cseq: Cseq,
        by: u32,
        reason: ReportReason,
    },
    /// The group's data changed, but not its name. The details are in the update row with the same number.
    Updated,
    /// The backend deleted the group, which had this owner.
    Deleted {
        by: Option<UserId>,
        ts: Timestamp,
    },
    /// The conversation's details were published, and no other event was there to carry them.
    Refreshed,
    /// The backend changed the conversation's data, tags or rules.
    Relabelled,
    /// A message was annotated at this time. The result is in the message's row.
    Annotated(Cseq, Timestamp),
    /// A user who was no member was removed from an open room. Only its viewers' gateways learn of it.
    Barred(UserId),
}

/// Consecutive events, starting with the block's first number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EventBlock {
    pub(crate) events: Vec<Event>,
    /// It is stored in format 2: each event with the number of consecutive messages that follow it.
    pub(crate) has_runs: bool,
}

impl Row for EventBlock {
    const NAME: &'static str = "event";
    const FORMAT_MAX: u8 = 2;

    fn format(&self) -> u8 {
        1 + u8::from(self.has_runs)
    }

    fn write(&self, out: &mut Vec<u8>) {
        if !self.has_runs {
            return write_postcard(&self.events, out);
        }
        let runs = self
            .events
            .chunk_by(|one, next| matches!((one, next), (Event::Message(a), Event::Message(b)) if a.next() == *b));
        write_postcard(&runs.map(|run| (&run[0], (run.len() - 1) as u8)).collect::<Vec<_>>(), out);
    }

    fn read(format: u8, payload: &[u8]) -> Option<Self> {
        if format < 2 {
            return Some(Self { events: read_postcard(payload)?, has_runs: false });
        }
        let mut events = Vec::with_capacity(EVENTS as usize);
        for (event, more) in read_postcard::<Vec<(Event, u8)>>(payload)? {
            let first = if let Event::Message(cseq) = event { Some(cseq.get()) } else { None };
            events.push(event);
            for step in 1..=u64::from(more) {
                events.push(Event::Message(Cseq::new(first?.checked_add(step)?)));
            }
            if events.len() as u64 > EVENTS || first.is_some_and(|first| first > u64::MAX - EVENTS) {
                return None;
            }
        }
        Some(Self { events, has_runs: true })
    }
}

impl EventBlock {
    pub(crate) fn new(level: Level, events: Vec<Event>) -> Self {
        Self { events, has_runs: level >= Level::COLD }
    }

    pub(crate) fn get(&self, eseq: Eseq) -> Option<&Event> {
        self.events.get(index(eseq))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct EventBlockKey {
    pub(crate) conversation: ConversationId,
    pub(crate) block: u64,
}

impl EventBlockKey {
    /// The block of an event; numbers begin with 1.
    pub(crate) fn of(conversation: ConversationId, eseq: Eseq) -> Self {
        Self { conversation, block: eseq.get().saturating_sub(1) / EVENTS }
    }

    /// Whether this event is the first of its block.
    pub(crate) fn begins_with(eseq: Eseq) -> bool {
        index(eseq) == 0
    }
}

impl RowKey for EventBlockKey {
    const KIND: u8 = 18;

    fn entity(&self) -> Entity {
        Entity::conversation(self.conversation)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.block.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        Some(Self { conversation: entity.as_conversation()?, block: u64::from_be_bytes(numbers.try_into().ok()?) })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        let key = |conversation, block| Self { conversation, block };
        entity.as_conversation().map(|conversation| (key(conversation, 0), key(conversation, u64::MAX)))
    }
}

fn index(eseq: Eseq) -> usize {
    // Below EVENTS, so that it fits any usize.
    (eseq.get().saturating_sub(1) % EVENTS) as usize
}

//! What subscriptions read: the conversations in which they are behind, and the events of one conversation.

use std::collections::BTreeSet;

use cell_store::{Entity, Error};
use cell_types::backend::EventType;
use cell_types::{ConversationId, Eseq, KeyRange, PlacementKey, Timestamp, UserId};

use crate::messages::query::events::Events;
use crate::messages::query::frame_size::{DECODED_BYTES_MAX, frame_bytes};
use crate::messages::row::conversation::Conversation;
use crate::messages::view::LoggedEvent;
use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::key::ChatEntity;
use crate::state::tables::{Tables, expect_row};
use crate::subscriptions::actions::{EventPosition, EventTypes, Subscribed, SubscriptionKey};
use crate::subscriptions::index::IndexKey as PendingIndexKey;
use crate::subscriptions::row::{Pending, PendingKey};

/// Entries of the index that one page reads: about 0.1 ms under the state's lock.
pub const PENDING_PAGE_LEN: usize = 256;

/// Events that one batch examines, including those that it skips.
const STEPS_MAX: usize = 2_048;

/// The JSON around an event's own text: attributes, IDs, and up to four escaped user IDs of 128 bytes.
const ENVELOPE_LEN: usize = 2_048;

/// JSON writes a control character as six bytes.
const ESCAPED_LEN_MAX: usize = 6;

/// Conversations in which a subscription is behind, in key order. A page may be empty although more follow.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PendingPage {
    pub conversations: Vec<ConversationId>,
    /// None of their unacknowledged events is older than this.
    pub oldest: Option<Timestamp>,
    /// The `after` of the next page.
    pub next: Option<ConversationId>,
}

/// What is left of one batch's limits. Reads of several conversations share it.
#[derive(Debug, Clone)]
pub struct BatchLimits {
    events: usize,
    json_bytes: usize,
    steps: usize,
    decoded_bytes: usize,
    is_empty: bool,
}

/// Consecutive events of one conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventRun {
    /// The members of a direct conversation.
    pub users: Option<Vec<UserId>>,
    pub events: Vec<NumberedEvent>,
    /// Also covers the events that were skipped.
    pub position: EventPosition,
    pub has_more: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NumberedEvent {
    pub eseq: Eseq,
    /// Together with the conversation and `eseq`, it identifies the event across restores.
    pub incarnation: u32,
    /// `None`: retention has removed the events up to `eseq`.
    pub logged: Option<LoggedEvent>,
}

impl State {
    /// The subscriptions for which this cell records events.
    pub fn subscriptions(&self) -> &[Subscribed] {
        &self.tables.cell.subscriptions
    }

    /// Every subscription that may have pending rows here, whether it is in the cell's list or not.
    pub fn subscriptions_with_rows(&self) -> Result<BTreeSet<SubscriptionKey>, Error> {
        let key = |number, conversation| PendingIndexKey { subscription: SubscriptionKey(number), conversation };
        let (mut after, last) = (key(0, ConversationId::FIRST), key(u64::MAX, ConversationId::LAST));
        let mut keys = BTreeSet::new();
        while let Some(next) = self.tables.pending_index.page(self.tables.disk(), after, last, 1)?.next {
            keys.insert(next.subscription);
            after = key(next.subscription.0, ConversationId::LAST);
        }
        Ok(keys)
    }

    /// A page of a subscription's backlog in the ranges that this cell owns. The first page is after [`ConversationId::FIRST`].
    pub fn pending(&self, subscription: SubscriptionKey, after: ConversationId) -> Result<PendingPage, Error> {
        let mut ranges = self.ranges().iter().map(|(range, _)| *range).filter(|range| last_in(*range) > after);
        let Some(range) = ranges.next() else { return Ok(PendingPage::default()) };
        let key = |conversation| PendingIndexKey { subscription, conversation };
        let (after, last) = (after.max(first_at(range.start())), last_in(range));
        let page = self.tables.pending_index.page(self.tables.disk(), key(after), key(last), PENDING_PAGE_LEN)?;
        Ok(PendingPage {
            conversations: page.rows.iter().map(|(key, _)| key.conversation).collect(),
            oldest: page.rows.iter().map(|(_, row)| row.since).min(),
            next: page.next.map(|key| key.conversation).or_else(|| ranges.next().map(|_| last)),
        })
    }

    /// A subscription's next events in a conversation. `None` if it is not behind there, or if this cell does not serve it now.
    pub fn pending_events(
        &self,
        subscribed: &Subscribed,
        id: ConversationId,
        limits: &mut BatchLimits,
    ) -> Result<Option<EventRun>, Error> {
        let (tables, subscription) = (&self.tables, SubscriptionKey::of(&subscribed.name));
        let pending = tables.pending_row(PendingKey { conversation: id, subscription })?;
        let Some(from) = pending.filter(|_| tables.owns(id.home())) else { return Ok(None) };
        let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
        read(tables, id, &conversation, from, subscribed.types, limits).map(Some)
    }

    /// The retained events after `since`, whether they were acknowledged or not.
    pub fn replay_events(
        &self,
        id: ConversationId,
        since: Eseq,
        limits: &mut BatchLimits,
    ) -> Result<Result<EventRun, Rejection>, Error> {
        if let Err(rejection) = self.tables.check_owner(id.home()) {
            return Ok(Err(rejection));
        }
        let Some(conversation) = self.tables.conversations.get(&id)?.filter(|row| row.exists()) else {
            return Ok(Err(Rejection::NoSuchConversation));
        };
        let from = Pending { acknowledged: since.min(conversation.eseq), since: Timestamp::default() };
        read(&self.tables, id, &conversation, from, EventTypes::ALL, limits).map(Ok)
    }
}

impl BatchLimits {
    pub const fn new(events: usize, json_bytes: usize) -> Self {
        Self { events, json_bytes, steps: STEPS_MAX, decoded_bytes: DECODED_BYTES_MAX, is_empty: true }
    }

    pub const fn is_spent(&self) -> bool {
        self.events == 0 || self.json_bytes == 0 || self.steps == 0 || self.decoded_bytes == 0
    }

    /// False if the event does not fit. The first one always does.
    fn take(&mut self, event: &NumberedEvent) -> bool {
        let len = ENVELOPE_LEN + event.logged.as_ref().map_or(0, text_len);
        let fits = len <= self.json_bytes || self.is_empty;
        self.json_bytes = self.json_bytes.saturating_sub(len);
        self.events -= usize::from(fits);
        self.is_empty = false;
        fits
    }
}

impl NumberedEvent {
    /// `None` for an event that subscriptions do not receive.
    pub const fn event_type(&self) -> Option<EventType> {
        Some(match &self.logged {
            None => EventType::ConversationTrimmed,
            Some(LoggedEvent::Imported | LoggedEvent::Refreshed) => return None,
            Some(LoggedEvent::MessageCreated(_)) => EventType::MessageCreated,
            Some(LoggedEvent::MessageUpdated(_)) => EventType::MessageUpdated,
            Some(LoggedEvent::Reported { .. }) => EventType::MessageReported,
            Some(LoggedEvent::Reacted { .. }) => EventType::ReactionChanged,
            Some(LoggedEvent::Pinned { .. }) => EventType::PinChanged,
            Some(LoggedEvent::GroupCreated { .. }) => EventType::GroupCreated,
            Some(LoggedEvent::GroupUpdated { .. }) => EventType::GroupUpdated,
            Some(LoggedEvent::GroupDeleted) => EventType::GroupDeleted,
            Some(LoggedEvent::Relabelled(..)) => EventType::ConversationUpdated,
            Some(LoggedEvent::MemberChanged { .. }) => EventType::MemberChanged,
            Some(LoggedEvent::TimerChanged { .. }) => EventType::TimerChanged,
        })
    }
}

fn read(
    tables: &Tables,
    id: ConversationId,
    conversation: &Conversation,
    from: Pending,
    types: EventTypes,
    limits: &mut BatchLimits,
) -> Result<EventRun, Error> {
    let group = tables.group(id)?;
    let mut log = Events::of(tables, id, conversation, group.as_deref());
    let (mut events, mut reached, mut at) = (Vec::new(), from.acknowledged, from.since);
    while reached < conversation.eseq && !limits.is_spent() {
        let is_trimmed = reached < conversation.floor.eseq;
        let eseq = if is_trimmed { conversation.floor.eseq } else { reached.next() };
        let logged = if is_trimmed { None } else { log.logged(eseq)? };
        limits.steps -= 1;
        limits.decoded_bytes = limits.decoded_bytes.saturating_sub(std::mem::take(&mut log.decoded_bytes));
        let sent_at = match &logged {
            Some(LoggedEvent::Imported) => {
                reached = tables.imported_run(id, conversation, eseq)?.map_or(eseq, |(_, last)| last);
                continue;
            }
            Some(LoggedEvent::MessageCreated(message)) => message.ts,
            _ => at,
        };
        // Otherwise it is the edit of a message that retention has removed.
        let is_event = is_trimmed || logged.is_some();
        let event = NumberedEvent { eseq, incarnation: conversation.incarnation_of(eseq), logged };
        if is_event && event.event_type().is_some_and(|of| types.contains(of)) {
            if !limits.take(&event) {
                break;
            }
            events.push(event);
        }
        (reached, at) = (eseq, sent_at);
    }
    let has_more = reached < conversation.eseq;
    let at = if has_more { at } else { tables.position.log_time };
    let incarnation = conversation.incarnation_of(reached);
    let position = EventPosition { conversation: id, eseq: reached, incarnation, at };
    Ok(EventRun { users: conversation.direct_users(id), events, position, has_more })
}

/// An upper bound for what the event adds to [`ENVELOPE_LEN`].
fn text_len(logged: &LoggedEvent) -> usize {
    match logged {
        LoggedEvent::MessageCreated(message) | LoggedEvent::MessageUpdated(message) => frame_bytes(message),
        LoggedEvent::GroupCreated { name, users, .. } => {
            ESCAPED_LEN_MAX * name.len() + users.iter().map(|user| 2 * user.as_str().len() + 3).sum::<usize>()
        }
        LoggedEvent::GroupUpdated { name, data } => {
            ESCAPED_LEN_MAX * name.len() + data.as_ref().map_or(0, |data| data.as_bytes().len())
        }
        LoggedEvent::Relabelled(name, labels) => {
            ESCAPED_LEN_MAX * name.as_ref().map_or(0, String::len) + labels.frame_len() + 128
        }
        LoggedEvent::Imported
        | LoggedEvent::Refreshed
        | LoggedEvent::Reported { .. }
        | LoggedEvent::Reacted { .. }
        | LoggedEvent::Pinned { .. }
        | LoggedEvent::GroupDeleted
        | LoggedEvent::MemberChanged { .. }
        | LoggedEvent::TimerChanged { .. } => 0,
    }
}

/// Sorts before the conversations of this and all later keys.
fn first_at(key: PlacementKey) -> ConversationId {
    Entity::before(key).conversation_at_most()
}

/// Sorts after the conversations of this range, and before those of later ones.
fn last_in(range: KeyRange) -> ConversationId {
    range.last().get().checked_add(1).map_or(ConversationId::LAST, |next| first_at(PlacementKey::new(next)))
}

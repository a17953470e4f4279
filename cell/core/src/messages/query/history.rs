//! Pages of a conversation's history, at its home: in both directions, around a message, and by what changed.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, Cseq, Eseq, Timestamp, UserId};

use super::frame_size::{DECODED_BYTES_MAX, frame_bytes};
use crate::cold::read::MessageBlocks;
use crate::groups::query::former::PastMembership;
use crate::mailboxes::stored::Message;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::{Event, EventBlockKey};
use crate::messages::row::message::{MessageBlock, MessageBlockKey, Messages};
use crate::messages::view::{History, HistoryPage};
use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::blocks::Blocks;
use crate::state::tables::{Tables, expect_row};
use crate::users::row::member_settings::{MemberSettings, MemberSettingsKey};

/// The scan limit of one page, during which no log entry is applied: a thousand rows. Most events may be about messages
/// that the reader cannot see.
const EVENTS_SCANNED_MAX: u64 = if cfg!(test) { 1_024 } else { 65_536 };

impl State {
    /// The number of mailboxes that would store a body that this user sends, according to the applied state. It is zero
    /// for a large group, and `None` if the user is not a member.
    pub fn mailboxes_for(&self, user: &UserId, id: ConversationId) -> Result<Option<usize>, Error> {
        if !self.tables.owns(id.home()) || self.tables.visible(user, id)?.is_none() {
            return Ok(None);
        }
        Ok(Some(self.tables.group(id)?.map_or(2, |group| if group.is_large { 0 } else { group.present_count() })))
    }

    /// At most `limit` messages and about `bytes_max` bytes, but at least one message if there is any.
    pub fn history(
        &self,
        user: &UserId,
        id: ConversationId,
        page: HistoryPage,
        limit: usize,
        bytes_max: usize,
    ) -> Result<Result<History, Rejection>, Error> {
        if let Err(rejection) = self.tables.check_owner(id.home()) {
            return Ok(Err(rejection));
        }
        let Some((conversation, floor)) = self.tables.visible(user, id)? else {
            let HistoryPage::Since(since) = page else { return Ok(Err(Rejection::NoSuchConversation)) };
            let Some(membership) = PastMembership::of(&self.tables, user, id)? else {
                return Ok(Err(Rejection::NoSuchConversation));
            };
            let mut pager = Pager::new(self, (Some(user), id), membership.floor, limit, bytes_max)?;
            let mut history =
                pager.since(since.max(membership.joined).max(membership.conversation.floor.eseq), membership.left)?;
            membership.omit_later_changes(&self.tables, id, &mut history.messages, EVENTS_SCANNED_MAX)?;
            history.notices = self.tables.notices(Some(user), (id, &membership.conversation), page, &history)?;
            return Ok(Ok(history));
        };
        let mut pager = Pager::new(self, (Some(user), id), floor, limit, bytes_max)?;
        if self
            .tables
            .group(id)?
            .is_some_and(|group| group.member(user.key()).is_some_and(|it| group.has_shown_all_to(it)))
        {
            pager.revisions_floor = conversation.floor.cseq;
        }
        let history = pager.page(&conversation, page)?;
        self.complete(Some(user), (id, &conversation), page, history).map(Ok)
    }

    /// Adds the notices and the reply counts.
    fn complete(
        &self,
        reader: Option<&UserId>,
        of: (ConversationId, &Conversation),
        page: HistoryPage,
        history: History,
    ) -> Result<History, Error> {
        let notices = self.tables.notices(reader, of, page, &history)?;
        Ok(History { notices, replies: self.reply_counts(of.0, &history.messages)?, ..history })
    }

    /// For an export: the messages after one that a member can read, including those that the member has hidden.
    pub fn stored_history(
        &self,
        user: &UserId,
        id: ConversationId,
        after: Cseq,
        limit: usize,
        bytes_max: usize,
    ) -> Result<Result<History, Rejection>, Error> {
        if let Err(rejection) = self.tables.check_owner(id.home()) {
            return Ok(Err(rejection));
        }
        let Some((conversation, floor)) = self.tables.visible(user, id)? else {
            return Ok(Err(Rejection::NoSuchConversation));
        };
        Pager::new(self, (None, id), floor, limit, bytes_max)?.page(&conversation, HistoryPage::After(after)).map(Ok)
    }

    /// The same for the backend: everything that is retained, whatever members have hidden.
    pub fn retained_history(
        &self,
        id: ConversationId,
        page: HistoryPage,
        limit: usize,
        bytes_max: usize,
    ) -> Result<Result<History, Rejection>, Error> {
        self.tables.with_existing(id, |conversation| {
            let history =
                Pager::new(self, (None, id), conversation.floor.cseq, limit, bytes_max)?.page(&conversation, page)?;
            self.complete(None, (id, &conversation), page, history).map(Ok)
        })
    }
}

/// How the messages above a reader's floor appear to that reader. Pages of history and searches share it.
pub(crate) struct Visibility {
    /// The reader's hidden messages.
    settings: Option<Arc<MemberSettings>>,
    now: Timestamp,
}

impl Visibility {
    /// Without a user, this is the backend's view.
    pub(crate) fn new(tables: &Tables, user: Option<&UserId>, id: ConversationId) -> Result<Self, Error> {
        let settings =
            |user: &UserId| tables.member_settings.get(&MemberSettingsKey { conversation: id, member: user.key() });
        Ok(Self { settings: user.map(settings).transpose()?.flatten(), now: tables.position.log_time })
    }

    pub(crate) fn show(&self, mut message: Message) -> Message {
        if self.settings.as_ref().is_some_and(|settings| settings.hidden.contains(message.cseq)) {
            message.hide();
        }
        message.shown(self.now)
    }

    /// No message up to this one is shown with a body.
    pub(crate) fn cleared(&self) -> Cseq {
        self.settings.as_ref().and_then(|settings| settings.hidden.cleared()).unwrap_or(Cseq::ZERO)
    }
}

/// Takes messages until the page is full.
struct Pager<'a> {
    state: &'a State,
    id: ConversationId,
    /// Nothing up to here is shown.
    floor: Cseq,
    /// The same for edits and deletions, which also reach a device that got the message under another history setting.
    revisions_floor: Cseq,
    visibility: Visibility,
    /// The remaining messages of the block that was read last.
    block: Option<(MessageBlockKey, Messages)>,
    taken: usize,
    limit: usize,
    bytes_left: usize,
    blocks: MessageBlocks<'a>,
    /// The messages that the page will probably have. Sealed ones are fetched together.
    expected: Range<u64>,
}

impl<'a> Pager<'a> {
    fn new(
        state: &'a State,
        (user, id): (Option<&UserId>, ConversationId),
        floor: Cseq,
        limit: usize,
        bytes_left: usize,
    ) -> Result<Self, Error> {
        let visibility = Visibility::new(&state.tables, user, id)?;
        Ok(Self {
            state,
            id,
            floor,
            revisions_floor: floor,
            visibility,
            block: None,
            taken: 0,
            limit: limit.max(1),
            bytes_left,
            blocks: MessageBlocks::of(&state.tables, id),
            expected: 0..0,
        })
    }

    fn page(mut self, conversation: &Conversation, page: HistoryPage) -> Result<History, Error> {
        let (head, floor, limit) = (conversation.head, self.floor, self.limit as u64);
        let ending = |end: u64| end.saturating_sub(limit)..end;
        self.expected = match page {
            HistoryPage::Newest => ending(head.get()),
            HistoryPage::Before(before) => ending(head.get().min(before.get().saturating_sub(1))),
            HistoryPage::After(after) => ending(after.max(floor).get().saturating_add(limit)),
            HistoryPage::Around(around) => ending(around.min(head).get().saturating_add(limit / 2)),
            HistoryPage::Since(_) => 0..0,
        };
        let messages = match page {
            HistoryPage::Newest => self.backward(head)?,
            HistoryPage::Before(before) => self.backward(head.min(Cseq::new(before.get().saturating_sub(1))))?,
            HistoryPage::After(after) => self.forward(after.max(floor).next(), head)?,
            // There is no message that this reader may see.
            HistoryPage::Around(_) if head <= floor => Vec::new(),
            HistoryPage::Around(around) => self.around(around.max(floor.next()).min(head), head)?,
            HistoryPage::Since(since) => return self.since(since.max(conversation.floor.eseq), conversation.eseq),
        };
        let more_before = messages.first().is_some_and(|first| first.cseq > floor.next());
        let more_after = messages.last().is_some_and(|last| last.cseq < head);
        Ok(History { messages, more_before, more_after, eseq: conversation.eseq, ..History::default() })
    }

    /// Reads backwards from `newest`. Returns the messages in ascending order.
    fn backward(&mut self, newest: Cseq) -> Result<Vec<Message>, Error> {
        let mut messages = Vec::new();
        let mut next = newest;
        while next > self.floor {
            let Some(message) = self.take(next)? else { break };
            messages.push(message);
            next = Cseq::new(next.get() - 1);
        }
        messages.reverse();
        Ok(messages)
    }

    fn forward(&mut self, oldest: Cseq, head: Cseq) -> Result<Vec<Message>, Error> {
        let mut messages = Vec::new();
        let mut next = oldest;
        while next <= head {
            let Some(message) = self.take(next)? else { break };
            messages.push(message);
            next = next.next();
        }
        Ok(messages)
    }

    /// Reads half of the page on each side. If one side is short, the other fills the page.
    fn around(&mut self, around: Cseq, head: Cseq) -> Result<Vec<Message>, Error> {
        let limit = self.limit as u64;
        let (before, after) =
            (around.get().saturating_sub(self.floor.get() + 1), (head.get() + 1).saturating_sub(around.get()));
        let before = before.min((limit / 2).max(limit.saturating_sub(after)));
        let share = self.bytes_left / 2;
        let (bytes_left, limit) = (self.bytes_left, self.limit);
        // The requested message is read first, so that even the smallest page has it.
        (self.limit, self.bytes_left) = (limit - before as usize, bytes_left - share);
        let newer = self.forward(around, head)?;
        (self.limit, self.bytes_left) = (limit, self.bytes_left + share);
        let mut messages = self.backward(Cseq::new(around.get().saturating_sub(1)))?;
        messages.extend(newer);
        Ok(messages)
    }

    /// Messages that are new or changed by the events after `since` and up to `newest`, each once and as it is now.
    fn since(&mut self, since: Eseq, newest: Eseq) -> Result<History, Error> {
        let mut changed = BTreeSet::new();
        let mut blocks = Blocks::of(&self.state.tables.events);
        let mut messages = Vec::new();
        let mut eseq = since.min(newest);
        let last = newest.min(Eseq::new(eseq.get() + EVENTS_SCANNED_MAX));
        // Each of these messages may be a short one in a block of long ones.
        while eseq < last && self.blocks.decoded_bytes <= DECODED_BYTES_MAX {
            let events = expect_row(blocks.get(EventBlockKey::of(self.id, eseq.next()))?, "event")?;
            let changed_now = match expect_row(events.get(eseq.next()), "event")? {
                Event::Message(cseq) | Event::Reacted { cseq, .. } | Event::Annotated(cseq, _) => {
                    Some(*cseq).filter(|cseq| *cseq > self.floor)
                }
                Event::Revised(cseq, _) => Some(*cseq).filter(|cseq| *cseq > self.revisions_floor),
                Event::Created
                | Event::Change
                | Event::Timer { .. }
                | Event::Notice(_)
                | Event::Reported { .. }
                | Event::Updated
                | Event::Refreshed
                | Event::Barred(_)
                | Event::Relabelled
                | Event::Deleted { .. } => None,
            };
            if let Some(cseq) = changed_now
                && changed.insert(cseq)
            {
                let Some(message) = self.take(cseq)? else {
                    if is_planted(Planted::PagePassesOver) {
                        eseq = eseq.next();
                    }
                    break;
                };
                messages.push(message);
            }
            eseq = eseq.next();
        }
        messages.sort_by_key(|message| message.cseq);
        let more_before = messages.first().is_some_and(|first| first.cseq > self.floor.next());
        Ok(History { messages, more_before, more_after: eseq < newest, eseq, ..History::default() })
    }

    fn read(&mut self, cseq: Cseq) -> Result<Message, Error> {
        let key = MessageBlockKey::of(self.id, cseq);
        let last = self.block.as_mut().filter(|(last, _)| *last == key);
        if let Some(message) = last.and_then(|(_, messages)| messages.take(cseq)) {
            return Ok(message);
        }
        let ahead = self.expected.start / MessageBlock::LEN..self.expected.end.div_ceil(MessageBlock::LEN);
        let block = expect_row(self.blocks.get(key.block, ahead)?, "message")?;
        expect_row(self.block.insert((key, block.into_messages())).1.take(cseq), "message")
    }

    /// A message, unless the page is full, or ends before history that cannot be read.
    fn take(&mut self, cseq: Cseq) -> Result<Option<Message>, Error> {
        if self.taken == self.limit {
            return Ok(None);
        }
        let message = match self.read(cseq) {
            Err(error)
                if crate::cold::read::Need::of(&error).is_some_and(|need| need.is_unreadable) && self.taken > 0 =>
            {
                return Ok(None);
            }
            read => read?,
        };
        let message = self.visibility.show(message);
        let bytes = frame_bytes(&message);
        if bytes > self.bytes_left && self.taken > 0 {
            return Ok(None);
        }
        self.taken += 1;
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
        Ok(Some(message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::*;
    use crate::tests::test_cell::*;

    /// Returns the page's first and last `cseq`, `more_before` and `more_after`.
    fn bounds(history: &History) -> (u64, u64, bool, bool) {
        let numbers: Vec<u64> = history.messages.iter().map(|message| message.cseq.get()).collect();
        assert!(numbers.windows(2).all(|pair| pair[0] + 1 == pair[1]), "ascending without gaps: {numbers:?}");
        let end = |number: Option<&u64>| number.copied().unwrap_or(0);
        (end(numbers.first()), end(numbers.last()), history.more_before, history.more_after)
    }

    fn hundred() -> TestCell {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 60);
        cell.checkpoint();
        cell.send_many("bob", "alice", 40);
        cell
    }

    #[test]
    fn history_is_paged_in_both_directions() {
        let cell = hundred();
        let page = |page, limit| bounds(&cell.page("alice", "bob", page, limit));
        assert_eq!(page(HistoryPage::Newest, 50), (51, 100, true, false));
        assert_eq!(page(HistoryPage::Before(Cseq::new(51)), 50), (1, 50, false, true));
        assert_eq!(page(HistoryPage::Before(Cseq::new(u64::MAX)), 1), (100, 100, true, false));
        assert_eq!(page(HistoryPage::Before(Cseq::new(1)), 50), (0, 0, false, false));
        assert_eq!(page(HistoryPage::After(Cseq::new(90)), 50), (91, 100, true, false));
        assert_eq!(page(HistoryPage::After(Cseq::new(0)), 10), (1, 10, false, true));
        assert_eq!(page(HistoryPage::After(Cseq::new(u64::MAX)), 10), (0, 0, false, false));
    }

    #[test]
    fn a_page_around_a_message_includes_it_and_is_filled_from_the_other_side_at_the_ends() {
        let cell = hundred();
        let around = |cseq, limit| bounds(&cell.page("alice", "bob", HistoryPage::Around(Cseq::new(cseq)), limit));
        assert_eq!(around(50, 10), (45, 54, true, true));
        assert_eq!(around(50, 1), (50, 50, true, true));
        assert_eq!(around(2, 10), (1, 10, false, true));
        assert_eq!(around(99, 10), (91, 100, true, false));
        assert_eq!(around(u64::MAX, 10), (91, 100, true, false));
        assert_eq!(around(0, 3), (1, 3, false, true));
    }

    #[test]
    fn changes_since_an_event_come_page_by_page() {
        let cell = hundred();
        let since = |eseq, limit| {
            let history = cell.page("alice", "bob", HistoryPage::Since(Eseq::new(eseq)), limit);
            (bounds(&history), history.eseq.get())
        };
        assert_eq!(since(0, 70), ((1, 70, false, true), 70));
        assert_eq!(since(70, 70), ((71, 100, true, false), 100));
        assert_eq!(since(100, 70).1, 100);
        assert_eq!(since(u64::MAX, 70).1, 100);
    }

    #[test]
    fn a_page_of_changes_ends_early_when_much_was_read_for_little() {
        let (mut cell, long) = (TestCell::new(), "x".repeat(60_000));
        let conversation = direct("alice", "alice");
        for number in 0..10 * 16 {
            cell.send("alice", "alice", if number % 16 == 0 { "short" } else { &long });
        }
        for cseq in (1..160).step_by(16).map(Cseq::new) {
            cell.apply(client(user("alice"), Amend::new(conversation, cseq, AmendKind::Delete)));
        }
        cell.checkpoint();
        cell.checkpoint();
        let first = cell.page("alice", "alice", HistoryPage::Since(Eseq::new(160)), 100);
        let second = cell.page("alice", "alice", HistoryPage::Since(first.eseq), 100);
        assert_eq!([first, second].map(|page| (page.messages.len(), page.more_after)), [(5, true), (5, false)]);
    }

    #[test]
    fn a_page_ends_early_by_bytes_but_has_one_message_at_least() {
        let mut cell = TestCell::new();
        for _ in 0..4 {
            cell.send("alice", "bob", &"x".repeat(1_000));
        }
        let page = |page, bytes| {
            bounds(&cell.state.history(&user("bob"), direct("alice", "bob"), page, 50, bytes).unwrap().unwrap())
        };
        assert_eq!(page(HistoryPage::Newest, 0), (4, 4, true, false));
        assert_eq!(page(HistoryPage::Newest, 2_700), (3, 4, true, false));
        assert_eq!(page(HistoryPage::After(Cseq::ZERO), 2_700), (1, 2, false, true));
        assert_eq!(page(HistoryPage::Around(Cseq::new(3)), 0), (3, 3, true, true));
    }

    #[test]
    fn a_non_member_sees_no_conversation() {
        let cell = hundred();
        let ask = |requester: &str, id| cell.state.history(&user(requester), id, HistoryPage::Newest, 9, 9).unwrap();
        assert_eq!(ask("carol", direct("alice", "bob")), Err(Rejection::NoSuchConversation));
        assert_eq!(ask("carol", direct("carol", "bob")), Err(Rejection::NoSuchConversation));
    }
}

//! Searching a conversation's messages, newest first, without an index.
//!
//! [`State::scan`] runs under the state's lock and reads no message. The [`Scan`] that it returns is a consistent view of that moment,
//! and does the work while commands are applied.

mod matcher;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use cell_types::{ConversationId, Cseq, Timestamp, UserId, UserKey};
use serde::{Deserialize, Serialize};

use super::frame_bytes;
use super::history::Visibility;
use crate::row::MessageRef;
use crate::row::{Group, MessageBlock, MessageBlockKey, RepliesKey};
use crate::store::table::Detached;
use crate::store::{RowKey, codec};
use crate::stored::Message;
use crate::tables::expect_row;
use crate::{Error, Rejection, State, content};
pub use matcher::Matcher;

/// A message counts as one unit of work, and so do this many bytes of its body.
const BYTES_PER_WORK: usize = 128;

/// The messages that a scan may read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    /// It is clamped to the head.
    pub newest: Cseq,
    /// The scan ends above this one.
    pub after: Cseq,
    /// The work limit, in short messages. A scan reads at least one message.
    pub work: u32,
}

/// The limits of a page. It has room for one message at least.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageLimits {
    pub count: u32,
    pub bytes: u32,
}

/// The result of a scan. It is sent between replicas, so it must not gain fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanResult {
    /// Newest first, each with a body.
    pub messages: Vec<Message>,
    /// The `newest` of the scan that continues this one; `None` if no message is left.
    pub next: Option<Cseq>,
    /// The amounts that the scan has used of its limits.
    pub bytes: u32,
    pub work: u32,
}

/// The newest mention of each member of a group. It travels between replicas, so it gains no fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mentions {
    /// The newest message that was scanned.
    pub upto: Cseq,
    pub newest: BTreeMap<UserKey, Mention>,
}

/// A message that mentions a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mention {
    pub cseq: Cseq,
    pub ts: Timestamp,
}

/// A reader's view of some messages. It keeps a checkpoint open, so it must be dropped soon.
pub struct Scan {
    id: ConversationId,
    span: Span,
    visibility: Visibility,
    group: Option<Arc<Group>>,
    blocks: Detached<MessageBlockKey, MessageBlock>,
    /// If only these messages can match, in ascending order.
    only: Option<Vec<Cseq>>,
}

impl State {
    /// Covers what [`Self::history`] shows to the reader, or without one, what [`Self::retained_history`] shows.
    pub fn scan(
        &self,
        reader: Option<&UserId>,
        id: ConversationId,
        span: Span,
    ) -> Result<Result<Scan, Rejection>, Error> {
        let tables = &self.tables;
        tables.with_existing(id, |conversation| {
            let floor = match reader {
                Some(user) => tables.visible(user, id)?.map(|(_, floor)| floor),
                None => Some(conversation.floor.cseq),
            };
            let Some(floor) = floor else { return Ok(Err(Rejection::NoSuchConversation)) };
            let visibility = Visibility::new(tables, reader, id)?;
            let (newest, work) = (span.newest.min(conversation.head), span.work.max(1));
            let span = Span { newest, after: span.after.max(floor).max(visibility.cleared()), work };
            let oldest = Cseq::new(newest.get().saturating_sub(work.into()));
            let blocks = tables.messages.detach(MessageBlockKey::of(id, oldest)..=MessageBlockKey::of(id, newest));
            Ok(Ok(Scan { id, span, visibility, group: tables.group(id)?, blocks, only: None }))
        })
    }

    /// The same for a matcher that wants only replies to `parent`. It skips the other messages, if the replies are indexed.
    pub fn scan_replies(
        &self,
        reader: Option<&UserId>,
        id: ConversationId,
        span: Span,
        parent: Cseq,
    ) -> Result<Result<Scan, Rejection>, Error> {
        let mut scan = match self.scan(reader, id, Span { after: span.after.max(parent), ..span })? {
            Ok(scan) => scan,
            rejected => return Ok(rejected),
        };
        let conversation = expect_row(self.tables.conversations.get(&id)?, "conversation")?;
        if conversation.indexed == conversation.head && parent > conversation.floor.cseq {
            let ((first, last), mut replies) = (RepliesKey::between(id, parent, parent), Vec::new());
            for row in self.tables.replies.range(first, last)? {
                replies.extend(row?.1.0.iter().map(|(reply, _)| *reply));
            }
            let blocks = MessageBlockKey::of(id, Cseq::ZERO)..=MessageBlockKey::of(id, scan.span.newest);
            (scan.blocks, scan.only) = (self.tables.messages.detach(blocks), Some(replies));
        }
        Ok(Ok(scan))
    }
}

impl Scan {
    pub fn find(self, matcher: &Matcher, limits: PageLimits) -> Result<ScanResult, Error> {
        let (mut messages, mut bytes, mut scratch) = (Vec::new(), 0, Vec::new());
        let is_wanted = |message_ref: MessageRef<'_>| matcher.matches(message_ref, &mut scratch);
        let (next, work) = self.walk(is_wanted, |stored| {
            let message = self.visibility.show(Message::clone(stored));
            if message.body.is_none() {
                return ControlFlow::Continue(());
            }
            let with_it = bytes + u32::try_from(frame_bytes(&message)).expect("a message is smaller than 4 GiB");
            if !messages.is_empty() && (messages.len() >= limits.count as usize || with_it > limits.bytes) {
                return ControlFlow::Break(());
            }
            bytes = with_it;
            messages.push(message);
            ControlFlow::Continue(())
        })?;
        Ok(ScanResult { messages, next, bytes, work })
    }

    /// Ends at the first message from before `since`, or when its work is used up.
    pub fn mentions(self, since: Timestamp) -> Result<Mentions, Error> {
        let mut newest = BTreeMap::new();
        let is_member = |user: &UserKey| self.group.as_ref().is_some_and(|group| group.member(*user).is_some());
        let note = |message: &Message| {
            if message.ts < since {
                return ControlFlow::Break(());
            }
            let ids = message.body.iter().flat_map(|body| content::mentions(body.as_bytes()));
            for user in ids.filter_map(|id| id.parse::<UserId>().ok()).map(|user| user.key()).filter(is_member) {
                newest.entry(user).or_insert(Mention { cseq: message.cseq, ts: message.ts });
            }
            ControlFlow::Continue(())
        };
        self.walk(|_| true, note)?;
        Ok(Mentions { upto: self.span.newest, newest })
    }

    /// Visits the wanted messages, newest first. Returns the first message that `visit` has refused or that was not reached, and the
    /// work done.
    fn walk(
        &self,
        mut is_wanted: impl FnMut(MessageRef<'_>) -> bool,
        mut visit: impl FnMut(&Message) -> ControlFlow<()>,
    ) -> Result<(Option<Cseq>, u32), Error> {
        let (mut cseq, mut work) = (self.candidate_upto(self.span.newest), 0);
        while cseq > self.span.after && work < self.span.work {
            let key = MessageBlockKey::of(self.id, cseq);
            let block = self.read(key, &mut is_wanted)?;
            while cseq > self.span.after && work < self.span.work && MessageBlockKey::of(self.id, cseq) == key {
                let len = match &block {
                    Block::Unwanted(lens) => expect_row(lens.iter().find(|(of, _)| *of == cseq), "message")?.1,
                    Block::Decoded(block) => {
                        let message: &Message = expect_row(block.get(cseq), "message")?;
                        if is_wanted(message.into()) && visit(message).is_break() {
                            return Ok((Some(cseq), work));
                        }
                        MessageRef::from(message).body_len()
                    }
                };
                work = work.saturating_add(u32::try_from(1 + len / BYTES_PER_WORK).unwrap_or(u32::MAX));
                cseq = Cseq::new(cseq.get() - 1);
            }
            cseq = self.candidate_upto(cseq);
        }
        Ok(((cseq > self.span.after).then_some(cseq), work))
    }

    /// The newest message up to this one that can match.
    fn candidate_upto(&self, cseq: Cseq) -> Cseq {
        let Some(only) = &self.only else { return cseq };
        only[..only.partition_point(|reply| *reply <= cseq)].last().copied().unwrap_or(Cseq::ZERO)
    }

    fn read(&self, key: MessageBlockKey, is_wanted: impl FnMut(MessageRef<'_>) -> bool) -> Result<Block, Error> {
        let Some(bytes) = self.blocks.undecoded(&key)? else {
            return expect_row(self.blocks.get(&key)?, "message").map(Block::Decoded);
        };
        let key = key.to_bytes();
        if let Some(all) = MessageRef::all_in(codec::check::<MessageBlock>(key.as_slice(), &bytes)?)
            && !all.iter().copied().any(is_wanted)
        {
            return Ok(Block::Unwanted(all.iter().map(|one| (one.cseq, one.body_len())).collect()));
        }
        codec::decode(key.as_slice(), &bytes).map(Arc::new).map(Block::Decoded)
    }
}

enum Block {
    Decoded(Arc<MessageBlock>),
    /// Each message with the length of its body.
    Unwanted(Vec<(Cseq, usize)>),
}

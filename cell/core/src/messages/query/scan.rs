//! Searching a conversation's messages, newest first. Only sealed extents have an index.
//!
//! [`State::scan`] runs under the state's lock and reads no message. The [`Scan`] that it returns is a consistent view of that moment,
//! and does the work while commands are applied.

pub(crate) mod fold;
mod matcher;
mod sealed;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use cell_store::{Error, codec};
use cell_types::{ConversationId, Cseq, Timestamp, UserId, UserKey};
use serde::{Deserialize, Serialize};

use self::sealed::{Found, SealedBlocks};
use super::frame_size::frame_bytes;
use super::history::Visibility;
use crate::cold::read::{Need, faulted};
use crate::groups::row::group::Group;
use crate::mailboxes::stored::Message;
use crate::messages::content;
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::messages::row::message_ref::MessageRef;
use crate::messages::row::replies::RepliesKey;
use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::key::RowKey;
use crate::state::table::Detached;
use crate::state::tables::expect_row;
pub use matcher::Matcher;

/// A message counts as one unit of work, and so do this many bytes of its body.
const BYTES_PER_WORK: usize = 128;

/// So do this many blocks that postings rule out.
const RULED_OUT_PER_WORK: u64 = 4;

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
    /// It has skipped sealed history that cannot be read.
    #[serde(skip)]
    pub is_incomplete: bool,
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
    sealed: Option<SealedBlocks>,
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
                Some(user) => tables.readable(user, id)?.map(|(_, floor)| floor),
                None => Some(conversation.floor.cseq),
            };
            let Some(floor) = floor else { return Ok(Err(Rejection::NoSuchConversation)) };
            let visibility = Visibility::new(tables, reader, id)?;
            let (newest, work) = (span.newest.min(conversation.head), span.work.max(1));
            let span = Span { newest, after: span.after.max(floor).max(visibility.cleared()), work };
            let (oldest, newest) = (
                MessageBlockKey::of(id, Cseq::new(span.after.get().saturating_add(1)).min(newest)),
                MessageBlockKey::of(id, newest),
            );
            let blocks = tables.messages.detach(oldest..=newest);
            let sealed = SealedBlocks::open(tables, (id, &conversation), oldest.block, newest.block)?;
            Ok(Ok(Scan { id, span, visibility, group: tables.group(id)?, blocks, sealed, only: None }))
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
            scan.only = Some(replies);
        }
        Ok(Ok(scan))
    }
}

impl Scan {
    /// Adds to the result of earlier scans for the same page. If it lacks sealed data, the caller fetches that and scans on from `next`.
    pub fn find(
        mut self,
        matcher: &Matcher,
        limits: PageLimits,
        earlier: ScanResult,
    ) -> Result<(ScanResult, Option<Need>), Error> {
        let ScanResult { mut messages, mut bytes, .. } = earlier;
        let mut sealed = self.sealed.take();
        let end = self.walk(matcher, &mut sealed, |stored| {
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
        let is_incomplete = earlier.is_incomplete || sealed.is_some_and(|sealed| sealed.has_skipped);
        let work = earlier.work.saturating_add(end.work);
        Ok((ScanResult { messages, next: end.next, bytes, work, is_incomplete }, end.need))
    }

    /// Ends at the first message from before `since`, at a sealed one that was not fetched, or when its work is used up.
    pub fn mentions(mut self, since: Timestamp) -> Result<Mentions, Error> {
        let (mut newest, mut sealed) = (BTreeMap::new(), self.sealed.take());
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
        self.walk(&Matcher::default(), &mut sealed, note)?;
        Ok(Mentions { upto: self.span.newest, newest })
    }

    /// Visits the matching messages, newest first.
    fn walk(
        &self,
        matcher: &Matcher,
        sealed: &mut Option<SealedBlocks>,
        mut visit: impl FnMut(&Message) -> ControlFlow<()>,
    ) -> Result<End, Error> {
        let (mut cseq, mut work, mut scratch) = (self.candidate_upto(self.span.newest), 0_u32, Vec::new());
        let mut is_wanted = |message: MessageRef<'_>| matcher.matches(message, &mut scratch);
        while cseq > self.span.after && work < self.span.work {
            let key = MessageBlockKey::of(self.id, cseq);
            let found =
                sealed.as_mut().map_or(Ok(Found::Hot), |sealed| sealed.get(key.block, matcher, self.only.is_none()));
            let block = match faulted(found)? {
                Ok(Found::Hot) => self.read(key, &mut is_wanted)?,
                Ok(Found::Sealed(block)) => Block::Decoded(block),
                Ok(Found::RuledOut) => {
                    work += u32::from(key.block.is_multiple_of(RULED_OUT_PER_WORK));
                    cseq = self.candidate_upto(Cseq::new(key.block * MessageBlock::LEN));
                    continue;
                }
                Err(need) => return Ok(End { next: Some(cseq), work, need: Some(need) }),
            };
            while cseq > self.span.after && work < self.span.work && MessageBlockKey::of(self.id, cseq) == key {
                let len = match &block {
                    Block::Unwanted(lens) => expect_row(lens.iter().find(|(of, _)| *of == cseq), "message")?.1,
                    Block::Decoded(block) => {
                        let message: &Message = expect_row(block.get(cseq), "message")?;
                        if is_wanted(message.into()) && visit(message).is_break() {
                            return Ok(End { next: Some(cseq), work, need: None });
                        }
                        MessageRef::from(message).body_len()
                    }
                };
                work = work.saturating_add(u32::try_from(1 + len / BYTES_PER_WORK).unwrap_or(u32::MAX));
                cseq = Cseq::new(cseq.get() - 1);
            }
            cseq = self.candidate_upto(cseq);
        }
        Ok(End { next: (cseq > self.span.after).then_some(cseq), work, need: None })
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

/// Where a walk has ended.
struct End {
    /// The first message that the visitor has refused or that was not reached.
    next: Option<Cseq>,
    work: u32,
    need: Option<Need>,
}

//! Walks the conversations of a range in a checkpoint, outside the state's lock. It finds what is due for sealing, and counts the
//! references to segments. Commands check their own preconditions, so it does no harm that the checkpoint is old.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cell_store::{Disk, Entity, Error, Row};
use cell_types::{ConversationId, OwnedRange, Timestamp};

use super::build::Job;
use super::queries::PendingErasure;
use super::read::{Fetch, Span};
use crate::cold::row::extent::Extent;
use crate::cold::row::segment::{Live, SegmentId};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::removal::command::sweep::next_entity;
use crate::removal::row::expiry::Expiring;
use crate::state::State;
use crate::state::key::ChatEntity;
use crate::state::tables::{Tables, expect_row};

/// 16,384 messages. They share a key, so the deletion of one rewrites all.
pub(super) const EXTENT_BLOCKS_MAX: u64 = 1_024;

/// The text that a job takes from rows, and about that of an extent.
pub(super) const CONTENT_LEN: usize = 4 << 20;

/// Extents are merged up to this size in the store.
const MERGED_LEN_MAX: u32 = 1 << 20;

/// Fewer small extents are not worth a merge.
const MERGED_MIN: usize = 3;

/// About the bytes of a block besides its text.
const FIELDS_LEN: usize = 512;

/// The users and conversations of one step.
const ENTITIES_MAX: usize = 2_000;

/// An extent is rewritten once retention has removed a part of it this long ago.
const TRIMMED_FOR: Duration = Duration::from_hours(30 * 24);

/// Blocks that have only gained reactions stay on the volume until they are one in this many of their extent. So a rewrite costs a
/// bounded multiple of the changes that cause it.
const THAWED_SHARE: usize = 8;

/// The blocks that are thawed for one sweep.
const SWEPT_BLOCKS_MAX: u64 = 256;

pub struct Rules {
    pub now: Timestamp,
    /// Messages are due at this age.
    pub after: Duration,
    /// Segments whose extents must move to new ones.
    pub repack: BTreeSet<SegmentId>,
    /// The volume is nearly full, so every thawed block must leave it.
    pub needs_room: bool,
}

/// Where a walk continues. The default is the beginning.
#[derive(Debug, Clone, Copy, Default)]
pub struct Cursor {
    /// The last entity that is finished.
    after: Option<Entity>,
    /// The earlier blocks of this conversation have their jobs.
    within: Option<(ConversationId, u64)>,
}

/// One step of a walk. It keeps a checkpoint open.
pub struct Walk(Arc<Disk>);

#[derive(Default)]
pub struct Step {
    pub jobs: Vec<Job>,
    /// Entities for [`crate::Command::SweepDue`] that cannot be sealed further before it, each with the blocks that it needs thawed.
    pub sweeps: Vec<(Bytes, Span)>,
    pub erasures: Vec<PendingErasure>,
    pub live: BTreeMap<SegmentId, Live>,
    /// `None` at the end of the range.
    pub next: Option<Cursor>,
}

impl State {
    pub fn cold_walk(&self) -> Walk {
        Walk(Arc::clone(self.tables.disk()))
    }

    /// The sealed blocks that the sweep needs after those of [`Step::sweeps`].
    pub fn next_to_sweep(&self, swept: &Span, now: Timestamp) -> Result<Option<Span>, Error> {
        let (id, rules) =
            (swept.conversation, &Rules { now, after: Duration::ZERO, repack: BTreeSet::new(), needs_room: false });
        let Some(conversation) = self.tables.conversations.get(&id)?.filter(|_| self.owns(id.home())) else {
            return Ok(None);
        };
        Ok(Visit { tables: &self.tables, id, conversation: &conversation, rules }
            .sweep()?
            .filter(|span| !span.is_empty()))
    }
}

impl Walk {
    /// `None` if the checkpoint does not serve the range at this epoch. Blocks.
    pub fn step(self, owned: OwnedRange, mut cursor: Cursor, rules: &Rules) -> Result<Option<Step>, Error> {
        let (tables, mut step) = (Tables::without_indexes(self.0)?, Step::default());
        if !tables.cell.ranges.contains(&owned) || !tables.owns(owned.0.start()) {
            return Ok(None);
        }
        for _ in 0..ENTITIES_MAX {
            let Some(entity) = next_entity(&tables, cursor.after.unwrap_or(Entity::CLUSTER), owned.0)? else {
                return Ok(Some(step));
            };
            if let Some(id) = entity.as_conversation() {
                let from = cursor.within.take().filter(|(within, _)| *within == id).map(|(_, block)| block);
                let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
                let next = Visit { tables: &tables, id, conversation: &conversation, rules }.run(from, &mut step)?;
                cursor.within = next.map(|block| (id, block));
            }
            cursor.after = if cursor.within.is_some() { cursor.after } else { Some(entity) };
            if step.is_full() {
                break;
            }
        }
        Ok(Some(Step { next: Some(cursor), ..step }))
    }
}

impl Cursor {
    /// The number of the range's keys that the walk has passed.
    pub fn keys_done(self, range: cell_types::KeyRange) -> u128 {
        self.after.map_or(0, |after| after.placement().get().saturating_sub(range.start().get()).into())
    }
}

impl Step {
    fn is_full(&self) -> bool {
        self.jobs.iter().map(Job::weight).sum::<usize>() >= CONTENT_LEN
    }
}

struct Visit<'a> {
    tables: &'a Tables,
    id: ConversationId,
    conversation: &'a Conversation,
    rules: &'a Rules,
}

impl Visit<'_> {
    /// Returns the block at which the next step continues, if the conversation is not finished.
    fn run(&self, from: Option<u64>, step: &mut Step) -> Result<Option<u64>, Error> {
        let (floor, hot) = (self.conversation.floor_block(), self.conversation.hot_block());
        let mut next = from.unwrap_or(0).max(floor);
        let mut extents = self.tables.extents_in(self.id, next..hot)?;
        if from.is_none() {
            extents.iter().for_each(|extent| *step.live.entry(extent.place.segment).or_default() += extent.live(floor));
            let pending = |erasing| PendingErasure { conversation: self.id, erasing, next: floor };
            step.erasures.extend(self.conversation.erasing.iter().cloned().map(pending));
            step.sweeps.extend(
                self.sweep()?.map(|span| (Bytes::copy_from_slice(Entity::conversation(self.id).as_bytes()), span)),
            );
        }
        // Earlier steps of this walk have made those.
        extents.retain(|extent| extent.first.max(floor) >= next);
        let mut new = Job::new(self.id, self.conversation, next.max(hot));
        self.add_due(&mut new)?;
        if !new.blocks.is_empty() && from.is_none_or(|from| from <= hot) {
            let merged = extents.split_off(extents.len() - mergeable(&extents, new.blocks.end - new.blocks.start));
            self.add_extents(&mut new, merged)?;
        }
        for extent in extents {
            let is_thawed = |block: &u64| *block >= floor && extent.mark(*block).is_some_and(|mark| mark.is_hot);
            let (thawed, is_stale) = ((extent.first..extent.end()).filter(is_thawed).count(), self.is_stale(&extent)?);
            if thawed == 0 && !is_stale {
                continue;
            }
            next = extent.end();
            let mut job = Job::new(self.id, self.conversation, next);
            if !is_stale && !self.rules.needs_room && thawed * THAWED_SHARE < extent.blocks.len() {
                let changed = extent.frame_parts().filter(|part| part.blocks.clone().any(|block| is_thawed(&block)));
                job.earlier_versions = Fetch::of(&extent, changed, None);
            }
            self.add_extents(&mut job, vec![extent])?;
            step.jobs.push(job);
            if step.is_full() {
                return Ok(Some(next));
            }
        }
        let next = new.is_cut.then_some(new.blocks.end);
        step.jobs.extend((!new.blocks.is_empty()).then_some(new));
        Ok(next)
    }

    /// Extends a job by the blocks that are due.
    fn add_due(&self, job: &mut Job) -> Result<(), Error> {
        let Self { conversation, rules, .. } = self;
        let indexed = if conversation.is_deleted { conversation.head } else { conversation.indexed };
        while job.blocks.end < indexed.min(conversation.head).get() / MessageBlock::LEN {
            if job.blocks.end - job.blocks.start >= EXTENT_BLOCKS_MAX || job.weight() >= CONTENT_LEN {
                job.is_cut = true;
                break;
            }
            let block = expect_row(self.hot(job.blocks.end)?, "message")?;
            let (newest, is_swept) = (expect_row(block.last(), "message")?.ts, job.blocks.end < self.unswept());
            if newest >= rules.now.minus(rules.after)
                || block.next_expiry().is_some()
                || (!is_swept && self.is_past_window(newest))
            {
                break;
            }
            job.add_hot(job.blocks.end, block);
            job.blocks.end += 1;
        }
        Ok(())
    }

    /// Extends a job by the extents that precede it.
    fn add_extents(&self, job: &mut Job, extents: Vec<Arc<Extent>>) -> Result<(), Error> {
        for extent in &extents {
            let first = extent.first.max(self.conversation.floor_block());
            job.blocks.start = job.blocks.start.min(first);
            for block in (first..extent.end()).filter(|block| !extent.has_cold(*block..*block + 1)) {
                // The others stay hot until the next walk.
                if job.hot_len < 2 * CONTENT_LEN {
                    job.add_hot(block, expect_row(self.hot(block)?, "message")?);
                }
            }
        }
        job.replace(extents);
        Ok(())
    }

    /// Whether the extent has text that was removed as a whole, or lies in a segment that is mostly garbage.
    fn is_stale(&self, extent: &Extent) -> Result<bool, Error> {
        let floor = self.conversation.floor_block();
        let retained_from = self.rules.now.minus(self.tables.retention(self.id)?);
        Ok((extent.has_bodies && self.conversation.is_deleted)
            || (extent.first < floor && extent.blocks[0].ts < retained_from.minus(TRIMMED_FOR))
            || self.rules.repack.contains(&extent.place.segment))
    }

    /// The blocks that the sweep must see next, if it has work here. It indexes old messages, and removes their `mid`s.
    fn sweep(&self) -> Result<Option<Span>, Error> {
        let (conversation, first) = (self.conversation, self.unswept());
        let span = |end| Some(Span { conversation: self.id, blocks: first..end });
        if conversation.indexed < conversation.head && conversation.exists() {
            return Ok(span(first));
        }
        if first >= conversation.head.get() / MessageBlock::LEN {
            return Ok(None);
        }
        if !conversation.is_sealed(first) {
            let newest = expect_row(self.hot(first)?.and_then(|block| Some(block.last()?.ts)), "message")?;
            return Ok(span(first).filter(|_| self.is_past_window(newest)));
        }
        let extent = self.tables.extent_of(self.id, first)?;
        let is_due = |block: &u64| extent.mark(*block).is_some_and(|mark| self.is_past_window(mark.ts));
        Ok((first..first + SWEPT_BLOCKS_MAX).take_while(is_due).last().and_then(|last| span(last + 1)))
    }

    /// The first block that may have a `mid`.
    fn unswept(&self) -> u64 {
        let Conversation { mids_removed, imported, floor, .. } = self.conversation;
        mids_removed.max(imported).max(&floor.cseq).get() / MessageBlock::LEN
    }

    fn is_past_window(&self, ts: Timestamp) -> bool {
        ts < self.rules.now.minus(Duration::from_millis(self.tables.cell.settings.dedupe_keep_millis))
    }

    fn hot(&self, block: u64) -> Result<Option<Arc<MessageBlock>>, Error> {
        self.tables.messages.get(&MessageBlockKey { conversation: self.id, block })
    }
}

/// How many of the last extents to merge with this many new blocks. Each is at most as long as all after it together, so a block is
/// rewritten a logarithmic number of times.
fn mergeable(extents: &[Arc<Extent>], mut blocks: u64) -> usize {
    let mut len = 0;
    let fits = |extent: &&Arc<Extent>| {
        let (own, later) = (extent.blocks.len() as u64, blocks);
        (blocks, len) = (blocks + own, len + extent.len());
        own <= later && blocks <= EXTENT_BLOCKS_MAX && len <= MERGED_LEN_MAX
    };
    Some(extents.iter().rev().take_while(fits).count()).filter(|count| *count >= MERGED_MIN).unwrap_or(0)
}

impl Job {
    fn add_hot(&mut self, number: u64, block: Arc<MessageBlock>) {
        self.hot_len += block.decoded_len() + FIELDS_LEN;
        self.hot.insert(number, block);
    }
}

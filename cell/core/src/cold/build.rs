//! Encodes blocks into a segment, and makes the commands that seal them once it is durable.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cell_store::Row;
use cell_types::{ConversationId, PlacementKey};

use super::actions::digest;
use super::cipher::{self, Damaged};
use super::frame::{self, Frame};
use super::postings;
use super::read::{Fetch, Loaded, Span};
use super::walk::{CONTENT_LEN, EXTENT_BLOCKS_MAX};
use crate::cold::actions::{ColdCommand, SealStep};
use crate::cold::row::extent::{BlockMark, Extent, FrameMark, Place, Secret};
use crate::cold::row::segment::SegmentId;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::message::MessageBlock;
use crate::record::Command;

/// A segment takes no more jobs at this size, so that it stays below 64 MiB.
const SEGMENT_LEN: usize = 48 << 20;

/// The steps of a segment stay in memory, and must be applied while it is open.
const SEGMENT_ROWS: usize = 100_000;

/// An extent of 4,096 messages has postings.
const POSTINGS_BLOCKS_MIN: usize = 256;

/// The rows of one command, at ten microseconds each, so that `apply` does not stall.
const COMMAND_ROWS: usize = 128;

/// Consecutive blocks of a conversation that get new extents.
pub struct Job {
    conversation: ConversationId,
    is_deleted: bool,
    pub(super) blocks: Range<u64>,
    /// The blocks that come from rows. The others come from the replaced extents.
    pub(super) hot: BTreeMap<u64, Arc<MessageBlock>>,
    pub(super) hot_len: usize,
    replaces: Vec<Place>,
    /// More blocks may be due after these.
    pub(super) is_cut: bool,
    pub fetches: Vec<Fetch>,
    /// If there are any, the job is needed only if they show that [`Self::removes_data`].
    pub earlier_versions: Vec<Fetch>,
}

impl Job {
    pub(super) fn new(conversation: ConversationId, row: &Conversation, at: u64) -> Self {
        let (hot, replaces, fetches) = Default::default();
        Self {
            conversation,
            is_deleted: row.is_deleted,
            blocks: at..at,
            hot,
            hot_len: 0,
            replaces,
            is_cut: false,
            fetches,
            earlier_versions: Vec::new(),
        }
    }

    pub(super) fn replace(&mut self, extents: Vec<Arc<Extent>>) {
        for extent in extents {
            let is_needed = |block| self.blocks.contains(&block) && !self.hot.contains_key(&block);
            let parts = extent.frame_parts().filter(|part| part.blocks.clone().any(is_needed));
            self.fetches.extend(Fetch::of(&extent, parts, None));
            self.replaces.push(extent.place);
        }
    }

    /// The approximate bytes of its text.
    pub(super) fn weight(&self) -> usize {
        self.hot_len + self.fetches.iter().map(|fetch| 2 * fetch.bytes().len()).sum::<usize>()
    }

    pub fn home(&self) -> PlacementKey {
        self.conversation.home()
    }

    /// The blocks of one of its fetches.
    pub fn span_of(&self, fetch: &Fetch) -> Span {
        Span { conversation: self.conversation, blocks: fetch.blocks() }
    }

    /// Whether the sealed copies of its thawed blocks have anything that was deleted or replaced since.
    pub fn removes_data(&self, earlier_versions: &[Loaded]) -> bool {
        let frames = || earlier_versions.iter().flat_map(|loaded| &loaded.0).filter_map(|content| content.frame());
        let sealed = |number| frames().find_map(|frame| frame.whole(number));
        self.hot.iter().any(|(number, hot)| sealed(*number).is_none_or(|sealed| !hot.only_adds_to(&sealed)))
    }

    fn content(&self, loaded: &[Loaded]) -> Option<Vec<Arc<MessageBlock>>> {
        let frames: Vec<_> = loaded.iter().flat_map(|loaded| &loaded.0).filter_map(|content| content.frame()).collect();
        let content = |number| {
            let sealed = || frames.iter().find_map(|frame| frame.whole(number)).map(Arc::new);
            let mut block = self.hot.get(&number).cloned().or_else(sealed)?;
            if self.is_deleted {
                Arc::make_mut(&mut block).remove_bodies();
            }
            Some(block)
        };
        self.blocks.clone().map(content).collect()
    }
}

pub struct SegmentBuilder {
    id: SegmentId,
    last: PlacementKey,
    bytes: Vec<u8>,
    steps: Vec<SealStep>,
    rows: usize,
    messages: u64,
}

/// A segment that is ready to be written.
pub struct Built {
    pub id: SegmentId,
    /// The key of its last conversation.
    pub last: PlacementKey,
    pub bytes: Bytes,
    /// To be applied in order.
    pub commands: Vec<Command>,
    /// The messages that leave the state.
    pub messages: u64,
}

impl SegmentBuilder {
    /// Jobs must follow in key order, from the segment's own key on.
    pub const fn new(id: SegmentId) -> Self {
        Self { id, last: id.home, bytes: Vec::new(), steps: Vec::new(), rows: 0, messages: 0 }
    }

    pub const fn id(&self) -> SegmentId {
        self.id
    }

    pub const fn is_full(&self) -> bool {
        self.bytes.len() >= SEGMENT_LEN || self.rows >= SEGMENT_ROWS
    }

    /// `loaded` has the job's fetches. After an error, the segment has no reference to the job's blocks. Blocks.
    pub fn add(&mut self, job: &Job, loaded: &[Loaded], mut secret: impl FnMut() -> Secret) -> Result<(), Damaged> {
        let (conversation, content) = (job.conversation, job.content(loaded).ok_or(Damaged::Short)?);
        let (mut extents, mut releases, mut first) = (Vec::new(), Vec::new(), job.blocks.start);
        for blocks in runs(&content, EXTENT_BLOCKS_MAX as usize, 2 * CONTENT_LEN) {
            let extent = self.write(first, blocks, secret())?;
            let hot = (first..).zip(blocks).filter(|(number, _)| job.hot.contains_key(number));
            let digests: Vec<_> = hot.map(|(number, block)| (number, digest(block))).collect();
            let release =
                |blocks: &[_]| SealStep::Release { conversation, place: extent.place, blocks: blocks.to_vec() };
            releases.extend(digests.chunks(COMMAND_ROWS).map(release));
            first = extent.end();
            extents.push(extent);
        }
        for step in
            [SealStep::Attach { conversation, extents, replaces: job.replaces.clone() }].into_iter().chain(releases)
        {
            self.rows += step.rows();
            self.steps.push(step);
        }
        (self.last, self.messages) = (job.home(), self.messages + job.hot.len() as u64 * MessageBlock::LEN);
        Ok(())
    }

    /// Also proves that each frame yields its blocks again, because their rows will be removed.
    fn write(&mut self, first: u64, blocks: &[Arc<MessageBlock>], secret: Secret) -> Result<Extent, Damaged> {
        let place = Place { segment: self.id, offset: len_of(&self.bytes) };
        let mut words = (blocks.len() >= POSTINGS_BLOCKS_MIN).then(postings::Builder::default);
        let (mut frames, mut next) = (Vec::new(), first);
        for (index, blocks) in runs(blocks, frame::BLOCKS_MAX, frame::CONTENT_LEN).enumerate() {
            let stored = cipher::seal(&secret, index, &frame::encode(blocks));
            let again = Frame::decode(next, &cipher::open(&secret, index, &stored)?).ok_or(Damaged::Format)?;
            if !(next..).zip(blocks).all(|(number, block)| again.whole(number).as_ref() == Some(&**block)) {
                return Err(Damaged::Format);
            }
            if let Some(words) = &mut words {
                bodies(blocks).for_each(|body| words.add(index, body));
            }
            frames.push(FrameMark { blocks: blocks.len() as u8, len: len_of(&stored) });
            self.bytes.extend_from_slice(&stored);
            next += blocks.len() as u64;
        }
        let postings = words.map_or_else(Vec::new, |words| cipher::seal(&secret, frames.len(), &words.finish()));
        self.bytes.extend_from_slice(&postings);
        let mark = |block: &Arc<MessageBlock>| {
            block.last().map(|last| BlockMark { ts: last.ts, eseq: last.eseq, is_hot: true })
        };
        let (marks, has_bodies) = (blocks.iter().filter_map(mark).collect(), bodies(blocks).next().is_some());
        Ok(Extent { first, blocks: marks, place, secret, frames, postings_len: len_of(&postings), has_bodies })
    }

    /// `None` if no job was added.
    pub fn finish(self) -> Option<Built> {
        let Self { id, last, bytes, steps, messages, .. } = self;
        let (mut commands, mut batch, mut rows) = (Vec::new(), Vec::new(), 0);
        for step in steps {
            if rows > 0 && rows + step.rows() > COMMAND_ROWS {
                commands.push(ColdCommand::Seal(id, std::mem::take(&mut batch)).into());
                rows = 0;
            }
            rows += step.rows();
            batch.push(step);
        }
        commands.push(ColdCommand::Seal(id, Some(batch).filter(|batch| !batch.is_empty())?).into());
        Some(Built { id, last, bytes: bytes.into(), commands, messages })
    }
}

/// Cuts blocks into runs. Each ends at a count, or with the block that brings its text to a length.
fn runs(mut blocks: &[Arc<MessageBlock>], count: usize, len: usize) -> impl Iterator<Item = &[Arc<MessageBlock>]> {
    std::iter::from_fn(move || {
        let lens =
            blocks.iter().take(count).scan(0, |sum, block| Some(std::mem::replace(sum, *sum + block.decoded_len())));
        let count = lens.take_while(|before| *before < len).count();
        blocks.split_off(..count).filter(|run| !run.is_empty())
    })
}

fn bodies(blocks: &[Arc<MessageBlock>]) -> impl Iterator<Item = &[u8]> {
    blocks.iter().flat_map(|block| block.entries()).filter_map(|(message, _)| Some(message.body.as_ref()?.as_bytes()))
}

fn len_of(bytes: &[u8]) -> u32 {
    u32::try_from(bytes.len()).expect("a segment has some tens of mebibytes")
}

//! The sealed blocks of a scan. Postings rule out frames before they are fetched.

use std::sync::Arc;

use cell_store::Error;
use cell_types::ConversationId;

use super::matcher::Matcher;
use crate::cold::cache::{Cache, Content};
use crate::cold::postings::{Frames, frame_bit};
use crate::cold::read::{Fetch, Need, Span};
use crate::cold::row::extent::{Extent, ExtentKey, Part};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::message::MessageBlock;
use crate::state::table::Detached;
use crate::state::tables::{Tables, expect_row};

/// A scan that lacks a part also fetches up to this many of the next ones, in parallel.
const AHEAD: usize = 16;

/// It is read from newer to older blocks.
pub(super) struct SealedBlocks {
    id: ConversationId,
    /// The last block that the scan may reach.
    oldest: u64,
    rows: Detached<ExtentKey, Extent>,
    cache: Option<Arc<Cache>>,
    extent: Arc<Extent>,
    parts: Vec<Part>,
    /// The frames of the extent that can match, once they are known.
    candidates: Option<Frames>,
    /// If an erasure has passed over its sealed blocks.
    redacting: Option<Conversation>,
    /// The scan has skipped a block that cannot be read.
    pub(super) has_skipped: bool,
}

pub(super) enum Found {
    /// The block has a row.
    Hot,
    /// No message of the block matches, or it cannot be read.
    RuledOut,
    Sealed(Arc<MessageBlock>),
}

impl SealedBlocks {
    /// `None` if no block from `oldest` to `newest` is sealed.
    pub(super) fn open(
        tables: &Tables,
        (id, conversation): (ConversationId, &Conversation),
        oldest: u64,
        newest: u64,
    ) -> Result<Option<Self>, Error> {
        let newest = conversation.hot_block().checked_sub(1).map(|last| last.min(newest));
        let Some(newest) = newest.filter(|newest| *newest >= oldest && conversation.is_sealed(*newest)) else {
            return Ok(None);
        };
        let extent = tables.extent_of(id, newest)?;
        let rows = tables.extents.detach(ExtentKey { conversation: id, end: 0 }..=extent.key(id));
        let (cache, parts) = (tables.cache.clone(), extent.frame_parts().collect());
        let redacting = (!conversation.erasing.is_empty()).then(|| conversation.clone());
        Ok(Some(Self { id, oldest, rows, cache, extent, parts, candidates: None, redacting, has_skipped: false }))
    }

    /// `is_dense`: the scan will read the blocks before this one too.
    pub(super) fn get(&mut self, block: u64, matcher: &Matcher, is_dense: bool) -> Result<Found, Error> {
        while block < self.extent.first {
            self.extent = expect_row(self.before(&self.extent)?, "extent")?;
            (self.parts, self.candidates) = (self.extent.frame_parts().collect(), None);
        }
        if !self.extent.has_cold(block..block + 1) {
            return Ok(Found::Hot);
        }
        let candidates = match self.candidates {
            Some(known) => known,
            None => *self.candidates.insert(self.read_candidates(block, matcher)?),
        };
        let index = self.parts.partition_point(|part| part.blocks.end <= block);
        if candidates & frame_bit(index) == 0 {
            return Ok(Found::RuledOut);
        }
        if let Some(content) = self.cached(&self.parts[index]) {
            let Some(frame) = content.frame() else {
                self.has_skipped = true;
                return Ok(Found::RuledOut);
            };
            let sealed = Arc::clone(expect_row(frame.get(block), "message")?);
            return Ok(Found::Sealed(self.redacting.iter().fold(sealed, |sealed, of| of.redact(sealed))));
        }
        let ahead = if is_dense { AHEAD } else { 1 };
        let is_wanted = |part: &&Part| candidates & frame_bit(part.index) != 0 && part.blocks.end > self.oldest;
        let wanted = self.parts[..=index].iter().rev().filter(is_wanted).take(ahead);
        let mut parts: Vec<_> =
            wanted.filter(|part| part.index == index || self.cached(part).is_none()).cloned().collect();
        parts.reverse();
        let mut fetches = Fetch::of(&self.extent, parts, self.cache.as_ref());
        // A short extent takes a request of its own.
        for extent in self.earlier(ahead.saturating_sub(index + 1))?.iter().filter(|extent| extent.frames.len() < AHEAD)
        {
            let parts = extent.frame_parts().filter(|part| self.cached(part).is_none());
            fetches.extend(Fetch::of(extent, parts, self.cache.as_ref()));
        }
        Err(self.lack(block, fetches))
    }

    fn read_candidates(&self, block: u64, matcher: &Matcher) -> Result<Frames, Error> {
        let Some(part) = self.extent.postings_part().filter(|_| matcher.terms().next().is_some()) else {
            return Ok(Frames::MAX);
        };
        match self.cached(&part).as_deref() {
            Some(Content::Postings(postings)) => return Ok(postings.candidates(matcher.terms())),
            Some(_) => return Ok(Frames::MAX),
            None => {}
        }
        let mut fetches = Fetch::of(&self.extent, [part], self.cache.as_ref());
        for extent in self.earlier(AHEAD - 1)? {
            let part = extent.postings_part().filter(|part| self.cached(part).is_none());
            fetches.extend(Fetch::of(&extent, part, self.cache.as_ref()));
        }
        Err(self.lack(block, fetches))
    }

    /// The extents before the current one that the scan may reach, newest first.
    fn earlier(&self, count_max: usize) -> Result<Vec<Arc<Extent>>, Error> {
        let mut extents = Vec::new();
        while extents.len() < count_max
            && let Some(extent) = self.before(extents.last().unwrap_or(&self.extent))?
        {
            extents.push(extent);
        }
        Ok(extents)
    }

    fn before(&self, extent: &Arc<Extent>) -> Result<Option<Arc<Extent>>, Error> {
        if extent.first <= self.oldest {
            Ok(None)
        } else {
            self.rows.get(&ExtentKey { conversation: self.id, end: extent.first })
        }
    }

    fn cached(&self, part: &Part) -> Option<Arc<Content>> {
        self.cache.as_ref()?.get(part.place)
    }

    fn lack(&self, block: u64, fetches: Vec<Fetch>) -> Error {
        Need::error(Span { conversation: self.id, blocks: block..block + 1 }, fetches)
    }
}

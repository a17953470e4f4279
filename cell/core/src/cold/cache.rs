//! The decoded parts of extents that were fetched recently.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use super::frame::Frame;
use super::postings::Postings;
use crate::cold::row::extent::Place;

/// Some three hundred frames of short messages.
const MEMORY_MAX: usize = 32 << 20;

#[derive(Debug)]
pub(crate) enum Content {
    Frame(Frame),
    Postings(Postings),
    /// A request has failed to fetch the part. This lasts only as long as that request.
    Unreadable,
}

/// A part also stays for as long as a request holds it, so that a request that needs many parts finishes whatever others fetch.
#[derive(Debug, Default)]
pub(crate) struct Cache(Mutex<Parts>);

#[derive(Debug, Default)]
struct Parts {
    by_place: HashMap<Place, Weak<Content>, foldhash::fast::RandomState>,
    /// Oldest first, each with its memory.
    recent: VecDeque<(Arc<Content>, usize)>,
    memory: usize,
}

impl Cache {
    pub(crate) fn get(&self, place: Place) -> Option<Arc<Content>> {
        self.lock().by_place.get(&place)?.upgrade()
    }

    pub(super) fn insert(&self, place: Place, content: &Arc<Content>) {
        let memory = match &**content {
            Content::Frame(frame) => frame.memory(),
            Content::Postings(postings) => postings.memory(),
            Content::Unreadable => 0,
        };
        let (mut parts, mut evicted) = (self.lock(), Vec::new());
        parts.by_place.insert(place, Arc::downgrade(content));
        parts.recent.push_back((Arc::clone(content), memory));
        parts.memory += memory;
        while parts.memory > MEMORY_MAX
            && let Some((oldest, memory)) = parts.recent.pop_front()
        {
            parts.memory -= memory;
            evicted.push(oldest);
        }
        parts.prune();
        // Freeing takes longer than everything above.
        drop(parts);
    }

    /// Does nothing if another request has fetched the part.
    pub(super) fn mark_unreadable(&self, place: Place) -> Arc<Content> {
        let mut parts = self.lock();
        let known = parts.by_place.entry(place).or_default();
        let content = known.upgrade().unwrap_or_else(|| Arc::new(Content::Unreadable));
        *known = Arc::downgrade(&content);
        parts.prune();
        content
    }

    fn lock(&self) -> MutexGuard<'_, Parts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Parts {
    fn prune(&mut self) {
        if self.by_place.len() > 2 * self.recent.len() + 64 {
            self.by_place.retain(|_, content| content.strong_count() > 0);
        }
    }
}

impl Content {
    pub(crate) const fn frame(&self) -> Option<&Frame> {
        if let Self::Frame(frame) = self { Some(frame) } else { None }
    }
}

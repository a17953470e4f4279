//! The trace of this thread's run: a hash of all events and, on request, readable lines.

use std::cell::RefCell;
use std::time::Duration;

use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64_with_seed;

thread_local! {
    static STORY: RefCell<Option<Story>> = const { RefCell::new(None) };
}

struct Story {
    began: Instant,
    hash: u64,
    is_told: bool,
    lines: Vec<String>,
}

/// Starts a run's trace. `keeps_lines` does not affect the hash.
pub fn begin(is_told: bool) {
    let story = Story { began: Instant::now(), hash: 0, is_told, lines: Vec::new() };
    STORY.with(|slot| *slot.borrow_mut() = Some(story));
}

/// Ends the trace. Returns the hash of all recorded events, and the lines.
pub fn end() -> (u64, Vec<String>) {
    let story = STORY.with(|slot| slot.borrow_mut().take());
    story.map_or((0, Vec::new()), |story| (story.hash, story.lines))
}

/// The simulated time since the run began.
pub fn now() -> Duration {
    with(|story| story.began.elapsed()).unwrap_or_default()
}

/// Adds an event and its time to the hash.
pub fn mark(what: &str, bytes: &[u8]) {
    with(|story| {
        let at = u64::try_from(story.began.elapsed().as_nanos()).unwrap_or(u64::MAX);
        story.hash = xxh3_64_with_seed(bytes, xxh3_64_with_seed(what.as_bytes(), story.hash ^ at));
    });
}

/// Adds a readable line. The closure is only called if lines are kept.
pub fn tell(line: impl FnOnce() -> String) {
    if with(|story| story.is_told).unwrap_or(false) {
        let line = line();
        with(|story| {
            let at = story.began.elapsed().as_secs_f64();
            story.lines.push(format!("{at:>9.4} s  {line}"));
        });
    }
}

fn with<T>(work: impl FnOnce(&mut Story) -> T) -> Option<T> {
    STORY.with(|slot| slot.borrow_mut().as_mut().map(work))
}

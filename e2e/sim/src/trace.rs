//! The trace of this thread's run: a hash of all events and, on request, readable lines.

use std::cell::RefCell;
use std::time::Duration;

use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64_with_seed;

thread_local! {
    static TRACE: RefCell<Option<Trace>> = const { RefCell::new(None) };
}

struct Trace {
    began: Instant,
    hash: u64,
    keeps_lines: bool,
    lines: Vec<String>,
}

/// Starts a run's trace. `keeps_lines` does not affect the hash.
pub fn begin(keeps_lines: bool) {
    let trace = Trace { began: Instant::now(), hash: 0, keeps_lines, lines: Vec::new() };
    TRACE.with(|slot| *slot.borrow_mut() = Some(trace));
}

/// Ends the trace. Returns the hash of all recorded events, and the lines.
pub fn end() -> (u64, Vec<String>) {
    let trace = TRACE.with(|slot| slot.borrow_mut().take());
    trace.map_or((0, Vec::new()), |trace| (trace.hash, trace.lines))
}

/// The simulated time since the run began.
pub fn now() -> Duration {
    with(|trace| trace.began.elapsed()).unwrap_or_default()
}

/// Adds an event and its time to the hash.
pub fn record(what: &str, bytes: &[u8]) {
    with(|trace| {
        let at = u64::try_from(trace.began.elapsed().as_nanos()).unwrap_or(u64::MAX);
        trace.hash = xxh3_64_with_seed(bytes, xxh3_64_with_seed(what.as_bytes(), trace.hash ^ at));
    });
}

/// Adds a readable line. The closure is only called if lines are kept.
pub fn log(line: impl FnOnce() -> String) {
    if with(|trace| trace.keeps_lines).unwrap_or(false) {
        let line = line();
        with(|trace| {
            let at = trace.began.elapsed().as_secs_f64();
            trace.lines.push(format!("{at:>9.4} s  {line}"));
        });
    }
}

fn with<T>(work: impl FnOnce(&mut Trace) -> T) -> Option<T> {
    TRACE.with(|slot| slot.borrow_mut().as_mut().map(work))
}

//! Detects stalls of the machine: periods in which it makes nothing durable, whatever runs on it.
//!
//! A virtual machine sometimes loses its cores for half a second. On a file system that discards deleted blocks, every
//! sync waits while any process removes a large directory. No server can ack during a stall, so a limit on gaps between
//! acks applies only to the rest of a gap.

use std::io;
use std::os::unix::fs::FileExt;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use super::{Gap, GapFinder, common_gaps};
use crate::clock::Clock;

/// The pause between two syncs. A stall is overestimated by at most this much.
const SYNC_INTERVAL: Duration = Duration::from_millis(20);

/// Shorter delays are normal on a busy machine.
const STALL_MS_MIN: u64 = 100;

/// A thread that repeatedly writes and syncs one page in the temporary directory. It stops when this value is dropped.
#[derive(Debug)]
pub struct StallProbe {
    stop: Sender<()>,
    thread: JoinHandle<io::Result<Vec<Gap>>>,
}

impl StallProbe {
    /// # Errors
    /// If the file or the thread cannot be created.
    pub fn start() -> io::Result<Self> {
        let file = tempfile::tempfile()?;
        Self::of(move || file.write_all_at(&[1; 4096], 0).and_then(|()| file.sync_data()))
    }

    fn of(mut sync: impl FnMut() -> io::Result<()> + Send + 'static) -> io::Result<Self> {
        let (stop, stopped) = channel();
        let clock = Clock::start();
        let thread = std::thread::Builder::new().name("stall probe".into()).spawn(move || {
            let mut stalls = GapFinder::new(clock, STALL_MS_MIN);
            stalls.start(clock.now());
            while stopped.recv_timeout(SYNC_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                sync()?;
                stalls.ack(clock.now());
            }
            Ok(stalls.gaps().to_vec())
        })?;
        Ok(Self { stop, thread })
    }

    /// Returns the stalls since the start, in order. Blocks until a sync in progress has finished.
    ///
    /// # Errors
    /// If the page could not be written.
    pub fn finish(self) -> io::Result<Vec<Gap>> {
        drop(self.stop);
        self.thread.join().expect("the probe does not panic")
    }
}

/// The milliseconds of a gap during which the machine was stalled.
pub fn stalled_ms(gap: Gap, stalls: &[Gap]) -> u64 {
    common_gaps(&[gap], stalls, 0).iter().map(|common| common.length_ms).sum()
}

/// The longest of the gaps, after subtracting the stalls from each.
pub fn longest_without_stalls(gaps: &[Gap], stalls: &[Gap]) -> Duration {
    Duration::from_millis(gaps.iter().map(|gap| gap.length_ms - stalled_ms(*gap, stalls)).max().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gaps(all: &[(u64, u64)]) -> Vec<Gap> {
        all.iter().map(|&(start_unix_ms, length_ms)| Gap { start_unix_ms, length_ms }).collect()
    }

    #[test]
    fn only_stalls_during_a_gap_shorten_it() {
        let longest =
            |stalls| longest_without_stalls(&gaps(&[(1_000, 1_200), (5_000, 300)]), &gaps(stalls)).as_millis();
        assert_eq!(longest(&[]), 1_200);
        assert_eq!(longest(&[(0, 1_000), (2_200, 2_000)]), 1_200);
        assert_eq!(longest(&[(900, 300), (1_500, 400)]), 600);
        assert_eq!(longest(&[(900, 2_000)]), 300);
    }

    #[test]
    fn a_sync_that_takes_long_is_a_stall_and_one_that_fails_an_error() {
        let probe = |outcome: fn() -> io::Result<()>| {
            let (begins, begun) = channel();
            let probe = StallProbe::of(move || {
                begins.send(()).unwrap();
                #[expect(clippy::disallowed_methods, reason = "it is the slow disk")]
                std::thread::sleep(Duration::from_millis(300));
                outcome()
            });
            begun.recv().unwrap();
            probe.unwrap().finish()
        };
        assert!(probe(|| Ok(())).unwrap()[0].length_ms >= 300);
        assert!(probe(|| Err(io::ErrorKind::StorageFull.into())).is_err());
    }
}

//! Real time, for progress and speed reports. It never affects a simulation run.

use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use rustix::time::{ClockId, clock_gettime};

/// Measures elapsed real time.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stopwatch(Instant);

impl Stopwatch {
    #[expect(clippy::disallowed_methods, reason = "people wait in real time")]
    pub(super) fn start() -> Self {
        Self(Instant::now())
    }

    pub(super) fn elapsed(self) -> Duration {
        self.0.elapsed()
    }
}

/// The CPU time of this process.
pub(super) fn cpu() -> Duration {
    read(ClockId::ProcessCPUTime)
}

/// The CPU time of the calling thread.
pub(super) fn thread_cpu() -> Duration {
    read(ClockId::ThreadCPUTime)
}

fn read(clock: ClockId) -> Duration {
    let time = clock_gettime(clock);
    Duration::new(time.tv_sec.unsigned_abs(), u32::try_from(time.tv_nsec).unwrap_or_default())
}

/// Reads `90s`, `10m` or `3h`.
pub(super) fn parse(text: &str) -> anyhow::Result<Duration> {
    let unit = match text.as_bytes().last() {
        Some(b's') => 1,
        Some(b'm') => 60,
        Some(b'h') => 3_600,
        _ => bail!("`{text}` is no duration: expected a number and s, m or h, such as 10m"),
    };
    let number: u64 = text[..text.len() - 1].parse().with_context(|| format!("`{text}` is no duration"))?;
    Ok(Duration::from_secs(number * unit))
}

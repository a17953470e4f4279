//! Estimates the highest message rate of a leader from its CPU time per mailbox entry.
//!
//! The cost per entry falls as the load rises, because more entries share a log write. Extrapolating a sample therefore
//! gives a lower bound, and the best recent bound is the estimate. It may undercut the benchmark's figure only once the
//! leader has been busy with messages: at a low rate, or during a range move, the CPU time is spent on other work.

use std::time::Duration;

/// The benchmark's figure: at 5,000 direct messages per second, a leader used 46 µs for each, which is two entries.
const ENTRIES_PER_CORE_S: f64 = 40_000.0;

/// The highest rate of any benchmark. Nothing is extrapolated beyond it.
const ENTRIES_PER_S_MAX: f64 = 72_000.0;

/// The log is applied serially, and more cores than this were never measured.
const CORES_MAX: f64 = 2.0;

/// A busy leader uses at least this share of its cores, for at least this share of the benchmark's rate.
const BUSY_CPU: f64 = 0.5;
const BUSY_RATE: f64 = 0.1;

/// Samples are kept for one to two windows, so the estimate lasts from one daily peak to the next.
const WINDOW: Duration = Duration::from_hours(25);

/// A leader's work in one sampling period.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Work {
    pub(crate) elapsed: Duration,
    pub(crate) cpu: Duration,
    pub(crate) entries: u64,
}

#[derive(Debug)]
pub(crate) struct Throughput {
    cores: f64,
    age: Duration,
    current: WindowPeak,
    previous: WindowPeak,
}

#[derive(Debug, Clone, Copy, Default)]
struct WindowPeak {
    entries_per_s: f64,
    was_busy: bool,
}

impl Throughput {
    /// `cores` is the number of cores that the process's tasks may use.
    pub(crate) fn new(cores: f64) -> Self {
        let none = WindowPeak::default();
        Self { cores: cores.min(CORES_MAX), age: Duration::ZERO, current: none, previous: none }
    }

    pub(crate) fn record(&mut self, Work { elapsed, cpu, entries }: Work) {
        self.age += elapsed;
        if self.age >= WINDOW {
            (self.age, self.previous) = (Duration::ZERO, std::mem::take(&mut self.current));
        }
        if cpu.is_zero() || elapsed.is_zero() {
            return;
        }
        let (rate, utilization) = (entries as f64 / elapsed.as_secs_f64(), cpu.div_duration_f64(elapsed) / self.cores);
        let bound = (rate / utilization).min(ENTRIES_PER_S_MAX).max(rate);
        self.current.entries_per_s = self.current.entries_per_s.max(bound);
        self.current.was_busy |= utilization >= BUSY_CPU && rate >= BUSY_RATE * self.benchmark();
    }

    pub(crate) fn entries_per_s_max(&self) -> u32 {
        let measured = self.current.entries_per_s.max(self.previous.entries_per_s);
        let was_busy = self.current.was_busy || self.previous.was_busy;
        (if was_busy { measured } else { measured.max(self.benchmark()) }).round() as u32
    }

    fn benchmark(&self) -> f64 {
        ENTRIES_PER_CORE_S * self.cores.min(1.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(entries: u64, cpu_ms: u64) -> Work {
        Work { elapsed: Duration::from_secs(1), cpu: Duration::from_millis(cpu_ms), entries }
    }

    fn limit(cores: f64, samples: &[Work]) -> u32 {
        let mut throughput = Throughput::new(cores);
        samples.iter().for_each(|work| throughput.record(*work));
        throughput.entries_per_s_max()
    }

    #[test]
    fn an_idle_leader_and_one_that_is_busy_with_other_work_keep_the_benchmarks_figure() {
        assert_eq!(limit(1.0, &[second(0, 0), second(2, 10), second(50, 900)]), 40_000);
        assert_eq!(limit(0.5, &[]), 20_000);
    }

    #[test]
    fn a_busy_leader_is_limited_by_its_lowest_cost_per_entry() {
        assert_eq!(limit(1.0, &[second(6_000, 600)]), 10_000);
        assert_eq!(limit(1.0, &[second(6_000, 600), second(12_000, 800), second(10, 20)]), 15_000);
    }

    #[test]
    fn many_cores_are_not_extrapolated_beyond_the_benchmarks_unless_the_rate_was_seen() {
        assert_eq!(limit(64.0, &[second(15_000, 1_500)]), 20_000);
        assert_eq!(limit(64.0, &[second(30_000, 500)]), 72_000);
        assert_eq!(limit(64.0, &[second(90_000, 3_000)]), 90_000);
    }

    #[test]
    fn a_measurement_lasts_through_a_night_and_not_for_ever() {
        let (busy, day) = (second(6_000, 600), Work { elapsed: WINDOW, ..second(0, 0) });
        assert_eq!([limit(1.0, &[busy, day]), limit(1.0, &[busy, day, day])], [10_000, 40_000]);
    }
}

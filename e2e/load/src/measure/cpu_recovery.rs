//! Measures how long the servers' CPU load takes to return to its previous level after an event.

use serde::{Deserialize, Serialize};

use super::ProcessSample;
use crate::clock::{MILLI, Nanos};

/// The tolerance above the previous load. It is needed because CPU time is counted in ticks of ten milliseconds.
const TOLERANCE_FACTOR: f64 = 1.2;
const TOLERANCE_PERCENT: f64 = 5.0;

/// The combined CPU load of some processes, for each interval between two samples.
#[derive(Debug, Clone, Default)]
pub struct LoadCurve {
    last: Option<(Nanos, Vec<ProcessSample>)>,
    /// The end of each interval, and its load in percent of a core.
    intervals: Vec<(Nanos, f64)>,
}

/// The load before an event, and the time to recover from it.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct CpuRecovery {
    pub percent_before: f64,
    /// The time after which the load was back to normal. `None` if that did not happen during the measurement.
    pub after_ms: Option<u64>,
}

impl LoadCurve {
    /// Records a sample. A process counts only if it is also in the previous sample.
    pub fn record(&mut self, now: Nanos, samples: Vec<ProcessSample>) {
        if let Some((then, before)) = &self.last {
            let used = samples.iter().filter_map(|sample| {
                let before = before.iter().find(|before| before.pid == sample.pid)?;
                Some(sample.cpu_ms.saturating_sub(before.cpu_ms))
            });
            let elapsed = now.saturating_sub(*then).max(1);
            self.intervals.push((now, (used.sum::<u64>() * MILLI) as f64 * 100.0 / elapsed as f64));
        }
        self.last = Some((now, samples));
    }

    /// The recovery from an event at this time. `None` if no interval was measured before it.
    pub fn recovery(&self, event: Nanos) -> Option<CpuRecovery> {
        let (before, after): (Vec<_>, Vec<_>) = self.intervals.iter().partition(|(at, _)| *at <= event);
        if before.is_empty() {
            return None;
        }
        let percent_before = before.iter().map(|(_, percent)| percent).sum::<f64>() / before.len() as f64;
        let is_busy = |percent: f64| percent > percent_before * TOLERANCE_FACTOR + TOLERANCE_PERCENT;
        let last_busy = after.iter().rposition(|(_, percent)| is_busy(*percent));
        let after_ms = match last_busy {
            None => Some(0),
            Some(last) if last + 1 < after.len() => Some((after[last].0 - event) / MILLI),
            Some(_) => None,
        };
        Some(CpuRecovery { percent_before, after_ms })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::SECOND;

    /// A curve with one sample per second.
    fn curve(percents: &[u64]) -> LoadCurve {
        let (mut curve, mut cpu_ms) = (LoadCurve::default(), 0);
        curve.record(0, vec![ProcessSample { pid: 1, cpu_ms, rss_kib: 1 }]);
        for (second, percent) in (1..).zip(percents) {
            cpu_ms += percent * 10;
            curve.record(second * SECOND, vec![ProcessSample { pid: 1, cpu_ms, rss_kib: 1 }]);
        }
        curve
    }

    #[test]
    fn recovery_comes_after_the_last_busy_second() {
        let recovery = |percents: &[u64]| curve(percents).recovery(2 * SECOND).unwrap();
        assert_eq!(recovery(&[20, 20, 180, 20, 90, 22]), CpuRecovery { percent_before: 20.0, after_ms: Some(3_000) });
        assert_eq!(recovery(&[20, 20, 180, 90]).after_ms, None);
        assert_eq!(recovery(&[20, 20, 19, 21]).after_ms, Some(0));
        assert!(curve(&[20, 20]).recovery(SECOND / 2).is_none());
    }
}

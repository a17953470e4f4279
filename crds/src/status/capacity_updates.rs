//! Decides when `status.capacity` of a `ChatCluster` changes.
//!
//! The load changes all the time, and each write of the status makes the operator read all of a cluster's objects. So the
//! figures are rounded, and replaced only by figures that differ noticeably.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use planner::capacity::{Capacity, TARGET};

use super::CapacityStatus;

const UPDATE_AFTER_S: u64 = 15;

/// `used` must change by this much, or by this share of itself above 1.0. One step of the rounding is not enough.
const USED_STEP: f64 = 0.025;

/// `fullInDays` must change by this share of itself.
const DAYS_STEP: f64 = 0.2;

/// The value to publish: `before` unless `current` is worth a write.
pub fn next_capacity(
    before: Option<&CapacityStatus>,
    current: Option<Capacity>,
    now: Timestamp,
) -> Option<CapacityStatus> {
    let current = current.map(|capacity| CapacityStatus {
        used: (capacity.used * 100.0).round() / 100.0,
        bound_by: capacity.bound_by.to_string(),
        cell: capacity.cell.to_string(),
        cells_needed: capacity.cells_needed.into(),
        full_in_days: capacity.full_in_days.map(|days| (days * 10.0).ceil() / 10.0),
        message: capacity.message,
        updated_at: Time(now),
    });
    current.filter(|current| before.is_none_or(|before| has_changed(before, current))).or_else(|| before.cloned())
}

/// Whether the change is worth a write. A different one of several equally full cells is not.
fn has_changed(before: &CapacityStatus, now: &CapacityStatus) -> bool {
    let is_due = now.updated_at.0.as_second().abs_diff(before.updated_at.0.as_second()) >= UPDATE_AFTER_S;
    let days_differ = match (before.full_in_days, now.full_in_days) {
        (Some(before), Some(now)) => (before - now).abs() > DAYS_STEP * before.max(1.0),
        (before, now) => before.is_some() != now.is_some(),
    };
    is_due
        && ((before.used - now.used).abs() > USED_STEP * before.used.max(1.0)
            // The alert must not wait for a full step.
            || (before.used < TARGET && now.used >= TARGET)
            || (before.bound_by != now.bound_by && now.used > USED_STEP)
            || before.cells_needed != now.cells_needed
            || before.message != now.message
            || days_differ)
}

#[cfg(test)]
mod tests {
    use planner::capacity::Resource;

    use super::*;

    fn capacity(used: f64) -> Capacity {
        Capacity {
            used,
            bound_by: Resource::Messages,
            cell: "c0".parse().unwrap(),
            cells_needed: 1,
            full_in_days: Some(100.0 * used),
            message: None,
            demand: used,
            demand_by: Resource::Messages,
            is_complete: true,
        }
    }

    /// The published values of `used`, for observations that are so many seconds apart.
    fn published(observed: &[Option<f64>], seconds: i64) -> Vec<f64> {
        let mut written: Vec<CapacityStatus> = Vec::new();
        for (step, used) in (0..).zip(observed) {
            written.extend(next_capacity(
                written.last(),
                used.map(capacity),
                Timestamp::from_second(step * seconds).unwrap(),
            ));
            written.dedup();
        }
        written.iter().map(|status| status.used).collect()
    }

    #[test]
    fn noise_and_a_failover_cause_no_write_but_a_trend_does() {
        let noise = [Some(0.504), Some(0.506), None, Some(0.48), Some(0.52)];
        assert_eq!(published(&noise, 60), [0.5]);
        assert_eq!(published(&[0.5, 0.51, 0.52, 0.53, 0.54].map(Some), 60), [0.5, 0.53]);
    }

    #[test]
    fn the_alerts_threshold_is_crossed_at_once_and_left_with_hysteresis() {
        assert_eq!(published(&[0.79, 0.8, 0.79, 0.81, 0.77].map(Some), 60), [0.79, 0.8, 0.77]);
    }

    #[test]
    fn a_fast_change_is_written_every_fifteen_seconds() {
        assert_eq!(published(&[0.1, 0.2, 0.3, 0.4, 0.5].map(Some), 5), [0.1, 0.4]);
    }
}

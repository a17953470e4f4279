//! Decides when `up` prints its first `ready`: only after the feature level is raised, so that every feature works from
//! then on.

use std::time::Duration;

use cell_types::Level;
use planner::{Action, Desired, Observed, Policy, Verb, levels};
use tokio::time::Instant;

/// The level cannot be raised before every replica responds. One that never starts must not delay `ready` for longer than this.
const REPLICA_WAIT_MAX: Duration = Duration::from_secs(10);

/// Delays the first `ready` of a cluster that serves.
#[derive(Default)]
pub(super) struct Announcement {
    pending_since: Option<Instant>,
    /// A gateway does not accept clients yet.
    pub(super) awaits_gateways: bool,
}

impl Announcement {
    /// The cluster serves for the first time.
    pub(super) fn request(&mut self, now: Instant) {
        self.pending_since = Some(now);
    }

    pub(super) fn is_pending(&self) -> bool {
        self.pending_since.is_some()
    }

    /// Whether to print `ready` now. True at most once.
    pub(super) fn take(&mut self, desired: &Desired, observed: &Observed, actions: &[Action], now: Instant) -> bool {
        let is_due = |since: &mut Instant| {
            let is_activating = actions.iter().any(|action| matches!(action.verb, Verb::Activate { .. }));
            let is_complete = has_final_level(desired, observed) && !self.awaits_gateways;
            !is_activating && (is_complete || now - *since >= REPLICA_WAIT_MAX)
        };
        self.pending_since.take_if(is_due).is_some()
    }
}

/// Whether every serving replica has applied the level that the cluster will settle on. All of them run this program.
fn has_final_level(desired: &Desired, observed: &Observed) -> bool {
    let level = match desired.finalize {
        Policy::Automatic => Level::NEWEST,
        Policy::Manual => levels(observed).active.unwrap_or(Level::OLDEST),
    };
    let mut statuses =
        observed.cells.values().filter(|cell| !cell.is_decommissioned()).flat_map(|cell| cell.statuses());
    statuses.all(|(_, status)| !status.serving || status.level >= level)
}

#[cfg(test)]
mod tests {
    use planner::plan;

    use super::*;
    use crate::local::example::{observed, status};

    /// A cluster of one replica that serves at the first level, and whose `ready` is pending.
    fn upgraded(start: Instant) -> (Announcement, Desired, Observed) {
        let mut desired = Desired::default_of("local".parse().unwrap());
        desired.replicas = cell_types::ReplicaCount::One;
        let mut observation = observed(&[("c0", &["0-10000000000000000"])]);
        status(&mut observation, "c0").level = Level::OLDEST;
        let mut announcement = Announcement::default();
        announcement.request(start);
        (announcement, desired, observation)
    }

    #[test]
    fn ready_is_printed_once_after_the_level_is_raised() {
        let start = Instant::now();
        let (mut announcement, desired, mut observation) = upgraded(start);
        assert!(!announcement.take(&desired, &observation, &plan(&desired, &observation), start + REPLICA_WAIT_MAX));
        status(&mut observation, "c0").level = Level::NEWEST;
        assert!(announcement.take(&desired, &observation, &plan(&desired, &observation), start));
        assert!(!announcement.take(&desired, &observation, &[], start));
    }

    #[test]
    fn a_level_that_cannot_be_raised_delays_ready_for_a_limited_time() {
        let start = Instant::now();
        let (mut announcement, desired, observation) = upgraded(start);
        assert!(!announcement.take(&desired, &observation, &[], start + REPLICA_WAIT_MAX / 2));
        assert!(announcement.take(&desired, &observation, &[], start + REPLICA_WAIT_MAX));
    }

    #[test]
    fn a_gateway_that_is_not_ready_delays_ready_for_a_limited_time() {
        let start = Instant::now();
        let (mut announcement, desired, mut observation) = upgraded(start);
        (status(&mut observation, "c0").level, announcement.awaits_gateways) = (Level::NEWEST, true);
        assert!(!announcement.take(&desired, &observation, &[], start));
        assert!(announcement.take(&desired, &observation, &[], start + REPLICA_WAIT_MAX));
    }

    #[test]
    fn manual_finalization_does_not_delay_ready() {
        let start = Instant::now();
        let (mut announcement, mut desired, observation) = upgraded(start);
        desired.finalize = Policy::Manual;
        assert!(announcement.take(&desired, &observation, &plan(&desired, &observation), start));
    }
}

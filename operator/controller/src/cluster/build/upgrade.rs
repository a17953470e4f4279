//! The waiting period before an upgrade is finalized. Pure. Its start is kept in the status, so it survives a restart
//! of the operator.

use std::time::Duration;

use cell_types::Level;
use crds::status::{Status, UpgradeStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use planner::{Desired, Levels, Observed};

/// The feature levels as the status reports them, and the state of the waiting period.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Progress {
    pub(crate) level: Option<Level>,
    pub(crate) upgrade: Option<UpgradeStatus>,
    /// The rest of the waiting period. None if it has ended, or if no upgrade is pending.
    pub(crate) remaining: Option<Duration>,
}

/// `levels` are those of the replicas and the gateways together.
pub(crate) fn follow(
    before: &Status,
    desired: &Desired,
    observed: &Observed,
    levels: Levels,
    now: Timestamp,
) -> Progress {
    let responses = observed
        .cells
        .values()
        .filter(|cell_state| !cell_state.is_decommissioned())
        .flat_map(|cell_state| cell_state.statuses());
    let lowest_reported = responses.map(|(_, status)| status.level_supported).min();
    progress(before, levels, lowest_reported, desired.finalize_after_s, now)
}

fn progress(
    before: &Status,
    levels: Levels,
    lowest_reported: Option<Level>,
    period_s: u32,
    now: Timestamp,
) -> Progress {
    let earlier = before.upgrade.as_ref();
    // A replica that does not respond changes nothing, but one that reports less support does.
    let (level, supported) = match levels.supported {
        Some(supported) => (levels.active, Some(supported)),
        None => {
            let known = earlier.map(|earlier| earlier.supported_level);
            (levels.active.max(before.level), known.map(|known| lowest_reported.map_or(known, |low| low.min(known))))
        }
    };
    let upgrade = supported.map(|supported_level| {
        let unchanged = earlier.filter(|earlier| earlier.supported_level == supported_level);
        let since = unchanged.and_then(|earlier| earlier.supported_since.clone());
        let since = since.or(levels.supported.and(Some(Time(now))));
        let is_pending = level.is_some_and(|level| supported_level > level);
        UpgradeStatus { supported_level, supported_since: since.filter(|_| is_pending) }
    });
    let since = upgrade.as_ref().and_then(|upgrade| upgrade.supported_since.as_ref());
    let remaining = since.map(|since| {
        // The start can be in the future if the clock was set back.
        let waited = Duration::try_from(now.duration_since(since.0)).unwrap_or_default();
        Duration::from_secs(period_s.into()).saturating_sub(waited)
    });
    Progress { level, upgrade, remaining: remaining.filter(|remaining| !remaining.is_zero()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: Option<Level> = Some(Level::new(1));
    const TWO: Option<Level> = Some(Level::new(2));

    /// A status that each reconciliation updates, with a period of 600 s.
    #[derive(Default)]
    struct Cluster(Status);

    impl Cluster {
        /// Returns the seconds that remain.
        fn reconcile(&mut self, second: i64, levels: Levels, lowest_reported: Option<Level>) -> Option<u64> {
            let now = Timestamp::from_second(second).unwrap();
            let Progress { level, upgrade, remaining } = progress(&self.0, levels, lowest_reported, 600, now);
            (self.0.level, self.0.upgrade) = (level, upgrade);
            remaining.map(|remaining| remaining.as_secs())
        }

        fn all_respond(&mut self, second: i64, active: Option<Level>, supported: Option<Level>) -> Option<u64> {
            self.reconcile(second, Levels { active, supported }, supported)
        }

        fn some_respond(&mut self, second: i64, active: Option<Level>, lowest_reported: Option<Level>) -> Option<u64> {
            self.reconcile(second, Levels { active, supported: None }, lowest_reported)
        }
    }

    #[test]
    fn the_period_starts_when_all_replicas_support_a_higher_level() {
        let mut cluster = Cluster::default();
        assert_eq!(cluster.all_respond(0, ONE, ONE), None);
        assert_eq!(cluster.some_respond(50, ONE, TWO), None);
        assert_eq!(cluster.all_respond(100, ONE, TWO), Some(600));
        assert_eq!(cluster.all_respond(699, ONE, TWO), Some(1));
        assert_eq!(cluster.all_respond(700, ONE, TWO), None);
        assert_eq!(cluster.all_respond(701, TWO, TWO), None);
        assert_eq!(cluster.0.upgrade, Some(UpgradeStatus { supported_level: Level::new(2), supported_since: None }));
    }

    #[test]
    fn an_unresponsive_replica_does_not_reset_the_period_but_an_older_one_does() {
        let mut cluster = Cluster::default();
        cluster.all_respond(0, ONE, TWO);
        assert_eq!(cluster.some_respond(100, ONE, TWO), Some(500));
        assert_eq!(cluster.some_respond(200, None, None), Some(400));
        assert_eq!(cluster.some_respond(300, ONE, ONE), None);
        assert_eq!(cluster.all_respond(400, ONE, TWO), Some(600));
    }

    #[test]
    fn the_level_does_not_fall_while_the_highest_cell_is_unresponsive() {
        let mut cluster = Cluster::default();
        cluster.all_respond(0, TWO, TWO);
        assert_eq!(cluster.some_respond(1, ONE, TWO), None);
        assert_eq!(cluster.0.level, TWO);
    }
}

//! The autoscaler on the model cluster: when it takes a step, when it must not, and a week of days and nights.

use std::f64::consts::TAU;
use std::num::NonZeroU32;

use crate::support::cluster::{Cluster, Noise, name};
use crate::support::example::{in_flight, status};
use crate::support::users::{Rng, Users};
use cell_types::{Busiest, Era, HotSpot, Level, MovePhase, PlacementKey};
use planner::autoscale::{self, Fields, Hold, Outcome, State};
use planner::restore::Restore;
use planner::{Observed, Policy, Slot};

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;

/// The messages per second that fill a cell.
const FULL: u32 = 1_000;

/// The time between two reconciliations, in seconds.
const TICK: u64 = 150;

/// A model cluster with the executor's part of autoscaling.
struct Autoscaled {
    cluster: Cluster,
    state: Option<State>,
    now_s: u64,
    /// The time and the new number of cells of each step.
    steps: Vec<(u64, u32)>,
    writes: usize,
}

/// Users whose load fills `load` cells.
fn users(load: f64) -> Users {
    Users::of(1, 300, load * f64::from(FULL), |_| 1.0)
}

impl Autoscaled {
    /// Autoscaling is turned on for a settled cluster, with the default target and waiting periods.
    fn new(cells: u32, load: f64) -> Self {
        let mut cluster = Cluster::new(cells, 3, users(load));
        cluster.settle();
        cluster.desired.capacity.messages_per_s = NonZeroU32::new(FULL);
        let mut autoscaled = Self { cluster, state: None, now_s: 0, steps: Vec::new(), writes: 0 };
        autoscaled.bound(1, 20);
        autoscaled
    }

    fn bound(&mut self, min: u32, max: u32) {
        let fields = Fields { min_cells: Some(min), max_cells: Some(max), ..Fields::default() };
        self.cluster.desired.autoscaling = Some(fields.try_into().unwrap());
    }

    /// One decision on what the cells report, after `change` has altered that.
    fn decide(&mut self, change: impl FnOnce(&mut Observed)) -> Outcome {
        let mut observed = self.cluster.observed();
        change(&mut observed);
        autoscale::resume(&mut self.cluster.desired, &observed, self.state);
        let decision = autoscale::decide(&self.cluster.desired, &observed, self.state, self.now_s);
        self.writes += usize::from(decision.state != self.state);
        self.state = decision.state;
        if let Outcome::Step(step) = &decision.outcome {
            self.steps.push((self.now_s, step.to));
        }
        decision.outcome
    }

    /// The load is a function of the time. Returns the last outcome.
    fn run(&mut self, seconds: u64, mut load: impl FnMut(u64) -> f64) -> Outcome {
        for _ in 0..seconds / TICK {
            self.cluster.users = users(load(self.now_s));
            self.decide(|_| ());
            self.cluster.step();
            self.now_s += TICK;
        }
        self.decide(|_| ())
    }

    /// The waiting period of a step has passed, and no reconciliation has seen that yet.
    fn with_step_due(cells: u32, load: f64) -> Self {
        let mut autoscaled = Self::new(cells, load);
        assert_eq!(autoscaled.decide(|_| ()), Outcome::Waiting);
        autoscaled.now_s += DAY;
        autoscaled
    }

    fn sizes(&self) -> Vec<u32> {
        self.steps.iter().map(|(_, cells)| *cells).collect()
    }
}

fn follower(observed: &mut Observed) -> &mut Slot {
    observed.cells.get_mut(&name(0)).unwrap().slots.values_mut().next_back().unwrap()
}

/// Between a fifth of `peak` at midnight and `peak` at noon.
fn daily(peak: f64, now_s: u64) -> f64 {
    peak * (0.6 - 0.4 * (TAU * (now_s % DAY) as f64 / DAY as f64).cos())
}

#[test]
fn a_week_of_days_and_nights_does_not_flap() {
    // Two of these peaks are exactly at the threshold between two sizes.
    for (seed, peak) in [(1, 0.8), (2, 2.2), (3, 3.2)] {
        let (mut week, mut rng) = (Autoscaled::new(1, daily(peak, 0)), Rng::new(seed));
        week.cluster.noise = Noise::Ranges(0.1);
        week.run(7 * DAY, |now_s| daily(peak, now_s) * (0.9 + 0.2 * rng.fraction()));

        let (sizes, cells) = (week.sizes(), f64::from(week.cluster.desired.cells()));
        assert!(sizes.is_sorted_by(|a, b| a < b), "peak {peak}: {:?}", week.steps);
        assert!(peak / cells <= 0.8 && (cells - 1.0) * 0.8 < 1.2 * peak, "peak {peak}: {sizes:?}");
        assert!(week.writes < 500, "peak {peak}: {} writes in {} reconciliations", week.writes, 7 * DAY / TICK);
    }
}

#[test]
fn with_a_short_waiting_period_the_size_turns_only_at_noon_and_at_midnight() {
    let (mut days, mut rng) = (Autoscaled::new(1, 0.6), Rng::new(4));
    let fields = Fields { max_cells: Some(20), scale_down_after_s: Some(3_600), ..Fields::default() };
    days.cluster.desired.autoscaling = Some(fields.try_into().unwrap());
    days.cluster.noise = Noise::Ranges(0.05);
    days.run(3 * DAY, |now_s| daily(2.8, now_s) * (0.95 + 0.1 * rng.fraction()));
    assert_eq!(days.sizes(), [2, 3, 4, 3, 2, 1].repeat(3), "{:?}", days.steps);
}

#[test]
fn a_lasting_decline_is_followed_after_a_day_down_to_the_daily_peak() {
    let mut week = Autoscaled::new(8, 6.0);
    week.run(2 * DAY, |now_s| daily(2.0, now_s));
    assert_eq!(week.steps, [(DAY, 3)]);
    assert_eq!(week.cluster.names(), ["c0", "c1", "c2"]);
}

#[test]
fn a_burst_that_is_shorter_than_the_waiting_period_adds_no_cell() {
    let mut cluster = Autoscaled::new(1, 0.5);
    cluster.run(HOUR, |now_s| if now_s % 450 < 300 { 2.0 } else { 0.5 });
    assert_eq!(cluster.steps, []);
}

#[test]
fn a_step_at_most_doubles_the_cells_and_stops_at_the_maximum() {
    let mut cluster = Autoscaled::new(1, 9.0);
    cluster.bound(1, 6);
    assert_eq!(cluster.run(6 * HOUR, |_| 9.0), Outcome::AtMaximum);
    assert_eq!(cluster.sizes(), [2, 4, 6]);
}

#[test]
fn a_cell_is_removed_only_if_the_rest_stays_clearly_below_the_target() {
    let mut cluster = Autoscaled::new(2, 0.75);
    assert_eq!(cluster.run(DAY + HOUR, |_| 0.75), Outcome::Steady);
    cluster.run(DAY + HOUR, |_| 0.7);
    assert_eq!(cluster.sizes(), [1]);
}

#[test]
fn no_step_is_taken_while_the_cluster_is_unhealthy_or_changing() {
    type Cause = fn(&mut Observed);
    let causes: [(Hold, Cause); 6] = [
        (Hold::Degraded, |observed| follower(observed).status = None),
        (Hold::Upgrading, |observed| follower(observed).outdated = true),
        (Hold::Upgrading, |observed| follower(observed).status.as_mut().unwrap().level_supported = Level::OLDEST),
        (Hold::Upgrading, |observed| observed.is_finalize_deferred = true),
        (Hold::Restoring, |observed| {
            observed.restore = Some(Restore::of_cluster([name(0)].into(), "s3://old", None, Era::ZERO, 1))
        }),
        (Hold::Changing, |observed| {
            status(observed, "c0").moves = vec![in_flight("0-10", "c1", MovePhase::Copying, 1)]
        }),
    ];
    for (load, cells) in [(2.0, 3), (0.1, 1)] {
        let mut cluster = Autoscaled::with_step_due(2, load);
        for (hold, cause) in causes {
            assert_eq!(cluster.decide(cause), Outcome::Held(hold));
        }
        assert_eq!(cluster.decide(|observed| status(observed, "c1").measuring = true), Outcome::LoadUnknown);
        assert_eq!(cluster.decide(|observed| status(observed, "c1").serving = false), Outcome::LoadUnknown);
        cluster.decide(|_| ());
        assert_eq!(cluster.sizes(), [cells], "the waiting period does not start again");
    }
}

#[test]
fn an_update_that_waits_for_an_administrator_delays_no_step() {
    let mut cluster = Autoscaled::with_step_due(1, 1.0);
    cluster.cluster.desired.updates = Policy::Manual;
    cluster.decide(|observed| follower(observed).outdated = true);
    assert_eq!(cluster.sizes(), [2]);
}

#[test]
fn one_busy_user_adds_no_cell() {
    let mut cluster = Autoscaled::with_step_due(1, 2.0);
    let busiest = Busiest { spot: HotSpot::User(PlacementKey::new(7)), permille: 970 };
    assert_eq!(
        cluster.decide(|observed| status(observed, "c0").capacity.busiest = Some(busiest)),
        Outcome::Concentrated
    );
}

#[test]
fn an_imbalance_adds_no_cell() {
    let mut cluster = Autoscaled::new(2, 1.2);
    let skew = |observed: &mut Observed| {
        for (cell, percent) in [("c0", 180), ("c1", 20)] {
            status(observed, cell)
                .loads
                .iter_mut()
                .for_each(|load| load.millimessages_per_s = load.millimessages_per_s * percent / 100);
        }
    };
    assert_eq!(cluster.decide(skew), Outcome::Concentrated);
}

#[test]
fn an_offline_cell_counts_towards_the_size_and_carries_no_load() {
    let mut cluster = Autoscaled::new(2, 1.2);
    cluster.cluster.desired.offline.insert(name(0));
    cluster.run(DAY + HOUR, |_| 1.2);
    assert_eq!(cluster.sizes(), [3]);
}

#[test]
fn enabling_autoscaling_keeps_the_existing_cells_regardless_of_the_spec() {
    let mut cluster = Autoscaled::new(3, 2.0);
    cluster.cluster.scale(1);
    cluster.bound(1, 20);
    cluster.decide(|_| ());
    assert_eq!((cluster.cluster.desired.cells(), cluster.steps), (3, vec![]));
}

#[test]
fn new_bounds_apply_at_once_even_while_degraded() {
    let mut cluster = Autoscaled::new(3, 2.0);
    cluster.bound(1, 2);
    let step = cluster.decide(|observed| follower(observed).status = None);
    assert_eq!(step.to_string(), "scaling down from 3 to 2 cells: spec.autoscaling.maxCells is 2");
    cluster.bound(4, 8);
    assert_eq!(cluster.decide(|_| ()).to_string(), "scaling up from 2 to 4 cells: spec.autoscaling.minCells is 4");
}

#[test]
fn a_restored_cluster_keeps_the_cells_of_its_backup() {
    let mut cluster = Autoscaled::new(1, 0.1);
    cluster.decide(|_| ());
    cluster.decide(|observed| {
        observed.restore = Some(Restore::of_cluster((0..5).map(name).collect(), "s3://old", None, Era::ZERO, 1))
    });
    assert_eq!(cluster.state.unwrap().cells, 5);
}

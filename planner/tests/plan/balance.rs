//! Rebalancing with skewed users, inaccurate measurements and fluctuating loads.

use cell_types::{Epoch, KeyRange, PlacementKey, RangeLoad, ReplicaStatus};
use planner::{Action, ConditionKind, Policy, Verb, plan, rebalance};

use crate::support::cluster::{Cluster, Noise, name, spec};
use crate::support::example;
use crate::support::users::{Rng, Users};

/// One user in a hundred writes a hundred times as much as the others.
fn a_few_heavy_users(seed: u64, messages_per_s: f64) -> Users {
    Users::of(seed, 20_000, messages_per_s, |number| if number.is_multiple_of(100) { 100.0 } else { 1.0 })
}

/// Rates follow a power law, and the heaviest user writes a hundred times as much as the lightest.
fn a_power_law(seed: u64, messages_per_s: f64) -> Users {
    Users::of(seed, 20_000, messages_per_s, |number| 100.0 * (number as f64 + 1.0).powf(-0.465))
}

#[test]
fn fifty_cells_share_the_load_of_users_that_differ_a_hundredfold() {
    for users in [a_few_heavy_users, a_power_law] {
        let mut cluster = Cluster::settled(1, users(5, 100_000.0));
        cluster.scale(50).settle();
        assert_eq!(cluster.cells.len(), 50);
        assert!(cluster.heaviest_by_mean() <= 1.25, "{}", cluster.heaviest_by_mean());
    }
}

#[test]
fn measurement_errors_of_a_fifth_hardly_affect_the_balance() {
    let mut cluster = Cluster::settled(1, a_few_heavy_users(5, 40_000.0));
    cluster.noise = Noise::Ranges(0.2);
    cluster.scale(20).steps(500);
    assert!(cluster.heaviest_by_mean() <= 1.3, "{}", cluster.heaviest_by_mean());
}

#[test]
fn a_load_that_swings_by_a_fifth_moves_next_to_nothing() {
    for (cells, noise) in
        [(4, Noise::Ranges(0.2)), (3, Noise::Waves(0.2)), (4, Noise::Waves(0.2)), (20, Noise::Waves(0.2))]
    {
        let users = |seed| a_few_heavy_users(seed, f64::from(cells) * 2_000.0);
        let mut cluster = Cluster::settled(cells, users(0));
        cluster.users = users(100);
        cluster.noise = noise;
        let moves = |cluster: &mut Cluster| {
            let before = cluster.moves_begun;
            cluster.steps(1_000).moves_begun - before
        };
        // A real imbalance shows over time, and is corrected once.
        let (first, later) = (moves(&mut cluster), moves(&mut cluster));
        assert!(first <= 2 * cells as usize && later <= 3 + cells as usize / 10, "{cells}: {first}, then {later}");
    }
}

/// A thousand users write 8,000 messages a second, and two more write at `rates`.
fn with_two_hot_users(seed: u64, rates: [f64; 2]) -> Users {
    Users::of(seed, 1_002, 8_000.0 + rates[0] + rates[1], |number| rates.get(number).copied().unwrap_or(8.0))
}

/// The number of moves in each of thirty periods. In a period, the two hot users write at the rates of each phase for
/// `steps` steps.
fn moves_by_period(seed: u64, cells: u32, phases: [[f64; 2]; 2], steps: usize, uses_peaks: bool) -> Vec<usize> {
    let mut cluster = Cluster::settled(cells, with_two_hot_users(seed, [0.0; 2]));
    if !uses_peaks {
        cluster.desired.begin_rebalancing();
    }
    let period = |_| {
        let before = cluster.moves_begun;
        for rates in phases {
            cluster.users = with_two_hot_users(seed, rates);
            if cluster.past_loads.len() < phases.len() {
                cluster.past_loads.push(with_two_hot_users(seed, rates));
            }
            cluster.steps(steps);
        }
        cluster.moves_begun - before
    };
    (0..30).map(period).collect()
}

#[test]
fn a_periodic_load_is_rebalanced_only_once() {
    let alone = |rate| [[rate, 0.0], [0.0; 2]];
    let in_turn = |rate| [[rate, 0.0], [0.0, rate]];
    let mut without_peaks = 0;
    for (seed, cells, steps) in [(1, 2, 60), (2, 3, 2), (3, 4, 60), (4, 4, 5), (5, 8, 20)] {
        for phases in [1_500.0, 3_000.0, 6_000.0].into_iter().flat_map(|rate| [alone(rate), in_turn(rate)]) {
            let [with, without] = [true, false].map(|uses| moves_by_period(seed, cells, phases, steps, uses));
            assert_eq!(with[15..], [0; 15], "{cells} cells, {phases:?}: {with:?}");
            without_peaks += without[15..].iter().sum::<usize>();
        }
    }
    assert!(without_peaks > 100, "these loads show nothing: {without_peaks} moves where peaks do not count");
}

/// Each cell's message rate as a multiple of the mean, lightest first.
fn shares(cluster: &Cluster) -> Vec<f64> {
    let mean = cluster.users.messages_per_s(KeyRange::ALL) / cluster.cells.len() as f64;
    let mut shares: Vec<_> = cluster.cells.values().map(|cell| cluster.messages_per_s(cell) / mean).collect();
    shares.sort_by(f64::total_cmp);
    shares
}

/// Four cells, one of which has shed ranges for a hot user who is idle now.
fn with_idle_cell() -> Cluster {
    let mut cluster = Cluster::settled(4, with_two_hot_users(3, [4_000.0, 0.0]));
    cluster.past_loads = vec![with_two_hot_users(3, [4_000.0, 0.0])];
    cluster.users = with_two_hot_users(3, [0.0; 2]);
    assert!(shares(cluster.settle())[0] < 0.25, "{:?}", shares(&cluster));
    cluster
}

#[test]
fn an_idle_cell_is_filled_when_its_peak_expires_or_on_request() {
    let mut forgotten = with_idle_cell();
    forgotten.past_loads.clear();
    assert!(shares(forgotten.settle())[0] > 0.5, "{:?}", shares(&forgotten));
    let mut requested = with_idle_cell();
    let observed = requested.observed();
    let steps = rebalance(&requested.desired, &observed);
    let message =
        requested.health().conditions.into_iter().find(|one| one.kind == ConditionKind::Balanced).unwrap().message;
    assert!(message.ends_with("run `rebalance` to move ranges anyway"), "{message}");
    requested.desired.begin_rebalancing();
    assert!(!steps.is_empty() && steps == requested.plan(), "{steps:?}");
    assert!(shares(requested.settle())[0] > 0.5, "{:?}", shares(&requested));
}

#[test]
fn a_rebalance_that_waits_for_an_unresponsive_cell_ignores_load_swings() {
    let mut cluster = with_idle_cell();
    cluster.unresponsive =
        cluster.cells.iter().find(|(_, cell)| cluster.messages_per_s(cell) > 2_000.0).map(|(name, _)| name.clone());
    cluster.desired.begin_rebalancing();
    let before = cluster.moves_begun;
    assert_eq!(cluster.steps(20).moves_begun, before);
}

#[test]
fn an_idle_cell_does_not_keep_a_new_one_from_being_filled() {
    let shares = shares(with_idle_cell().scale(5).settle());
    assert!(shares[0] < 0.25 && shares[1] > 0.6, "{shares:?}");
}

/// The plan for cells with these peak and current message rates.
fn after_peaks(cells: &[(u64, u64)]) -> Vec<Action> {
    let mut cluster = Cluster::settled(cells.len().try_into().unwrap(), a_few_heavy_users(5, 8_000.0));
    let mut observed = cluster.observed();
    for (cell, &(peak, now)) in observed.cells.values_mut().zip(cells) {
        for status in cell.slots.values_mut().filter_map(|slot| slot.status.as_mut()) {
            let all: u64 = status.loads.iter().map(|load| load.millimessages_per_s).sum();
            for load in &mut status.loads {
                let part = |of: u64| of * 1_000 * load.millimessages_per_s / all;
                (load.millimessages_per_s, load.peak_millimessages_per_s) = (part(now), part(peak));
            }
        }
    }
    plan(&cluster.desired, &observed)
}

#[test]
fn a_cell_is_relieved_at_once_if_it_is_busier_than_others_have_been_or_may_be_saturated() {
    let is_relieved = |peak, now| !after_peaks(&[(peak, now), (peak, 1_000)]).is_empty();
    assert_eq!(
        [(10_000, 9_000), (10_000, 13_000), (30_000, 29_000)].map(|(peak, now)| is_relieved(peak, now)),
        [false, true, true]
    );
}

#[test]
fn a_cell_with_a_low_peak_and_no_room_does_not_block_another_target() {
    assert_ne!(after_peaks(&[(8_000, 8_000), (4_400, 4_400), (4_600, 800), (4_600, 2_800)]), []);
}

#[test]
fn a_cancelled_scale_down_aborts_its_move_despite_a_user_heavier_than_a_cell() {
    let mut tried = 0;
    for seed in 0..8 {
        let mut cluster = Cluster::settled(4, with_two_hot_users(seed, [24_000.0, 0.0]));
        let before = cluster.moves_begun;
        if cluster.messages_per_s(&cluster.cells[&name(3)]) > 24_000.0 {
            continue;
        }
        cluster.scale(3);
        while cluster.moves_begun == before {
            cluster.steps(1);
        }
        let plan = cluster.scale(4).plan();
        tried += 1;
        assert!(plan.iter().any(|action| matches!(action.verb, Verb::AbortMove { .. })), "{seed}: {plan:?}");
    }
    assert!(tried > 0);
}

/// Whether `c0` merges any of its nine ranges, of which only the first two are light, after this change to its status.
fn merges(change: impl Fn(&mut ReplicaStatus)) -> bool {
    let ends = ["0", "10", "20"].map(String::from).into_iter().chain((2..=8).map(|n| format!("{n}000000000000000")));
    let ranges: Vec<_> = ends.collect::<Vec<_>>().windows(2).map(|ends| ends.join("-")).collect();
    let ranges: Vec<_> = ranges.iter().map(String::as_str).collect();
    let mut state = example::observed(&[("c0", &ranges), ("c1", &["8000000000000000-10000000000000000"])]);
    change(example::status(&mut state, "c0"));
    plan(&spec(2, 1), &state).iter().any(|action| matches!(action.verb, Verb::Merge { .. }))
}

#[test]
fn two_light_ranges_are_not_merged_if_they_would_be_split_again() {
    let both: KeyRange = "0-20".parse().unwrap();
    let unresponsive = RangeLoad {
        range: both,
        epoch: Epoch::new(1),
        millimessages_per_s: 0,
        peak_millimessages_per_s: 5_000_000,
        bytes: 0,
        sessions: 0,
        middle: None,
    };
    assert!(merges(|_| ()));
    assert!(!merges(|status| status.loads = vec![unresponsive]), "they are in a lull");
    assert!(!merges(|status| status.cutover_timeouts = vec![both]), "they are to go one by one");
    assert!(!merges(|status| status.measuring = true), "a new leader does not know yet");
}

/// The plan when the leader of `c0` reports `percent` of its real load.
fn planned_by(cluster: &mut Cluster, percent: u64, measuring: bool) -> Vec<String> {
    let mut observed = cluster.observed();
    for slot in observed.cells.get_mut(&name(0)).unwrap().slots.values_mut() {
        let status = slot.status.as_mut().unwrap();
        status.measuring = measuring;
        status.loads.iter_mut().for_each(|load| load.millimessages_per_s = load.millimessages_per_s * percent / 100);
    }
    plan(&cluster.desired, &observed).iter().map(|action| action.verb.to_string()).collect()
}

#[test]
fn nothing_moves_for_what_a_new_leader_has_measured_at_first() {
    let mut cluster = Cluster::settled(2, a_few_heavy_users(5, 4_000.0));
    for percent in [0, 300] {
        let trusted = planned_by(&mut cluster, percent, false);
        assert!(trusted.iter().any(|verb| verb.starts_with("split") || verb.starts_with("move")), "{trusted:?}");
        assert_eq!(planned_by(&mut cluster, percent, true), ["wait for c0"]);
    }
    assert_eq!(planned_by(&mut cluster, 100, true), [""; 0]);
}

#[test]
fn a_new_cell_is_filled_also_by_one_whose_leader_is_new() {
    let mut cluster = Cluster::settled(1, a_few_heavy_users(5, 4_000.0));
    cluster.scale(2);
    while !cluster.plan().iter().any(|action| matches!(action.verb, Verb::Split { .. })) {
        assert!(!cluster.step().is_empty());
    }
    assert_eq!(planned_by(&mut cluster, 100, true), planned_by(&mut cluster, 100, false));
}

#[test]
fn one_user_who_is_heavier_than_a_cell_is_left_alone_by_the_others() {
    let users = Users::of(8, 1_000, 8_000.0, |number| if number == 0 { 1_000.0 } else { 1.0 });
    let mut cluster = Cluster::settled(4, users);
    // One user causes half of the load, so the heaviest cell has at least twice the mean.
    assert!((1.9..2.1).contains(&cluster.heaviest_by_mean()), "{}", cluster.heaviest_by_mean());
    assert_eq!(cluster.planned(), Vec::<String>::new());
}

#[test]
fn a_rebalance_can_be_requested_under_the_manual_policy() {
    let mut cluster = Cluster::settled(4, a_few_heavy_users(5, 8_000.0));
    // The users are replaced by others at different keys.
    cluster.users = Users::of(9, 40, 8_000.0, |number| if number.is_multiple_of(8) { 10.0 } else { 1.0 });
    cluster.desired.balance = Policy::Manual;
    assert_eq!(cluster.planned(), Vec::<String>::new());
    let health = cluster.health();
    assert!(health.conditions.iter().any(|condition| condition.reason == "Manual" && !condition.holds), "{health:#?}");
    let observed = cluster.observed();
    let requested = rebalance(&cluster.desired, &observed);
    cluster.desired.balance = Policy::Automatic;
    let automatic = cluster.plan();
    assert!(!requested.is_empty() && requested == automatic, "{requested:?}");
}

#[test]
fn the_reason_of_an_action_includes_the_numbers() {
    let mut cluster = Cluster::settled(1, a_few_heavy_users(5, 8_000.0));
    cluster.scale(4);
    let mut reasons = Vec::new();
    loop {
        let actions = cluster.step();
        if actions.is_empty() {
            break;
        }
        let is_ours = |action: &&Action| matches!(action.verb, Verb::Move { .. } | Verb::Split { .. });
        reasons.extend(actions.iter().filter(is_ours).map(|action| action.why.clone()));
    }
    assert!(reasons.iter().all(|why| why.contains("times the mean") && why.contains('%')), "{reasons:#?}");
}

#[test]
fn the_balance_is_unknown_while_a_cell_is_down() {
    let mut cluster = Cluster::settled(2, Users::none());
    cluster.unresponsive = Some(name(1));
    let balanced = cluster.health().conditions.into_iter().find(|one| one.kind == ConditionKind::Balanced).unwrap();
    assert_eq!((balanced.holds, balanced.reason), (false, "Unknown"), "{balanced:?}");
    assert!(balanced.message.starts_with("c1 has no serving leader"), "{balanced:?}");
}

#[test]
fn light_neighbours_are_merged_and_heavy_ones_stay_apart() {
    // Each of twelve equal parts is worth a move, but tiny ranges at the start are not.
    for (part, left) in [(1 << 20, 8), ((1 << 63) / 12, 12)] {
        let mut cluster = Cluster::settled(2, Users::none());
        let [whole] = cluster.owned(0)[..] else { panic!("{:?}", cluster.owned(0)) };
        let ranges = &mut cluster.cells.get_mut(&name(0)).unwrap().ranges;
        ranges.clear();
        let rest = (1..12).fold(whole, |rest: KeyRange, _| {
            let (first, rest) = rest.split(PlacementKey::new(rest.start().get() + part)).unwrap();
            ranges.insert(first, Epoch::new(1));
            rest
        });
        ranges.insert(rest, Epoch::new(1));
        assert_eq!(cluster.settle().owned(0).len(), left);
    }
}

#[test]
fn an_intermittent_user_moves_no_idle_ranges_back_and_forth() {
    for (cells, messages_per_s) in [(2, 300.0), (2, 3_000.0), (4, 300.0), (4, 3_000.0)] {
        let mut cluster = Cluster::settled(cells, Users::none());
        let moves = [(); 4].map(|()| {
            let before = cluster.moves_begun;
            // What the user has written stays.
            let unresponsive = Users::none()
                .with_bytes_at(PlacementKey::new(Rng::new(1).next_u64()), messages_per_s as u64 * 1_000_000);
            for users in [Users::of(1, 1, messages_per_s, |_| 1.0), unresponsive] {
                cluster.users = users;
                cluster.settle();
            }
            cluster.moves_begun - before
        });
        assert_eq!(moves[1..], [0; 3], "{cells} cells, {messages_per_s} messages a second: {moves:?}");
    }
}

#[test]
fn new_cells_are_filled_beside_a_user_who_is_heavier_than_a_cell() {
    for cells in 5..=7 {
        let users = Users::of(8, 1_000, 8_000.0, |number| if number == 0 { 2_000.0 } else { 1.0 });
        let mut cluster = Cluster::settled(cells - 1, users);
        let parts = cluster.scale(cells).settle().key_parts();
        assert!(parts.iter().filter(|part| **part > 0.1).count() >= cells as usize - 1, "{parts:?}");
    }
}

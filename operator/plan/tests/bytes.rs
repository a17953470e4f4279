//! Rebalancing when many bytes lie at one key, and cells know only the slice.
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod support;

use cell_types::PlacementKey;
use operator_plan::Verb;
use support::cluster::{Cluster, name};
use support::users::{Dice, Users};

const GB: u64 = 1_000_000_000;

/// The key of the first user that [`Users::of`] generates from this seed.
fn first_key(seed: u64) -> PlacementKey {
    PlacementKey::new(Dice::new(seed).roll())
}

/// One user writes half of all messages, and stores `bytes`.
fn a_hot_user(seed: u64, bytes: u64) -> Users {
    let users = Users::of(seed, 300, 1_000.0, |number| if number == 0 { 300.0 } else { 1.0 });
    users.with_bytes_at(first_key(seed), bytes)
}

/// Splits a range, as a requested move would.
fn cut(cluster: &mut Cluster, at: PlacementKey) {
    for cell in cluster.cells.values_mut() {
        let Some(range) = cell.ranges.keys().copied().find(|range| range.contains(at)) else { continue };
        let (epoch, (first, second)) = (cell.ranges.remove(&range).unwrap(), range.split(at).unwrap());
        cell.ranges.extend([(first, epoch), (second, epoch)]);
    }
}

/// Asserts that moves, splits and merges stop soon.
#[track_caller]
fn assert_settles(cluster: &mut Cluster) {
    let before = cluster.moves_begun;
    let settles = (0..300).any(|_| cluster.step().is_empty());
    let moves = cluster.moves_begun - before;
    assert!(settles && moves <= 4 * cluster.cells.len(), "{moves} moves, then {:#?}", cluster.planned());
}

fn cases() -> impl Iterator<Item = (u32, u64, u64)> {
    (2..=4).flat_map(|cells| (0..3).flat_map(move |seed| [2, 5].map(|size| (cells, seed, size * GB))))
}

#[test]
fn one_large_group_in_an_idle_cluster_comes_to_rest() {
    for (cells, seed, bytes) in cases() {
        let mut cluster = Cluster::settled(cells, Users::none());
        cluster.users = Users::none().with_bytes_at(first_key(seed), bytes);
        assert_settles(&mut cluster);
    }
}

#[test]
fn a_hot_user_with_many_bytes_comes_to_rest_and_also_after_falling_silent() {
    for (cells, seed, bytes) in cases() {
        let mut cluster = Cluster::settled(cells, Users::none());
        cluster.users = a_hot_user(seed, bytes);
        assert_settles(&mut cluster);
        cluster.users = Users::none().with_bytes_at(first_key(seed), bytes);
        assert_settles(&mut cluster);
    }
}

#[test]
fn a_user_whose_bytes_count_for_the_ranges_around_it_does_not_go_back_and_forth() {
    for (cells, seed, bytes) in cases() {
        let mut cluster = Cluster::settled(cells, Users::none());
        cut(&mut cluster, first_key(seed));
        cut(&mut cluster, PlacementKey::new(first_key(seed).get() + 1));
        cluster.users = a_hot_user(seed, bytes);
        assert_settles(&mut cluster);
    }
}

#[test]
fn no_range_moves_that_would_only_make_two_cells_swap_their_weights() {
    let mut cluster = Cluster::settled(3, Users::none());
    let heaps = [0x5555_u64, 0xaaaa].map(|slice| PlacementKey::new(slice << PlacementKey::SLICE_BITS));
    for heap in heaps {
        cut(&mut cluster, PlacementKey::new(heap.get() + (1 << PlacementKey::SLICE_BITS)));
    }
    let ranges: Vec<_> = cluster.cells.values_mut().flat_map(|cell| std::mem::take(&mut cell.ranges)).collect();
    for (range, epoch) in ranges {
        cluster.cells.get_mut(&name(u32::from(range.contains(heaps[1])))).unwrap().ranges.insert(range, epoch);
    }
    cluster.users = Users::none().with_bytes_at(heaps[0], 200 * GB).with_bytes_at(heaps[1], 110 * GB);
    assert_settles(&mut cluster);
}

/// Random users: few or many, uniform or skewed, with up to four concentrations of bytes.
fn any_users(dice: &mut Dice) -> Users {
    let (count, messages_per_s) = ([0, 3, 30, 1_000][dice.below(4)], [30.0, 600.0, 5_000.0, 60_000.0][dice.below(4)]);
    let (hot, times) = (dice.below(4), [5.0, 100.0, 2_000.0][dice.below(3)]);
    let users = Users::of(dice.roll(), count, messages_per_s, |number| if number < hot { times } else { 1.0 });
    (0..dice.below(5)).fold(users, |users, _| {
        users.with_bytes_at(PlacementKey::new(dice.roll()), (200f64.powf(dice.part()) * GB as f64) as u64)
    })
}

#[test]
fn whatever_the_load_is_the_planner_comes_to_rest_and_takes_back_nothing_that_it_began() {
    for seed in 170..190 {
        let mut dice = Dice::new(seed);
        let mut cluster = Cluster::settled(2, Users::none());
        for _ in 0..3 {
            cluster.users = any_users(&mut dice);
            let before = cluster.moves_begun;
            cluster.scale(2 + dice.below(7) as u32);
            let rests = (0..3_000).any(|_| {
                let actions = cluster.step();
                assert!(
                    !actions.iter().any(|action| matches!(action.verb, Verb::TakeBack { .. })),
                    "{seed}: {actions:?}"
                );
                actions.is_empty()
            });
            assert!(rests && cluster.moves_begun - before <= 100, "{seed}: {:#?}", cluster.planned());
        }
    }
}

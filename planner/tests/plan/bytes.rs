//! Rebalancing when many bytes lie at one key, and cells know only the slice.

use crate::support::cluster::{Cluster, name};
use crate::support::users::{Rng, Users};
use cell_types::PlacementKey;
use planner::Verb;

const GB: u64 = 1_000_000_000;

/// The key of the first user that [`Users::of`] generates from this seed.
fn first_key(seed: u64) -> PlacementKey {
    PlacementKey::new(Rng::new(seed).next_u64())
}

/// One user writes half of all messages, and stores `bytes`.
fn a_hot_user(seed: u64, bytes: u64) -> Users {
    let users = Users::of(seed, 300, 1_000.0, |number| if number == 0 { 300.0 } else { 1.0 });
    users.with_bytes_at(first_key(seed), bytes)
}

/// Splits a range, as a requested move would.
fn split(cluster: &mut Cluster, at: PlacementKey) {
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
fn an_idle_cluster_with_one_large_group_converges() {
    for (cells, seed, bytes) in cases() {
        let mut cluster = Cluster::settled(cells, Users::none());
        cluster.users = Users::none().with_bytes_at(first_key(seed), bytes);
        assert_settles(&mut cluster);
    }
}

#[test]
fn a_cluster_with_a_large_hot_user_converges_also_after_the_user_goes_idle() {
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
        split(&mut cluster, first_key(seed));
        split(&mut cluster, PlacementKey::new(first_key(seed).get() + 1));
        cluster.users = a_hot_user(seed, bytes);
        assert_settles(&mut cluster);
    }
}

#[test]
fn no_range_moves_that_would_only_make_two_cells_swap_their_weights() {
    let mut cluster = Cluster::settled(3, Users::none());
    let heaps = [0x5555_u64, 0xaaaa].map(|slice| PlacementKey::new(slice << PlacementKey::SLICE_BITS));
    for heap in heaps {
        split(&mut cluster, PlacementKey::new(heap.get() + (1 << PlacementKey::SLICE_BITS)));
    }
    let ranges: Vec<_> = cluster.cells.values_mut().flat_map(|cell| std::mem::take(&mut cell.ranges)).collect();
    for (range, epoch) in ranges {
        cluster.cells.get_mut(&name(u32::from(range.contains(heaps[1])))).unwrap().ranges.insert(range, epoch);
    }
    cluster.users = Users::none().with_bytes_at(heaps[0], 200 * GB).with_bytes_at(heaps[1], 110 * GB);
    assert_settles(&mut cluster);
}

/// Random users: few or many, uniform or skewed, with up to four concentrations of bytes.
fn any_users(rng: &mut Rng) -> Users {
    let (count, messages_per_s) = ([0, 3, 30, 1_000][rng.below(4)], [30.0, 600.0, 5_000.0, 60_000.0][rng.below(4)]);
    let (hot, times) = (rng.below(4), [5.0, 100.0, 2_000.0][rng.below(3)]);
    let users = Users::of(rng.next_u64(), count, messages_per_s, |number| if number < hot { times } else { 1.0 });
    (0..rng.below(5)).fold(users, |users, _| {
        users.with_bytes_at(PlacementKey::new(rng.next_u64()), (200f64.powf(rng.fraction()) * GB as f64) as u64)
    })
}

#[test]
fn the_planner_converges_under_any_load_and_aborts_none_of_its_moves() {
    for seed in 170..190 {
        let mut rng = Rng::new(seed);
        let mut cluster = Cluster::settled(2, Users::none());
        for _ in 0..3 {
            cluster.users = any_users(&mut rng);
            let before = cluster.moves_begun;
            cluster.scale(2 + rng.below(7) as u32);
            let converges = (0..3_000).any(|_| {
                let actions = cluster.step();
                assert!(
                    !actions.iter().any(|action| matches!(action.verb, Verb::AbortMove { .. })),
                    "{seed}: {actions:?}"
                );
                actions.is_empty()
            });
            assert!(converges && cluster.moves_begun - before <= 100, "{seed}: {:#?}", cluster.planned());
        }
    }
}

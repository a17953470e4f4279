//! Evening out where many bytes lie at one key, and cells know only in which slice.
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod support;

use cell_types::PlacementKey;
use support::cluster::Cluster;
use support::users::{Dice, Users};

const GB: u64 = 1_000_000_000;

/// Where the first of [`Users::of`] this seed is.
fn first_key(seed: u64) -> PlacementKey {
    PlacementKey::new(Dice::new(seed).roll())
}

/// One user writes half of all messages, and has so many bytes.
fn a_hot_user(seed: u64, bytes: u64) -> Users {
    let users = Users::of(seed, 300, 1_000.0, |number| if number == 0 { 300.0 } else { 1.0 });
    users.with_bytes_at(first_key(seed), bytes)
}

/// As a move by hand leaves it.
fn cut(cluster: &mut Cluster, at: PlacementKey) {
    for cell in cluster.cells.values_mut() {
        let Some(range) = cell.ranges.keys().copied().find(|range| range.contains(at)) else { continue };
        let (epoch, (first, second)) = (cell.ranges.remove(&range).unwrap(), range.split(at).unwrap());
        cell.ranges.extend([(first, epoch), (second, epoch)]);
    }
}

/// Nothing is moved, cut or merged any more, and soon.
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

//! One wrong clock among three does not move log time.

use std::time::Duration;

use tokio::time::sleep;

use super::{World, run};
use crate::Role;
use crate::seams::Clock;

const HOUR_MS: i64 = 3_600_000;

fn set_off(world: &World, n: usize, millis: i64) {
    *world.slots[n].clock.skew_millis.lock().unwrap() = millis;
}

/// By how many seconds log time at `n` is ahead of the clock of `right`.
fn seconds_ahead(world: &World, n: usize, right: usize) -> i64 {
    let log_time = world.replica(n).read(|state| state.log_time()).unwrap();
    log_time.as_millis().checked_signed_diff(world.slots[right].clock.now().as_millis()).unwrap() / 1_000
}

#[test]
fn a_leader_with_a_clock_far_ahead_hands_over_and_log_time_stays_sane() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let wrong = world.leader().await;
        sleep(Duration::from_secs(3)).await;
        set_off(&world, wrong, HOUR_MS);
        world.send().await;
        sleep(Duration::from_secs(8)).await;
        let right = world.leader().await;
        assert_ne!(right, wrong);
        assert!(seconds_ahead(&world, right, right) <= 5);
    });
}

#[test]
fn a_wrong_clock_that_has_gone_makes_no_majority_with_a_later_one() {
    run(|| async {
        let mut world = World::founded(3).await;
        let right = world.leader().await;
        let (first, second) = ((right + 1) % 3, (right + 2) % 3);
        set_off(&world, first, HOUR_MS);
        sleep(Duration::from_secs(3)).await;
        world.kill(first);
        sleep(Duration::from_secs(60)).await;
        set_off(&world, second, HOUR_MS);
        sleep(Duration::from_secs(3)).await;
        world.send().await;
        assert!((0..=5).contains(&seconds_ahead(&world, right, right)));
    });
}

#[test]
fn log_time_goes_on_under_a_leader_whose_clock_is_behind() {
    run(|| async {
        let mut world = World::founded(3).await;
        let wrong = world.leader().await;
        set_off(&world, wrong, -HOUR_MS);
        sleep(Duration::from_secs(60)).await;
        world.send().await;
        assert_eq!((world.leader().await, seconds_ahead(&world, wrong, (wrong + 1) % 3)), (wrong, 0));
    });
}

#[test]
fn a_leader_that_has_just_started_does_not_go_by_its_own_clock() {
    run(|| async {
        let mut world = World::founded(3).await;
        let wrong = world.leader().await;
        let (right, gone) = ((wrong + 1) % 3, (wrong + 2) % 3);
        world.send().await;
        // This leaves only one replica that can win the next election.
        world.kill(right);
        world.send().await;
        world.kill(wrong);
        world.kill(gone);
        world.net.lose_ticks(true);
        set_off(&world, wrong, HOUR_MS);
        world.start(right).await;
        world.start(wrong).await;
        world.until(wrong, "it leads", |status| status.role == Role::Leader).await;
        world.send_to(wrong).await;
        world.net.lose_ticks(false);
        world.send().await;
        assert!((0..=5).contains(&seconds_ahead(&world, world.leader().await, right)));
    });
}

//! One wrong clock among three does not move log time.

use std::time::Duration;

use tokio::time::sleep;

use super::{Fixture, run};
use crate::Role;
use crate::seams::Clock;

const HOUR_MS: i64 = 3_600_000;

fn set_skew(fixture: &Fixture, n: usize, millis: i64) {
    *fixture.slots[n].clock.skew_millis.lock().unwrap() = millis;
}

/// By how many seconds log time at `n` is ahead of the clock of `right`.
fn seconds_ahead(fixture: &Fixture, n: usize, right: usize) -> i64 {
    let log_time = fixture.replica(n).read(|state| state.log_time()).unwrap();
    log_time.as_millis().checked_signed_diff(fixture.slots[right].clock.now().as_millis()).unwrap() / 1_000
}

#[test]
fn a_leader_with_a_clock_far_ahead_transfers_leadership_and_log_time_stays_sane() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let wrong = fixture.leader().await;
        sleep(Duration::from_secs(3)).await;
        set_skew(&fixture, wrong, HOUR_MS);
        fixture.send().await;
        sleep(Duration::from_secs(8)).await;
        let right = fixture.leader().await;
        assert_ne!(right, wrong);
        assert!(seconds_ahead(&fixture, right, right) <= 5);
    });
}

#[test]
fn the_wrong_clock_of_a_dead_replica_forms_no_majority_with_a_later_one() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let right = fixture.leader().await;
        let (first, second) = ((right + 1) % 3, (right + 2) % 3);
        set_skew(&fixture, first, HOUR_MS);
        sleep(Duration::from_secs(3)).await;
        fixture.kill(first);
        sleep(Duration::from_secs(60)).await;
        set_skew(&fixture, second, HOUR_MS);
        sleep(Duration::from_secs(3)).await;
        fixture.send().await;
        assert!((0..=5).contains(&seconds_ahead(&fixture, right, right)));
    });
}

#[test]
fn log_time_advances_under_a_leader_whose_clock_is_behind() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let wrong = fixture.leader().await;
        set_skew(&fixture, wrong, -HOUR_MS);
        sleep(Duration::from_secs(60)).await;
        fixture.send().await;
        assert_eq!((fixture.leader().await, seconds_ahead(&fixture, wrong, (wrong + 1) % 3)), (wrong, 0));
    });
}

#[test]
fn a_leader_that_has_just_started_does_not_trust_its_own_clock() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let wrong = fixture.leader().await;
        let (right, dead) = ((wrong + 1) % 3, (wrong + 2) % 3);
        fixture.send().await;
        // This leaves only one replica that can win the next election.
        fixture.kill(right);
        fixture.send().await;
        fixture.kill(wrong);
        fixture.kill(dead);
        fixture.net.lose_ticks(true);
        set_skew(&fixture, wrong, HOUR_MS);
        fixture.start(right).await;
        fixture.start(wrong).await;
        fixture.until(wrong, "it leads", |status| status.role == Role::Leader).await;
        fixture.send_to(wrong).await;
        fixture.net.lose_ticks(false);
        fixture.send().await;
        assert!((0..=5).contains(&seconds_ahead(&fixture, fixture.leader().await, right)));
    });
}

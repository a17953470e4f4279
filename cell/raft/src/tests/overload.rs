//! More commands than a cell can handle, and disks that are too slow for them.

use std::time::Duration;

use cell_core::Command;
use cell_core::record::AckDeliveries;
use tokio::time::{Instant, sleep};

use super::cell::sized_message;
use super::process::set_disk_delay;
use super::{Fixture, message, run};
use crate::{Role, Unavailable};

#[test]
fn entries_are_small_for_a_while_after_shrink_entries() {
    run(|| async {
        let fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        fixture.replica(leader).shrink_entries();
        for (round, entries) in [(0, 20..30), (1, 5..15)] {
            let before = fixture.status(leader).last_log;
            let commands = (1..=5_120).map(|n| message((round * 5_120 + n) * 50)).collect();
            assert!(fixture.replica(leader).propose_many(commands).await.iter().all(Result::is_ok));
            sleep(Duration::from_secs(3)).await;
            let made = fixture.status(leader).last_log - before;
            assert!(entries.contains(&made), "{made} entries in round {round}");
        }
    });
}

#[test]
fn a_delivery_overtakes_only_a_congested_queue() {
    run(|| async {
        let fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        for (sends, positions) in [(1_000, 1_000..=1_000), (10_000, 0..=3_072)] {
            let (answered, answers) = std::sync::mpsc::channel();
            let delivery = Command::AckDeliveries(AckDeliveries { acked: Vec::new() });
            for command in (1..=sends).map(|n| message((sends + n) * 50)).chain([delivery]) {
                let (answered, is_delivery) = (answered.clone(), command.is_delivery());
                fixture.replica(leader).submit(command, move |answer| answered.send((is_delivery, answer)).unwrap());
            }
            fixture.replica(leader).propose(message(sends * 100)).await.unwrap();
            let position = answers.try_iter().position(|(is_delivery, answer)| is_delivery && answer.is_ok()).unwrap();
            assert!(positions.contains(&position), "{position} of {sends} came first");
        }
    });
}

#[test]
fn a_command_that_has_waited_too_long_is_refused_and_not_applied() {
    run(|| async {
        let fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.replica(fixture.leader().await);
        set_disk_delay(Duration::from_millis(100));
        let ((answered, mut answers), began) = (tokio::sync::mpsc::unbounded_channel(), Instant::now());
        for number in 0..1_000 {
            let answered = answered.clone();
            leader.submit(sized_message(number, 60_000), move |answer| answered.send((number, answer)).unwrap());
        }
        let mut refused = Vec::new();
        for _ in 0..1_000 {
            match answers.recv().await.unwrap() {
                (number, Err(Unavailable::Overloaded)) => refused.push(number),
                (_, answer) => drop(answer.unwrap()),
            }
        }
        assert!(began.elapsed() < Duration::from_secs(5), "the last answer took {:?}", began.elapsed());
        assert!(refused[0] > 50, "only {} were done", refused[0]);
        let again = leader.propose(sized_message(refused[0], 60_000)).await.unwrap();
        assert!(matches!(again, cell_core::Reply::Sent { again: false, .. }), "{again:?}");
    });
}

#[test]
fn a_slow_checkpoint_slows_a_cell_down_and_does_not_stop_it() {
    run(|| async {
        let fixture = Fixture::bootstrapped(1).await;
        let leader = fixture.replica(0);
        leader.propose(message(0)).await.unwrap();
        set_disk_delay(Duration::from_secs(8));
        let sending = async {
            sleep(Duration::from_millis(1)).await;
            set_disk_delay(Duration::from_millis(5));
            let mut longest = Duration::ZERO;
            for number in 1..400 {
                let since = Instant::now();
                leader.propose(sized_message(number, 10_000)).await.unwrap();
                longest = longest.max(since.elapsed());
            }
            longest
        };
        let (is_written, longest) = tokio::join!(leader.checkpoint(), sending);
        assert!(is_written);
        assert!((500..1_100).contains(&longest.as_millis()), "the longest wait was {longest:?}");
    });
}

#[test]
fn a_vote_counts_that_takes_longer_than_an_election() {
    for sync in [200, 1_000, 2_000].map(Duration::from_millis) {
        run(|| async move {
            let mut fixture = Fixture::bootstrapped(3).await;
            fixture.send().await;
            let leader = fixture.leader().await;
            set_disk_delay(sync);
            fixture.kill(leader);
            let began = Instant::now();
            let others = [1, 2].map(|n| (leader + n) % 3);
            fixture
                .eventually("another leads", |fixture| others.iter().any(|n| fixture.status(*n).role == Role::Leader))
                .await;
            assert!(began.elapsed() < Duration::from_secs(1) + 3 * sync, "{:?} at {sync:?}", began.elapsed());
        });
    }
}

#[test]
fn voters_on_slow_disks_do_not_depose_a_winner_before_its_first_heartbeat() {
    for (replicas, is_planned) in [(3, true), (5, false)] {
        run(|| async move {
            let mut fixture = Fixture::bootstrapped(replicas).await;
            fixture.send().await;
            let leader = fixture.leader().await;
            let term = fixture.status(leader).term;
            set_disk_delay(Duration::from_millis(300));
            if is_planned {
                fixture.replica(leader).transfer_leadership(None).await.unwrap();
            } else {
                fixture.kill(leader);
            }
            fixture.send().await;
            assert_eq!(fixture.status(fixture.leader().await).term, term + 1);
        });
    }
}

#[test]
fn one_slow_disk_of_three_delays_no_write_though_it_is_the_leaders() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        let slow_down = |fixture: &Fixture, n: usize| {
            fixture.slots[n % 3].process.as_ref().unwrap().0.set_disk_delay(Duration::from_millis(1_500));
        };
        // A row that is not in memory has to wait for the disk.
        fixture.send_many(50, 10).await;
        slow_down(&fixture, leader);
        let began = Instant::now();
        for _ in 0..20 {
            fixture.send_many(10, 1_000).await;
        }
        assert!(began.elapsed() < Duration::from_millis(100), "{:?}", began.elapsed());

        slow_down(&fixture, leader + 1);
        let began = Instant::now();
        fixture.send_many(1, 10).await;
        assert!(began.elapsed() >= Duration::from_millis(1_500), "answered before a second disk had it");
    });
}

#[test]
fn a_follower_whose_apply_stalls_accepts_the_log_slowly_and_needs_no_snapshot() {
    run(|| async {
        let mut fixture = Fixture::new(3);
        for n in 0..3 {
            // With this tail, the leader keeps 32 MiB for a slow follower.
            fixture.slots[n].log_tail_bytes = 6 << 20;
            fixture.start(n).await;
        }
        fixture.bootstrap(3).await;
        fixture.eventually("all are ready", |fixture| (0..3).all(|n| fixture.status(n).is_ready())).await;
        fixture.send().await;
        fixture.converge().await;
        let leader = fixture.leader().await;
        let (slow, term) = ((leader + 1) % 3, fixture.status(leader).term);
        let (process, follower) = fixture.slots[slow].process.clone().unwrap();
        process.set_disk_delay(Duration::from_secs(8));
        let sending = async {
            sleep(Duration::from_millis(1)).await;
            process.set_disk_delay(Duration::ZERO);
            for _ in 0..400 {
                fixture.send_many(1, 60_000).await;
                sleep(Duration::from_millis(2)).await;
            }
            sleep(Duration::from_secs(5)).await;
            fixture.status(slow)
        };
        let (_, status) = tokio::join!(process.clone().scope(follower.checkpoint()), sending);
        // The follower applies 2 of the 23 MiB before the next checkpoint is due. As much again may be queued, and 1
        // MiB more may arrive each second.
        assert!(status.applied < 50 && status.log_bytes >> 20 <= 10, "{status:?}");
        fixture.send().await;
        fixture.converge().await;
        assert_eq!((fixture.status(leader).term, fixture.net.bulk_carried()), (term, 0));
    });
}

#[test]
fn rows_that_hold_much_memory_make_a_checkpoint_due() {
    for (memory_bytes, is_written) in [(None, false), (Some(64 << 10), true)] {
        run(|| async move {
            let mut fixture = Fixture::new(1);
            fixture.slots[0].checkpoint_memory_bytes = memory_bytes;
            fixture.start(0).await;
            fixture.bootstrap(1).await;
            let replica = fixture.replica(fixture.leader().await);
            assert!(replica.checkpoint().await);
            let durable = || replica.read(|state| state.durable().0).unwrap();
            let before = durable();
            assert!(replica.propose_many((1..=50).map(message).collect()).await.iter().all(Result::is_ok));
            sleep(Duration::from_secs(5)).await;
            assert_eq!(durable() > before, is_written);
        });
    }
}

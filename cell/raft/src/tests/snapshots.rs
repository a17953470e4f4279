//! Checkpoints, log purging, and snapshots for replicas that were absent.

use std::time::Duration;

use super::process::set_disk_delay;
use super::{Fixture, run};
use crate::options::CAUGHT_UP_ENTRIES_MAX;
use crate::seams::Volume;
use crate::volume::INCOMING_FILE;

/// Writes more than the retained tail of the log.
async fn write_much(fixture: &mut Fixture) {
    for _ in 0..8 {
        fixture.send_many(400, 3500).await;
    }
    let leader = fixture.leader().await;
    fixture.until(leader, "the log is purged", |status| status.purged > 0).await;
}

#[test]
fn the_log_is_purged_only_up_to_a_durable_checkpoint() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        write_much(&mut fixture).await;
        for n in 0..3 {
            let status = fixture.status(n);
            assert!(status.purged <= status.durable, "{status:?}");
            assert!(status.durable <= status.applied, "{status:?}");
        }
        (0..3).for_each(|n| fixture.kill(n));
        for n in 0..3 {
            fixture.start(n).await;
        }
        fixture.send().await;
        fixture.converge().await;
    });
}

#[test]
fn many_bytes_are_written_within_seconds_and_few_wait() {
    for (count, is_early) in [(200, true), (20, false)] {
        run(|| async move {
            let mut fixture = Fixture::bootstrapped(1).await;
            let before = fixture.status(0).applied;
            fixture.send_many(count, 3_500).await;
            tokio::time::sleep(Duration::from_secs(3)).await;
            assert_eq!(fixture.status(0).durable > before, is_early);
        });
    }
}

#[test]
fn a_replica_that_was_away_for_long_gets_a_snapshot_and_resumes_it_after_a_cut() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let away = (fixture.leader().await + 1) % 3;
        fixture.kill(away);
        write_much(&mut fixture).await;
        // The connection breaks after some chunks.
        fixture.net.break_bulk_after(Some(31));
        fixture.start(away).await;
        fixture.eventually("the transfer is cut", |fixture| fixture.net.bulk_carried() == 31).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        fixture.net.break_bulk_after(None);
        fixture.until(away, "it has caught up", |status| status.is_ready() && status.purged > 0).await;
        fixture.converge().await;
        // The frames are the offer, the chunks and the install, each with its response, plus those in flight at the
        // cut. A transfer that restarted would have needed more.
        let chunks = fixture.replica(away).read(chunks).unwrap();
        let carried = fixture.net.bulk_carried();
        assert!((2 * chunks..2 * chunks + 12).contains(&carried), "{carried} frames for {chunks} chunks");
        fixture.kill(away);
        fixture.start(away).await;
        fixture.send().await;
        fixture.converge().await;
    });
}

/// Builds a cell in which one replica has died after this many chunks of a snapshot. Returns the fixture, its leader
/// and that replica.
async fn with_a_dead_receiver(chunks: usize) -> (Fixture, usize, usize) {
    let mut fixture = Fixture::bootstrapped(3).await;
    let leader = fixture.leader().await;
    let away = (leader + 1) % 3;
    fixture.kill(away);
    write_much(&mut fixture).await;
    let frames = 2 + 2 * chunks;
    fixture.net.break_bulk_after(Some(frames));
    fixture.start(away).await;
    fixture.eventually("the transfer is cut", |fixture| fixture.net.bulk_carried() == frames).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    fixture.kill(away);
    fixture.net.break_bulk_after(None);
    (fixture, leader, away)
}

#[test]
fn the_log_is_kept_for_a_dead_receiver_only_while_it_is_less_than_what_was_sent() {
    for (chunks, is_kept) in [(20, true), (2, false)] {
        run(|| async move {
            let (mut fixture, leader, away) = with_a_dead_receiver(chunks).await;
            let sent = fixture.status(leader).snapshot_bytes_sent as f64 / f64::from(1 << 20);
            assert_eq!(sent.round() as usize, chunks);
            write_much(&mut fixture).await;
            // Checkpoints now, so that no later checkpoint triggers the purge.
            fixture.replica(leader).checkpoint().await;
            let bytes = |fixture: &Fixture| fixture.status(leader).log_bytes >> 20;
            tokio::time::sleep(Duration::from_secs(2)).await;
            assert!(bytes(&fixture) >= 10, "a receiver may be silent for a moment");
            tokio::time::sleep(Duration::from_secs(25)).await;
            assert_eq!(bytes(&fixture) >= 10, is_kept, "{} MiB after {chunks} chunks", bytes(&fixture));
            fixture.start(away).await;
            fixture.converge().await;
            tokio::time::sleep(Duration::from_secs(10)).await;
            assert!(bytes(&fixture) < 3, "nobody needs {} MiB", bytes(&fixture));
        });
    }
}

#[test]
fn chunks_that_a_receiver_has_lost_do_not_pin_the_log() {
    run(|| async {
        let (mut fixture, leader, away) = with_a_dead_receiver(20).await;
        fixture.slots[away].volume.remove(INCOMING_FILE).unwrap();
        // The offer and two chunks, each with its response.
        fixture.net.break_bulk_after(Some(6));
        let frames = fixture.net.bulk_carried() + 6;
        fixture.start(away).await;
        fixture.eventually("the transfer is cut again", |fixture| fixture.net.bulk_carried() == frames).await;
        fixture.kill(away);
        write_much(&mut fixture).await;
        tokio::time::sleep(Duration::from_secs(30)).await;
        assert!(fixture.status(leader).log_bytes >> 20 < 10, "{:?}", fixture.status(leader));
    });
}

/// Builds a cell with slow disks in which one replica has just installed a snapshot and still lacks much of the log.
/// Returns the fixture, its leader and that replica.
async fn with_a_receiver_far_behind() -> (Fixture, usize, usize) {
    let (mut fixture, leader, away) = with_a_dead_receiver(20).await;
    write_much(&mut fixture).await;
    for _ in 0..2 * CAUGHT_UP_ENTRIES_MAX {
        fixture.send().await;
    }
    set_disk_delay(Duration::from_millis(100));
    fixture.start(away).await;
    fixture.until(leader, "the snapshot is installed", |status| status.snapshot_bytes_sent == 0).await;
    (fixture, leader, away)
}

#[test]
fn the_log_after_a_snapshot_is_kept_through_a_short_partition_but_not_a_long_one() {
    for (cut_s, is_kept) in [(8, true), (25, false)] {
        run(|| async move {
            let (mut fixture, leader, away) = with_a_receiver_far_behind().await;
            fixture.isolate(away, true);
            set_disk_delay(Duration::ZERO);
            let carried = fixture.net.bulk_carried();
            tokio::time::sleep(Duration::from_secs(cut_s)).await;
            assert_eq!(fixture.status(leader).log_bytes >> 20 >= 10, is_kept);
            fixture.isolate(away, false);
            fixture.send().await;
            fixture.converge().await;
            assert_eq!(fixture.net.bulk_carried() == carried, is_kept, "another snapshot");
            fixture.until(leader, "the log is let go", |status| status.log_bytes >> 20 < 3).await;
        });
    }
}

#[test]
fn a_replica_has_not_caught_up_while_it_has_much_to_apply() {
    run(|| async {
        let (fixture, _, away) = with_a_receiver_far_behind().await;
        let status = fixture.until(away, "it has caught up", |status| status.has_caught_up).await;
        assert!(status.applied + CAUGHT_UP_ENTRIES_MAX >= status.committed, "{status:?}");
    });
}

/// Flips a bit in each compressed block of a replica's state file.
pub(super) fn corrupt_state(fixture: &Fixture, n: usize) {
    const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
    fixture.slots[n].volume.damage("state.redb", |bytes| {
        let frames: Vec<_> = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(&ZSTD_MAGIC)).collect();
        assert!(!frames.is_empty());
        frames.into_iter().for_each(|at| bytes[at] ^= 1);
    });
}

#[test]
fn the_scrub_detects_damage_in_an_unread_row_and_stops_its_replica_when_that_can_be_spared() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        write_much(&mut fixture).await;
        let damaged = (fixture.leader().await + 1) % 3;
        let (node, away) = (fixture.status(damaged).node, (damaged + 1) % 3);
        fixture.kill(away);
        corrupt_state(&fixture, damaged);
        tokio::time::sleep(Duration::from_secs(70)).await;
        assert!(fixture.status(damaged).is_ready(), "the cell needs its vote");
        assert!(fixture.status(damaged).is_damaged && fixture.status(damaged).messages.concat().contains("damaged"));
        fixture.start(away).await;
        tokio::time::sleep(Duration::from_secs(70)).await;
        fixture.until(damaged, "it is rebuilt", |status| status.is_ready() && status.node != node).await;
        assert!(!fixture.status(damaged).is_damaged);
        fixture.converge().await;
    });
}

#[test]
fn two_replicas_whose_scrubs_find_damage_together_are_rebuilt_one_after_the_other() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        write_much(&mut fixture).await;
        let leader = fixture.leader().await;
        let damaged = [1, 2].map(|later| (leader + later) % 3).map(|n| (n, fixture.status(n).node));
        damaged.iter().for_each(|(n, _)| corrupt_state(&fixture, *n));
        tokio::time::sleep(Duration::from_secs(240)).await;
        for (n, node) in damaged {
            fixture.until(n, "it is rebuilt", |status| status.is_ready() && status.node != node).await;
        }
        fixture.send().await;
    });
}

#[test]
fn a_damaged_replica_stays_while_another_one_waits_for_a_snapshot() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        let (damaged, behind) = ((leader + 1) % 3, (leader + 2) % 3);
        fixture.kill(behind);
        write_much(&mut fixture).await;
        fixture.net.break_bulk_after(Some(2));
        fixture.start(behind).await;
        corrupt_state(&fixture, damaged);
        tokio::time::sleep(Duration::from_secs(130)).await;
        assert!(fixture.status(damaged).is_damaged);
        fixture.send().await;
    });
}

#[test]
fn a_state_from_before_the_beginning_of_its_log_is_rebuilt() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let follower = (fixture.leader().await + 1) % 3;
        fixture.replica(follower).checkpoint().await;
        let earlier = fixture.slots[follower].volume.copy().remove("state.redb").unwrap();
        write_much(&mut fixture).await;
        fixture.until(follower, "its log is purged", |status| status.purged > 0).await;
        fixture.kill(follower);
        fixture.slots[follower].volume.damage("state.redb", |bytes| *bytes = earlier);
        fixture.start(follower).await;
        let status = fixture.until(follower, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
    });
}

#[test]
fn a_leader_with_a_damaged_row_has_another_replica_send_the_snapshot() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        let away = (leader + 1) % 3;
        fixture.kill(away);
        fixture.slots[away].volume.wipe();
        write_much(&mut fixture).await;
        corrupt_state(&fixture, leader);
        fixture.start(away).await;
        fixture.until(away, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(fixture.leader().await, (leader + 2) % 3);
        assert!(fixture.replica(away).read(chunks).unwrap() > 1, "all its rows are whole");
    });
}

#[test]
fn a_snapshot_that_came_twice_leaves_no_file() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        let away = (leader + 1) % 3;
        fixture.kill(away);
        write_much(&mut fixture).await;
        fixture.replica(leader).checkpoint().await;
        // Lets everything through except the response to the last frame.
        let frames = 2 * fixture.replica(leader).read(chunks).unwrap() + 3;
        fixture.net.break_bulk_after(Some(frames));
        fixture.start(away).await;
        fixture.until(away, "it has installed", |status| status.purged > 0).await;
        fixture.net.break_bulk_after(None);
        fixture.send().await;
        fixture.converge().await;
        assert!(fixture.net.bulk_carried() > 2 * frames);
        assert!(!fixture.slots[away].volume.names().iter().any(|name| name == INCOMING_FILE));
    });
}

fn chunks(state: &cell_core::State) -> usize {
    let reader = state.snapshot().unwrap();
    let next = |after: Option<Vec<u8>>| reader.chunk(after.as_deref(), 1 << 20).unwrap().next;
    1 + std::iter::successors(next(None), |after| next(Some(after.clone()))).count()
}

#[test]
fn a_quiet_cell_writes_its_changes_after_half_a_minute() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(1).await;
        fixture.send().await;
        let before = fixture.until(0, "something is not written", |status| status.durable < status.applied).await;
        tokio::time::sleep(Duration::from_secs(35)).await;
        let after = fixture.status(0);
        assert!(after.durable >= before.applied, "{after:?}");
    });
}

//! Checkpoints, log purging, and snapshots for replicas that were absent.

use std::time::Duration;

use super::process::set_disk_delay;
use super::{World, run};
use crate::options::CAUGHT_UP_ENTRIES_MAX;
use crate::seams::Volume;
use crate::volume::INCOMING_FILE;

/// Writes more than the retained tail of the log.
async fn write_much(world: &mut World) {
    for _ in 0..8 {
        world.send_many(400, 3500).await;
    }
    let leader = world.leader().await;
    world.until(leader, "the log is purged", |status| status.purged > 0).await;
}

#[test]
fn the_log_is_purged_only_behind_a_durable_checkpoint() {
    run(|| async {
        let mut world = World::founded(3).await;
        write_much(&mut world).await;
        for n in 0..3 {
            let status = world.status(n);
            assert!(status.purged <= status.durable, "{status:?}");
            assert!(status.durable <= status.applied, "{status:?}");
        }
        (0..3).for_each(|n| world.kill(n));
        for n in 0..3 {
            world.start(n).await;
        }
        world.send().await;
        world.agree().await;
    });
}

#[test]
fn many_bytes_are_written_within_seconds_and_few_wait() {
    for (count, is_early) in [(200, true), (20, false)] {
        run(|| async move {
            let mut world = World::founded(1).await;
            let before = world.status(0).applied;
            world.send_many(count, 3_500).await;
            tokio::time::sleep(Duration::from_secs(3)).await;
            assert_eq!(world.status(0).durable > before, is_early);
        });
    }
}

#[test]
fn a_replica_that_was_away_for_long_gets_a_snapshot_and_resumes_it_after_a_cut() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let away = (world.leader().await + 1) % 3;
        world.kill(away);
        write_much(&mut world).await;
        // The connection breaks after some chunks.
        world.net.break_bulk_after(Some(31));
        world.start(away).await;
        world.eventually("the transfer is cut", |world| world.net.bulk_carried() == 31).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        world.net.break_bulk_after(None);
        world.until(away, "it has caught up", |status| status.is_ready() && status.purged > 0).await;
        world.agree().await;
        // The frames are the offer, the chunks and the install, each with its response, plus those in flight at the
        // cut. A transfer that restarted would have needed more.
        let chunks = world.replica(away).read(chunks).unwrap();
        let carried = world.net.bulk_carried();
        assert!((2 * chunks..2 * chunks + 12).contains(&carried), "{carried} frames for {chunks} chunks");
        world.kill(away);
        world.start(away).await;
        world.send().await;
        world.agree().await;
    });
}

/// Builds a cell in which one replica has died after this many chunks of a snapshot. Returns the fixture, its leader
/// and that replica.
async fn with_a_dead_receiver(chunks: usize) -> (World, usize, usize) {
    let mut world = World::founded(3).await;
    let leader = world.leader().await;
    let away = (leader + 1) % 3;
    world.kill(away);
    write_much(&mut world).await;
    let frames = 2 + 2 * chunks;
    world.net.break_bulk_after(Some(frames));
    world.start(away).await;
    world.eventually("the transfer is cut", |world| world.net.bulk_carried() == frames).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    world.kill(away);
    world.net.break_bulk_after(None);
    (world, leader, away)
}

#[test]
fn the_log_is_kept_for_a_dead_receiver_only_while_it_is_less_than_what_was_sent() {
    for (chunks, is_kept) in [(20, true), (2, false)] {
        run(|| async move {
            let (mut world, leader, away) = with_a_dead_receiver(chunks).await;
            let sent = world.status(leader).snapshot_bytes_sent as f64 / f64::from(1 << 20);
            assert_eq!(sent.round() as usize, chunks);
            write_much(&mut world).await;
            // Checkpoints now, so that no later checkpoint triggers the purge.
            world.replica(leader).checkpoint().await;
            let bytes = |world: &World| world.status(leader).log_bytes >> 20;
            tokio::time::sleep(Duration::from_secs(2)).await;
            assert!(bytes(&world) >= 10, "a receiver may be silent for a moment");
            tokio::time::sleep(Duration::from_secs(25)).await;
            assert_eq!(bytes(&world) >= 10, is_kept, "{} MiB after {chunks} chunks", bytes(&world));
            world.start(away).await;
            world.agree().await;
            tokio::time::sleep(Duration::from_secs(10)).await;
            assert!(bytes(&world) < 3, "nobody needs {} MiB", bytes(&world));
        });
    }
}

#[test]
fn what_a_receiver_has_lost_of_a_snapshot_keeps_no_log() {
    run(|| async {
        let (mut world, leader, away) = with_a_dead_receiver(20).await;
        world.slots[away].volume.remove(INCOMING_FILE).unwrap();
        // The offer and two chunks, each with its response.
        world.net.break_bulk_after(Some(6));
        let frames = world.net.bulk_carried() + 6;
        world.start(away).await;
        world.eventually("the transfer is cut again", |world| world.net.bulk_carried() == frames).await;
        world.kill(away);
        write_much(&mut world).await;
        tokio::time::sleep(Duration::from_secs(30)).await;
        assert!(world.status(leader).log_bytes >> 20 < 10, "{:?}", world.status(leader));
    });
}

/// Builds a cell with slow disks in which one replica has just installed a snapshot and still lacks much of the log.
/// Returns the fixture, its leader and that replica.
async fn with_a_receiver_far_behind() -> (World, usize, usize) {
    let (mut world, leader, away) = with_a_dead_receiver(20).await;
    write_much(&mut world).await;
    for _ in 0..2 * CAUGHT_UP_ENTRIES_MAX {
        world.send().await;
    }
    set_disk_delay(Duration::from_millis(100));
    world.start(away).await;
    world.until(leader, "the snapshot is installed", |status| status.snapshot_bytes_sent == 0).await;
    (world, leader, away)
}

#[test]
fn the_log_behind_a_snapshot_outlasts_a_short_cut_of_its_receiver_and_no_long_one() {
    for (cut_s, is_kept) in [(8, true), (25, false)] {
        run(|| async move {
            let (mut world, leader, away) = with_a_receiver_far_behind().await;
            world.isolate(away, true);
            set_disk_delay(Duration::ZERO);
            let carried = world.net.bulk_carried();
            tokio::time::sleep(Duration::from_secs(cut_s)).await;
            assert_eq!(world.status(leader).log_bytes >> 20 >= 10, is_kept);
            world.isolate(away, false);
            world.send().await;
            world.agree().await;
            assert_eq!(world.net.bulk_carried() == carried, is_kept, "another snapshot");
            world.until(leader, "the log is let go", |status| status.log_bytes >> 20 < 3).await;
        });
    }
}

#[test]
fn a_replica_has_not_caught_up_while_it_has_much_to_apply() {
    run(|| async {
        let (world, _, away) = with_a_receiver_far_behind().await;
        let status = world.until(away, "it has caught up", |status| status.has_caught_up).await;
        assert!(status.applied + CAUGHT_UP_ENTRIES_MAX >= status.committed, "{status:?}");
    });
}

/// Flips a bit in each compressed block of a replica's state file.
pub(super) fn rot(world: &World, n: usize) {
    const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
    world.slots[n].volume.damage("state.redb", |bytes| {
        let frames: Vec<_> = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(&ZSTD_MAGIC)).collect();
        assert!(!frames.is_empty());
        frames.into_iter().for_each(|at| bytes[at] ^= 1);
    });
}

#[test]
fn the_scrub_finds_a_row_that_nobody_reads_and_ends_its_replica_when_that_can_be_spared() {
    run(|| async {
        let mut world = World::founded(3).await;
        write_much(&mut world).await;
        let rotten = (world.leader().await + 1) % 3;
        let (node, away) = (world.status(rotten).node, (rotten + 1) % 3);
        world.kill(away);
        rot(&world, rotten);
        tokio::time::sleep(Duration::from_secs(70)).await;
        assert!(world.status(rotten).is_ready(), "the cell needs its vote");
        assert!(world.status(rotten).is_damaged && world.status(rotten).messages.concat().contains("damaged"));
        world.start(away).await;
        tokio::time::sleep(Duration::from_secs(70)).await;
        world.until(rotten, "it is rebuilt", |status| status.is_ready() && status.node != node).await;
        assert!(!world.status(rotten).is_damaged);
        world.agree().await;
    });
}

#[test]
fn two_replicas_whose_scrubs_find_damage_together_are_rebuilt_one_after_the_other() {
    run(|| async {
        let mut world = World::founded(3).await;
        write_much(&mut world).await;
        let leader = world.leader().await;
        let rotten = [1, 2].map(|later| (leader + later) % 3).map(|n| (n, world.status(n).node));
        rotten.iter().for_each(|(n, _)| rot(&world, *n));
        tokio::time::sleep(Duration::from_secs(240)).await;
        for (n, node) in rotten {
            world.until(n, "it is rebuilt", |status| status.is_ready() && status.node != node).await;
        }
        world.send().await;
    });
}

#[test]
fn a_damaged_replica_stays_while_another_one_waits_for_a_snapshot() {
    run(|| async {
        let mut world = World::founded(3).await;
        let leader = world.leader().await;
        let (rotten, behind) = ((leader + 1) % 3, (leader + 2) % 3);
        world.kill(behind);
        write_much(&mut world).await;
        world.net.break_bulk_after(Some(2));
        world.start(behind).await;
        rot(&world, rotten);
        tokio::time::sleep(Duration::from_secs(130)).await;
        assert!(world.status(rotten).is_damaged);
        world.send().await;
    });
}

#[test]
fn a_state_from_before_the_beginning_of_its_log_is_rebuilt() {
    run(|| async {
        let mut world = World::founded(3).await;
        let follower = (world.leader().await + 1) % 3;
        world.replica(follower).checkpoint().await;
        let earlier = world.slots[follower].volume.copy().remove("state.redb").unwrap();
        write_much(&mut world).await;
        world.until(follower, "its log is purged", |status| status.purged > 0).await;
        world.kill(follower);
        world.slots[follower].volume.damage("state.redb", |bytes| *bytes = earlier);
        world.start(follower).await;
        let status = world.until(follower, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
    });
}

#[test]
fn a_leader_with_a_damaged_row_has_another_replica_send_the_snapshot() {
    run(|| async {
        let mut world = World::founded(3).await;
        let leader = world.leader().await;
        let away = (leader + 1) % 3;
        world.kill(away);
        world.slots[away].volume.wipe();
        write_much(&mut world).await;
        rot(&world, leader);
        world.start(away).await;
        world.until(away, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(world.leader().await, (leader + 2) % 3);
        assert!(world.replica(away).read(chunks).unwrap() > 1, "all its rows are whole");
    });
}

#[test]
fn a_snapshot_that_came_twice_leaves_no_file() {
    run(|| async {
        let mut world = World::founded(3).await;
        let leader = world.leader().await;
        let away = (leader + 1) % 3;
        world.kill(away);
        write_much(&mut world).await;
        world.replica(leader).checkpoint().await;
        // Lets everything through except the response to the last frame.
        let frames = 2 * world.replica(leader).read(chunks).unwrap() + 3;
        world.net.break_bulk_after(Some(frames));
        world.start(away).await;
        world.until(away, "it has installed", |status| status.purged > 0).await;
        world.net.break_bulk_after(None);
        world.send().await;
        world.agree().await;
        assert!(world.net.bulk_carried() > 2 * frames);
        assert!(!world.slots[away].volume.names().iter().any(|name| name == INCOMING_FILE));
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
        let mut world = World::founded(1).await;
        world.send().await;
        let before = world.until(0, "something is not written", |status| status.durable < status.applied).await;
        tokio::time::sleep(Duration::from_secs(35)).await;
        let after = world.status(0);
        assert!(after.durable >= before.applied, "{after:?}");
    });
}

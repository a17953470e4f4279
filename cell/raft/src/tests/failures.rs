//! Failing disks, damaged files, and rolled-back or foreign volumes.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_types::Level;

use super::{World, message, run};
use crate::Lifecycle;

#[test]
fn a_failed_fsync_stops_the_replica_and_the_others_go_on() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let broken = world.leader().await;
        world.slots[broken].volume.fail_syncs(true);
        let answer = world.replica(broken).propose(message(500)).await;
        assert!(answer.is_err(), "{answer:?}");
        let status = world.until(broken, "it stops", |status| status.lifecycle == Lifecycle::Failed).await;
        assert!(status.fatal.unwrap().contains("fsync failed"));
        world.kill(broken);
        world.send().await;
        world.slots[broken].volume.fail_syncs(false);
        world.start(broken).await;
        world.until(broken, "it is back", |status| status.is_ready()).await;
        world.agree().await;
    });
}

#[test]
fn a_full_disk_stops_the_replica_and_space_brings_it_back() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let full = (world.leader().await + 1) % 3;
        world.slots[full].volume.fill_up(true);
        world.send_many(300, 2000).await;
        let status = world.until(full, "it stops", |status| status.lifecycle == Lifecycle::Failed).await;
        assert!(status.fatal.as_ref().unwrap().contains("the disk is full"), "{status:?}");
        world.kill(full);
        world.send().await;
        world.slots[full].volume.fill_up(false);
        world.start(full).await;
        let status = world.until(full, "it is back", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), full as u64 + 1, "it is the same replica");
        world.agree().await;
    });
}

#[test]
fn a_volume_that_was_put_back_from_before_its_last_start_is_unmasked_and_heals() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        world.kill(1);
        let earlier = world.slots[1].volume.copy();
        world.start(1).await;
        world.until(1, "it is back", |status| status.is_ready()).await;
        world.send().await;
        world.kill(1);
        world.slots[1].volume.put_back(earlier);
        world.start(1).await;
        world.until(1, "it says so", |status| status.messages.iter().any(|m| m.contains("rolled back"))).await;
        let status = world.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        world.agree().await;
    });
}

#[test]
fn a_volume_that_was_put_back_is_unmasked_however_often_it_started_before_a_peer_answered() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        world.kill(1);
        let earlier = world.slots[1].volume.copy();
        world.start(1).await;
        world.until(1, "it is back", |status| status.is_ready()).await;
        world.send().await;
        world.kill(1);
        world.slots[1].volume.put_back(earlier);
        world.isolate(1, true);
        for _ in 0..5 {
            world.start(1).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
            world.kill(1);
        }
        world.isolate(1, false);
        world.start(1).await;
        let status = world.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        world.agree().await;
    });
}

#[test]
fn a_volume_that_was_put_back_from_minutes_ago_is_unmasked_although_the_process_never_restarted() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let earlier = world.slots[1].volume.copy();
        tokio::time::sleep(Duration::from_secs(130)).await;
        world.send().await;
        world.kill(1);
        world.slots[1].volume.put_back(earlier);
        world.start(1).await;
        let status = world.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
    });
}

#[test]
fn a_volume_that_was_put_back_is_unmasked_later_if_an_ignorant_peer_has_confirmed_it() {
    run(|| async {
        let mut world = World::founded(3).await;
        let knowing = world.leader().await;
        let (put_back, ignorant) = ((knowing + 1) % 3, (knowing + 2) % 3);
        world.agree().await;
        world.kill(ignorant);
        world.kill(put_back);
        let earlier = world.slots[put_back].volume.copy();
        world.start(put_back).await;
        world.until(put_back, "it is back", |status| status.is_ready()).await;
        world.kill(put_back);
        world.slots[put_back].volume.put_back(earlier);
        world.isolate(knowing, true);
        world.start(ignorant).await;
        world.start(put_back).await;
        world.until(put_back, "it runs", |status| status.lifecycle == Lifecycle::Running).await;
        world.isolate(knowing, false);
        world.until(put_back, "it says so", |status| status.messages.concat().contains("rolled back")).await;
        world
            .until(put_back, "it is another voter", |status| status.is_ready() && status.node.unwrap().get() == 4)
            .await;
    });
}

#[test]
fn a_copy_from_while_a_start_waited_is_unmasked_by_a_peer_that_waits_too() {
    run(|| async {
        let mut world = World::founded(3).await;
        (0..3).for_each(|n| world.kill(n));
        world.start(1).await;
        world.until(1, "it waits", |status| status.lifecycle == Lifecycle::Confirming).await;
        let earlier = world.slots[1].volume.copy();
        world.start(0).await;
        tokio::time::sleep(Duration::from_secs(130)).await;
        world.send().await;
        (0..2).for_each(|n| world.kill(n));
        world.slots[1].volume.put_back(earlier);
        world.start(0).await;
        world.start(1).await;
        world.until(1, "it says so", |status| status.messages.iter().any(|m| m.contains("rolled back"))).await;
    });
}

#[test]
fn a_copy_from_when_a_replica_was_the_only_voter_does_not_lead_alone() {
    run(|| async {
        let mut world = World::new(3);
        for n in 0..3 {
            world.start(n).await;
        }
        world.found(1).await;
        world.send().await;
        let earlier = world.slots[0].volume.copy();
        world.commit(cell_core::Command::ChangeSetting(cell_core::stored::Setting::Voters(3))).await;
        world.until(0, "all vote", |status| status.voters.len() == 3).await;
        tokio::time::sleep(Duration::from_secs(130)).await;
        (0..3).for_each(|n| world.kill(n));
        world.slots[0].volume.put_back(earlier);
        world.start(1).await;
        world.start(0).await;
        // This message comes from the check before Raft starts.
        world
            .until(0, "it says so", |status| status.messages.iter().any(|m| m.contains("higher boot counter for node")))
            .await;
    });
}

#[test]
fn a_volume_that_lacks_what_it_acknowledged_a_moment_ago_is_unmasked_by_the_leader() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        world.agree().await;
        let follower = (world.leader().await + 1) % 3;
        let earlier = world.slots[follower].volume.copy();
        world.send().await;
        world.agree().await;
        world.kill(follower);
        world.slots[follower].volume.put_back(earlier);
        world.start(follower).await;
        let status = world.until(follower, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        world.agree().await;
    });
}

#[test]
fn a_damaged_log_file_is_set_aside_until_the_replica_is_rebuilt() {
    run(|| async {
        let mut world = World::founded(3).await;
        for _ in 0..10 {
            world.send().await;
        }
        world.kill(2);
        world.slots[2].volume.damage("log.redb", |bytes| bytes.iter_mut().skip(4096).for_each(|b| *b ^= 0x10));
        world.start(2).await;
        assert!(world.slots[2].volume.names().iter().any(|name| name == "set-aside-1.log.redb"));
        world.until(2, "it is a voter again", |status| status.is_ready()).await;
        world
            .eventually("the damaged files are removed", |world| {
                !world.slots[2].volume.names().iter().any(|name| name.starts_with("set-aside"))
            })
            .await;
        world.agree().await;
    });
}

#[test]
fn damage_to_any_file_is_either_noticed_or_harmless() {
    run(|| async {
        let mut world = World::founded(3).await;
        for _ in 0..10 {
            world.send().await;
        }
        world.replica(2).shutdown().await;
        world.kill(2);
        let whole = world.slots[2].volume.copy();
        let names = ["log.entries", "log.redb", "state.redb"];
        for (name, at) in names.into_iter().flat_map(|name| (0..12).map(move |n| (name, n))) {
            world.slots[2].volume.put_back(whole.clone());
            let len = whole[name].len();
            // The damage is spread over the file, with a different bit each time.
            world.slots[2].volume.damage(name, |bytes| bytes[at * len / 12 + 7 * at] ^= 1 << (at % 8));
            match world.try_start(2).await {
                Err(error) => panic!("{name} {at}: {error}"),
                Ok(()) => {
                    world.send().await;
                    world.kill(2);
                }
            }
        }
    });
}

#[test]
fn a_truncated_state_file_is_set_aside_and_the_replica_rebuilt() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        world.kill(0);
        world.slots[0].volume.damage("state.redb", |bytes| bytes.truncate(1000));
        world.start(0).await;
        world.until(0, "it is a voter again", |status| status.is_ready()).await;
        world.agree().await;
    });
}

#[test]
fn the_volume_of_a_foreign_cluster_is_set_aside() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        world.kill(2);
        world.slots[2].volume.wipe();
        world.slots[2].cluster = "another".parse().unwrap();
        world.start(2).await;
        world.kill(2);
        world.slots[2].cluster = "test".parse().unwrap();
        world.start(2).await;
        assert!(
            world.status(2).messages.iter().any(|m| m.contains("cluster another")),
            "{:?}",
            world.status(2).messages
        );
        world.until(2, "it is a voter again", |status| status.is_ready()).await;
    });
}

#[test]
fn the_volume_of_a_foreign_cell_of_the_same_name_is_set_aside() {
    run(|| async {
        let foreign = copy_of_a_foreign_volume().await;
        let mut world = World::founded(3).await;
        world.send().await;
        world.kill(1);
        world.slots[1].volume.put_back(foreign);
        world.start(1).await;
        world.until(1, "it says so", |status| status.messages.iter().any(|m| m.contains("foreign cell"))).await;
        let status = world.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        world.agree().await;
    });
}

#[test]
fn the_volume_of_a_foreign_cell_is_set_aside_also_when_all_start_at_the_same_time() {
    run(|| async {
        let foreign = copy_of_a_foreign_volume().await;
        let mut world = World::founded(3).await;
        world.send().await;
        (0..3).for_each(|n| world.kill(n));
        world.slots[1].volume.put_back(foreign);
        for n in [1, 0, 2] {
            world.start(n).await;
        }
        world.until(1, "it says so", |status| status.messages.iter().any(|m| m.contains("foreign cell"))).await;
        let status = world.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        world.agree().await;
    });
}

#[test]
fn a_foreign_cell_that_has_shrunk_to_one_does_not_lead_and_retires_nobody_here() {
    run(|| async {
        let mut other = World::founded(3).await;
        other.commit(cell_core::Command::ChangeSetting(cell_core::stored::Setting::Voters(1))).await;
        let slot = other.leader().await;
        other.until(slot, "it is alone", |status| status.voters.len() == 1).await;
        tokio::time::sleep(Duration::from_secs(5)).await;
        let foreign = other.slots[slot].volume_id();
        (0..3).for_each(|n| other.kill(n));

        let mut world = World::founded(3).await;
        world.send().await;
        let own = [1, 2].map(|n| (slot + n) % 3);
        let volumes = own.map(|n| world.slots[n].volume_id());
        world.kill(slot);
        world.slots[slot].volume.put_back(other.slots[slot].volume.copy());
        world.start(slot).await;
        tokio::time::sleep(Duration::from_secs(10)).await;
        assert_eq!(own.map(|n| world.slots[n].volume_id()), volumes);
        let status = world.until(slot, "it stops", |status| status.lifecycle == Lifecycle::Failed).await;
        assert!(status.fatal.unwrap().contains("most replicas of the cell have a different volume"));
        assert_eq!(world.slots[slot].volume_id(), foreign, "it is not set aside");
    });
}

#[test]
fn a_replica_that_has_joined_keeps_its_node_id_though_it_is_ordered_to_found() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        world.kill(1);
        world.slots[1].volume.wipe();
        world.start(1).await;
        world.until(1, "it is a voter again", |status| status.is_ready()).await;
        let refused = world.replica(1).found(world.record(3), Level::NEWEST).await;
        assert!(matches!(refused, Err(crate::Error::FoundedOtherwise)), "{refused:?}");
    });
}

/// A volume of the same slot in another cell with the same names, which ran longer and had more elections.
async fn copy_of_a_foreign_volume() -> BTreeMap<String, Vec<u8>> {
    let mut other = World::founded(3).await;
    for _ in 0..5 {
        other.send().await;
        other.kill(1);
        other.start(1).await;
        other.until(1, "it is back", |status| status.is_ready()).await;
    }
    (0..3).for_each(|n| other.kill(n));
    other.slots[1].volume.copy()
}

#[test]
fn in_a_cell_of_one_a_damaged_file_stops_the_process_and_nothing_is_touched() {
    run(|| async {
        let mut world = World::founded(1).await;
        world.send().await;
        world.kill(0);
        world.slots[0].volume.damage("log.redb", |bytes| bytes.iter_mut().skip(4096).for_each(|b| *b ^= 0x10));
        let before = world.slots[0].volume.copy();
        let names = world.slots[0].volume.names();
        let error = world.try_start(0).await.unwrap_err().to_string();
        assert!(error.contains("no other replica to rebuild from"), "{error}");
        assert_eq!(world.slots[0].volume.names(), names);
        assert!(world.slots[0].volume.copy()["log.redb"] == before["log.redb"], "the file is as it was");
    });
}

#[test]
fn in_a_cell_of_one_a_missing_file_stops_the_process_and_nothing_is_touched() {
    for name in ["log.redb", "log.entries", "state.redb"] {
        run(|| async {
            let mut world = World::founded(1).await;
            world.send().await;
            world.kill(0);
            let mut files = world.slots[0].volume.copy();
            files.remove(name);
            world.slots[0].volume.put_back(files);
            let names = world.slots[0].volume.names();
            let error = world.try_start(0).await.unwrap_err().to_string();
            assert!(error.contains(&format!("{name} is missing")), "{error}");
            assert_eq!(world.slots[0].volume.names(), names);
        });
    }
}

#[test]
fn a_removed_replica_learns_it_when_it_comes_back() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let leader = world.leader().await;
        let lost = (leader + 1) % 3;
        world.isolate(lost, true);
        // Meanwhile, an empty volume is started in the slot.
        let (old_process, old) = world.slots[lost].process.take().unwrap();
        let old_volume = std::mem::take(&mut world.slots[lost].volume);
        world.net.unregister(&world.slots[lost].name);
        world.isolate(lost, false);
        world.start(lost).await;
        // The old process can still dial out, so its ticks arrive, and it is not replaced while it runs.
        tokio::time::sleep(Duration::from_secs(30)).await;
        assert!(!world.status(lost).voter);
        old_volume.cut_power();
        old_process.kill();
        drop(old);
        world.until(lost, "it is a voter", |status| status.is_ready()).await;
        // The old volume returns in place of the new one.
        world.kill(lost);
        world.slots[lost].volume = old_volume;
        world.start(lost).await;
        world.until(lost, "it learns", |status| status.messages.iter().any(|m| m.contains("replaced"))).await;
        world.until(lost, "it is a voter again", |status| status.is_ready()).await;
        world.send().await;
        world.agree().await;
    });
}

#[test]
fn a_panic_under_the_lock_of_the_state_ends_a_quiet_replica() {
    run(|| async {
        let world = World::founded(1).await;
        let bug = std::panic::AssertUnwindSafe(|| world.replica(0).read(|_| panic!("a bug")));
        assert!(std::panic::catch_unwind(bug).is_err());
        world
            .until(0, "it has stopped", |status| status.fatal.as_ref().is_some_and(|why| why.contains("panicked")))
            .await;
    });
}

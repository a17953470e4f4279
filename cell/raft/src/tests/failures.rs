//! Failing disks, damaged files, and rolled-back or foreign volumes.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_types::Level;

use super::{Fixture, message, run};
use crate::Lifecycle;

#[test]
fn a_failed_fsync_stops_the_replica_and_the_others_continue() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let broken = fixture.leader().await;
        fixture.slots[broken].volume.fail_syncs(true);
        let answer = fixture.replica(broken).propose(message(500)).await;
        assert!(answer.is_err(), "{answer:?}");
        let status = fixture.until(broken, "it stops", |status| status.lifecycle == Lifecycle::Failed).await;
        assert!(status.fatal.unwrap().contains("fsync failed"));
        fixture.kill(broken);
        fixture.send().await;
        fixture.slots[broken].volume.fail_syncs(false);
        fixture.start(broken).await;
        fixture.until(broken, "it is back", |status| status.is_ready()).await;
        fixture.converge().await;
    });
}

#[test]
fn a_full_disk_stops_the_replica_and_space_brings_it_back() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let full = (fixture.leader().await + 1) % 3;
        fixture.slots[full].volume.fill_up(true);
        fixture.send_many(300, 2000).await;
        let status = fixture.until(full, "it stops", |status| status.lifecycle == Lifecycle::Failed).await;
        assert!(status.fatal.as_ref().unwrap().contains("the disk is full"), "{status:?}");
        fixture.kill(full);
        fixture.send().await;
        fixture.slots[full].volume.fill_up(false);
        fixture.start(full).await;
        let status = fixture.until(full, "it is back", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), full as u64 + 1, "it is the same replica");
        fixture.converge().await;
    });
}

#[test]
fn a_volume_rolled_back_to_before_its_last_start_is_detected_and_rebuilt() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        fixture.kill(1);
        let earlier = fixture.slots[1].volume.copy();
        fixture.start(1).await;
        fixture.until(1, "it is back", |status| status.is_ready()).await;
        fixture.send().await;
        fixture.kill(1);
        fixture.slots[1].volume.restore(earlier);
        fixture.start(1).await;
        fixture.until(1, "it says so", |status| status.messages.iter().any(|m| m.contains("rolled back"))).await;
        let status = fixture.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        fixture.converge().await;
    });
}

#[test]
fn a_rolled_back_volume_is_detected_however_often_it_started_before_a_peer_answered() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        fixture.kill(1);
        let earlier = fixture.slots[1].volume.copy();
        fixture.start(1).await;
        fixture.until(1, "it is back", |status| status.is_ready()).await;
        fixture.send().await;
        fixture.kill(1);
        fixture.slots[1].volume.restore(earlier);
        fixture.isolate(1, true);
        for _ in 0..5 {
            fixture.start(1).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
            fixture.kill(1);
        }
        fixture.isolate(1, false);
        fixture.start(1).await;
        let status = fixture.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        fixture.converge().await;
    });
}

#[test]
fn a_volume_rolled_back_by_minutes_is_detected_although_the_process_never_restarted() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let earlier = fixture.slots[1].volume.copy();
        tokio::time::sleep(Duration::from_secs(130)).await;
        fixture.send().await;
        fixture.kill(1);
        fixture.slots[1].volume.restore(earlier);
        fixture.start(1).await;
        let status = fixture.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
    });
}

#[test]
fn a_rolled_back_volume_is_detected_later_if_an_uninformed_peer_has_confirmed_it() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let informed = fixture.leader().await;
        let (rolled_back, uninformed) = ((informed + 1) % 3, (informed + 2) % 3);
        fixture.converge().await;
        fixture.kill(uninformed);
        fixture.kill(rolled_back);
        let earlier = fixture.slots[rolled_back].volume.copy();
        fixture.start(rolled_back).await;
        fixture.until(rolled_back, "it is back", |status| status.is_ready()).await;
        fixture.kill(rolled_back);
        fixture.slots[rolled_back].volume.restore(earlier);
        fixture.isolate(informed, true);
        fixture.start(uninformed).await;
        fixture.start(rolled_back).await;
        fixture.until(rolled_back, "it runs", |status| status.lifecycle == Lifecycle::Running).await;
        fixture.isolate(informed, false);
        fixture.until(rolled_back, "it says so", |status| status.messages.concat().contains("rolled back")).await;
        fixture
            .until(rolled_back, "it is another voter", |status| status.is_ready() && status.node.unwrap().get() == 4)
            .await;
    });
}

#[test]
fn a_copy_taken_during_an_unconfirmed_start_is_detected_by_an_unconfirmed_peer() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        (0..3).for_each(|n| fixture.kill(n));
        fixture.start(1).await;
        fixture.until(1, "it waits", |status| status.lifecycle == Lifecycle::Confirming).await;
        let earlier = fixture.slots[1].volume.copy();
        fixture.start(0).await;
        tokio::time::sleep(Duration::from_secs(130)).await;
        fixture.send().await;
        (0..2).for_each(|n| fixture.kill(n));
        fixture.slots[1].volume.restore(earlier);
        fixture.start(0).await;
        fixture.start(1).await;
        fixture.until(1, "it says so", |status| status.messages.iter().any(|m| m.contains("rolled back"))).await;
    });
}

#[test]
fn a_copy_from_when_a_replica_was_the_only_voter_does_not_lead_alone() {
    run(|| async {
        let mut fixture = Fixture::new(3);
        for n in 0..3 {
            fixture.start(n).await;
        }
        fixture.bootstrap(1).await;
        fixture.send().await;
        let earlier = fixture.slots[0].volume.copy();
        fixture.commit(cell_core::Command::ChangeSetting(cell_core::cell::Setting::Voters(3))).await;
        fixture.until(0, "all vote", |status| status.voters.len() == 3).await;
        tokio::time::sleep(Duration::from_secs(130)).await;
        (0..3).for_each(|n| fixture.kill(n));
        fixture.slots[0].volume.restore(earlier);
        fixture.start(1).await;
        fixture.start(0).await;
        // This message comes from the check before Raft starts.
        fixture
            .until(0, "it says so", |status| status.messages.iter().any(|m| m.contains("higher boot counter for node")))
            .await;
    });
}

#[test]
fn a_volume_that_lacks_recently_acknowledged_entries_is_detected_by_the_leader() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        fixture.converge().await;
        let follower = (fixture.leader().await + 1) % 3;
        let earlier = fixture.slots[follower].volume.copy();
        fixture.send().await;
        fixture.converge().await;
        fixture.kill(follower);
        fixture.slots[follower].volume.restore(earlier);
        fixture.start(follower).await;
        let status = fixture.until(follower, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        fixture.converge().await;
    });
}

#[test]
fn a_damaged_log_file_is_quarantined_until_the_replica_is_rebuilt() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        for _ in 0..10 {
            fixture.send().await;
        }
        fixture.kill(2);
        fixture.slots[2].volume.damage("log.redb", |bytes| bytes.iter_mut().skip(4096).for_each(|b| *b ^= 0x10));
        fixture.start(2).await;
        assert!(fixture.slots[2].volume.names().iter().any(|name| name == "set-aside-1.log.redb"));
        fixture.until(2, "it is a voter again", |status| status.is_ready()).await;
        fixture
            .eventually("the damaged files are removed", |fixture| {
                !fixture.slots[2].volume.names().iter().any(|name| name.starts_with("set-aside"))
            })
            .await;
        fixture.converge().await;
    });
}

#[test]
fn damage_to_any_file_is_either_noticed_or_harmless() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        for _ in 0..10 {
            fixture.send().await;
        }
        fixture.replica(2).shutdown().await;
        fixture.kill(2);
        let intact = fixture.slots[2].volume.copy();
        let names = ["log.entries", "log.redb", "state.redb"];
        for (name, at) in names.into_iter().flat_map(|name| (0..12).map(move |n| (name, n))) {
            fixture.slots[2].volume.restore(intact.clone());
            let len = intact[name].len();
            // The damage is spread over the file, with a different bit each time.
            fixture.slots[2].volume.damage(name, |bytes| bytes[at * len / 12 + 7 * at] ^= 1 << (at % 8));
            match fixture.try_start(2).await {
                Err(error) => panic!("{name} {at}: {error}"),
                Ok(()) => {
                    fixture.send().await;
                    fixture.kill(2);
                }
            }
        }
    });
}

#[test]
fn a_truncated_state_file_is_quarantined_and_the_replica_rebuilt() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        fixture.kill(0);
        fixture.slots[0].volume.damage("state.redb", |bytes| bytes.truncate(1000));
        fixture.start(0).await;
        fixture.until(0, "it is a voter again", |status| status.is_ready()).await;
        fixture.converge().await;
    });
}

#[test]
fn the_volume_of_a_foreign_cluster_is_quarantined() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        fixture.kill(2);
        fixture.slots[2].volume.wipe();
        fixture.slots[2].cluster = "another".parse().unwrap();
        fixture.start(2).await;
        fixture.kill(2);
        fixture.slots[2].cluster = "test".parse().unwrap();
        fixture.start(2).await;
        assert!(
            fixture.status(2).messages.iter().any(|m| m.contains("cluster another")),
            "{:?}",
            fixture.status(2).messages
        );
        fixture.until(2, "it is a voter again", |status| status.is_ready()).await;
    });
}

#[test]
fn the_volume_of_a_foreign_cell_of_the_same_name_is_quarantined() {
    run(|| async {
        let foreign = copy_of_a_foreign_volume().await;
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        fixture.kill(1);
        fixture.slots[1].volume.restore(foreign);
        fixture.start(1).await;
        fixture.until(1, "it says so", |status| status.messages.iter().any(|m| m.contains("foreign cell"))).await;
        let status = fixture.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        fixture.converge().await;
    });
}

#[test]
fn the_volume_of_a_foreign_cell_is_quarantined_even_if_all_start_at_the_same_time() {
    run(|| async {
        let foreign = copy_of_a_foreign_volume().await;
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        (0..3).for_each(|n| fixture.kill(n));
        fixture.slots[1].volume.restore(foreign);
        for n in [1, 0, 2] {
            fixture.start(n).await;
        }
        fixture.until(1, "it says so", |status| status.messages.iter().any(|m| m.contains("foreign cell"))).await;
        let status = fixture.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        fixture.converge().await;
    });
}

#[test]
fn a_foreign_cell_that_has_shrunk_to_one_does_not_lead_and_retires_no_node_here() {
    run(|| async {
        let mut other = Fixture::bootstrapped(3).await;
        other.commit(cell_core::Command::ChangeSetting(cell_core::cell::Setting::Voters(1))).await;
        let slot = other.leader().await;
        other.until(slot, "it is alone", |status| status.voters.len() == 1).await;
        tokio::time::sleep(Duration::from_secs(5)).await;
        let foreign = other.slots[slot].volume_id();
        (0..3).for_each(|n| other.kill(n));

        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let own = [1, 2].map(|n| (slot + n) % 3);
        let volumes = own.map(|n| fixture.slots[n].volume_id());
        fixture.kill(slot);
        fixture.slots[slot].volume.restore(other.slots[slot].volume.copy());
        fixture.start(slot).await;
        tokio::time::sleep(Duration::from_secs(10)).await;
        assert_eq!(own.map(|n| fixture.slots[n].volume_id()), volumes);
        let status = fixture.until(slot, "it stops", |status| status.lifecycle == Lifecycle::Failed).await;
        assert!(status.fatal.unwrap().contains("most replicas of the cell have a different volume"));
        assert_eq!(fixture.slots[slot].volume_id(), foreign, "it is not set aside");
    });
}

#[test]
fn a_replica_that_has_joined_refuses_a_bootstrap_request() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        fixture.kill(1);
        fixture.slots[1].volume.wipe();
        fixture.start(1).await;
        fixture.until(1, "it is a voter again", |status| status.is_ready()).await;
        let refused = fixture.replica(1).bootstrap(fixture.record(3), Level::NEWEST).await;
        assert!(matches!(refused, Err(crate::Error::BootstrapConflict)), "{refused:?}");
    });
}

/// A volume of the same slot in another cell with the same names, which ran longer and had more elections.
async fn copy_of_a_foreign_volume() -> BTreeMap<String, Vec<u8>> {
    let mut other = Fixture::bootstrapped(3).await;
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
        let mut fixture = Fixture::bootstrapped(1).await;
        fixture.send().await;
        fixture.kill(0);
        fixture.slots[0].volume.damage("log.redb", |bytes| bytes.iter_mut().skip(4096).for_each(|b| *b ^= 0x10));
        let before = fixture.slots[0].volume.copy();
        let names = fixture.slots[0].volume.names();
        let error = fixture.try_start(0).await.unwrap_err().to_string();
        assert!(error.contains("no other replica to rebuild from"), "{error}");
        assert_eq!(fixture.slots[0].volume.names(), names);
        assert!(fixture.slots[0].volume.copy()["log.redb"] == before["log.redb"], "the file is as it was");
    });
}

#[test]
fn in_a_cell_of_one_a_missing_file_stops_the_process_and_nothing_is_touched() {
    for name in ["log.redb", "log.entries", "state.redb"] {
        run(|| async {
            let mut fixture = Fixture::bootstrapped(1).await;
            fixture.send().await;
            fixture.kill(0);
            let mut files = fixture.slots[0].volume.copy();
            files.remove(name);
            fixture.slots[0].volume.restore(files);
            let names = fixture.slots[0].volume.names();
            let error = fixture.try_start(0).await.unwrap_err().to_string();
            assert!(error.contains(&format!("{name} is missing")), "{error}");
            assert_eq!(fixture.slots[0].volume.names(), names);
        });
    }
}

#[test]
fn a_removed_replica_learns_it_when_it_comes_back() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let leader = fixture.leader().await;
        let lost = (leader + 1) % 3;
        fixture.isolate(lost, true);
        // Meanwhile, an empty volume is started in the slot.
        let (old_process, old) = fixture.slots[lost].process.take().unwrap();
        let old_volume = std::mem::take(&mut fixture.slots[lost].volume);
        fixture.net.unregister(&fixture.slots[lost].name);
        fixture.isolate(lost, false);
        fixture.start(lost).await;
        // The old process can still dial out, so its ticks arrive, and it is not replaced while it runs.
        tokio::time::sleep(Duration::from_secs(30)).await;
        assert!(!fixture.status(lost).voter);
        old_volume.cut_power();
        old_process.kill();
        drop(old);
        fixture.until(lost, "it is a voter", |status| status.is_ready()).await;
        // The old volume returns in place of the new one.
        fixture.kill(lost);
        fixture.slots[lost].volume = old_volume;
        fixture.start(lost).await;
        fixture.until(lost, "it learns", |status| status.messages.iter().any(|m| m.contains("replaced"))).await;
        fixture.until(lost, "it is a voter again", |status| status.is_ready()).await;
        fixture.send().await;
        fixture.converge().await;
    });
}

#[test]
fn a_panic_under_the_state_lock_stops_an_idle_replica() {
    run(|| async {
        let fixture = Fixture::bootstrapped(1).await;
        let bug = std::panic::AssertUnwindSafe(|| fixture.replica(0).read(|_| panic!("a bug")));
        assert!(std::panic::catch_unwind(bug).is_err());
        fixture
            .until(0, "it has stopped", |status| status.fatal.as_ref().is_some_and(|why| why.contains("panicked")))
            .await;
    });
}

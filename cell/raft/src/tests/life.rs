//! The lifecycle of a cell: bootstrap, proposals, leadership, restarts, and replicas that join and leave.

use std::ops::Range;
use std::time::Duration;

use cell_types::Level;
use tokio::time::sleep;

use super::process::set_disk_delay;
use super::{World, message, run};
use crate::Role;

#[test]
fn a_founded_cell_elects_a_leader_and_answers_commands() {
    run(|| async {
        let mut world = World::founded(3).await;
        assert_eq!(world.send().await, 1);
        world.agree().await;
        for n in 0..3 {
            assert_eq!(world.status(n).voters, world.names());
            assert_eq!(world.status(n).node.unwrap().get(), n as u64 + 1);
        }
    });
}

#[test]
fn commands_are_applied_in_the_order_of_their_submission() {
    run(|| async {
        let mut world = World::founded(3).await;
        let leader = world.leader().await;
        let commands = (1..=3000).map(|n| message(n * 50)).collect();
        let answers = world.replica(leader).propose_many(commands).await;
        let numbers: Vec<_> = answers
            .into_iter()
            .map(|answer| match answer.unwrap() {
                cell_core::Reply::Sent { cseq, .. } => cseq.get(),
                other => panic!("{other:?}"),
            })
            .collect();
        assert_eq!(numbers, (1..=3000).collect::<Vec<_>>());
        assert!(world.status(leader).last_log < 200, "many commands share an entry");
        world.send().await;
    });
}

#[test]
fn a_cell_goes_on_without_its_leader_and_takes_it_back() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let dead = world.leader().await;
        world.kill(dead);
        world.send().await;
        world.start(dead).await;
        world.until(dead, "it is back", |status| status.is_ready() && status.applied > 0).await;
        world.agree().await;
    });
}

#[test]
fn a_cell_that_loses_all_its_processes_has_everything_that_it_answered() {
    run(|| async {
        let mut world = World::founded(3).await;
        for _ in 0..20 {
            world.send().await;
        }
        (0..3).for_each(|n| world.kill(n));
        for n in 0..3 {
            world.start(n).await;
        }
        let leader = world.leader().await;
        // A retried message is answered with its original number.
        let again = world.replica(leader).propose(message(7)).await.unwrap();
        assert!(matches!(again, cell_core::Reply::Sent { again: true, .. }), "{again:?}");
        world.agree().await;
    });
}

#[test]
fn a_cell_of_one_serves_and_restarts() {
    run(|| async {
        let mut world = World::founded(1).await;
        world.send().await;
        world.kill(0);
        world.start(0).await;
        world.send().await;
        world.replica(0).shutdown().await;
        assert_eq!(world.status(0).lifecycle, crate::Lifecycle::Stopped);
    });
}

#[test]
fn founding_again_changes_nothing_and_a_stranger_is_not_founded() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        world.replica(0).found(world.record(3), Level::NEWEST).await.unwrap();
        let mut other = world.record(3);
        other.founders[0].1 = cell_types::VolumeId::new(5);
        assert!(matches!(world.replica(0).found(other, Level::NEWEST).await, Err(crate::Error::NotListed)));
        assert_eq!(world.send().await, 1);
    });
}

#[test]
fn an_order_that_is_repeated_while_a_replica_begins_is_never_refused() {
    run(|| async {
        let mut world = World::new(3);
        for n in 0..3 {
            world.start(n).await;
        }
        set_disk_delay(Duration::from_millis(7));
        world.found(3).await;
        for _ in 0..500 {
            world.replica(2).found(world.record(3), Level::NEWEST).await.unwrap();
        }
        assert_eq!(world.send().await, 1);
    });
}

#[test]
fn leadership_is_handed_over_on_request() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let leader = world.leader().await;
        world.replica(leader).hand_over(None).await.unwrap();
        let next = world.leader().await;
        assert_ne!(next, leader);
        assert_eq!(world.status(leader).role, Role::Follower);
        world.send().await;
    });
}

#[test]
fn a_dead_follower_of_a_quiet_cell_is_no_heir() {
    for dead in [1, 2] {
        run(move || async move {
            let mut world = World::founded(3).await;
            world.send().await;
            world.agree().await;
            sleep(Duration::from_secs(5)).await;
            let leader = world.leader().await;
            world.kill((leader + dead) % 3);
            sleep(Duration::from_millis(200)).await;
            let began = tokio::time::Instant::now();
            world.replica(leader).hand_over(None).await.unwrap();
            assert!(began.elapsed() < Duration::from_millis(100), "{:?}", began.elapsed());
        });
    }
}

#[test]
fn a_cell_goes_on_after_a_hand_over_that_nobody_heard_of() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let leader = world.leader().await;
        world.isolate(leader, true);
        world.kill((leader + 1) % 3);
        // Only the leader has this entry, so it would not vote for the one that is left.
        let before = world.status(leader).last_log;
        world.send_to(leader).await;
        assert!(world.status(leader).last_log > before);
        assert!(world.replica(leader).hand_over(None).await.is_err());
        world.isolate(leader, false);
        world.send().await;
        world.agree().await;
    });
}

#[test]
fn a_restarted_voter_elects_nobody_while_a_lease_that_it_gave_may_last() {
    run(|| async {
        let mut world = World::founded(3).await;
        for _ in 0..5 {
            world.send().await;
            let leader = world.leader().await;
            let (restarted, candidate) = ((leader + 1) % 3, (leader + 2) % 3);
            world.isolate(candidate, true);
            sleep(Duration::from_secs(2)).await;
            world.kill(restarted);
            world.isolate(candidate, false);
            world.isolate(leader, true);
            let began = tokio::time::Instant::now();
            world.start(restarted).await;
            let old = world.slots[leader].name.clone();
            world
                .until(candidate, "another leads", |status| status.leader.as_ref().is_some_and(|new| *new != old))
                .await;
            assert!(began.elapsed() >= Duration::from_millis(450), "{:?}", began.elapsed());
            world.isolate(leader, false);
            world.agree().await;
        }
    });
}

#[test]
fn a_leader_that_is_started_again_soon_finds_another_one() {
    run(|| async {
        let mut world = World::founded(3).await;
        for _ in 0..10 {
            world.send().await;
            world.agree().await;
            sleep(Duration::from_secs(1)).await;
            let leader = world.leader().await;
            world.kill(leader);
            sleep(Duration::from_millis(200)).await;
            world.start(leader).await;
            assert_ne!(world.leader().await, leader);
        }
    });
}

#[test]
fn a_leader_ends_at_once_though_a_follower_is_silent() {
    run(|| async {
        let mut world = World::founded(3).await;
        let leader = world.leader().await;
        world.net.deafen(world.slots[(leader + 1) % 3].name.clone());
        world.send().await;
        sleep(Duration::from_millis(200)).await;
        let began = tokio::time::Instant::now();
        world.replica(leader).shutdown().await;
        assert!(began.elapsed() < Duration::from_millis(100), "{:?}", began.elapsed());
    });
}

#[test]
fn a_leader_without_a_quorum_answers_no_read_and_no_command() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let leader = world.leader().await;
        world.isolate(leader, true);
        sleep(Duration::from_secs(2)).await;
        assert!(world.replica(leader).read_index().await.is_err());
        assert!(world.replica(leader).propose(message(999)).await.is_err());
        world.isolate(leader, false);
        world.send().await;
        world.agree().await;
    });
}

#[test]
fn a_wiped_volume_heals_with_a_node_id_that_was_never_used() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        world.kill(1);
        world.slots[1].volume.wipe();
        world.start(1).await;
        let status = world.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        world.send().await;
        world.agree().await;
        let leader = world.leader().await;
        let is_retired = |s: &cell_core::State| s.registry().iter().any(|r| r.node.get() == 2 && r.retired);
        world.eventually("node 2 is retired", |world| world.replica(leader).read(is_retired).unwrap()).await;
        assert_eq!(world.status(leader).voters.len(), 3);
    });
}

#[test]
fn a_live_voter_is_not_replaced_by_a_second_process_of_its_slot() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let leader = world.leader().await;
        let slot = (leader + 1) % 3;
        // A second process with an empty volume, which can dial out but is not reachable by its name.
        let other = super::cell::Slot::new(world.slots[slot].name.clone());
        let process = super::Process::new();
        let second = other.launch(&process, world.net.peers(&other.name), world.names()).await.unwrap();
        sleep(Duration::from_secs(90)).await;
        assert!(!second.status().borrow().voter);
        assert!(world.status(slot).is_ready());
        assert_eq!(world.status(slot).node.unwrap().get(), slot as u64 + 1);
        process.kill();
        world.send().await;
    });
}

#[test]
fn a_volume_is_forgotten_a_minute_after_it_registered_however_long_the_leader_leads() {
    run(|| async {
        let world = World::founded(3).await;
        sleep(Duration::from_secs(90)).await;
        let leader = world.leader().await;
        let other = super::cell::Slot::new(world.slots[(leader + 1) % 3].name.clone());
        let process = super::Process::new();
        let second = other.launch(&process, world.net.peers(&other.name), world.names()).await.unwrap();
        second.status().wait_for(|status| status.node.is_some()).await.unwrap();
        // The process is killed before it sends a tick.
        process.kill();
        let is_retired = |state: &cell_core::State| state.registry().iter().any(|known| known.retired);
        sleep(Duration::from_secs(30)).await;
        assert!(!world.replica(leader).read(is_retired).unwrap(), "it may only be slow");
        sleep(Duration::from_secs(60)).await;
        assert!(world.replica(leader).read(is_retired).unwrap());
    });
}

#[test]
fn a_cell_grows_and_shrinks_with_its_setting() {
    run(|| async {
        let mut world = World::new(3);
        for n in 0..3 {
            world.start(n).await;
        }
        world.found(1).await;
        world.until(0, "it leads", |status| status.is_ready()).await;
        world.commit(cell_core::Command::ChangeSetting(cell_core::stored::Setting::Voters(3))).await;
        for n in 0..3 {
            world.until(n, "it votes", |status| status.is_ready() && status.voters.len() == 3).await;
        }
        world.send().await;
        world.agree().await;
        world.replica(world.leader().await).checkpoint().await;
        world.commit(cell_core::Command::ChangeSetting(cell_core::stored::Setting::Voters(1))).await;
        let leader = world.leader().await;
        world.until(leader, "it is alone", |status| status.voters.len() == 1).await;
        world.send().await;
        let other = (leader + 1) % 3;
        world
            .until(other, "it is refused", |status| status.messages.iter().any(|m| m.contains("rejected this replica")))
            .await;

        // Its last checkpoint knows three voters.
        (0..3).for_each(|n| world.kill(n));
        world.start(leader).await;
        world.send().await;
    });
}

#[test]
fn a_restarted_replica_has_caught_up_once_a_leader_has_reached_it() {
    run(|| async {
        let mut world = World::founded(3).await;
        let follower = (world.leader().await + 1) % 3;
        world.send().await;
        world.agree().await;
        assert!(world.replica(follower).checkpoint().await);
        world.kill(follower);
        world.net.hide(Some(world.slots[follower].name.clone()));
        world.send().await;
        world.start(follower).await;
        assert!(!world.until(follower, "it is a voter", |status| status.is_ready()).await.has_caught_up);
        world.net.hide(None);
        world.until(follower, "it has caught up", |status| status.has_caught_up).await;
    });
}

#[test]
fn a_restarted_leader_has_caught_up_once_it_has_applied_its_log() {
    run(|| async {
        let mut world = World::founded(1).await;
        let before = world.until(0, "it leads", |status| status.role == Role::Leader).await.last_log;
        world.send().await;
        let applied = world.until(0, "it has applied that", |status| status.applied > before).await.applied;
        world.kill(0);
        set_disk_delay(Duration::from_millis(100));
        world.start(0).await;
        assert!(world.until(0, "it has caught up", |status| status.has_caught_up).await.applied >= applied);
    });
}

#[test]
fn commands_that_wait_through_a_stall_are_applied_in_order_and_none_is_refused() {
    run(|| async {
        let world = World::founded(3).await;
        let leader = world.leader().await;
        let propose = |numbers: Range<u128>| world.replica(leader).propose_many(numbers.map(message).collect());
        let cut = |is_cut| (0..3).for_each(|n| world.isolate(n, is_cut));
        let later = async |millis, numbers| {
            sleep(Duration::from_millis(millis)).await;
            propose(numbers).await
        };
        cut(true);
        // The first entry is in the log. The second is refused because the lease has expired, and the third waits for a
        // free slot in flight.
        let answers = tokio::join!(propose(0..1), later(460, 1..101), later(465, 101..201), async {
            sleep(Duration::from_millis(470)).await;
            cut(false);
        });
        let number = |answer| match answer {
            Ok(cell_core::Reply::Sent { cseq, .. }) => cseq.get(),
            other => panic!("{other:?}"),
        };
        let numbers: Vec<_> = [answers.0, answers.1, answers.2].into_iter().flatten().map(number).collect();
        assert_eq!(numbers, (0..201).map(|n| n / 50 + 1).collect::<Vec<_>>());
    });
}

#[test]
fn a_change_of_voters_that_was_given_up_half_way_is_finished() {
    run(|| async {
        let mut world = World::founded(3).await;
        let leader = world.leader().await;
        let (new, other) = ((leader + 1) % 3, (leader + 2) % 3);
        world.kill(new);
        world.slots[new].volume.wipe();
        world.start(new).await;
        let is_learner = |status: &crate::Status| {
            status.members.iter().any(|member| member.node.get() == 4) && status.applied == status.last_log
        };
        world.until(leader, "the successor learns", is_learner).await;
        // The old voters have no majority without it.
        world.isolate(other, true);
        world.until(leader, "both sets of voters count", |status| status.last_log > status.applied).await;
        sleep(Duration::from_secs(7)).await;
        world.isolate(other, false);
        world.until(new, "it is a voter", |status| status.is_ready()).await;
        world.kill(other);
        world.send().await;
    });
}

//! The lifecycle of a cell: bootstrap, proposals, leadership, restarts, and replicas that join and leave.

use std::ops::Range;
use std::time::Duration;

use cell_types::Level;
use tokio::time::sleep;

use super::process::set_disk_delay;
use super::{Fixture, message, run};
use crate::Role;

#[test]
fn a_bootstrapped_cell_elects_a_leader_and_answers_commands() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        assert_eq!(fixture.send().await, 1);
        fixture.converge().await;
        for n in 0..3 {
            assert_eq!(fixture.status(n).voters, fixture.names());
            assert_eq!(fixture.status(n).node.unwrap().get(), n as u64 + 1);
        }
    });
}

#[test]
fn commands_are_applied_in_the_order_of_their_submission() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        let commands = (1..=3000).map(|n| message(n * 50)).collect();
        let answers = fixture.replica(leader).propose_many(commands).await;
        let numbers: Vec<_> = answers
            .into_iter()
            .map(|answer| match answer.unwrap() {
                cell_core::Reply::Sent { cseq, .. } => cseq.get(),
                other => panic!("{other:?}"),
            })
            .collect();
        assert_eq!(numbers, (1..=3000).collect::<Vec<_>>());
        assert!(fixture.status(leader).last_log < 200, "many commands share an entry");
        fixture.send().await;
    });
}

#[test]
fn a_cell_continues_without_its_leader_and_lets_it_rejoin() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let dead = fixture.leader().await;
        fixture.kill(dead);
        fixture.send().await;
        fixture.start(dead).await;
        fixture.until(dead, "it is back", |status| status.is_ready() && status.applied > 0).await;
        fixture.converge().await;
    });
}

#[test]
fn a_cell_that_loses_all_its_processes_keeps_everything_that_it_acknowledged() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        for _ in 0..20 {
            fixture.send().await;
        }
        (0..3).for_each(|n| fixture.kill(n));
        for n in 0..3 {
            fixture.start(n).await;
        }
        let leader = fixture.leader().await;
        // A retried message is answered with its original number.
        let again = fixture.replica(leader).propose(message(7)).await.unwrap();
        assert!(matches!(again, cell_core::Reply::Sent { again: true, .. }), "{again:?}");
        fixture.converge().await;
    });
}

#[test]
fn a_cell_of_one_serves_and_restarts() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(1).await;
        fixture.send().await;
        fixture.kill(0);
        fixture.start(0).await;
        fixture.send().await;
        fixture.replica(0).shutdown().await;
        assert_eq!(fixture.status(0).lifecycle, crate::Lifecycle::Stopped);
    });
}

#[test]
fn bootstrap_is_idempotent_and_refused_by_an_unlisted_volume() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        fixture.replica(0).bootstrap(fixture.record(3), Level::NEWEST).await.unwrap();
        let mut other = fixture.record(3);
        other.initial_members[0].1 = cell_types::VolumeId::new(5);
        assert!(matches!(fixture.replica(0).bootstrap(other, Level::NEWEST).await, Err(crate::Error::NotListed)));
        assert_eq!(fixture.send().await, 1);
    });
}

#[test]
fn a_bootstrap_request_that_is_repeated_during_startup_is_never_refused() {
    run(|| async {
        let mut fixture = Fixture::new(3);
        for n in 0..3 {
            fixture.start(n).await;
        }
        set_disk_delay(Duration::from_millis(7));
        fixture.bootstrap(3).await;
        for _ in 0..500 {
            fixture.replica(2).bootstrap(fixture.record(3), Level::NEWEST).await.unwrap();
        }
        assert_eq!(fixture.send().await, 1);
    });
}

#[test]
fn leadership_is_transferred_on_request() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let leader = fixture.leader().await;
        fixture.replica(leader).transfer_leadership(None).await.unwrap();
        let next = fixture.leader().await;
        assert_ne!(next, leader);
        assert_eq!(fixture.status(leader).role, Role::Follower);
        fixture.send().await;
    });
}

#[test]
fn a_dead_follower_of_an_idle_cell_is_not_chosen_as_successor() {
    for dead in [1, 2] {
        run(move || async move {
            let mut fixture = Fixture::bootstrapped(3).await;
            fixture.send().await;
            fixture.converge().await;
            sleep(Duration::from_secs(5)).await;
            let leader = fixture.leader().await;
            fixture.kill((leader + dead) % 3);
            sleep(Duration::from_millis(200)).await;
            let began = tokio::time::Instant::now();
            fixture.replica(leader).transfer_leadership(None).await.unwrap();
            assert!(began.elapsed() < Duration::from_millis(100), "{:?}", began.elapsed());
        });
    }
}

#[test]
fn a_cell_recovers_from_a_leadership_transfer_that_reached_no_voter() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let leader = fixture.leader().await;
        fixture.isolate(leader, true);
        fixture.kill((leader + 1) % 3);
        // Only the leader has this entry, so it would not vote for the one that is left.
        let before = fixture.status(leader).last_log;
        fixture.send_to(leader).await;
        assert!(fixture.status(leader).last_log > before);
        assert!(fixture.replica(leader).transfer_leadership(None).await.is_err());
        fixture.isolate(leader, false);
        fixture.send().await;
        fixture.converge().await;
    });
}

#[test]
fn a_restarted_voter_grants_no_vote_while_a_lease_that_it_gave_may_last() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        for _ in 0..5 {
            fixture.send().await;
            let leader = fixture.leader().await;
            let (restarted, candidate) = ((leader + 1) % 3, (leader + 2) % 3);
            fixture.isolate(candidate, true);
            sleep(Duration::from_secs(2)).await;
            fixture.kill(restarted);
            fixture.isolate(candidate, false);
            fixture.isolate(leader, true);
            let began = tokio::time::Instant::now();
            fixture.start(restarted).await;
            let old = fixture.slots[leader].name.clone();
            fixture
                .until(candidate, "another leads", |status| status.leader.as_ref().is_some_and(|new| *new != old))
                .await;
            assert!(began.elapsed() >= Duration::from_millis(450), "{:?}", began.elapsed());
            fixture.isolate(leader, false);
            fixture.converge().await;
        }
    });
}

#[test]
fn a_leader_that_is_started_again_soon_finds_another_one() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        for _ in 0..10 {
            fixture.send().await;
            fixture.converge().await;
            sleep(Duration::from_secs(1)).await;
            let leader = fixture.leader().await;
            fixture.kill(leader);
            sleep(Duration::from_millis(200)).await;
            fixture.start(leader).await;
            assert_ne!(fixture.leader().await, leader);
        }
    });
}

#[test]
fn a_leader_shuts_down_at_once_though_a_follower_is_silent() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        fixture.net.blackhole(fixture.slots[(leader + 1) % 3].name.clone());
        fixture.send().await;
        sleep(Duration::from_millis(200)).await;
        let began = tokio::time::Instant::now();
        fixture.replica(leader).shutdown().await;
        assert!(began.elapsed() < Duration::from_millis(100), "{:?}", began.elapsed());
    });
}

#[test]
fn a_leader_without_a_quorum_answers_no_read_and_no_command() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let leader = fixture.leader().await;
        fixture.isolate(leader, true);
        sleep(Duration::from_secs(2)).await;
        assert!(fixture.replica(leader).read_index().await.is_err());
        assert!(fixture.replica(leader).propose(message(999)).await.is_err());
        fixture.isolate(leader, false);
        fixture.send().await;
        fixture.converge().await;
    });
}

#[test]
fn a_wiped_volume_heals_with_a_node_id_that_was_never_used() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        fixture.kill(1);
        fixture.slots[1].volume.wipe();
        fixture.start(1).await;
        let status = fixture.until(1, "it is a voter again", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), 4);
        fixture.send().await;
        fixture.converge().await;
        let leader = fixture.leader().await;
        let is_retired = |s: &cell_core::State| s.registry().iter().any(|r| r.node.get() == 2 && r.retired);
        fixture.eventually("node 2 is retired", |fixture| fixture.replica(leader).read(is_retired).unwrap()).await;
        assert_eq!(fixture.status(leader).voters.len(), 3);
    });
}

#[test]
fn a_live_voter_is_not_replaced_by_a_second_process_of_its_slot() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let leader = fixture.leader().await;
        let slot = (leader + 1) % 3;
        // A second process with an empty volume, which can dial out but is not reachable by its name.
        let other = super::cell::Slot::new(fixture.slots[slot].name.clone());
        let process = super::Process::new();
        let second = other.launch(&process, fixture.net.peers(&other.name), fixture.names()).await.unwrap();
        sleep(Duration::from_secs(90)).await;
        assert!(!second.status().borrow().voter);
        assert!(fixture.status(slot).is_ready());
        assert_eq!(fixture.status(slot).node.unwrap().get(), slot as u64 + 1);
        process.kill();
        fixture.send().await;
    });
}

#[test]
fn a_volume_is_forgotten_a_minute_after_it_registered_however_long_the_leader_leads() {
    run(|| async {
        let fixture = Fixture::bootstrapped(3).await;
        sleep(Duration::from_secs(90)).await;
        let leader = fixture.leader().await;
        let other = super::cell::Slot::new(fixture.slots[(leader + 1) % 3].name.clone());
        let process = super::Process::new();
        let second = other.launch(&process, fixture.net.peers(&other.name), fixture.names()).await.unwrap();
        second.status().wait_for(|status| status.node.is_some()).await.unwrap();
        // The process is killed before it sends a tick.
        process.kill();
        let is_retired = |state: &cell_core::State| state.registry().iter().any(|known| known.retired);
        sleep(Duration::from_secs(30)).await;
        assert!(!fixture.replica(leader).read(is_retired).unwrap(), "it may only be slow");
        sleep(Duration::from_secs(60)).await;
        assert!(fixture.replica(leader).read(is_retired).unwrap());
    });
}

#[test]
fn a_cell_grows_and_shrinks_with_its_setting() {
    run(|| async {
        let mut fixture = Fixture::new(3);
        for n in 0..3 {
            fixture.start(n).await;
        }
        fixture.bootstrap(1).await;
        fixture.until(0, "it leads", |status| status.is_ready()).await;
        fixture.commit(cell_core::Command::ChangeSetting(cell_core::cell::Setting::Voters(3))).await;
        for n in 0..3 {
            fixture.until(n, "it votes", |status| status.is_ready() && status.voters.len() == 3).await;
        }
        fixture.send().await;
        fixture.converge().await;
        fixture.replica(fixture.leader().await).checkpoint().await;
        fixture.commit(cell_core::Command::ChangeSetting(cell_core::cell::Setting::Voters(1))).await;
        let leader = fixture.leader().await;
        fixture.until(leader, "it is alone", |status| status.voters.len() == 1).await;
        fixture.send().await;
        let other = (leader + 1) % 3;
        fixture
            .until(other, "it is refused", |status| status.messages.iter().any(|m| m.contains("rejected this replica")))
            .await;

        // Its last checkpoint knows three voters.
        (0..3).for_each(|n| fixture.kill(n));
        fixture.start(leader).await;
        fixture.send().await;
    });
}

#[test]
fn a_restarted_replica_has_caught_up_once_a_leader_has_reached_it() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let follower = (fixture.leader().await + 1) % 3;
        fixture.send().await;
        fixture.converge().await;
        assert!(fixture.replica(follower).checkpoint().await);
        fixture.kill(follower);
        fixture.net.hide(Some(fixture.slots[follower].name.clone()));
        fixture.send().await;
        fixture.start(follower).await;
        assert!(!fixture.until(follower, "it is a voter", |status| status.is_ready()).await.has_caught_up);
        fixture.net.hide(None);
        fixture.until(follower, "it has caught up", |status| status.has_caught_up).await;
    });
}

#[test]
fn a_restarted_leader_has_caught_up_once_it_has_applied_its_log() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(1).await;
        let before = fixture.until(0, "it leads", |status| status.role == Role::Leader).await.last_log;
        fixture.send().await;
        let applied = fixture.until(0, "it has applied that", |status| status.applied > before).await.applied;
        fixture.kill(0);
        set_disk_delay(Duration::from_millis(100));
        fixture.start(0).await;
        assert!(fixture.until(0, "it has caught up", |status| status.has_caught_up).await.applied >= applied);
    });
}

#[test]
fn commands_that_wait_through_a_stall_are_applied_in_order_and_none_is_refused() {
    run(|| async {
        let fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        let propose = |numbers: Range<u128>| fixture.replica(leader).propose_many(numbers.map(message).collect());
        let cut = |is_cut| (0..3).for_each(|n| fixture.isolate(n, is_cut));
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
fn a_change_of_voters_that_timed_out_halfway_is_finished() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        let (new, other) = ((leader + 1) % 3, (leader + 2) % 3);
        fixture.kill(new);
        fixture.slots[new].volume.wipe();
        fixture.start(new).await;
        let is_learner = |status: &crate::Status| {
            status.members.iter().any(|member| member.node.get() == 4) && status.applied == status.last_log
        };
        fixture.until(leader, "the successor learns", is_learner).await;
        // The old voters have no majority without it.
        fixture.isolate(other, true);
        fixture.until(leader, "both sets of voters count", |status| status.last_log > status.applied).await;
        sleep(Duration::from_secs(7)).await;
        fixture.isolate(other, false);
        fixture.until(new, "it is a voter", |status| status.is_ready()).await;
        fixture.kill(other);
        fixture.send().await;
    });
}

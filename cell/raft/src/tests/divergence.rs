//! Replicas whose state has diverged from their cell's.

use std::time::Duration;

use super::{World, message, run};
use crate::Lifecycle;

/// Gives a replica a different history at the same log position.
async fn mislead(world: &mut World, wrong: usize) {
    world.send().await;
    world.agree().await;
    let found = world.founding();
    world.replica(wrong).tamper(|state| {
        let (at, membership) = state.applied();
        let (at, (membership_at, membership)) = (at.unwrap(), membership.unwrap());
        let database = redb::Builder::new().create_with_backend(redb::backends::InMemoryBackend::new()).unwrap();
        let mut other = cell_core::State::open(database).unwrap();
        other.note(membership_at, Some(membership));
        let commands = vec![cell_core::Command::Found(found), message(12345)];
        let batch = cell_core::Batch { stamp: state.log_time(), commands };
        other.apply(at, &batch, &mut Vec::new()).unwrap();
        *state = other;
    });
}

/// Returns the slots that have stopped after half a minute of traffic.
async fn stopping(world: &World, slots: &[usize]) -> Vec<usize> {
    for number in 0..60 {
        for slot in slots {
            // Only the leader accepts it, if there is one.
            drop(
                tokio::time::timeout(Duration::from_millis(100), world.replica(*slot).propose(message(900 + number)))
                    .await,
            );
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    let has_diverged =
        |slot: &usize| world.status(*slot).fatal.inspect(|why| assert!(why.contains("diverged"), "{why}")).is_some();
    slots.iter().copied().filter(has_diverged).collect()
}

#[test]
fn who_went_another_way_stops_alone_whether_it_leads_or_not() {
    for after_leader in [1, 0] {
        run(|| async {
            let mut world = World::founded(3).await;
            let wrong = (world.leader().await + after_leader) % 3;
            mislead(&mut world, wrong).await;
            assert_eq!(stopping(&world, &[0, 1, 2]).await, [wrong]);
            world.kill(wrong);
            world.send().await;
        });
    }
}

#[test]
fn two_that_differ_do_not_go_on_together_while_the_third_is_gone() {
    run(|| async {
        let mut world = World::founded(3).await;
        let leader = world.leader().await;
        let (wrong, gone) = ((leader + 1) % 3, (leader + 2) % 3);
        mislead(&mut world, wrong).await;
        world.kill(gone);
        assert_eq!(stopping(&world, &[leader, wrong]).await, [wrong]);
    });
}

#[test]
fn a_replica_whose_digest_differs_stops_for_good() {
    run(|| async {
        let mut world = World::founded(3).await;
        world.send().await;
        let leader = world.leader().await;
        let compare = world.replica(leader).read(|state| cell_core::record::CompareDigest {
            index: state.applied_index(),
            digest: state.digest() ^ 1,
        });
        // A wrong comparison makes every replica the one that differs.
        let answer = world.replica(leader).propose(cell_core::Command::CompareDigest(compare.unwrap())).await;
        assert!(answer.is_err());
        let status = world.until(leader, "it stops", |status| status.lifecycle == Lifecycle::Failed).await;
        assert!(status.fatal.unwrap().contains("diverged"));
        world.kill(leader);
        let error = world.try_start(leader).await.unwrap_err().to_string();
        assert!(error.contains("diverged"), "{error}");
    });
}

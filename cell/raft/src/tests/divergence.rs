//! Replicas whose state has diverged from their cell's.

use std::time::Duration;

use super::{Fixture, message, run};
use crate::Lifecycle;

/// Gives a replica a different history at the same log position.
async fn diverge(fixture: &mut Fixture, wrong: usize) {
    fixture.send().await;
    fixture.converge().await;
    let bootstrap = fixture.bootstrap_command();
    fixture.replica(wrong).tamper(|state| {
        let (at, membership) = state.applied();
        let (at, (membership_at, membership)) = (at.unwrap(), membership.unwrap());
        let database = redb::Builder::new().create_with_backend(redb::backends::InMemoryBackend::new()).unwrap();
        let mut other = cell_core::State::open(database).unwrap();
        other.note(membership_at, Some(membership));
        let commands = vec![cell_core::Command::Bootstrap(bootstrap), message(12345)];
        let batch = cell_core::Batch { stamp: state.log_time(), commands };
        other.apply(at, &batch, &mut Vec::new()).unwrap();
        *state = other;
    });
}

/// Returns the slots that have stopped after half a minute of traffic.
async fn stopped_slots(fixture: &Fixture, slots: &[usize]) -> Vec<usize> {
    for number in 0..60 {
        for slot in slots {
            // Only the leader accepts it, if there is one.
            drop(
                tokio::time::timeout(Duration::from_millis(100), fixture.replica(*slot).propose(message(900 + number)))
                    .await,
            );
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    let has_diverged =
        |slot: &usize| fixture.status(*slot).fatal.inspect(|why| assert!(why.contains("diverged"), "{why}")).is_some();
    slots.iter().copied().filter(has_diverged).collect()
}

#[test]
fn only_the_divergent_replica_stops_whether_it_leads_or_not() {
    for after_leader in [1, 0] {
        run(|| async {
            let mut fixture = Fixture::bootstrapped(3).await;
            let wrong = (fixture.leader().await + after_leader) % 3;
            diverge(&mut fixture, wrong).await;
            assert_eq!(stopped_slots(&fixture, &[0, 1, 2]).await, [wrong]);
            fixture.kill(wrong);
            fixture.send().await;
        });
    }
}

#[test]
fn two_replicas_that_differ_do_not_continue_together_while_the_third_is_down() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        let (wrong, dead) = ((leader + 1) % 3, (leader + 2) % 3);
        diverge(&mut fixture, wrong).await;
        fixture.kill(dead);
        assert_eq!(stopped_slots(&fixture, &[leader, wrong]).await, [wrong]);
    });
}

#[test]
fn a_replica_whose_digest_differs_stops_permanently() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        let leader = fixture.leader().await;
        let compare = fixture.replica(leader).read(|state| cell_core::record::CompareDigest {
            index: state.applied_index(),
            digest: state.digest() ^ 1,
        });
        // A wrong comparison makes every replica the one that differs.
        let answer = fixture.replica(leader).propose(cell_core::Command::CompareDigest(compare.unwrap())).await;
        assert!(answer.is_err());
        let status = fixture.until(leader, "it stops", |status| status.lifecycle == Lifecycle::Failed).await;
        assert!(status.fatal.unwrap().contains("diverged"));
        fixture.kill(leader);
        let error = fixture.try_start(leader).await.unwrap_err().to_string();
        assert!(error.contains("diverged"), "{error}");
    });
}

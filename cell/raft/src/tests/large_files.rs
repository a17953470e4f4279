//! Damage to a state file that is too large to be verified when it is opened.

use super::{Fixture, run};
use crate::check_at_next_start;

/// Replica 2 is down, and one bit is flipped wherever its state file has these bytes.
async fn damaged(bytes: &[u8]) -> Fixture {
    let mut fixture = Fixture::bootstrapped(3).await;
    fixture.send().await;
    fixture.converge().await;
    assert!(fixture.replica(2).checkpoint().await);
    fixture.kill(2);
    fixture.slots[2].is_large = true;
    fixture.slots[2].volume.damage("state.redb", |file| {
        let positions: Vec<_> = (0..file.len()).filter(|at| file[*at..].starts_with(bytes)).collect();
        assert!(!positions.is_empty());
        positions.into_iter().for_each(|at| file[at] ^= 1);
    });
    fixture
}

async fn is_rebuilt(fixture: &Fixture) {
    fixture
        .until(2, "it is rebuilt", |status| status.is_ready() && status.node.is_some_and(|node| node.get() == 4))
        .await;
    fixture.converge().await;
}

#[test]
fn a_damaged_table_causes_a_rebuild() {
    run(|| async {
        let mut fixture = damaged(b"rows").await;
        fixture.start(2).await;
        is_rebuilt(&fixture).await;
    });
}

#[test]
fn after_an_abort_it_serves_at_once_and_is_scrubbed_soon() {
    run(|| async {
        let mut fixture = damaged(b"xxxxxxxxxx").await;
        check_at_next_start(&fixture.slots[2].volume).unwrap();
        fixture.start(2).await;
        fixture.until(2, "it serves", |status| status.is_ready()).await;
        assert!(!fixture.slots[2].volume.names().contains(&"set-aside-1.state.redb".to_owned()));
        tokio::time::sleep(std::time::Duration::from_secs(6)).await;
        fixture.until(2, "the damage is found", |status| status.is_damaged || status.fatal.is_some()).await;
    });
}

#[test]
fn a_scrub_continues_where_a_restart_interrupted_it() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(1).await;
        fixture.send_many(50, 60_000).await;
        assert!(fixture.replica(0).checkpoint().await);
        while fixture.replica(0).scrub_position().is_none() {
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
        let position = fixture.replica(0).scrub_position();
        fixture.kill(0);
        fixture.start(0).await;
        let mut positions = vec![fixture.replica(0).scrub_position()];
        // Far less than the pause between two rounds.
        for _ in 0..200 {
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            positions.push(fixture.replica(0).scrub_position());
        }
        assert_eq!((&positions[0], positions.last()), (&position, Some(&None)));
        assert!(positions.iter().flatten().is_sorted(), "it began again");
    });
}

#[test]
fn after_a_second_abort_it_is_verified_before_it_serves() {
    run(|| async {
        let mut fixture = damaged(b"xxxxxxxxxx").await;
        check_at_next_start(&fixture.slots[2].volume).unwrap();
        fixture.start(2).await;
        fixture.kill(2);
        check_at_next_start(&fixture.slots[2].volume).unwrap();
        fixture.start(2).await;
        let names = fixture.slots[2].volume.names();
        assert!(names.contains(&"set-aside-1.state.redb".to_owned()) && !names.contains(&"check.marker".to_owned()));
        is_rebuilt(&fixture).await;
    });
}

#[test]
fn damage_is_remembered_despite_a_panic_at_closing() {
    run(|| async {
        let mut fixture = damaged(b"xxxxxxxxxx").await;
        fixture.start(2).await;
        fixture.slots[2].volume.panic_at_closing();
        // The scrub detects the damage.
        tokio::time::sleep(std::time::Duration::from_secs(70)).await;
        fixture.until(2, "it has stopped", |status| status.fatal.is_some()).await;
        fixture.kill(2);
        assert!(fixture.slots[2].volume.names().contains(&"corrupt.marker".to_owned()));
        fixture.start(2).await;
        is_rebuilt(&fixture).await;
    });
}

//! Damage to a state file that is too large to be verified when it is opened.

use super::{World, run};
use crate::check_at_next_start;

/// Replica 2 is down, and one bit is flipped wherever its state file has these bytes.
async fn damaged(bytes: &[u8]) -> World {
    let mut world = World::founded(3).await;
    world.send().await;
    world.agree().await;
    assert!(world.replica(2).checkpoint().await);
    world.kill(2);
    world.slots[2].is_large = true;
    world.slots[2].volume.damage("state.redb", |file| {
        let places: Vec<_> = (0..file.len()).filter(|at| file[*at..].starts_with(bytes)).collect();
        assert!(!places.is_empty());
        places.into_iter().for_each(|at| file[at] ^= 1);
    });
    world
}

async fn is_rebuilt(world: &World) {
    world
        .until(2, "it is rebuilt", |status| status.is_ready() && status.node.is_some_and(|node| node.get() == 4))
        .await;
    world.agree().await;
}

#[test]
fn a_table_that_is_not_what_it_was_has_the_replica_rebuilt() {
    run(|| async {
        let mut world = damaged(b"rows").await;
        world.start(2).await;
        is_rebuilt(&world).await;
    });
}

#[test]
fn after_an_abort_it_serves_at_once_and_is_scrubbed_soon() {
    run(|| async {
        let mut world = damaged(b"xxxxxxxxxx").await;
        check_at_next_start(&world.slots[2].volume).unwrap();
        world.start(2).await;
        world.until(2, "it serves", |status| status.is_ready()).await;
        assert!(!world.slots[2].volume.names().contains(&"set-aside-1.state.redb".to_owned()));
        tokio::time::sleep(std::time::Duration::from_secs(6)).await;
        world.until(2, "the damage is found", |status| status.is_damaged || status.fatal.is_some()).await;
    });
}

#[test]
fn a_scrub_continues_where_a_restart_interrupted_it() {
    run(|| async {
        let mut world = World::founded(1).await;
        world.send_many(50, 60_000).await;
        assert!(world.replica(0).checkpoint().await);
        while world.replica(0).scrub_place().is_none() {
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
        let place = world.replica(0).scrub_place();
        world.kill(0);
        world.start(0).await;
        let mut places = vec![world.replica(0).scrub_place()];
        // Far less than the pause between two rounds.
        for _ in 0..200 {
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            places.push(world.replica(0).scrub_place());
        }
        assert_eq!((&places[0], places.last()), (&place, Some(&None)));
        assert!(places.iter().flatten().is_sorted(), "it began again");
    });
}

#[test]
fn after_a_second_abort_it_is_verified_before_it_serves() {
    run(|| async {
        let mut world = damaged(b"xxxxxxxxxx").await;
        check_at_next_start(&world.slots[2].volume).unwrap();
        world.start(2).await;
        world.kill(2);
        check_at_next_start(&world.slots[2].volume).unwrap();
        world.start(2).await;
        let names = world.slots[2].volume.names();
        assert!(names.contains(&"set-aside-1.state.redb".to_owned()) && !names.contains(&"check.marker".to_owned()));
        is_rebuilt(&world).await;
    });
}

#[test]
fn damage_is_not_forgotten_over_a_panic_at_closing() {
    run(|| async {
        let mut world = damaged(b"xxxxxxxxxx").await;
        world.start(2).await;
        world.slots[2].volume.panic_at_closing();
        // The scrub detects the damage.
        tokio::time::sleep(std::time::Duration::from_secs(70)).await;
        world.until(2, "it has stopped", |status| status.fatal.is_some()).await;
        world.kill(2);
        assert!(world.slots[2].volume.names().contains(&"corrupt.marker".to_owned()));
        world.start(2).await;
        is_rebuilt(&world).await;
    });
}

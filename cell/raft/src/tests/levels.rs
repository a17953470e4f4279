//! Feature levels: when a cell raises its level, and how a version handles a level that it does not support.

use std::time::Duration;

use cell_core::record::Pin;
use cell_core::{Command, Rejection, Reply};
use cell_types::{ConversationId, Cseq, Level};
use tokio::time::sleep;

use super::{World, run};
use crate::NotRaised;

/// Long enough for every replica to receive the others' ticks.
const TICKS: Duration = Duration::from_secs(5);

/// A cell of three replicas that support only the first level.
async fn old_cell() -> World {
    let mut world = World::new(3);
    for n in 0..3 {
        world.slots[n].level_supported = Level::INITIAL;
        world.start(n).await;
    }
    world.found(3).await;
    world.until(0, "it is ready", |status| status.is_ready()).await;
    world.send().await;
    world
}

async fn install(world: &mut World, n: usize, level: Level) {
    world.kill(n);
    world.slots[n].level_supported = level;
    world.start(n).await;
    world.until(n, "it is ready", |status| status.is_ready()).await;
    sleep(TICKS).await;
}

async fn activate(world: &World) -> Result<(), NotRaised> {
    world.replica(world.leader().await).activate(Level::PINS).await
}

/// Pins the first message of [`Fixture::send`].
async fn pin(world: &World) -> Reply {
    let by = "alice".parse().unwrap();
    let conversation = ConversationId::direct(&by, &"bob1".parse().unwrap());
    let command = Command::Pin(Pin { by, conversation, cseq: Cseq::new(1), on: true });
    world.replica(world.leader().await).propose(command).await.unwrap()
}

#[test]
fn the_level_rises_only_on_request_and_once_every_member_supports_it() {
    run(async || {
        let mut world = old_cell().await;
        for n in 0..3 {
            assert!(matches!(activate(&world).await, Err(NotRaised::Unsupported { .. })), "{n} are upgraded");
            install(&mut world, n, Level::PINS).await;
        }
        assert_eq!(pin(&world).await, Reply::Rejected(Rejection::NeedsLevel(Level::PINS)));
        // Rolling back is possible until the level is raised.
        install(&mut world, 1, Level::INITIAL).await;
        let refusal = NotRaised::Unsupported { replica: world.slots[1].name.clone(), level: Level::PINS };
        assert_eq!(activate(&world).await, Err(refusal));
        install(&mut world, 1, Level::PINS).await;

        assert_eq!([activate(&world).await, activate(&world).await], [Ok(()), Ok(())]);
        assert_eq!(pin(&world).await, Reply::Done);
        world.agree().await;
        assert_eq!([0, 1, 2].map(|n| world.replica(n).level()), [Level::PINS; 3]);
    });
}

#[test]
fn a_replica_with_a_new_volume_follows_the_level_of_its_log() {
    run(async || {
        let mut world = old_cell().await;
        world.kill(2);
        world.slots[2].volume.wipe();
        world.slots[2].level_supported = Level::PINS;
        world.start(2).await;
        world.send().await;
        world.agree().await;
        assert_eq!(world.replica(2).level(), Level::INITIAL);
    });
}

#[test]
fn an_older_program_refuses_a_volume_of_a_higher_level_and_keeps_it() {
    run(async || {
        let mut world = World::founded(3).await;
        world.send().await;
        world.agree().await;
        assert!(world.replica(2).checkpoint().await);
        let volume = world.slots[2].volume_id();
        world.kill(2);
        let files = world.slots[2].volume.names();

        world.slots[2].level_supported = Level::INITIAL;
        let error = world.try_start(2).await.unwrap_err().to_string();
        assert!(error.contains(&format!("feature level {}", Level::NEWEST)), "{error}");
        assert_eq!(world.slots[2].volume.names(), files);

        world.slots[2].level_supported = Level::NEWEST;
        world.start(2).await;
        world.agree().await;
        assert_eq!(world.slots[2].volume_id(), volume);
    });
}

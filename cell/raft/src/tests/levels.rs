//! Feature levels: when a cell raises its level, and how a version handles a level that it does not support.

use std::time::Duration;

use cell_core::{Command, Rejection, Reply};
use cell_types::Level;
use tokio::time::sleep;

use super::{Fixture, run};
use crate::RaiseLevelError;

/// Long enough for every replica to receive the others' ticks.
const TICKS: Duration = Duration::from_secs(5);

/// A cell of three replicas that support only the first level.
async fn old_cell() -> Fixture {
    let mut fixture = Fixture::new(3);
    for n in 0..3 {
        fixture.slots[n].level_supported = Level::INITIAL;
        fixture.start(n).await;
    }
    fixture.bootstrap(3).await;
    fixture.until(0, "it is ready", |status| status.is_ready()).await;
    fixture.send().await;
    fixture
}

async fn install(fixture: &mut Fixture, n: usize, level: Level) {
    fixture.kill(n);
    fixture.slots[n].level_supported = level;
    fixture.start(n).await;
    fixture.until(n, "it is ready", |status| status.is_ready()).await;
    sleep(TICKS).await;
}

async fn activate(fixture: &Fixture) -> Result<(), RaiseLevelError> {
    fixture.replica(fixture.leader().await).activate(Level::EXACT_COUNTS).await
}

/// Proposes a command that the first level lacks.
async fn newer_command(fixture: &Fixture) -> Reply {
    let command = Command::LimitBacklog(500_000.try_into().unwrap());
    fixture.replica(fixture.leader().await).propose(command).await.unwrap()
}

#[test]
fn the_level_rises_only_on_request_and_once_every_member_supports_it() {
    run(async || {
        let mut fixture = old_cell().await;
        for n in 0..3 {
            assert!(matches!(activate(&fixture).await, Err(RaiseLevelError::Unsupported { .. })), "{n} are upgraded");
            install(&mut fixture, n, Level::EXACT_COUNTS).await;
        }
        assert_eq!(newer_command(&fixture).await, Reply::Rejected(Rejection::NeedsLevel(Level::EXACT_COUNTS)));
        // Rolling back is possible until the level is raised.
        install(&mut fixture, 1, Level::INITIAL).await;
        let refusal =
            RaiseLevelError::Unsupported { replica: fixture.slots[1].name.clone(), level: Level::EXACT_COUNTS };
        assert_eq!(activate(&fixture).await, Err(refusal));
        install(&mut fixture, 1, Level::EXACT_COUNTS).await;

        assert_eq!([activate(&fixture).await, activate(&fixture).await], [Ok(()), Ok(())]);
        assert_eq!(newer_command(&fixture).await, Reply::Done);
        fixture.converge().await;
        assert_eq!([0, 1, 2].map(|n| fixture.replica(n).level()), [Level::EXACT_COUNTS; 3]);
    });
}

#[test]
fn a_replica_with_a_new_volume_follows_the_level_of_its_log() {
    run(async || {
        let mut fixture = old_cell().await;
        fixture.kill(2);
        fixture.slots[2].volume.wipe();
        fixture.slots[2].level_supported = Level::EXACT_COUNTS;
        fixture.start(2).await;
        fixture.send().await;
        fixture.converge().await;
        assert_eq!(fixture.replica(2).level(), Level::INITIAL);
    });
}

#[test]
fn an_older_program_refuses_a_volume_of_a_higher_level_and_keeps_it() {
    run(async || {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send().await;
        fixture.converge().await;
        assert!(fixture.replica(2).checkpoint().await);
        let volume = fixture.slots[2].volume_id();
        fixture.kill(2);
        let files = fixture.slots[2].volume.names();

        fixture.slots[2].level_supported = Level::INITIAL;
        let error = fixture.try_start(2).await.unwrap_err().to_string();
        assert!(error.contains(&format!("feature level {}", Level::NEWEST)), "{error}");
        assert_eq!(fixture.slots[2].volume.names(), files);

        fixture.slots[2].level_supported = Level::NEWEST;
        fixture.start(2).await;
        fixture.converge().await;
        assert_eq!(fixture.slots[2].volume_id(), volume);
    });
}

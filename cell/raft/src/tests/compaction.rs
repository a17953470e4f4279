//! Compaction: it returns space while the cell serves, on one replica at a time, and no failure in the middle loses anything.

use std::time::Duration;

use cell_core::record::{Actor, Amend, AmendKind, Change};
use cell_core::{Command, Reply, State};
use cell_types::compaction::{Compaction, Outcome, Phase};
use tokio::time::sleep;

use super::snapshots::corrupt_state;
use super::volume::Moment;
use super::{Fixture, Random, message, run};
use crate::seams::{Entropy, Volume};
use crate::status::Lifecycle;
use crate::volume::COMPACTING_FILE;

/// Above the IDs of the messages that the fixture sends.
const FIRST_MID: u128 = 1 << 64;

/// A cell with enough rows for some dozen steps, and the commands that delete its messages. The bodies are random, so that they
/// take space even when compressed.
async fn filled(replicas: u32) -> (Fixture, Vec<Command>) {
    let (fixture, random) = (Fixture::bootstrapped(replicas).await, Random::default());
    let send = |number| {
        let text: String = (0..250).map(|_| format!("{:016x}", random.u64())).collect();
        super::cell::message_with(FIRST_MID + number, &text)
    };
    let delete = |reply| {
        let Ok(Reply::Sent { conversation, cseq, .. }) = reply else { panic!("{reply:?}") };
        Command::from(Change::new(
            Actor::User("alice".parse().unwrap()),
            Amend::new(conversation, cseq, AmendKind::Delete),
        ))
    };
    let replies = fixture.replica(fixture.leader().await).propose_many((0..300).map(send).collect()).await;
    fixture.converge().await;
    for n in 0..replicas as usize {
        assert!(fixture.replica(n).checkpoint().await);
    }
    (fixture, replies.into_iter().map(delete).collect())
}

impl Fixture {
    fn compaction(&self, n: usize) -> Compaction {
        self.replica(n).compaction().unwrap()
    }

    async fn start_copying(&self, n: usize) {
        self.replica(n).compact().unwrap();
        let has_begun = |phase| matches!(phase, Phase::Copying { bytes_done: 1.., .. });
        self.eventually("the copy has begun", |fixture| has_begun(fixture.compaction(n).phase)).await;
    }

    async fn outcome(&self, n: usize) -> Outcome {
        self.eventually("the compaction has ended", |fixture| fixture.compaction(n).phase == Phase::Idle).await;
        assert!(!self.has_copy(n));
        self.compaction(n).last.unwrap()
    }

    async fn failure(&self, n: usize) -> String {
        let Outcome::Failed(why) = self.outcome(n).await else { panic!("it was compacted") };
        why
    }

    fn has_copy(&self, n: usize) -> bool {
        self.slots[n].volume.exists(COMPACTING_FILE).unwrap()
    }

    async fn delete(&self, deletions: Vec<Command>) {
        let replies = self.replica(self.leader().await).propose_many(deletions).await;
        assert!(replies.iter().all(|reply| matches!(reply, Ok(Reply::Amended { .. }))), "{replies:?}");
    }

    /// Everything that is applied, as it is read from the state file. A restart changes the log position and the boot counters,
    /// so their two rows are left out.
    async fn rows(&self, n: usize) -> Vec<(Vec<u8>, Vec<u8>)> {
        assert!(self.replica(n).checkpoint().await);
        let mut rows = self.replica(n).read(State::snapshot).unwrap().unwrap().chunk(None, usize::MAX).unwrap().rows;
        rows.retain(|(key, _)| key != b"\0position" && key != b"\0cell");
        rows
    }

    /// Kills and starts a replica, which must come back on its own files.
    async fn restart(&mut self, n: usize) {
        self.kill(n);
        self.start(n).await;
        let status = self.until(n, "it is back", |status| status.is_ready()).await;
        assert_eq!(status.node.unwrap().get(), n as u64 + 1, "it was rebuilt");
        assert!(!self.has_copy(n));
    }

    async fn assert_same_rows(&self) {
        self.converge().await;
        let first = self.rows(0).await;
        for n in 1..self.slots.len() {
            assert!(self.rows(n).await == first, "replica {n} differs");
        }
    }
}

#[test]
fn what_is_written_and_deleted_during_the_copy_is_in_the_new_file() {
    run(|| async {
        let (mut fixture, mut deletions) = filled(3).await;
        let leader = fixture.leader().await;
        let term = fixture.status(leader).term;
        fixture.start_copying(leader).await;
        let mut changes = 0;
        while fixture.compaction(leader).phase != Phase::Idle {
            fixture.send().await;
            fixture.delete(deletions.pop().into_iter().collect()).await;
            assert!(fixture.replica(leader).checkpoint().await);
            changes += 1;
            sleep(Duration::from_millis(10)).await;
        }
        assert!(changes > 5, "{changes}");
        assert!(matches!(fixture.outcome(leader).await, Outcome::Compacted { .. }));
        assert_eq!(fixture.status(leader).term_led(), Some(term));

        fixture.send().await;
        fixture.assert_same_rows().await;
        fixture.restart(leader).await;
        fixture.assert_same_rows().await;
    });
}

#[test]
fn after_deletions_every_replica_shrinks_by_itself_one_at_a_time_and_only_once() {
    run(|| async {
        let (fixture, deletions) = filled(3).await;
        sleep(Duration::from_secs(100)).await;
        assert_eq!([0, 1, 2].map(|n| fixture.compaction(n).ended()), [0; 3], "nothing is free yet");
        let before = fixture.compaction(0).file_bytes;

        fixture.delete(deletions).await;
        for _ in 0..200 * 50 {
            assert!((0..3).filter(|n| fixture.has_copy(*n)).count() <= 1);
            sleep(Duration::from_millis(20)).await;
        }
        for Compaction { completed, failed, file_bytes, .. } in [0, 1, 2].map(|n| fixture.compaction(n)) {
            assert_eq!((completed, failed), (1, 0));
            assert!(file_bytes < before, "{file_bytes} of {before}");
        }
        fixture.assert_same_rows().await;
    });
}

#[test]
fn requests_to_all_replicas_take_turns() {
    run(|| async {
        let (fixture, _) = filled(3).await;
        assert!((0..3).all(|n| fixture.replica(n).compact().is_some()));
        let is_done = |fixture: &Fixture| {
            assert!((0..3).filter(|n| fixture.has_copy(*n)).count() <= 1);
            (0..3).all(|n| fixture.compaction(n).completed == 1)
        };
        fixture.eventually("all are compacted", is_done).await;
    });
}

#[test]
fn a_degraded_cell_compacts_only_once_it_has_recovered() {
    run(|| async {
        let (mut fixture, deletions) = filled(3).await;
        fixture.kill(2);
        fixture.delete(deletions).await;
        sleep(Duration::from_secs(150)).await;
        assert_eq!([0, 1].map(|n| fixture.compaction(n).ended()), [0; 2]);
        fixture.replica(0).compact().unwrap();
        assert!(fixture.failure(0).await.contains("the cell is degraded"));

        fixture.start(2).await;
        sleep(Duration::from_secs(150)).await;
        assert_eq!([0, 1, 2].map(|n| fixture.compaction(n).completed), [1; 3]);
    });
}

#[test]
fn losing_another_replica_aborts_the_copy() {
    run(|| async {
        let (mut fixture, _) = filled(3).await;
        let leader = fixture.leader().await;
        fixture.start_copying(leader).await;
        // A slow disk makes the copy last longer than an election.
        fixture.slots[leader].process.as_ref().unwrap().0.set_disk_delay(Duration::from_millis(500));
        fixture.kill((leader + 1) % 3);
        assert!(fixture.failure(leader).await.contains("the cell is degraded"));
    });
}

/// The crash points: in the middle of the copy, and on either side of the rename.
const CRASHES: [Option<Moment>; 3] = [None, Some(Moment::Before), Some(Moment::After)];

/// Cuts the power of a single replica that is copying, and starts it again.
async fn crash(fixture: &mut Fixture, at_rename: Option<Moment>) {
    assert!(fixture.has_copy(0));
    if let Some(moment) = at_rename {
        fixture.slots[0].volume.cut_power_at_rename(COMPACTING_FILE, moment);
        fixture.until(0, "it has stopped", |status| status.lifecycle == Lifecycle::Failed).await;
    }
    fixture.restart(0).await;
    fixture.leader().await;
}

#[test]
fn a_single_replica_keeps_every_row_wherever_the_power_fails() {
    for moment in CRASHES {
        run(|| async {
            let (mut fixture, _) = filled(1).await;
            fixture.start_copying(0).await;
            fixture.send().await;
            let rows = fixture.rows(0).await;
            crash(&mut fixture, moment).await;
            assert!(fixture.rows(0).await == rows, "{moment:?}");

            fixture.replica(0).compact().unwrap();
            assert!(matches!(fixture.outcome(0).await, Outcome::Compacted { .. }));
            assert!(fixture.rows(0).await == rows, "{moment:?}");
        });
    }
}

#[test]
fn what_was_only_in_the_log_is_replayed_on_whichever_file_survives() {
    for moment in CRASHES {
        run(|| async {
            let (mut fixture, _) = filled(1).await;
            fixture.start_copying(0).await;
            let cseq = fixture.send().await;
            crash(&mut fixture, moment).await;
            let retried = fixture.replica(0).propose(message(1)).await;
            assert!(matches!(retried, Ok(Reply::Sent { again: true, cseq: first, .. }) if first.get() == cseq));
        });
    }
}

#[test]
fn a_disk_that_fills_up_aborts_the_copy_and_the_replica_keeps_serving() {
    run(|| async {
        let (mut fixture, _) = filled(1).await;
        let (volume, rows) = (fixture.slots[0].volume.clone(), fixture.rows(0).await);
        fixture.start_copying(0).await;
        volume.fill_up_for(Some(COMPACTING_FILE));
        assert!(fixture.failure(0).await.contains("failed to copy"));

        volume.fill_up_for(None);
        fixture.start_copying(0).await;
        volume.leave_free(0);
        assert_eq!(fixture.outcome(0).await, Outcome::Wiped);

        assert!(fixture.rows(0).await == rows);
        assert_eq!((fixture.compaction(0).failed, fixture.status(0).lifecycle), (1, Lifecycle::Running));
        fixture.send().await;
    });
}

#[test]
fn a_volume_without_room_for_a_copy_is_wiped_in_place() {
    run(|| async {
        let (mut fixture, deletions) = filled(1).await;
        let volume = fixture.slots[0].volume.clone();
        let used_pages = || {
            let file = crate::seams::Volume::open(&volume, crate::volume::STATE_FILE).unwrap();
            let mut bytes = vec![0; file.len().unwrap() as usize];
            file.read(0, &mut bytes).unwrap();
            bytes.chunks(4_096).filter(|page| page.iter().any(|byte| *byte != 0)).count()
        };
        fixture.delete(deletions).await;
        let (rows, before) = (fixture.rows(0).await, used_pages());

        volume.leave_free(0);
        fixture.replica(0).compact().unwrap();
        assert_eq!(fixture.outcome(0).await, Outcome::Wiped);

        assert!(used_pages() < before * 3 / 4, "{} of {before}", used_pages());
        fixture.restart(0).await;
        assert!(fixture.rows(0).await == rows);
    });
}

#[test]
fn a_damaged_row_is_not_copied_into_a_file_that_appears_intact() {
    run(|| async {
        let (mut fixture, _) = filled(1).await;
        fixture.kill(0);
        fixture.slots[0].is_large = true;
        corrupt_state(&fixture, 0);
        fixture.start(0).await;
        fixture.leader().await;
        fixture.replica(0).compact().unwrap();
        assert!(fixture.failure(0).await.contains("failed to copy"));
    });
}

#[test]
fn no_file_holds_a_deleted_body_after_a_compaction() {
    run(|| async {
        let fixture = Fixture::bootstrapped(3).await;
        let send = super::cell::message_with(FIRST_MID, "q7Zx-secret-K2");
        let sent = fixture.replica(fixture.leader().await).propose(send).await;
        let Ok(Reply::Sent { conversation, cseq, .. }) = sent else { panic!("{sent:?}") };
        let delete = Command::from(Change::new(
            Actor::User("alice".parse().unwrap()),
            Amend::new(conversation, cseq, AmendKind::Delete),
        ));
        fixture.delete(vec![delete]).await;
        let sweep = Command::Sweep(cell_core::record::Sweep { from: Vec::new(), entities_max: 256 });
        fixture.replica(fixture.leader().await).propose(sweep).await.unwrap();
        fixture.converge().await;
        let holds = |n: usize| {
            let volume = &fixture.slots[n].volume;
            volume.list().unwrap().iter().any(|name| {
                let file = volume.open(name).unwrap();
                let mut bytes = vec![0; file.len().unwrap() as usize];
                file.read(0, &mut bytes).unwrap();
                bytes.windows(14).any(|part| part == b"q7Zx-secret-K2")
            })
        };
        for n in 0..3 {
            assert!(holds(n));
            fixture.replica(n).compact().unwrap();
            assert!(matches!(fixture.outcome(n).await, Outcome::Compacted { .. }));
            assert!(!holds(n));
        }
    });
}

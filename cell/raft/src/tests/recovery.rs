//! Beginning a new era from a staged backup, from one replica's log, or from nothing.

use crate::seams::OpenFile;
use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use cell_core::{Command, State};
use cell_types::restore::{Loaded, RestoreStep};
use cell_types::{Epoch, Era, Incarnation, KeyRange, Timestamp, VolumeId};

use super::{Fixture, MemoryVolume, Random, run};
use crate::codec::encode_entry;
use crate::load::{Loader, encode_header};
use crate::seams::Volume;
use crate::{Lifecycle, volume};

const ERA: Era = Era::new(1_800_000_000);

/// A base, and the whole log of the replica that it was taken from.
struct Backup {
    header: Vec<u8>,
    chunks: Vec<cell_core::Chunk>,
    entries: Vec<Bytes>,
    /// The log time between the second and the third message.
    between: Timestamp,
}

impl Backup {
    /// Sends four messages to one user. The first is in the base.
    async fn take(fixture: &mut Fixture) -> Self {
        let leader = fixture.leader().await;
        fixture.send_many(50, 10).await;
        assert!(fixture.replica(leader).checkpoint().await);
        let reader = fixture.replica(leader).query(State::snapshot).unwrap();
        let mut chunks = vec![reader.chunk(None, 2_000).unwrap()];
        while let Some(after) = chunks.last().unwrap().next.clone() {
            chunks.push(reader.chunk(Some(&after), 2_000).unwrap());
        }
        fixture.send_many(50, 10).await;
        let between = fixture.replica(leader).read(State::log_time).unwrap();
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        fixture.send_many(100, 10).await;
        let entries = fixture.replica(leader).inner.storage().unwrap().store.entries(0..u64::MAX).unwrap();
        let entries = entries.iter().map(encode_entry).collect();
        Self { header: encode_header(reader.header()), chunks, entries, between }
    }

    fn load_base(&self, loader: &mut Loader) {
        loader.begin_base(&self.header).unwrap();
        self.chunks.iter().for_each(|chunk| loader.write_chunk(chunk).unwrap());
    }

    fn stage(&self, fixture: &Fixture, n: usize, until: Timestamp) -> Loaded {
        let mut loader = fixture.replica(n).loader(ERA, fixture.slots[n].volume_id());
        self.load_base(&mut loader);
        assert_eq!(loader.apply(&self.entries, until).unwrap(), until == Timestamp::MAX);
        loader.stage().unwrap()
    }
}

/// Kills all processes. The next ones belong to the new era, which begins on this slot's volume.
fn order_restore(fixture: &mut Fixture, from: usize) -> VolumeId {
    let id = fixture.slots[from].volume_id();
    for n in 0..fixture.slots.len() {
        if fixture.slots[n].process.is_some() {
            fixture.kill(n);
        }
        (fixture.slots[n].incarnation, fixture.slots[n].recover) = (ERA.incarnation(), Some(id));
    }
    id
}

async fn stage_own_log(fixture: &Fixture, n: usize) -> Loaded {
    fixture.replica(n).stage_own_log(ERA, fixture.slots[n].volume_id()).await.unwrap()
}

async fn start_all(fixture: &mut Fixture) {
    for n in 0..fixture.slots.len() {
        fixture.start(n).await;
    }
    all_vote(fixture).await;
    fixture
        .commit(Command::Restore(ERA, RestoreStep::Enter { ranges: vec![KeyRange::ALL], revocations: vec![] }))
        .await;
}

async fn all_vote(fixture: &Fixture) {
    for n in 0..fixture.slots.len() {
        fixture.until(n, "it votes", |status| status.is_ready() && status.voters.len() == fixture.slots.len()).await;
    }
}

#[test]
fn a_cell_continues_from_a_replica_whose_start_was_never_confirmed() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send_many(100, 10).await;
        fixture.converge().await;
        (0..3).for_each(|n| fixture.kill(n));
        let earlier = fixture.slots[0].volume.copy();
        [0, 2].iter().for_each(|n| fixture.slots[*n].volume.wipe());
        fixture.start(1).await;
        assert_eq!(fixture.status(1).lifecycle, Lifecycle::Confirming);

        assert_eq!(stage_own_log(&fixture, 1).await.copies, [(KeyRange::ALL, Epoch::new(1))]);
        order_restore(&mut fixture, 1);
        start_all(&mut fixture).await;
        assert_eq!(fixture.status(1).node.unwrap().get(), 2, "it is the same replica");
        assert_eq!(fixture.replica(1).read(|state| state.ranges().to_vec()).unwrap(), [(KeyRange::ALL, ERA.epoch())]);
        assert_eq!(fixture.send().await, 3, "nothing that this replica had is lost");

        // A lost volume returns, and knows only the earlier incarnation.
        fixture.kill(0);
        fixture.slots[0].volume.restore(earlier);
        fixture.start(0).await;
        assert!(fixture.status(0).messages.iter().any(|why| why.contains("incarnation 1")), "{:?}", fixture.status(0));
        all_vote(&fixture).await;
        (0..3).for_each(|n| fixture.kill(n));
        start_all(&mut fixture).await;
        fixture.converge().await;

        fixture.kill(1);
        fixture.slots[1].incarnation = Incarnation::new(1);
        let error = fixture.try_start(1).await.unwrap_err().to_string();
        assert!(error.contains(&format!("--incarnation {ERA}")), "{error}");
    });
}

#[test]
fn a_replica_that_was_behind_loses_what_it_never_had() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send_many(50, 10).await;
        fixture.converge().await;
        let behind = (fixture.leader().await + 1) % 3;
        fixture.isolate(behind, true);
        fixture.send_many(50, 10).await;
        stage_own_log(&fixture, behind).await;
        order_restore(&mut fixture, behind);
        fixture.isolate(behind, false);
        start_all(&mut fixture).await;
        assert_eq!(fixture.send().await, 2, "the second message to this user is lost");
        fixture.converge().await;
    });
}

#[test]
fn an_empty_volume_begins_the_era_with_a_backup() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let backup = Backup::take(&mut fixture).await;
        (0..3).for_each(|n| fixture.kill(n));
        fixture.slots.iter().for_each(|slot| slot.volume.wipe());
        fixture.start(2).await;
        assert!(fixture.replica(2).try_own_log().await.unwrap_err().to_string().contains("holds no data"));

        backup.stage(&fixture, 2, Timestamp::MAX);
        let id = order_restore(&mut fixture, 2);
        start_all(&mut fixture).await;
        assert_eq!(fixture.slots[2].volume_id(), id);
        assert_eq!(fixture.send().await, 5);
        fixture.converge().await;
    });
}

#[test]
fn a_backup_to_an_earlier_time_replaces_the_files_of_a_member() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let backup = Backup::take(&mut fixture).await;
        assert_eq!(backup.stage(&fixture, 0, backup.between).until, Some(backup.between));
        order_restore(&mut fixture, 0);
        start_all(&mut fixture).await;
        assert_eq!(fixture.send().await, 3);

        // Its peers accept the next start as a later one.
        fixture.kill(0);
        fixture.start(0).await;
        all_vote(&fixture).await;
        assert_eq!(fixture.status(0).node.unwrap().get(), 1);
    });
}

#[test]
fn a_cell_begins_empty_when_nothing_was_staged_on_purpose() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send_many(50, 10).await;
        assert_eq!(fixture.replica(0).loader(ERA, fixture.slots[0].volume_id()).stage().unwrap(), Loaded::default());
        order_restore(&mut fixture, 0);
        for n in 0..3 {
            fixture.start(n).await;
        }
        fixture.until(0, "it leads", |status| status.is_ready() && status.term_led().is_some()).await;
        let enter = RestoreStep::Enter { ranges: vec![KeyRange::ALL], revocations: vec![] };
        fixture.commit(Command::Restore(ERA, enter)).await;
        assert_eq!(fixture.send().await, 1);
    });
}

#[test]
fn a_gap_or_another_digest_fails_the_load() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(1).await;
        let backup = Backup::take(&mut fixture).await;
        let mut loader = Loader::scratch(std::sync::Arc::new(fixture.slots[0].volume.clone()));
        backup.load_base(&mut loader);
        let error = loader.apply(&backup.entries[backup.entries.len() - 1..], Timestamp::MAX).unwrap_err();
        assert!(error.to_string().contains("are missing"), "{error}");

        loader.apply(&backup.entries, Timestamp::MAX).unwrap();
        let (index, digest) = fixture.replica(0).read(|state| (state.applied_index(), state.digest().into())).unwrap();
        loader.check(index, digest).unwrap();
        assert!(loader.check(index, digest ^ 1).unwrap_err().to_string().contains("digest"));
        loader.discard().unwrap();
        assert!(!fixture.slots[0].volume.exists(volume::staged::SCRATCH_FILE).unwrap());
    });
}

#[test]
fn a_named_volume_without_its_staged_state_refuses_to_start() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        Backup::take(&mut fixture).await.stage(&fixture, 0, Timestamp::MAX);
        let id = order_restore(&mut fixture, 0);
        fixture.slots[0].volume.remove(&volume::staged::state_file(ERA, id)).unwrap();
        let names = fixture.slots[0].volume.names();
        let error = fixture.try_start(0).await.unwrap_err().to_string();
        assert!(error.contains("no state is staged"), "{error}");
        assert_eq!(fixture.slots[0].volume.names(), names);
    });
}

#[test]
fn the_last_volume_of_a_cell_is_not_quarantined_when_it_is_damaged() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.converge().await;
        stage_own_log(&fixture, 0).await;
        order_restore(&mut fixture, 0);
        fixture.slots[0].volume.damage("log.entries", |bytes| bytes.fill(1));
        let names = fixture.slots[0].volume.names();
        let error = fixture.try_start(0).await.unwrap_err().to_string();
        assert!(error.contains("cannot recover the cell from this volume") && error.contains("log.entries"), "{error}");
        assert_eq!(fixture.slots[0].volume.names(), names);
    });
}

#[test]
fn a_start_from_the_own_log_that_was_interrupted_is_repeated() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        fixture.send_many(50, 10).await;
        fixture.converge().await;
        stage_own_log(&fixture, 0).await;
        let id = order_restore(&mut fixture, 0);
        let before = fixture.slots[0].volume.copy();
        fixture.start(0).await;
        fixture.kill(0);
        // The state was rewritten, and the log was not.
        let mut halfway = fixture.slots[0].volume.copy();
        halfway.extend(before.into_iter().filter(|(name, _)| name != volume::STATE_FILE));
        fixture.slots[0].volume.restore(halfway);
        (fixture.slots[0].incarnation, fixture.slots[0].recover) = (Incarnation::new(1), None);
        let error = fixture.try_start(0).await.unwrap_err().to_string();
        assert!(error.contains(&format!("--incarnation {ERA} --recover {id}")), "{error}");
        (fixture.slots[0].incarnation, fixture.slots[0].recover) = (ERA.incarnation(), Some(id));
        start_all(&mut fixture).await;
        assert_eq!(fixture.send().await, 2);
    });
}

/// Fails from the given rename on.
struct Failing(MemoryVolume, AtomicUsize);

impl Volume for Failing {
    fn open(&self, name: &str) -> io::Result<Box<dyn OpenFile>> {
        self.0.open(name)
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        self.0.exists(name)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.0.list()
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let left = self.1.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1));
        left.map_err(|_| io::Error::other("power lost")).and_then(|_| self.0.rename(from, to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.0.remove(name)
    }
}

#[test]
fn a_start_from_a_staged_state_may_be_interrupted_at_every_rename() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(1).await;
        let backup = Backup::take(&mut fixture).await;
        backup.stage(&fixture, 0, backup.between);
        let mut options = fixture.replica(0).options().clone();
        (options.incarnation, options.recover) = (ERA.incarnation(), Some(order_restore(&mut fixture, 0)));
        let (disk, files) = (fixture.slots[0].volume.clone(), fixture.slots[0].volume.copy());
        for renames in 0.. {
            disk.restore(files.clone());
            let failing = Failing(disk.clone(), AtomicUsize::new(renames));
            let is_done = volume::open(&failing, &Random::default(), &options).is_ok();
            let opened = volume::open(&disk, &Random::default(), &options).unwrap();
            assert_eq!(opened.state.log_time(), backup.between);
            assert_eq!(opened.state.ranges(), [(KeyRange::ALL, ERA.epoch())]);
            assert_eq!(Some(opened.store.identity.volume), options.recover);
            assert_eq!(opened.store.last_log(), opened.state.applied_index());
            assert!(disk.names().iter().any(|name| name.starts_with("set-aside-") && name.ends_with("state.redb")));
            if is_done {
                assert!(renames >= 5, "{renames}");
                break;
            }
        }
    });
}

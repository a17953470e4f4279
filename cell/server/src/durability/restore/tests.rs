//! Plans and replays over a store in memory that holds the backup of a real replica.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use cell_backup::{
    BaseName, ClusterFile, Done, Fault, Key, Log, LogName, MemoryStore, Note, NoteKind, OwnedRange, Salt, State, Store,
    Writer,
};
use cell_core::record::{Actor, Change, Recipient, SendMessage};
use cell_core::{Command, Effect};
use cell_raft::archive::AppliedState;
use cell_raft::load::{Loader, encode_header};
use cell_raft::seams::{Channel, Connection, Peers, Volume};
use cell_raft::{BootstrapRecord, EffectSink, Options, Replica, Seams};
use cell_types::restore::{Loaded, Revocation};
use cell_types::{Body, Epoch, Era, Incarnation, KeyRange, Level, MessageId, NodeId, ReplicaName, Timestamp};
use futures_util::future::BoxFuture;

use super::notes::add_notes;
use super::plan::{plan_member, plan_single};
use super::replay::{File, load_chain, read_chain, replay};
use super::source::Reader;
use super::{Error, Source, SourceKind, check_store};
use crate::process::os::clock::SystemClock;
use crate::process::os::entropy::SystemEntropy;
use crate::process::os::volume::FolderVolume;

const KEY: Key = Key::from_bytes([7; 32]);

struct Noop;

impl Peers for Noop {
    fn connect(&self, _: &ReplicaName, _: Channel) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async { Err(io::ErrorKind::NotFound.into()) })
    }
}

impl EffectSink for Noop {
    fn applied(&self, _: Vec<Effect>) {}
}

/// Cell c0, with a base and two log objects of two messages each.
struct Backup {
    replica: Replica,
    volume: Arc<FolderVolume>,
    store: MemoryStore,
    base: BaseName,
    logs: Vec<(LogName, Log)>,
    /// The log time of each of those messages.
    times: Vec<Timestamp>,
    _folder: tempfile::TempDir,
}

fn writer(cell: &str) -> Writer {
    Writer { cell: cell.parse().unwrap(), era: 0, term: 1, node: NodeId::new(1) }
}

fn cluster(uid: u128) -> ClusterFile {
    ClusterFile { cluster: "test".parse().unwrap(), uid }
}

fn state(mark: &AppliedState) -> State {
    let ranges = mark.ranges.iter().map(|&(range, epoch)| OwnedRange { range, epoch }).collect();
    State { level: mark.level, time: mark.time, digest: mark.digest.into(), ranges }
}

async fn start_replica(volume: Arc<FolderVolume>) -> Replica {
    let (cluster, cell, incarnation) = ("test".parse().unwrap(), "c0".parse().unwrap(), Incarnation::new(1));
    let own: ReplicaName = "c0-0".parse().unwrap();
    let options = Options::new((cluster, cell, incarnation), own.clone(), vec![own.clone()]);
    let Options { cluster, cell, .. } = options.clone();
    let (clock, entropy) = (Arc::new(SystemClock), Arc::new(SystemEntropy));
    let seams = Seams { volume, peers: Arc::new(Noop), clock, entropy };
    let replica = Replica::start(options, seams, Arc::new(Noop)).await.unwrap();
    let initial_members = vec![(own, replica.status().borrow().volume.unwrap())];
    let ranges = vec![(KeyRange::ALL, Epoch::new(1))];
    let record = BootstrapRecord { cluster, cell, incarnation, initial_members, voters: 1, ranges };
    replica.bootstrap(record, Level::NEWEST).await.unwrap();
    replica.status().wait_for(|status| status.bootstrapped).await.unwrap();
    replica
}

impl Backup {
    async fn new() -> Self {
        let (folder, store) = (tempfile::tempdir().unwrap(), MemoryStore::default());
        let volume = Arc::new(FolderVolume::open(folder.path()).unwrap());
        let replica = start_replica(volume.clone()).await;
        cluster(1).claim(&store).await.unwrap();

        let snapshot = replica.snapshot_now().await.unwrap();
        let base = writer("c0").base(snapshot.applied.index, snapshot.applied.time);
        let objects = [encode_header(snapshot.reader.header()), snapshot.chunk(None, usize::MAX).unwrap().encode()];
        for (name, bytes) in (1..).map(|number| base.chunk(number)).zip(objects) {
            store.put(&name, KEY.seal(&name, &bytes, Salt(0)).unwrap()).await.unwrap();
        }
        let done = Done { state: state(&snapshot.applied), chunks: 2 };
        store.put(&base.done(), done.seal(&KEY, &base, Salt(0)).unwrap()).await.unwrap();

        let mut backup = Self { replica, volume, store, base, logs: Vec::new(), times: Vec::new(), _folder: folder };
        for _ in 0..2 {
            let first = backup.logs.last().map_or(backup.base.index, |(name, _)| name.last) + 1;
            let first_time = backup.send().await;
            backup.send().await;
            let mark = backup.replica.applied_state().unwrap();
            let entries = backup.replica.entries(first..=mark.index).await.unwrap().unwrap().bytes;
            let log = Log { state: state(&mark), first_time, entries };
            let name = log.name(&writer("c0"), first);
            backup.put_log(&name, &log).await;
            backup.logs.push((name, log));
        }
        backup
    }

    async fn send(&mut self) -> Timestamp {
        // Log times have a resolution of milliseconds.
        tokio::time::sleep(Duration::from_millis(3)).await;
        let send = Change::new(
            Actor::User("alice".parse().unwrap()),
            SendMessage::new(
                Recipient::User("bob".parse().unwrap()),
                MessageId::from_u128(self.times.len() as u128),
                Body::from_checked("\"hello\"".to_owned().into()),
            ),
        );
        self.replica.propose(Command::from(send)).await.unwrap();
        let time = self.replica.applied_state().unwrap().time;
        self.times.push(time);
        time
    }

    async fn put_log(&self, name: &LogName, log: &Log) {
        self.store.put(&name.to_string(), log.seal(&KEY, name, Salt(0)).unwrap()).await.unwrap();
    }

    /// Another cell, which owns nothing and has only a base. Only its `done` is ever opened.
    async fn add_cell(&self, cell: &str, time: Timestamp) {
        let base = writer(cell).base(1, time);
        let done = Done { state: State { level: Level::NEWEST, time, digest: 0, ranges: Vec::new() }, chunks: 1 };
        self.store.put(&base.chunk(1), "unread".into()).await.unwrap();
        self.store.put(&base.done(), done.seal(&KEY, &base, Salt(0)).unwrap()).await.unwrap();
    }

    fn reader(&self) -> Reader {
        let (store, kind) = (Arc::new(self.store.clone()), SourceKind::Own(cluster(1)));
        Reader { source: Source { store, key: Arc::new(KEY), kind }, retry_for: Duration::ZERO }
    }

    async fn load(&self, reader: &Reader, at: Option<Timestamp>) -> Result<Loaded, Error> {
        let plan = plan_single(reader, &writer("c0").cell, at, Level::NEWEST).await?;
        let volume = self.replica.status().borrow().volume.unwrap();
        let file = File::new(self.replica.loader(Era::new(1_800_000_000), volume));
        replay(reader, &plan.chain, &file, &|done, total| assert!(done <= total)).await?;
        Ok(file.with(Loader::stage).await.unwrap())
    }

    async fn refusal(&self, at: Option<Timestamp>) -> String {
        self.load(&self.reader(), at).await.unwrap_err().to_string()
    }
}

#[tokio::test]
async fn a_chain_loads_to_its_end_or_to_any_entry() {
    let backup = Backup::new().await;
    let loaded = backup.load(&backup.reader(), None).await.unwrap();
    assert_eq!((loaded.until, loaded.copies), (Some(backup.times[3]), vec![(KeyRange::ALL, Epoch::new(1))]));
    for &time in &backup.times {
        assert_eq!(backup.load(&backup.reader(), Some(time)).await.unwrap().until, Some(time));
    }
    let too_late = backup.times[3].plus(Duration::from_millis(1));
    assert!(backup.refusal(Some(too_late)).await.contains("outside what is stored"));
}

#[tokio::test]
async fn every_object_that_is_damaged_or_missing_is_named() {
    let backup = Backup::new().await;
    let (base, first_log) = (&backup.base, backup.logs[0].0.to_string());
    for name in [base.chunk(1), base.chunk(2), base.done(), first_log.clone(), backup.logs[1].0.to_string()] {
        backup.store.flip_byte(&name, 50);
        assert_eq!(backup.load(&backup.reader(), None).await.unwrap_err().object(), Some(&*name));
        backup.store.flip_byte(&name, 50);
    }
    for (name, expected) in [(base.chunk(1), base.chunk(1)), (base.chunk(2), base.chunk(2)), (first_log, "gap".into())]
    {
        let bytes = backup.store.remove(&name).unwrap();
        assert!(backup.refusal(None).await.contains(&expected), "{name}");
        backup.store.put(&name, bytes).await.unwrap();
    }
}

#[tokio::test]
async fn another_key_cluster_or_feature_level_is_refused() {
    let backup = Backup::new().await;
    let mut reader = backup.reader();
    reader.source.key = Arc::new(Key::from_bytes([8; 32]));
    assert!(backup.load(&reader, None).await.unwrap_err().to_string().starts_with("wrong key"));
    reader.source.kind = SourceKind::Own(cluster(2));
    assert!(backup.load(&reader, None).await.unwrap_err().to_string().contains("another cluster"));
    let older = plan_single(&backup.reader(), &writer("c0").cell, None, Level::INITIAL).await;
    assert!(matches!(older, Err(Error::NewerLevel { .. })));
}

#[tokio::test]
async fn a_verification_compares_the_digest_after_each_object_and_leaves_no_file() {
    let backup = Backup::new().await;
    let (reader, files) = (backup.reader(), backup.volume.list().unwrap().len());
    let chain = plan_single(&reader, &writer("c0").cell, None, Level::NEWEST).await.unwrap().chain;
    let verify = async || {
        let file = File::new(Loader::scratch(backup.volume.clone()));
        let outcome = load_chain(&reader.source, &chain, &file, &|_, _| {}).await;
        file.discard().await;
        outcome
    };
    verify().await.unwrap();
    read_chain(&reader.source, &chain, &|_, _| {}).await.unwrap();

    let (name, mut log) = backup.logs[0].clone();
    log.state.digest ^= 1;
    backup.put_log(&name, &log).await;
    assert_eq!(verify().await.unwrap_err().object(), Some(&*name.to_string()));
    assert_eq!(backup.volume.list().unwrap().len(), files);
}

#[tokio::test]
async fn a_single_cell_is_not_restored_to_before_its_latest_range_arrived() {
    let backup = Backup::new().await;
    let (name, mut log) = backup.logs[0].clone();
    log.state.ranges[0].range = KeyRange::of_slice(0);
    backup.put_log(&name, &log).await;
    assert!(backup.refusal(Some(name.until)).await.contains("arrived in cell c0"));
    let contents = check_store(&backup.reader().source, Some(name.until)).await.unwrap();
    assert_eq!(contents.ranges_without_copy, KeyRange::ALL.without(KeyRange::of_slice(0)).collect::<Vec<_>>());
}

#[tokio::test]
async fn a_whole_cluster_is_restored_only_to_a_time_that_every_owner_has_stored() {
    let backup = Backup::new().await;
    let (reader, end) = (backup.reader(), backup.times[3]);
    let (soon, late) = (end.plus(Duration::from_secs(30)), end.plus(Duration::from_secs(300)));
    let refusal = async |at| check_store(&reader.source, Some(at)).await.unwrap_err().to_string();
    assert!(refusal(soon).await.contains("outside what is stored"), "no cell has stored that time");

    backup.add_cell("c1", soon).await;
    backup.add_cell("c2", late).await;
    assert!(refusal(soon).await.contains("the backup of cell c0 ends at"), "another cell's backup proves nothing");
    let contents = check_store(&reader.source, Some(end)).await.unwrap();
    let cells: Vec<_> = contents.cells.iter().map(|(cell, loaded)| (cell.to_string(), loaded.until)).collect();
    assert_eq!((cells, contents.ranges_without_copy), (vec![("c0".to_owned(), Some(end))], Vec::new()));
    assert!(plan_member(&reader, &writer("c2").cell, Some(end), Level::NEWEST).await.unwrap().is_none());
}

#[tokio::test(start_paused = true)]
async fn the_notes_of_all_cells_since_shortly_before_the_copy_are_read_despite_an_outage() {
    let (store, until) = (MemoryStore::default(), Timestamp::from_millis(100_000));
    let revocation = NoteKind::Revocation { device: None, skew_millis: 7 };
    let notes = [(90_000, "old", NoteKind::Erasure), (99_000, "bob", NoteKind::Erasure), (101_000, "eve", revocation)];
    for (millis, user, kind) in notes {
        let note = Note { time: Timestamp::from_millis(millis), user: user.parse().unwrap(), kind };
        let name = writer("c1").note(1, note.time, 0);
        store.put(&name.to_string(), note.seal(&KEY, &name, Salt(0)).unwrap()).await.unwrap();
    }
    let source = Source { store: Arc::new(store.clone()), key: Arc::new(KEY), kind: SourceKind::Other };
    let reader = Reader { source, retry_for: Duration::from_secs(60) };
    let mut loaded = Loaded { until: Some(until), ..Loaded::default() };
    store.set_fault(Some(Fault::Unreachable));
    let recovers = async {
        tokio::time::sleep(Duration::from_secs(30)).await;
        store.set_fault(None);
    };
    tokio::join!(add_notes(&reader, &mut loaded), recovers).0.unwrap();

    let revoked = Revocation { user: "eve".parse().unwrap(), device: None, before: Timestamp::from_millis(101_007) };
    assert_eq!((loaded.erasures, loaded.revocations), (vec!["bob".parse().unwrap()], vec![revoked]));
}

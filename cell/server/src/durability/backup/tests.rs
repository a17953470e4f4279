//! The backup of an assembled cell of one replica, to a store in memory. Time is paused.

use std::io;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use cell_admin::users::{BackupNote, StepCall, UserStep};
use cell_backup::{Catalog, Chain, Fault, Key, MemoryStore, NOTES_PREFIX, Store, Target};
use cell_core::Command;
use cell_core::record::{Actor, Change, Recipient, SendMessage};
use cell_gateway::token::{JwtKeys, JwtRules};
use cell_raft::seams::{Clock, Connection, Wire};
use cell_raft::{BootstrapRecord, Options};
use cell_types::restore::{BackupProblem, BackupStatus};
use cell_types::{Body, CellIdentity, Epoch, Incarnation, KeyRange, Level, MessageId, ReplicaName, Timestamp};
use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep};

use super::{Destination, Settings, Stores};
use crate::chat::accounts::data::UserData;
use crate::cluster::peers::LocalIdentity;
use crate::process::assembly::{Assembly, CrossCellOptions, Limits, Machine};
use crate::process::os::entropy::SystemEntropy;
use crate::process::os::volume::FolderVolume;
use crate::routing::mover::MoveRate;

const UID: u128 = 1;

struct NoPeers;

impl Wire for NoPeers {
    fn dial(&self, _: &ReplicaName) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async { Err(io::ErrorKind::NotFound.into()) })
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(std::future::pending())
    }
}

struct PausedClock(Instant);

impl Clock for PausedClock {
    fn now(&self) -> Timestamp {
        Timestamp::from_millis(1_800_000_000_000).plus(self.0.elapsed())
    }
}

static IDENTITY: LazyLock<CellIdentity> = LazyLock::new(|| CellIdentity {
    cluster: "test".parse().unwrap(),
    cell: "c0".parse().unwrap(),
    incarnation: Incarnation::FIRST,
});

struct Cell {
    assembly: Assembly,
    machine: Machine,
    store: MemoryStore,
    _folder: tempfile::TempDir,
}

async fn assemble(machine: Machine) -> Assembly {
    let (CellIdentity { cluster, cell, incarnation }, replica) =
        (IDENTITY.clone(), "c0-0".parse::<ReplicaName>().unwrap());
    let options = Options::new((cluster.clone(), cell.clone(), incarnation), replica.clone(), vec![replica.clone()]);
    let identity = LocalIdentity { cluster, cell, incarnation, replica, token: "token".into() };
    let rules = JwtRules::new(JwtKeys::published(), None, None);
    let cross_cell = CrossCellOptions { seeds: Vec::new(), move_rate: MoveRate::Adaptive };
    Box::pin(Assembly::start(options, Limits::default(), identity, rules, cross_cell, machine)).await.unwrap()
}

impl Cell {
    async fn bootstrap(store: &MemoryStore, uid: u128) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let settings = Settings {
            store: Destination::External { store: Arc::new(store.clone()), uid },
            key: tokio::sync::watch::channel(Ok(Arc::new(Key::from_bytes([7; 32])))).1,
            cluster: tokio::sync::watch::channel(Default::default()).1,
            interval: Duration::from_secs(1),
            keep_days: 7,
            replace_after: Duration::from_secs(10),
        };
        let machine = Machine {
            wire: Arc::new(NoPeers),
            volume: Arc::new(FolderVolume::open(folder.path()).unwrap()),
            clock: Arc::new(PausedClock(Instant::now())),
            entropy: Arc::new(SystemEntropy),
            push_transport: None,
            stores: Stores { backup: Some(settings), ..Stores::default() },
            application: Default::default(),
        };
        let assembly = assemble(machine.clone()).await;
        let CellIdentity { cluster, cell, incarnation } = IDENTITY.clone();
        let initial_members = vec![("c0-0".parse().unwrap(), assembly.replica.status().borrow().volume.unwrap())];
        let ranges = vec![(KeyRange::ALL, Epoch::new(1))];
        let record = BootstrapRecord { cluster, cell, incarnation, initial_members, voters: 1, ranges };
        assembly.replica.bootstrap(record, Level::NEWEST).await.unwrap();
        assembly.replica.status().wait_for(|status| status.bootstrapped).await.unwrap();
        Self { assembly, machine, store: store.clone(), _folder: folder }
    }

    /// A cell with a base and one message in the store.
    async fn backed_up() -> Self {
        let cell = Self::bootstrap(&MemoryStore::default(), UID).await;
        cell.until(|status| status.base_at.is_some()).await;
        cell.send_and_store(0).await;
        cell
    }

    async fn send(&self, mid: u128) -> Timestamp {
        sleep(Duration::from_millis(10)).await;
        let send = Change::new(
            Actor::User("alice".parse().unwrap()),
            SendMessage::new(
                Recipient::User("bob".parse().unwrap()),
                MessageId::from_u128(mid),
                Body::from_checked("\"hello\"".to_owned().into()),
            ),
        );
        self.assembly.replica.propose(Command::from(send)).await.unwrap();
        self.assembly.replica.applied_state().unwrap().time
    }

    async fn send_and_store(&self, mid: u128) -> BackupStatus {
        let time = self.send(mid).await;
        self.until(|status| status.stored_until >= Some(time)).await
    }

    async fn until(&self, holds: impl Fn(&BackupStatus) -> bool) -> BackupStatus {
        for _ in 0..1_000 {
            if let Some(status) = self.assembly.backups.status().filter(&holds) {
                return status;
            }
            sleep(Duration::from_millis(100)).await;
        }
        panic!("timed out at {:?}", self.assembly.backups.status());
    }

    async fn verify(&self) -> Vec<String> {
        let number = self.assembly.backups.request_verification().unwrap();
        let status = self.until(|status| status.verification.as_ref().is_some_and(|it| it.number >= number)).await;
        status.verification.unwrap().problems
    }

    async fn chain(&self) -> Chain {
        Catalog::new(&self.store.list("").await.unwrap()).chain(&IDENTITY.cell, Target::Newest).unwrap()
    }
}

fn has(problem: BackupProblem) -> impl Fn(&BackupStatus) -> bool {
    move |status| status.problem.as_ref().is_some_and(|(reason, _)| *reason == problem)
}

#[tokio::test(start_paused = true)]
async fn entries_are_stored_within_two_seconds_and_an_idle_cell_writes_heartbeats() {
    let cell = Cell::backed_up().await;
    for mid in 1..300 {
        cell.send(mid).await;
        assert!(cell.assembly.backups.status().unwrap().lag_ms <= 2_000);
    }
    sleep(Duration::from_secs(150)).await;

    let (chain, status) = (cell.chain().await, cell.assembly.backups.status().unwrap());
    assert_eq!(chain.last_index, cell.assembly.replica.applied_state().unwrap().index);
    assert_eq!((chain.heartbeats.len(), Some(chain.stored_until), status.lag_ms), (4, status.stored_until, 0));
    assert_eq!(cell.verify().await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn after_an_outage_the_same_chain_continues() {
    for fault in [Fault::Unreachable, Fault::Full, Fault::LostResponse] {
        let cell = Cell::backed_up().await;
        let base = cell.chain().await.base;
        cell.store.set_fault(Some(fault));
        cell.send(1).await;
        assert!(has(BackupProblem::StoreUnreachable)(&cell.until(|status| status.lag_ms > 20_000).await));

        cell.store.set_fault(None);
        cell.send_and_store(2).await;
        cell.until(|status| status.problem.is_none() && status.lag_ms == 0).await;
        assert_eq!((cell.chain().await.base, cell.verify().await), (base, Vec::new()));
        cell.assembly.replica.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_restart_the_same_chain_continues() {
    let mut cell = Cell::backed_up().await;
    let base = cell.chain().await.base;
    cell.send(1).await;
    cell.assembly.replica.shutdown().await;
    cell.assembly = assemble(cell.machine.clone()).await;

    cell.until(|status| status.base_at.is_some()).await;
    cell.send_and_store(2).await;
    assert_eq!((cell.chain().await.base, cell.verify().await), (base, Vec::new()));
    assert_eq!(cell.assembly.fencing.rolled_back(), None);
}

#[tokio::test(start_paused = true)]
async fn a_cell_that_is_behind_its_backup_or_differs_from_it_stops_and_writes_nothing() {
    for (messages, evidence) in [(0, "ends at entry"), (20, "differs from its backup")] {
        let newer = Cell::backed_up().await;
        newer.send_and_store(1).await;
        newer.assembly.replica.shutdown().await;
        let objects = newer.store.objects();
        newer.store.set_fault(Some(Fault::Unreachable));
        let older = Cell::bootstrap(&newer.store, UID).await;
        for mid in 0..messages {
            older.send(100 + mid).await;
        }
        newer.store.set_fault(None);
        sleep(Duration::from_secs(5)).await;

        let why = older.assembly.fencing.rolled_back().unwrap();
        assert!(why.contains(evidence), "{why}");
        assert_eq!(newer.store.objects(), objects);
    }
}

#[tokio::test(start_paused = true)]
async fn a_store_of_another_cluster_is_left_alone() {
    let owner = Cell::backed_up().await;
    owner.assembly.replica.shutdown().await;
    let objects = owner.store.objects();
    let other = Cell::bootstrap(&owner.store, UID + 1).await;
    other.until(has(BackupProblem::StoreInUse)).await;
    assert!(other.assembly.backups.request_base().is_err());
    assert_eq!((owner.store.objects(), other.assembly.fencing.rolled_back()), (objects, None));
}

#[tokio::test(start_paused = true)]
async fn a_verification_names_every_damaged_object_and_a_new_base_follows() {
    let cell = Cell::backed_up().await;
    let chain = cell.chain().await;
    let damaged = [chain.base.chunk(2), chain.logs[0].to_string()];
    damaged.iter().for_each(|name| assert!(cell.store.flip_byte(name, 50)));

    let problems = cell.verify().await;
    assert!(problems.len() == 2 && problems.iter().zip(&damaged).all(|(it, name)| it.contains(name)), "{problems:?}");
    cell.until(|status| status.base_index > chain.base.index && status.problem.is_none()).await;
    assert_eq!(cell.verify().await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_missing_object_or_an_emptied_store_causes_a_new_base() {
    for part in ["/log/", ""] {
        let cell = Cell::backed_up().await;
        let base_index = cell.chain().await.base.index;
        for name in cell.store.objects().keys().filter(|name| name.contains(part)) {
            cell.store.remove(name);
        }
        cell.until(|status| status.base_index > base_index).await;
        assert_eq!(cell.verify().await, [""; 0]);
        cell.assembly.replica.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn erasures_and_revocations_succeed_only_with_their_notes() {
    let cell = Cell::backed_up().await;
    let users = UserData::new(cell.assembly.home.clone(), cell.assembly.backups.clone());
    let note = async |step| users.step(StepCall::new("alice".parse().unwrap(), step)).await.unwrap().parse().unwrap();
    cell.store.set_fault(Some(Fault::Full));
    for step in [UserStep::Revoke, UserStep::EraseUser] {
        assert!(matches!(note(step).await, BackupNote::Missing(why) if why.starts_with("the change took effect")));
    }

    cell.store.set_fault(None);
    assert_eq!(
        [note(UserStep::Revoke).await, note(UserStep::EraseUser).await],
        [BackupNote::Stored, BackupNote::Stored]
    );
    assert_eq!(cell.store.list(NOTES_PREFIX).await.unwrap().len(), 2);
}

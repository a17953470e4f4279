//! Tests the client and the service over a real socket: accepted calls, refusals and the errors that a client sees.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use cell_admin::client::Error;
use cell_admin::users::{StepCall, UserStep};
use cell_admin::{
    Admin, Bootstrap, Client, Fence, MoveRange, Refusal, SetVoters, StoredCluster, Token, TransferLeadership,
};
use cell_types::cold::{ColdProblem, ColdRun, ColdStatus};
use cell_types::compaction::Compaction;
use cell_types::restore::{
    BackupProblem, BackupProgress, BackupStatus, CellRestore, CopiedVolume, Load, LoadSource, LoadState, Loaded,
    RestoreStage, RestoreStep, Revocation, StoreUse, Verification,
};
use cell_types::{
    CellIdentity, CompletedMove, Durability, Epoch, Era, Incarnation, KeyRange, Level, Lifecycle, MovePhase,
    MoveStatus, NodeId, OperatorTerm, PlacementKey, RangeLoad, ReplicaCount, ReplicaStatus, Role, Timestamp, VolumeId,
};
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;

const TOKEN: &str = "0123456789abcdef0123456789abcdef";
const ERA: Era = Era::new(1_800_000_000);

/// A replica that records its calls and is never the leader.
#[derive(Clone, Default)]
struct Recorder {
    calls: Arc<Mutex<Vec<String>>>,
}

impl Admin for Recorder {
    fn identity(&self) -> CellIdentity {
        identity("local", "c0", 1)
    }

    async fn status(&self) -> ReplicaStatus {
        status()
    }

    async fn bootstrap(&self, request: Bootstrap) -> Result<(), Refusal> {
        self.calls.lock().unwrap().push(format!("{request:?}"));
        Ok(())
    }

    async fn transfer_leadership(&self, _: TransferLeadership) -> Result<(), Refusal> {
        Err(Refusal::NotLeader { leader: Some("c0-1".parse().unwrap()) })
    }

    async fn set_voters(&self, set: SetVoters) -> Result<(), Refusal> {
        self.calls.lock().unwrap().push(format!("{set:?}"));
        Ok(())
    }

    async fn split(&self, at: PlacementKey) -> Result<(), Refusal> {
        self.calls.lock().unwrap().push(format!("split at {at}"));
        Ok(())
    }

    async fn merge(&self, at: PlacementKey) -> Result<(), Refusal> {
        self.calls.lock().unwrap().push(format!("merge at {at}"));
        Ok(())
    }

    async fn move_range(&self, MoveRange { range, to }: MoveRange) -> Result<(), Refusal> {
        self.calls.lock().unwrap().push(format!("move {range} to {to}"));
        Ok(())
    }

    async fn abort_move(&self, range: KeyRange) -> Result<(), Refusal> {
        self.calls.lock().unwrap().push(format!("take {range} back"));
        Ok(())
    }

    async fn activate(&self, level: Level) -> Result<(), Refusal> {
        self.calls.lock().unwrap().push(format!("activate {level}"));
        Ok(())
    }

    async fn decommission(&self) -> Result<(), Refusal> {
        Err(Refusal::Conflict("it owns a range".into()))
    }

    async fn restore_step(&self, era: Era, step: RestoreStep) -> Result<(), Refusal> {
        self.calls.lock().unwrap().push(format!("{era} {step:?}"));
        Ok(())
    }

    async fn inspect(&self, _: LoadSource) -> Result<Loaded, Refusal> {
        Ok(loaded())
    }

    async fn load(&self, era: Era, source: LoadSource) -> Result<(), Refusal> {
        self.calls.lock().unwrap().push(format!("{era} {source:?}"));
        Ok(())
    }

    async fn user_step(&self, call: StepCall) -> Result<Vec<u8>, Refusal> {
        Ok(serde_json::to_vec(&call).unwrap())
    }

    async fn stored_cluster(&self) -> Result<StoredCluster, Refusal> {
        Ok(StoredCluster {
            cells: ["c3".parse().unwrap()].into(),
            highest_era: ERA,
            names_used: ["c1".parse().unwrap()].into(),
            settings: Some("{}".into()),
        })
    }

    async fn backup_now(&self) -> Result<u64, Refusal> {
        Ok(11)
    }

    async fn backup_verify(&self) -> Result<u64, Refusal> {
        Ok(12)
    }

    async fn compact(&self) -> Result<Compaction, Refusal> {
        Ok(Compaction { completed: 13, ..Compaction::default() })
    }

    async fn compaction(&self) -> Result<Compaction, Refusal> {
        Ok(Compaction { completed: 14, ..Compaction::default() })
    }
}

fn identity(cluster: &str, cell: &str, incarnation: u64) -> CellIdentity {
    CellIdentity {
        cluster: cluster.parse().unwrap(),
        cell: cell.parse().unwrap(),
        incarnation: Incarnation::new(incarnation),
    }
}

fn status() -> ReplicaStatus {
    ReplicaStatus {
        identity: identity("local", "c0", 1),
        replica: "c0-0".parse().unwrap(),
        volume: VolumeId::new(7),
        node: Some(NodeId::new(1)),
        lifecycle: Lifecycle::Running,
        role: Role::Follower,
        leader: Some("c0-1".parse().unwrap()),
        raft_term: 4,
        ranges: vec![(KeyRange::ALL, Epoch::new(1))],
        loads: vec![load(KeyRange::ALL, Some(PlacementKey::new(u64::MAX))), load("10-20".parse().unwrap(), None)],
        moves: [MovePhase::Copying, MovePhase::HandingOver, MovePhase::CleaningUp, MovePhase::TakingBack]
            .map(|phase| MoveStatus { range: KeyRange::ALL, to: "c1".parse().unwrap(), phase, permille: 400 })
            .to_vec(),
        arrived: vec![CompletedMove { range: KeyRange::ALL, epoch: Epoch::new(7), bytes: 1 << 40, pause_ms: 12 }],
        cutover_timeouts: vec!["20-30".parse().unwrap()],
        superseding_claims: vec!["20-28=c7@3".parse().unwrap()],
        incoming: vec!["10-20".parse().unwrap()],
        decommissioned: true,
        voters: BTreeSet::from(["c0-0".parse().unwrap(), "c0-1".parse().unwrap()]),
        desired_voters: Some(ReplicaCount::Three),
        log_index: 10,
        committed_index: 9,
        applied_index: 8,
        durable_index: 7,
        catching_up: true,
        lacks_token_keys: true,
        damaged: true,
        level: Level::new(2),
        level_supported: Level::new(3),
        durability: durability(),
        keys: Some(cell_types::LoadedKeys {
            files: [("peer-ca.crt".into(), "01".into())].into(),
            peer_token: Some("02".into()),
            token_key: Some("03".into()),
            errors: vec!["peer-tls.key is missing".into()],
        }),
        measuring: true,
        space: Some(cell_types::Space { used_bytes: 3, size_bytes: 4 }),
        serving: true,
        messages: vec!["all is well".into()],
        connections: 3,
        capacity: cell_types::CapacityReport { growth_bytes_per_day: Some(5), ..Default::default() },
        process: 4242,
        operator_term: OperatorTerm::default(),
    }
}

fn load(range: KeyRange, middle: Option<PlacementKey>) -> RangeLoad {
    RangeLoad {
        range,
        epoch: Epoch::new(2),
        millimessages_per_s: 1_500,
        peak_millimessages_per_s: 2_700,
        bytes: 1 << 40,
        sessions: 12,
        middle,
    }
}

fn durability() -> Durability {
    let time = |millis| Some(Timestamp::from_millis(millis));
    let backup = BackupStatus {
        stored_until: time(1),
        lag_ms: 2,
        base_at: time(3),
        restorable_from: time(4),
        bytes: 5,
        code: Some("6+3".into()),
        last_verified: time(6),
        problem: Some((BackupProblem::Damaged, "a piece is damaged".into())),
        progress: Some(BackupProgress { bytes_done: 7, bytes_total: 8 }),
        base_index: 9,
        verification: Some(Verification { number: 10, problems: vec!["a piece is missing".into()] }),
        holders: ["c1-0".parse().unwrap()].into(),
    };
    let cells = ["c1".parse().unwrap()].into();
    Durability {
        restore: Some(CellRestore { era: ERA, cells, stage: RestoreStage::Delivering, copies: loaded().copies }),
        load: Some(Load { era: ERA, state: LoadState::Loaded(loaded()) }),
        backup: Some(backup),
        cold: Some(ColdStatus {
            store: "cells".into(),
            messages: 1,
            bytes: 2,
            segments: 3,
            degraded: 4,
            holders: ["c1-1".parse().unwrap()].into(),
            problem: Some((ColdProblem::Damaged, "a segment".into())),
            seal: Some(ColdRun {
                number: 5,
                permille: 6,
                count: 7,
                repaired: 8,
                problems: vec!["full".into()],
                is_finished: true,
            }),
            verify: None,
        }),
        rolled_back: Some("the store has a longer log".into()),
        log_term: 4,
        copied: Some(CopiedVolume { is_foreign: true, now: Timestamp::from_millis(3), backup_end: Ok(8) }),
        store_use: Some(StoreUse::Occupied("chat".into())),
        standing: cell_types::custody::Standing::Heir,
        successor: Some("the cluster other".into()),
        wipe_overdue: Some("for 8 days".into()),
        foreign_files: Some("another cluster owns the bucket".into()),
    }
}

fn loaded() -> Loaded {
    let (user, device) = ("alice".parse().unwrap(), Some("phone".parse().unwrap()));
    Loaded {
        until: Some(Timestamp::from_millis(9)),
        copies: vec![(KeyRange::ALL, ERA.epoch())],
        highest_era: ERA,
        revocations: vec![Revocation { user, device, before: Timestamp::from_millis(10) }],
        erasures: vec!["bob".parse().unwrap()],
        erased_at: [("bob".parse().unwrap(), Timestamp::from_millis(7))].into(),
        warning: Some("a segment is missing".to_owned()),
        notes_error: Some("the store is down".to_owned()),
        last_owned: vec![KeyRange::of_slice(1)],
    }
}

fn bootstrap() -> Bootstrap {
    Bootstrap {
        level: Level::new(2),
        initial_members: BTreeMap::from([("c0-0".parse().unwrap(), VolumeId::new(7))]),
        voters: ReplicaCount::One,
        ranges: vec![(KeyRange::ALL, Epoch::new(1))],
    }
}

async fn serve(recorder: Recorder) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let service = cell_admin::service(recorder, TOKEN.parse::<cell_admin::Token>().unwrap().into());
    tokio::spawn(
        tonic::transport::Server::builder().add_service(service).serve_with_incoming(TcpListenerStream::new(listener)),
    );
    address
}

fn client(address: &str, token: &str, identity: CellIdentity, term: u64) -> Client {
    let token: Token = token.parse().unwrap();
    Client::new(address, &token, Fence { identity, term: OperatorTerm::new(term) }).unwrap()
}

#[tokio::test]
async fn a_client_tries_each_value_of_a_token_that_is_being_rotated() {
    use cell_admin::rotation::Rotation;

    let address = serve(Recorder::default()).await;
    let state = Rotation::read(&"x".repeat(32), None).unwrap().to_json();
    let status = async |desired: &str| {
        let token = Token::try_from(&Rotation::read(desired, Some(&state)).unwrap()).unwrap();
        let fence = Fence { identity: identity("local", "c0", 1), term: OperatorTerm::new(1) };
        Client::new(&address, &token, fence).unwrap().status().await
    };
    status(TOKEN).await.unwrap();
    assert!(matches!(status(&"y".repeat(32)).await, Err(cell_admin::client::Error::Unauthenticated)));
}

#[tokio::test]
async fn a_status_arrives_as_it_was_given_with_the_highest_term_seen() {
    let address = serve(Recorder::default()).await;
    let client = client(&address, TOKEN, identity("local", "c0", 1), 3);
    assert_eq!(client.status().await.unwrap(), status());
    client.set_voters(SetVoters { voters: ReplicaCount::Three }).await.unwrap();
    assert_eq!(client.status().await.unwrap().operator_term, OperatorTerm::new(3));
}

#[tokio::test]
async fn a_bootstrap_arrives_as_it_was_sent() {
    let recorder = Recorder::default();
    let address = serve(recorder.clone()).await;
    client(&address, TOKEN, identity("local", "c0", 1), 1).bootstrap(&bootstrap()).await.unwrap();
    assert_eq!(*recorder.calls.lock().unwrap(), [format!("{:?}", bootstrap())]);
}

#[tokio::test]
async fn an_activation_arrives_with_its_level() {
    let recorder = Recorder::default();
    let address = serve(recorder.clone()).await;
    client(&address, TOKEN, identity("local", "c0", 1), 1).activate(Level::new(7)).await.unwrap();
    assert_eq!(*recorder.calls.lock().unwrap(), ["activate 7"]);
}

#[tokio::test]
async fn range_operations_arrive_as_they_were_sent() {
    let recorder = Recorder::default();
    let client = client(&serve(recorder.clone()).await, TOKEN, identity("local", "c0", 1), 1);
    client.split(PlacementKey::new(0x80)).await.unwrap();
    client.merge(PlacementKey::new(u64::MAX)).await.unwrap();
    client.move_range(&MoveRange { range: KeyRange::ALL, to: "c1".parse().unwrap() }).await.unwrap();
    client.abort_move("10-20".parse().unwrap()).await.unwrap();
    assert_eq!(
        *recorder.calls.lock().unwrap(),
        [
            "split at 0000000000000080",
            "merge at ffffffffffffffff",
            "move 0000000000000000-10000000000000000 to c1",
            "take 0000000000000010-0000000000000020 back"
        ]
    );
    let refused = client.decommission().await;
    assert!(matches!(refused, Err(Error::Refused(Refusal::Conflict(why))) if why == "it owns a range"));
}

#[tokio::test]
async fn a_call_for_another_cluster_cell_or_incarnation_is_refused_and_changes_nothing() {
    let recorder = Recorder::default();
    let address = serve(recorder.clone()).await;
    for other in [identity("other", "c0", 1), identity("local", "c1", 1), identity("local", "c0", 2)] {
        let client = client(&address, TOKEN, other, 1);
        assert!(matches!(client.bootstrap(&bootstrap()).await, Err(Error::Refused(Refusal::OtherCell(_)))));
        assert!(matches!(client.status().await, Err(Error::Refused(Refusal::OtherCell(_)))));
    }
    assert!(recorder.calls.lock().unwrap().is_empty());
}

#[tokio::test]
async fn an_older_planner_can_read_but_not_change() {
    let recorder = Recorder::default();
    let address = serve(recorder.clone()).await;
    let (old, new) = (
        client(&address, TOKEN, identity("local", "c0", 1), 4),
        client(&address, TOKEN, identity("local", "c0", 1), 5),
    );
    new.bootstrap(&bootstrap()).await.unwrap();
    assert!(matches!(old.bootstrap(&bootstrap()).await, Err(Error::Refused(Refusal::StaleTerm(_)))));
    let all = MoveRange { range: KeyRange::ALL, to: "c1".parse().unwrap() };
    for stale in [
        old.split(PlacementKey::new(1)).await,
        old.merge(PlacementKey::new(1)).await,
        old.move_range(&all).await,
        old.abort_move(KeyRange::ALL).await,
        old.decommission().await,
    ] {
        assert!(matches!(stale, Err(Error::Refused(Refusal::StaleTerm(_)))), "{stale:?}");
    }
    assert!(old.status().await.is_ok());
    assert_eq!(recorder.calls.lock().unwrap().len(), 1);
}

#[tokio::test]
async fn a_call_without_the_clusters_token_is_refused() {
    let address = serve(Recorder::default()).await;
    let unauthorized = client(&address, "fedcba9876543210fedcba9876543210", identity("local", "c0", 1), 1);
    assert!(matches!(unauthorized.status().await, Err(Error::Unauthenticated)));
    assert!(matches!(unauthorized.bootstrap(&bootstrap()).await, Err(Error::Unauthenticated)));
}

#[tokio::test]
async fn a_follower_names_the_leader() {
    let address = serve(Recorder::default()).await;
    let error = client(&address, TOKEN, identity("local", "c0", 1), 1)
        .transfer_leadership(&TransferLeadership { to: None })
        .await;
    assert!(
        matches!(error, Err(Error::Refused(Refusal::NotLeader { leader: Some(leader) })) if leader.as_str() == "c0-1")
    );
}

#[tokio::test]
async fn a_port_where_nothing_listens_is_unreachable() {
    let unused = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
    let client = client(&unused.to_string(), TOKEN, identity("local", "c0", 1), 1);
    assert!(matches!(client.status().await, Err(Error::Unreachable(_))));
}

#[tokio::test]
async fn a_replica_that_stalls_during_its_response_is_unreachable() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client(&listener.local_addr().unwrap().to_string(), TOKEN, identity("local", "c0", 1), 1);
    let replica = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut received = Vec::new();
        // The cluster's name is in the body of the request.
        while !received.windows(5).any(|bytes| bytes == b"local") {
            assert!(stream.read_buf(&mut received).await.unwrap() > 0);
        }
        // RFC 9113: SETTINGS, and the HEADERS of stream 1 with `:status: 200`.
        stream.write_all(&[0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 1, 1, 4, 0, 0, 0, 1, 0x88]).await.unwrap();
        stream
    };
    let (_open, status) =
        tokio::join!(replica, tokio::time::timeout(std::time::Duration::from_secs(30), client.status()));
    assert!(matches!(status, Ok(Err(Error::Unreachable(_)))), "{status:?}");
}

#[tokio::test]
async fn the_steps_and_sources_of_a_restore_arrive_as_they_were_sent() {
    let recorder = Recorder::default();
    let client = client(&serve(recorder.clone()).await, TOKEN, identity("local", "c0", 1), 1);
    let mut sent = Vec::new();
    for step in [
        RestoreStep::Fence { cells: ["c1".parse().unwrap()].into() },
        RestoreStep::Enter { ranges: vec![KeyRange::ALL], revocations: loaded().revocations },
        RestoreStep::Resync { since: Era::new(7), eras: vec![(KeyRange::ALL, ERA)] },
        RestoreStep::Sweep,
        RestoreStep::Finish,
    ] {
        client.restore_step(ERA, &step).await.unwrap();
        sent.push(format!("{ERA} {step:?}"));
    }
    let at = Some(Timestamp::from_millis(5));
    for source in
        [LoadSource::Backup { at }, LoadSource::OtherStore { at: None }, LoadSource::Replica, LoadSource::Nothing]
    {
        client.load(ERA, source).await.unwrap();
        sent.push(format!("{ERA} {source:?}"));
    }
    assert_eq!(*recorder.calls.lock().unwrap(), sent);
}

#[tokio::test]
async fn a_tool_without_a_term_can_use_backups_but_cannot_restore() {
    let address = serve(Recorder::default()).await;
    client(&address, TOKEN, identity("local", "c0", 1), 5).load(ERA, LoadSource::Nothing).await.unwrap();
    let tool = client(&address, TOKEN, identity("local", "c0", 1), 0);
    assert_eq!(tool.inspect(LoadSource::Replica).await.unwrap(), loaded());
    assert_eq!(tool.stored_cluster().await.unwrap().cells, ["c3".parse().unwrap()].into());
    assert_eq!((tool.backup_now().await.unwrap(), tool.backup_verify().await.unwrap()), (11, 12));
    assert_eq!((tool.compact().await.unwrap().completed, tool.compaction().await.unwrap().completed), (13, 14));
    assert!(matches!(tool.load(ERA, LoadSource::Nothing).await, Err(Error::Refused(Refusal::StaleTerm(_)))));
}

#[test]
fn a_replica_without_a_call_is_reported_as_too_old() {
    assert!(matches!(Error::from(&tonic::Status::unimplemented("")), Error::Unsupported));
}

#[tokio::test]
async fn a_user_step_arrives_whole_but_only_with_the_token_and_for_this_cell() {
    let address = serve(Recorder::default()).await;
    let step = UserStep::Undelivered { from: PlacementKey::new(u64::MAX) };
    let call = StepCall { before: Some(Timestamp::from_millis(7)), ..StepCall::new("alice".parse().unwrap(), step) };
    let echo =
        async |token, cell| client(&address, token, identity("local", cell, 1), 0).user_step::<StepCall>(&call).await;

    assert_eq!(echo(TOKEN, "c0").await.unwrap(), call);
    assert!(matches!(echo("fedcba9876543210fedcba9876543210", "c0").await, Err(Error::Unauthenticated)));
    assert!(matches!(echo(TOKEN, "c1").await, Err(Error::Refused(Refusal::OtherCell(_)))));
}

//! Tests a home on a real replica that is alone in its cell, for timings that a simulation run cannot arrange.

mod admission;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use cell_core::ranges::RangeDigest;
use cell_core::record::{
    AbortMove, Actor, Block, Change, FreezeRange, InstallRange, MakeGroup, OfferRange, SplitRange, StartMove,
};
use cell_core::{Command, Reply};
use cell_gateway::home::{
    FromHome, HomeCommand, Open, OpenFrom, RequestId, SessionId, SubscriptionKind, ToHome, TraceId,
};
use cell_protocol::Answer;
use cell_raft::seams::{Connection, Wire};
use cell_raft::{BootstrapRecord, Options, Replica, Seams, Status};
use cell_types::{
    Attempt, CellName, ConversationId, Epoch, GroupHistory, Incarnation, KeyRange, Level, MemberRole, MessageId,
    PlacementKey, ReplicaName, UserId,
};
use futures_util::future::BoxFuture;
use tokio::sync::mpsc;
use tokio::task::yield_now;
use tokio::time::{Instant, interval, timeout};

use super::leader::Leader;
use super::sessions::flush::SEEN_PARTS;
use super::{Home, HomeSlot, Limits, LinkId, ReplySink};
use crate::chat::delivery::Dispatcher;
use crate::cluster::calls::{self, Call, CopyAdmission};
use crate::cluster::gossip::{self, DescriptorSet};
use crate::cluster::peers::{LocalIdentity, Mesh};
use crate::cluster::rpc::Router;
use crate::common::workers::Workers;
use crate::process::os::clock::SystemClock;
use crate::process::os::entropy::SystemEntropy;
use crate::process::os::volume::FolderVolume;

/// Only a failing test waits this long.
const TEST_TIMEOUT: Duration = Duration::from_secs(60);

struct NoPeers;

impl Wire for NoPeers {
    fn dial(&self, _: &ReplicaName) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async { Err(io::ErrorKind::NotFound.into()) })
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(std::future::pending())
    }
}

impl ReplySink for mpsc::UnboundedSender<FromHome> {
    fn push(&self, message: FromHome) {
        self.send(message).expect("the test listens while its process lives");
    }
}

/// A process with one gateway's link.
struct Process {
    options: Options,
    home: Arc<Home>,
    sink: Arc<dyn ReplySink>,
    replies: mpsc::UnboundedReceiver<FromHome>,
}

impl Process {
    /// Runs a process from its start until it is killed, without a final checkpoint.
    fn run(folder: &Path, body: impl AsyncFnOnce(&mut Self)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        runtime.block_on(async {
            let mut process = Self::start(folder).await;
            timeout(TEST_TIMEOUT, body(&mut process)).await.expect("it waits for what does not come");
        });
    }

    async fn start(folder: &Path) -> Self {
        let own: ReplicaName = "c0-0".parse().unwrap();
        let cell = ("test".parse().unwrap(), "c0".parse().unwrap(), Incarnation::new(1));
        let options = Options::new(cell, own.clone(), vec![own]);
        let (volume, entropy) = (Arc::new(FolderVolume::open(folder).unwrap()), Arc::new(SystemEntropy));
        let Options { cluster, cell, incarnation, replica, .. } = options.clone();
        let mesh =
            Mesh::new(Arc::new(NoPeers), LocalIdentity { cluster, cell, incarnation, replica, token: "token".into() });
        let seams = Seams { volume, peers: mesh.clone(), clock: Arc::new(SystemClock), entropy };
        let slot = Arc::new(HomeSlot::default());
        let replica = Replica::start(options.clone(), seams, slot.clone()).await.unwrap();
        let (descriptors, workers) = (Arc::new(DescriptorSet::default()), Workers::start(&replica));
        let router = Router::new(replica.clone(), descriptors.clone(), mesh.clone());
        let cold = crate::durability::cold::Cold::off(replica.clone());
        let leader = Leader::new(replica.clone(), Arc::default(), router, cold.clone(), Default::default());
        let (slots, meters) = (options.peers.clone(), leader.meters.clone());
        gossip::follow(replica.clone(), slots, descriptors.clone(), mesh.clone(), meters, leader.cell_changes());
        let dispatcher =
            Dispatcher::start(calls::Caller { replica, descriptors, mesh }, cold, leader.cell_changes(), &workers);
        let home = Home::start(leader, (dispatcher, None), Limits::default(), &workers, &slot);
        let (sink, replies) = mpsc::unbounded_channel();
        Self { options, home, sink: Arc::new(sink), replies }
    }

    async fn until(&self, condition: impl FnMut(&Status) -> bool) -> Status {
        self.home.leader.replica.status().wait_for(condition).await.unwrap().clone()
    }

    async fn bootstrap(&self) {
        self.bootstrap_with(vec![(KeyRange::ALL, Epoch::new(1))]).await;
    }

    async fn bootstrap_with(&self, ranges: Vec<(KeyRange, Epoch)>) {
        let volume = self.until(|status| status.volume.is_some()).await.volume.unwrap();
        let Options { cluster, cell, incarnation, replica, .. } = self.options.clone();
        let initial_members = vec![(replica, volume)];
        let record = BootstrapRecord { cluster, cell, incarnation, initial_members, voters: 1, ranges };
        self.home.leader.replica.bootstrap(record, Level::NEWEST).await.unwrap();
        self.until(|status| status.bootstrapped).await;
    }

    fn connect(&self, session: SessionId, user: UserId) {
        let now = self.home.leader.replica.time();
        let open = Open {
            session,
            user,
            device: "phone".parse().unwrap(),
            hello_at: now,
            hello_nonce: 0,
            attempt: 1,
            kind: SubscriptionKind::Connection,
            from: OpenFrom::Nothing,
            unacked: Vec::new(),
            is_stream: false,
            issued_at: now,
        };
        self.home.handle(LinkId(1), &self.sink, ToHome::Open(open));
    }

    fn watch(&self, session: SessionId, user: UserId, by: UserId) {
        self.home.handle(LinkId(1), &self.sink, ToHome::Watch { session, user, by: Some(by) });
    }

    /// Whether the watcher's first notification is "online". It watches again on request, as a gateway does.
    async fn sees_online(&mut self, session: SessionId, user: UserId, by: UserId) -> bool {
        loop {
            self.watch(session, user.clone(), by.clone());
            loop {
                match self.replies.recv().await.unwrap() {
                    FromHome::Presence { session: to, view } if to == session => return view.online,
                    FromHome::AudienceChanged { session: to, .. } if to == session => break,
                    _ => {}
                }
            }
        }
    }

    /// Creates a group that Alice owns.
    async fn make_group(&self, users: Vec<UserId>) -> ConversationId {
        let mid = MessageId::from_u128(1);
        let make = Change::new(Actor::User(user("alice")), MakeGroup::new(mid, "g".into(), GroupHistory::Join, users));
        let made = self.home.leader.replica.propose(Command::from(make)).await;
        let Ok(Reply::Created { conversation }) = made else { panic!() };
        conversation
    }

    /// Executes a command on the connection with this nonce, and expects the answer `ok`.
    async fn execute(&mut self, by: &str, (nonce, request): (u64, u64), command: HomeCommand) {
        let (session, request) = (SessionId(nonce), RequestId(request));
        let message = ToHome::Command {
            session,
            trace: TraceId(nonce, request),
            request,
            user: user(by),
            command,
            issued_at: None,
        };
        self.home.handle(LinkId(1), &self.sink, message);
        assert_eq!(
            self.replies.recv().await.unwrap(),
            FromHome::Response { session, request, result: Ok(Answer::Done) }
        );
    }

    fn role_of(&self, name: &str, group: ConversationId) -> Option<MemberRole> {
        let members =
            self.home.leader.replica.query(|state| state.members(&user("alice"), group, None)).unwrap().unwrap();
        members.items.into_iter().find(|(member, _)| *member == user(name)).map(|(_, role)| role)
    }
}

fn user(name: &str) -> UserId {
    name.parse().unwrap()
}

/// Starts to move the whole key space to a cell that does not exist.
async fn start_move(replica: &Replica) -> Attempt {
    let start = StartMove { range: KeyRange::ALL, to: "c1".parse().unwrap() };
    let Ok(Reply::Moving { attempt }) = replica.propose(Command::StartMove(start)).await else { panic!("no move") };
    attempt
}

#[test]
fn a_restarted_leader_shows_no_presence_before_it_has_applied_the_blocks() {
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap().await;
        assert!(process.home.leader.replica.checkpoint().await);
        let block = Change::new(Actor::User(user("bob")), Block::new(user("mallory"), true));
        process.home.leader.replica.propose(Command::from(block)).await.unwrap();
    });
    Process::run(folder.path(), async |process| {
        let shows = || process.home.leader.replica.query(|state| state.shows_presence(&user("bob"), &user("mallory")));
        while shows().is_none() {
            yield_now().await;
        }
        assert_eq!(shows(), Some(true), "the block is not applied yet");
        process.connect(SessionId(1), user("bob"));
        assert!(!process.sees_online(SessionId(2), user("bob"), user("mallory")).await);
        process.connect(SessionId(3), user("bob"));
        assert!(process.sees_online(SessionId(4), user("bob"), user("alice")).await);
    });
}

#[test]
fn a_frozen_range_shows_no_presence_and_its_watchers_watch_again_after_an_abort_and_a_split() {
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap().await;
        process.connect(SessionId(1), user("bob"));
        assert!(process.sees_online(SessionId(2), user("bob"), user("alice")).await);
        let replica = process.home.leader.replica.clone();
        let attempt = start_move(&replica).await;
        replica.propose(Command::FreezeRange(FreezeRange { attempt })).await.unwrap();
        // The target may own it already, and know of a block.
        process.watch(SessionId(3), user("bob"), user("mallory"));
        let abort = replica.propose(Command::AbortMove(AbortMove { attempt, is_refused: true }));
        let split = replica.propose(Command::SplitRange(SplitRange { at: PlacementKey::new(1) }));
        assert_eq!(tokio::try_join!(abort, split).unwrap(), (Reply::Done, Reply::Done));
        loop {
            match process.replies.recv().await.unwrap() {
                FromHome::Presence { session: SessionId(3), view } => panic!("told {view:?}"),
                FromHome::AudienceChanged { session: SessionId(3), .. } => break,
                FromHome::AudienceChanged { session, .. } => panic!("{session:?} was watching, and is sent away"),
                _ => {}
            }
        }
        assert!(process.sees_online(SessionId(3), user("bob"), user("mallory")).await);
    });
}

#[test]
fn a_user_is_offline_at_once_unless_just_disconnected_or_possibly_reconnecting() {
    let folder = tempfile::tempdir().unwrap();
    for is_first_run in [true, false] {
        Process::run(folder.path(), async |process| {
            if is_first_run {
                process.bootstrap().await;
            }
            // Waits until the home has caught up and recorded its ranges.
            let has_begun = || {
                let (inner, far) = (process.home.sessions.lock(), Instant::now() + TEST_TIMEOUT);
                process.home.leader.is_caught_up() && inner.ownership.since(user("dave").placement(), far) != Some(far)
            };
            let mut ticks = interval(Duration::from_millis(10));
            while !has_begun() {
                ticks.tick().await;
            }
            if !is_first_run {
                // Pretends that the replica has been a follower for a long time. Just after a start, its ranges are new
                // for other reasons too.
                process
                    .home
                    .sessions
                    .lock()
                    .ownership
                    .update(&[(KeyRange::ALL, Epoch::new(1))], Instant::now() + TEST_TIMEOUT);
                let term = process.home.leader.replica.status().borrow().term;
                process.home.sessions.note_caught_up(term, true);
            }
            process.connect(SessionId(3), user("carol"));
            process.home.handle(LinkId(1), &process.sink, ToHome::Close { session: SessionId(3) });
            ["carol", "dave"].into_iter().for_each(|name| process.watch(SessionId(4), user(name), user("alice")));
            let replies = std::iter::from_fn(|| process.replies.try_recv().ok()).filter_map(|replies| match replies {
                FromHome::Presence { session: SessionId(4), view } => Some((view.user, view.online)),
                _ => None,
            });
            assert_eq!(Vec::from_iter(replies), Vec::from_iter(is_first_run.then(|| (user("dave"), false))));
        });
    }
}

#[test]
fn typing_is_relayed_once_a_second_across_all_sessions() {
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap().await;
        let conversation = process.make_group(vec![user("bob")]).await;
        let mut passed_on = |name| {
            for session in (0..5).map(SessionId) {
                process.home.handle(
                    LinkId(1),
                    &process.sink,
                    ToHome::Typing { session, user: user(name), conversation },
                );
            }
            std::iter::from_fn(|| process.replies.try_recv().ok()).count()
        };
        assert_eq!(["alice", "bob", "alice"].map(&mut passed_on), [1, 1, 0]);
        let mut tries = interval(Duration::from_millis(50));
        while passed_on("alice") == 0 {
            tries.tick().await;
        }
    });
}

#[test]
fn seen_updates_of_a_frozen_range_stay_out_of_the_log() {
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap().await;
        process.connect(SessionId(1), user("bob"));
        assert!(process.sees_online(SessionId(2), user("bob"), user("alice")).await);
        let (home, replica) = (&process.home, &process.home.leader.replica);
        let queued = || {
            home.sessions.lock().acks.clear();
            (0..SEEN_PARTS).for_each(|part| home.sessions.mark_connected_seen(part));
            home.sessions.lock().acks.len()
        };
        let attempt = start_move(replica).await;
        assert_eq!(queued(), 1);
        replica.propose(Command::FreezeRange(FreezeRange { attempt })).await.unwrap();
        assert_eq!(queued(), 0);
    });
}

#[test]
fn commands_for_a_frozen_range_stay_out_of_the_log() {
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap().await;
        let (home, replica) = (process.home.clone(), process.home.leader.replica.clone());
        // An answer from the log arrives only after this task has yielded.
        let mut is_refused_at_once = async || {
            let (session, request) = (SessionId(1), RequestId(1));
            let (trace, command) = (
                TraceId(7, request),
                HomeCommand::Client(cell_protocol::Command::Block { user: user("bob"), on: true, mid: None }),
            );
            let block = ToHome::Command { session, trace, request, user: user("alice"), command, issued_at: None };
            process.home.handle(LinkId(1), &process.sink, block);
            let at_once = process.replies.try_recv();
            let is_at_once = at_once.is_ok();
            let reply = if is_at_once { at_once.ok() } else { process.replies.recv().await };
            let Some(FromHome::Response { result, .. }) = reply else { panic!("told {reply:?}") };
            is_at_once && result.is_err_and(|error| error.is_misrouted)
        };
        let attempt = start_move(&replica).await;
        assert!(!is_refused_at_once().await);
        replica.propose(Command::FreezeRange(FreezeRange { attempt })).await.unwrap();
        assert!(is_refused_at_once().await && is_refused_at_once().await);
        home.expect_unfreeze();
        replica.submit(Command::AbortMove(AbortMove { attempt, is_refused: true }), drop);
        assert!(!is_refused_at_once().await);
    });
}

#[test]
fn a_started_add_continues_after_a_full_queue() {
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap().await;
        let (replica, mid) = (process.home.leader.replica.clone(), MessageId::from_u128(1));
        let conversation = process.make_group(Vec::new()).await;
        // This command shares an entry with the first part, and is answered just before it. The second part then finds
        // the queue full.
        let crowded = replica.clone();
        replica.submit(Command::RemoveExpired, move |_| {
            (0..40_000).for_each(|_| crowded.submit(Command::RemoveExpired, drop));
        });
        let users = (0..17).map(|n| user(&format!("u{n}"))).collect();
        let (session, request) = (SessionId(1), RequestId(1));
        let (trace, command) = (
            TraceId(7, request),
            HomeCommand::Client(cell_protocol::Command::AddMembers { conversation: Ok(conversation), mid, users }),
        );
        let add = ToHome::Command { session, trace, request, user: user("alice"), command, issued_at: None };
        process.home.handle(LinkId(1), &process.sink, add);
        let reply = process.replies.recv().await.unwrap();
        let members = replica.query(|state| state.members(&user("alice"), conversation, None)).unwrap().unwrap();
        assert_eq!(members.items.len(), 18, "{reply:?}");
    });
}

#[test]
fn a_leave_that_its_gateway_sends_again_does_not_undo_an_add() {
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap().await;
        let conversation = process.make_group(vec![user("bob")]).await;
        let add = HomeCommand::Client(cell_protocol::Command::AddMembers {
            conversation: Ok(conversation),
            mid: MessageId::from_u128(2),
            users: vec![user("bob")],
        });
        process
            .execute(
                "bob",
                (7, 1),
                HomeCommand::Client(cell_protocol::Command::Leave { conversation: Ok(conversation), mid: None }),
            )
            .await;
        process.execute("alice", (8, 1), add).await;
        process
            .execute(
                "bob",
                (7, 1),
                HomeCommand::Client(cell_protocol::Command::Leave { conversation: Ok(conversation), mid: None }),
            )
            .await;
        assert_eq!(process.role_of("bob", conversation), Some(MemberRole::Member));
        process
            .execute(
                "bob",
                (7, 2),
                HomeCommand::Client(cell_protocol::Command::Leave { conversation: Ok(conversation), mid: None }),
            )
            .await;
        assert_eq!(process.role_of("bob", conversation), None, "the connection's next one is no repeat");
    });
}

#[test]
fn a_role_that_its_gateway_sends_again_does_not_undo_a_later_one() {
    let folder = tempfile::tempdir().unwrap();
    Process::run(folder.path(), async |process| {
        process.bootstrap().await;
        let conversation = process.make_group(vec![user("bob")]).await;
        let give = |role| {
            HomeCommand::Client(cell_protocol::Command::ChangeRole {
                conversation: Ok(conversation),
                mid: None,
                user: user("bob"),
                role,
            })
        };
        process.execute("alice", (7, 1), give(MemberRole::Admin)).await;
        process.execute("alice", (8, 1), give(MemberRole::Member)).await;
        process.execute("alice", (7, 1), give(MemberRole::Admin)).await;
        assert_eq!(process.role_of("bob", conversation), Some(MemberRole::Member));
        process.execute("alice", (9, 1), give(MemberRole::Admin)).await;
        assert_eq!(process.role_of("bob", conversation), Some(MemberRole::Admin), "another connection's is no repeat");
    });
}

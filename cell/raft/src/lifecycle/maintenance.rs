//! The leader's background tasks: bootstrap, membership changes, and leadership transfer when its clock is wrong. They
//! run sequentially in one loop.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cell_core::cell::Registered;
use cell_core::record::{Activate, Bootstrap, ReportBoot, RetireNode};
use cell_core::{Command, Reply};
use cell_types::{Level, NodeId};
use futures_util::future::join_all;
use openraft::ChangeMembers;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use super::membership::{ObservedNode, Step, View, next_step};
use super::{Inner, Running, Storage, clock};
use crate::bootstrap::BootstrapRecord;
use crate::options::CAUGHT_UP_ENTRIES_MAX;
use crate::types::{Member, Metrics};

const PERIOD: Duration = Duration::from_millis(200);

/// A step that is not committed within this time is planned again.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);

/// A clock that stays too far ahead for this long is not a transient error.
const CLOCK_GRACE: Duration = Duration::from_secs(3);

/// The minimum interval between leadership transfers because of a damaged snapshot. The next leader's may be damaged
/// too, and each transfer delays writes.
const TRANSFER_INTERVAL_MIN: Duration = Duration::from_secs(60);

struct Maintenance {
    inner: Arc<Inner>,
    storage: Arc<Storage>,
    running: Arc<Running>,
    /// When this leader first saw each registered node. Silence is measured from then at the earliest.
    known_since: BTreeMap<NodeId, Instant>,
    ahead_since: Option<Instant>,
    transferred_at: Option<Instant>,
}

/// Runs until it is dropped.
pub(super) async fn run(inner: Arc<Inner>, storage: Arc<Storage>, running: Arc<Running>) {
    let mut timer = interval(PERIOD);
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut maintenance =
        Maintenance { inner, storage, running, known_since: BTreeMap::new(), ahead_since: None, transferred_at: None };
    let mut was_leader = false;
    loop {
        timer.tick().await;
        let is_leader = maintenance.running.is_leader();
        if is_leader && !was_leader {
            maintenance.known_since.clear();
            maintenance.ahead_since = None;
        }
        was_leader = is_leader;
        if is_leader && timeout(STEP_TIMEOUT, maintenance.round()).await.is_err() {
            tracing::warn!("a cell maintenance step timed out; will retry");
        }
    }
}

impl Maintenance {
    async fn round(&mut self) {
        let is_bootstrapped = self.running.machine.read(|state| state.identity().is_some());
        if !is_bootstrapped {
            return self.bootstrap().await;
        }
        let may_transfer = self.transferred_at.is_none_or(|at| at.elapsed() >= TRANSFER_INTERVAL_MIN);
        if self.running.machine.take_unreadable() && may_transfer {
            self.transferred_at = Some(Instant::now());
            match self.inner.transfer_leadership(None).await {
                Ok(()) => return,
                Err(error) => tracing::warn!(%error, "failed to transfer leadership after a snapshot read error"),
            }
        }
        self.report_boots().await;
        self.step().await;
        self.check_clock().await;
    }

    async fn propose(&self, what: &str, command: Command) {
        match self.inner.propose(command).await {
            Ok(Reply::Rejected(rejection)) => {
                tracing::warn!(what, %rejection, "a cell maintenance step was rejected")
            }
            Ok(_) => {}
            Err(error) => tracing::debug!(what, %error, "a cell maintenance step failed; will retry"),
        }
    }

    async fn bootstrap(&self) {
        let Ok(Some(record)) = self.storage.store.bootstrap_record() else { return };
        let Ok(level) = self.storage.store.bootstrap_level() else { return };
        let raise = (level > Level::INITIAL).then_some(Command::Activate(Activate { level }));
        // Usually one entry. If only the first is committed, the planner raises the level as it does after an upgrade.
        let commands = [Command::Bootstrap(bootstrap_command(record))].into_iter().chain(raise);
        join_all(commands.map(|command| self.propose("bootstrap", command))).await;
    }

    async fn report_boots(&self) {
        let registered = self.running.machine.read(|state| state.registry().to_vec());
        for known in registered.into_iter().filter(|known| !known.retired) {
            let boot = if known.node == self.running.node {
                Some(self.storage.boot())
            } else {
                self.running.peer_ticks.get(known.node).map(|heard| heard.boot)
            };
            if let Some(boot) = boot.filter(|boot| *boot > known.boot) {
                self.propose("report boot counter", Command::ReportBoot(ReportBoot { node: known.node, boot })).await;
            }
        }
    }

    async fn step(&mut self) {
        // This leader's earlier proposals may still await a quorum, and must not be followed by a step that contradicts
        // them.
        let proposed = self.running.metrics().last_log_index;
        let wait = self.running.raft.wait(Some(STEP_TIMEOUT));
        if wait.applied_index_at_least(proposed, "everything proposed is applied").await.is_err() {
            return;
        }
        let metrics = self.running.metrics();
        let view = self.view(&metrics);
        let Some(step) = next_step(&view) else { return };
        tracing::info!(?step, "changing the membership");
        let raft = &self.running.raft;
        let (change, retain) = match step {
            Step::Retire(node) => {
                return self.propose("retire", Command::RetireNode(RetireNode { node })).await;
            }
            Step::AddLearner(node) => {
                let Some(observed) = view.registered.get(&node) else { return };
                let member = Member { replica: observed.replica.clone() };
                (ChangeMembers::AddNodes([(node.get(), member)].into()), true)
            }
            // Any further change of voters leaves the joint configuration. This one has no other effect.
            Step::LeaveJoint => (ChangeMembers::AddVoterIds(Default::default()), true),
            Step::ChangeVoters(voters) => {
                (ChangeMembers::ReplaceAllVoters(voters.iter().map(|node| node.get()).collect()), true)
            }
            Step::Remove(node) => (ChangeMembers::RemoveNodes([node.get()].into()), false),
        };
        if let Err(error) = raft.change_membership(change, retain).await {
            tracing::debug!(%error, "failed to change the membership; will retry");
        }
    }

    fn view(&mut self, metrics: &Metrics) -> View {
        let membership = metrics.membership_config.membership();
        let last = metrics.last_log_index.unwrap_or(0);
        let matched: BTreeMap<u64, u64> = metrics
            .replication
            .iter()
            .flatten()
            .filter_map(|(id, matched)| Some((*id, matched.as_ref()?.index)))
            .collect();
        let (registry, desired_voters) = self.running.machine.read(|s| (s.registry().to_vec(), s.settings().voters));
        let now = Instant::now();
        self.known_since =
            registry.iter().map(|known| (known.node, *self.known_since.get(&known.node).unwrap_or(&now))).collect();
        let observe = |known: Registered| {
            let is_me = known.node == self.running.node;
            let silence = if is_me { Duration::ZERO } else { self.silence(metrics, known.node) };
            let is_caught_up =
                matched.get(&known.node.get()).is_some_and(|at| last - at.min(&last) <= CAUGHT_UP_ENTRIES_MAX);
            (known.node, ObservedNode { replica: known.replica, retired: known.retired, silence, is_caught_up })
        };
        View {
            me: self.running.node,
            desired_voters: desired_voters as usize,
            is_joint: membership.get_joint_config().len() > 1,
            voters: membership.voter_ids().map(NodeId::new).collect(),
            learners: membership.non_write_voter_ids().map(NodeId::new).collect(),
            registered: registry.into_iter().map(observe).collect(),
        }
    }

    /// How long a node has been silent. Both ticks and Raft responses count as contact.
    fn silence(&self, metrics: &Metrics, node: NodeId) -> Duration {
        let by_ticks = self.running.peer_ticks.silence(node, self.known_since[&node]);
        let acked = metrics.heartbeat.as_ref().and_then(|acked| acked.get(&node.get()).copied().flatten());
        acked.map_or(by_ticks, |at| openraft::Instant::elapsed(&at.into_inner()).min(by_ticks))
    }

    async fn check_clock(&mut self) {
        if !clock::is_too_far_ahead(self.inner.seams.clock.now(), &self.running.voters_clocks()) {
            self.ahead_since = None;
            return;
        }
        let since = *self.ahead_since.get_or_insert_with(Instant::now);
        if since.elapsed() >= CLOCK_GRACE {
            tracing::error!("this machine's clock is more than 5 s ahead of the other voters; transferring leadership");
            self.ahead_since = None;
            if let Err(error) = self.inner.transfer_leadership(None).await {
                tracing::warn!(%error, "failed to transfer leadership");
            }
        }
    }
}

fn bootstrap_command(record: BootstrapRecord) -> Bootstrap {
    let BootstrapRecord { cluster, cell, incarnation, ranges, initial_members, voters } = record;
    let initial_members =
        (1..).zip(initial_members).map(|(node, (replica, volume))| (replica, volume, NodeId::new(node))).collect();
    Bootstrap { cluster, cell, incarnation, ranges, initial_members, voters }
}

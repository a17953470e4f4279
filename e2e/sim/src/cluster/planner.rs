//! Runs the real planner, which bootstraps, fills, rebalances, drains and decommissions cells to reach the desired
//! number.
//!
//! It does not use the network. It calls each replica inside that replica's process, and so reaches only running ones.

mod restore;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_admin::Admin;
use cell_server::process::admin::ReplicaAdmin;
use cell_types::{CellName, ReplicaCount, ReplicaName, ReplicaStatus};
use futures_util::future::join_all;
use operator_admin_bridge::{Call, Observation, number_after};
use planner::{Action, BootstrapRecord, Desired, Limits, Observed, Process, Tokens, Verb, plan};
use rand::RngExt;
use rand::rngs::SmallRng;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use super::{CLUSTER, Cluster, Replica};
use crate::machine::Seed;
use crate::network::{Slot, cell_name};
use crate::reached::{Reached, reach};
use crate::trace;

/// The interval between reconciliations when busy and when idle, as in the local cluster.
const RECONCILE_INTERVAL: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(1));

/// The timeout for a status, which is served from memory.
pub(super) const STATUS_WITHIN: Duration = Duration::from_millis(500);

/// The timeout for a change, which waits for a quorum and possibly an election.
pub(super) const CHANGED_WITHIN: Duration = Duration::from_secs(10);

/// A process exits within 10 s after SIGTERM.
const EXITED_WITHIN: Duration = Duration::from_secs(11);

/// The share of responses that are lost until the run is healed.
const LOSS_RATE: f64 = 0.01;

/// How long the plan must stay empty to count as idle, because it can be empty between two steps.
pub(super) const IDLE_AFTER: Duration = Duration::from_secs(5);

/// The planner's desired state and the executor's records. Clones share them.
#[derive(Clone)]
pub(super) struct Planner(Arc<Mutex<Inner>>);

struct Inner {
    desired: Desired,
    /// The provisioned slots, and whether each should have a running process.
    slots: BTreeMap<Slot, bool>,
    initial_members: BTreeMap<CellName, BootstrapRecord>,
    bootstrapped: BTreeSet<CellName>,
    decommissioned: BTreeSet<CellName>,
    next_cell: u32,
    /// The actions of the last plan.
    actions: Vec<Action>,
    /// Since when the plan has been empty.
    idle_since: Option<Instant>,
    /// Decides which responses are lost. `None` once the run is healed.
    losses: Option<SmallRng>,
    restores: restore::Records,
}

impl Planner {
    pub(super) fn new(cells: u32, replicas: u32, seed: Seed) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            desired: desired(cells, replicas),
            slots: BTreeMap::new(),
            initial_members: BTreeMap::new(),
            bootstrapped: BTreeSet::new(),
            decommissioned: BTreeSet::new(),
            next_cell: 0,
            actions: Vec::new(),
            idle_since: None,
            losses: Some(seed.fork("planner", 0).rng()),
            restores: restore::Records::default(),
        })))
    }

    /// Changes the number of cells.
    pub(super) fn set_cells(&self, cells: u32, replicas: u32) {
        let mut inner = self.inner();
        (inner.desired, inner.idle_since) = (desired(cells, replicas), None);
    }

    pub(super) fn desired_cells(&self) -> u32 {
        self.inner().desired.cells()
    }

    /// Describes the actions of the last plan.
    pub(super) fn describe(&self) -> String {
        format!("{:?}", self.inner().actions.iter().map(ToString::to_string).collect::<Vec<_>>())
    }

    /// Stops dropping responses.
    pub(super) fn heal(&self) {
        self.inner().losses = None;
    }

    pub(super) fn is_idle(&self) -> bool {
        self.inner().idle_since.is_some_and(|since| since.elapsed() >= IDLE_AFTER)
    }

    /// Whether this cell is provisioned.
    pub(super) fn has_cell(&self, cell: u32) -> bool {
        self.inner().slots.keys().any(|slot| slot.cell == cell)
    }

    fn plan(&self, observed: &Observed) -> Vec<Action> {
        let mut inner = self.inner();
        let actions = plan(&inner.desired, observed);
        inner.idle_since = if actions.is_empty() { inner.idle_since.or(Some(Instant::now())) } else { None };
        inner.actions.clone_from(&actions);
        actions
    }

    /// Decides whether a response is lost.
    fn drops_response(&self) -> bool {
        self.inner().losses.as_mut().is_some_and(|random| random.random_bool(LOSS_RATE))
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

impl Cluster {
    /// Observes, plans and executes until the run ends.
    pub(super) async fn run_planner(self, planner: Planner) {
        loop {
            let observed = self.observe(&planner).await;
            let actions = planner.plan(&observed);
            join_all(actions.iter().map(|action| self.perform(&planner, action))).await;
            sleep(if actions.is_empty() { RECONCILE_INTERVAL.1 } else { RECONCILE_INTERVAL.0 }).await;
        }
    }

    async fn observe(&self, planner: &Planner) -> Observed {
        let slots = planner.inner().slots.clone();
        let machines: Vec<_> = slots.keys().filter_map(|slot| self.machine(*slot)).collect();
        let statuses = join_all(machines.iter().map(|machine| async {
            let status = call_admin(machine, STATUS_WITHIN, |replica| async move { replica.status().await }).await?;
            (status.has_opened_volume() && machine.is_current() && !planner.drops_response())
                .then(|| (machine.slot, status))
        }));
        let statuses: BTreeMap<Slot, ReplicaStatus> = statuses.await.into_iter().flatten().collect();
        let serving: Vec<_> = statuses.iter().filter(|(_, status)| status.serving).map(|(slot, _)| *slot).collect();
        self.network.balance(serving);
        let process = |machine: &Replica| match slots[&machine.slot] {
            false => Process::Absent,
            true if machine.process().is_some() => Process::Running,
            true => Process::BackingOff,
        };
        let inner = planner.inner();
        let observation = Observation {
            volumes: machines.iter().filter(|at| at.disk.counts().stored_bytes > 0).map(|at| at.slot.name()).collect(),
            processes: machines.iter().map(|machine| (machine.slot.name(), process(machine))).collect(),
            statuses: statuses.into_iter().map(|(slot, status)| (slot.name(), status)).collect(),
            bootstrap_records: inner.initial_members.clone(),
            bootstrapped: inner.bootstrapped.clone(),
            decommissioned: inner.decommissioned.clone(),
            next_cell: inner.next_cell,
            started_as: machines.iter().map(|machine| (machine.slot.name(), machine.incarnation())).collect(),
            recoveries: inner.restores.recoveries.clone(),
            restore: inner.restores.record.clone(),
            ..Observation::default()
        };
        observation.into()
    }

    async fn perform(&self, planner: &Planner, action: &Action) {
        if matches!(action.verb, Verb::Wait { .. }) {
            return;
        }
        trace::record("action", action.verb.to_string().as_bytes());
        trace::log(|| format!("PLAN  {action}"));
        if self.perform_restore(planner, &action.verb).await {
            return;
        }
        if let Some((replica, call)) = Call::of(&action.verb) {
            let Some(machine) = self.named(replica) else { return };
            let answer =
                call_admin(machine, CHANGED_WITHIN, |replica| async move { call.send_local(&replica).await }).await;
            // The next observation shows the outcome, whatever it is.
            if let Some(Err(refusal)) = answer {
                trace::log(|| format!("{replica} does not: {refusal}"));
            }
            return;
        }
        match &action.verb {
            Verb::StartReplica { replica } => self.start_replica(planner, replica),
            Verb::StopReplica { replica } => self.stop_replica(planner, replica).await,
            Verb::ReleaseVolume { replica } => {
                self.stop_replica(planner, replica).await;
                self.named(replica).into_iter().for_each(|machine| machine.disk.wipe());
            }
            Verb::RecordInitialMembers(record) => {
                planner.inner().initial_members.entry(record.cell.clone()).or_insert_with(|| record.clone());
            }
            Verb::ConfirmBootstrap { cell } => {
                planner.inner().bootstrapped.insert(cell.clone());
                if *cell != cell_name(0) {
                    reach(Reached::CellBootstrapped);
                }
            }
            Verb::ConfirmDecommission { cell } => drop(planner.inner().decommissioned.insert(cell.clone())),
            Verb::ForgetCell { cell } => {
                let mut inner = planner.inner();
                inner.slots.retain(|slot, _| cell_name(slot.cell) != *cell);
                inner.initial_members.remove(cell);
                inner.bootstrapped.remove(cell);
                inner.decommissioned.remove(cell);
            }
            _ => {}
        }
    }

    fn start_replica(&self, planner: &Planner, replica: &ReplicaName) {
        let Some(machine) = self.named(replica) else {
            let what = format!("{replica} is to start, and nobody ever wished for so many cells");
            return self.checks.report("as many cells as wished", what);
        };
        {
            let mut inner = planner.inner();
            inner.next_cell = inner.next_cell.max(number_after([&cell_name(machine.slot.cell)]));
            if inner.slots.insert(machine.slot, true) == Some(true) {
                return;
            }
        }
        machine.release();
        self.update_seeds(planner);
    }

    /// Shuts a process down gracefully, and keeps it from restarting.
    async fn stop_replica(&self, planner: &Planner, replica: &ReplicaName) {
        let Some(machine) = self.named(replica) else { return };
        if planner.inner().slots.insert(machine.slot, false) != Some(true) {
            return;
        }
        shut_down(machine).await;
        machine.hold();
        self.update_seeds(planner);
    }

    /// Gives every machine the replicas of other cells as seeds for its next start.
    fn update_seeds(&self, planner: &Planner) {
        let slots: Vec<Slot> =
            planner.inner().slots.iter().filter(|(_, is_on)| **is_on).map(|(slot, _)| *slot).collect();
        for machine in slots.iter().filter_map(|slot| self.machine(*slot)) {
            let others = slots.iter().filter(|slot| slot.cell != machine.slot.cell);
            machine.set_seeds(others.map(|slot| slot.name()).collect());
        }
    }

    pub(super) fn named(&self, replica: &ReplicaName) -> Option<&Arc<Replica>> {
        self.machine(replica.as_str().parse().ok()?)
    }

    fn machine(&self, slot: Slot) -> Option<&Arc<Replica>> {
        let cell = self.cells.get(usize::try_from(slot.cell).ok()?)?;
        cell.replicas.get(usize::try_from(slot.number).ok()?)
    }
}

/// Sends SIGTERM. Returns when the process has exited or was killed, or after a timeout.
pub(super) async fn shut_down(machine: &Replica) {
    let Some((process, assembly)) = machine.process().zip(machine.assembly()) else { return };
    let (runs, end) = oneshot::channel::<()>();
    process.spawn(async move {
        assembly.stop().await;
        drop(runs);
    });
    drop(timeout(EXITED_WITHIN, end).await);
}

/// Calls a replica as its admin port would. The call runs in a task of the replica's process, which may be paused or
/// exit meanwhile.
pub(super) async fn call_admin<T, F>(
    machine: &Replica,
    within: Duration,
    request: impl FnOnce(ReplicaAdmin) -> F,
) -> Option<T>
where
    T: Send + 'static,
    F: Future<Output = T> + Send + 'static,
{
    let (process, assembly) = machine.process().zip(machine.assembly()).filter(|_| machine.is_managed())?;
    let response = request(ReplicaAdmin::new(machine.identity(), machine.slot.name(), &assembly));
    let (sender, answer) = oneshot::channel();
    process.spawn(async move {
        // The caller may have timed out.
        drop(sender.send(response.await));
    });
    timeout(within, answer).await.ok()?.ok()
}

fn desired(cells: u32, replicas: u32) -> Desired {
    let replicas = ReplicaCount::try_from(replicas).expect("a cell of a plan has 1, 3 or 5 replicas");
    let cluster = CLUSTER.parse().expect("a cluster's name");
    Desired::new(cluster, cells, replicas, Tokens::default(), Limits::default()).expect("a plan has a few cells")
}

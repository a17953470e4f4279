//! Runs the real planner, which bootstraps, fills, rebalances, drains and decommissions cells to reach the desired
//! number.
//!
//! It does not use the network. It calls each replica inside that replica's process, and so reaches only running ones.

mod restore;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_admin::{Admin, Status};
use cell_server::admin::ReplicaAdmin;
use cell_types::{CellName, ReplicaCount, ReplicaName};
use futures_util::future::join_all;
use operator_adapter::{Call, Look, is_known, number_after};
use operator_plan::{Action, Desired, FoundingRecord, Limits, Observed, Process, Tokens, Verb, plan};
use rand::RngExt;
use rand::rngs::SmallRng;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use super::{CLUSTER, Cluster, Replica};
use crate::machine::Seed;
use crate::network::{Slot, cell_name};
use crate::reached::{Reached, reach};
use crate::story;

/// The interval between reconciliations when busy and when idle, as in the local cluster.
const PACE: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(1));

/// The timeout for a status, which is served from memory.
pub(super) const STATUS_WITHIN: Duration = Duration::from_millis(500);

/// The timeout for a change, which waits for a quorum and possibly an election.
pub(super) const CHANGED_WITHIN: Duration = Duration::from_secs(10);

/// A process exits within 10 s after SIGTERM.
const ENDED_WITHIN: Duration = Duration::from_secs(11);

/// The share of responses that are lost until the run is healed.
const LOST: f64 = 0.01;

/// How long the plan must stay empty to count as idle, because it can be empty between two steps.
pub(super) const RESTS_AFTER: Duration = Duration::from_secs(5);

/// The planner's desired state and the executor's records. Clones share them.
#[derive(Clone)]
pub(super) struct Planner(Arc<Mutex<Inner>>);

struct Inner {
    desired: Desired,
    /// The provisioned slots, and whether each should have a running process.
    slots: BTreeMap<Slot, bool>,
    founders: BTreeMap<CellName, FoundingRecord>,
    founded: BTreeSet<CellName>,
    ended: BTreeSet<CellName>,
    next_cell: u32,
    /// The actions of the last plan.
    actions: Vec<Action>,
    /// Since when the plan has been empty.
    rests_since: Option<Instant>,
    /// Decides which responses are lost. `None` once the run is healed.
    losses: Option<SmallRng>,
    restores: restore::Records,
}

impl Planner {
    pub(super) fn new(cells: u32, replicas: u32, seed: Seed) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            desired: desired(cells, replicas),
            slots: BTreeMap::new(),
            founders: BTreeMap::new(),
            founded: BTreeSet::new(),
            ended: BTreeSet::new(),
            next_cell: 0,
            actions: Vec::new(),
            rests_since: None,
            losses: Some(seed.fork("planner", 0).numbers()),
            restores: restore::Records::default(),
        })))
    }

    /// Changes the number of cells.
    pub(super) fn wish(&self, cells: u32, replicas: u32) {
        let mut inner = self.inner();
        (inner.desired, inner.rests_since) = (desired(cells, replicas), None);
    }

    pub(super) fn wished(&self) -> u32 {
        self.inner().desired.cells()
    }

    /// Describes the actions of the last plan.
    pub(super) fn says(&self) -> String {
        format!("{:?}", self.inner().actions.iter().map(ToString::to_string).collect::<Vec<_>>())
    }

    /// Stops dropping responses.
    pub(super) fn heal(&self) {
        self.inner().losses = None;
    }

    pub(super) fn rests(&self) -> bool {
        self.inner().rests_since.is_some_and(|since| since.elapsed() >= RESTS_AFTER)
    }

    /// Whether this cell is provisioned.
    pub(super) fn knows(&self, cell: u32) -> bool {
        self.inner().slots.keys().any(|slot| slot.cell == cell)
    }

    fn plan(&self, observed: &Observed) -> Vec<Action> {
        let mut inner = self.inner();
        let actions = plan(&inner.desired, observed);
        inner.rests_since = if actions.is_empty() { inner.rests_since.or(Some(Instant::now())) } else { None };
        inner.actions.clone_from(&actions);
        actions
    }

    /// Decides whether a response is lost.
    fn loses(&self) -> bool {
        self.inner().losses.as_mut().is_some_and(|random| random.random_bool(LOST))
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

impl Cluster {
    /// Observes, plans and executes until the run ends.
    pub(super) async fn plan(self, planner: Planner) {
        loop {
            let observed = self.look(&planner).await;
            let actions = planner.plan(&observed);
            join_all(actions.iter().map(|action| self.perform(&planner, action))).await;
            sleep(if actions.is_empty() { PACE.1 } else { PACE.0 }).await;
        }
    }

    async fn look(&self, planner: &Planner) -> Observed {
        let slots = planner.inner().slots.clone();
        let machines: Vec<_> = slots.keys().filter_map(|slot| self.machine(*slot)).collect();
        let statuses = join_all(machines.iter().map(|machine| async {
            let status = ask(machine, STATUS_WITHIN, |replica| async move { replica.status().await }).await?;
            (is_known(&status) && machine.is_current() && !planner.loses()).then(|| (machine.slot, status))
        }));
        let statuses: BTreeMap<Slot, Status> = statuses.await.into_iter().flatten().collect();
        let serving: Vec<_> = statuses.iter().filter(|(_, status)| status.serving).map(|(slot, _)| *slot).collect();
        self.network.balance(serving);
        let process = |machine: &Replica| match slots[&machine.slot] {
            false => Process::Absent,
            true if machine.process().is_some() => Process::Running,
            true => Process::BackingOff,
        };
        let inner = planner.inner();
        let look = Look {
            volumes: machines.iter().filter(|at| at.disk.counts().stored_bytes > 0).map(|at| at.slot.name()).collect(),
            processes: machines.iter().map(|machine| (machine.slot.name(), process(machine))).collect(),
            statuses: statuses.into_iter().map(|(slot, status)| (slot.name(), status)).collect(),
            founders: inner.founders.clone(),
            founded: inner.founded.clone(),
            ended: inner.ended.clone(),
            next_cell: inner.next_cell,
            started_as: machines.iter().map(|machine| (machine.slot.name(), machine.incarnation())).collect(),
            recoveries: inner.restores.recoveries.clone(),
            restore: inner.restores.record.clone(),
            ..Look::default()
        };
        look.into()
    }

    async fn perform(&self, planner: &Planner, action: &Action) {
        if matches!(action.verb, Verb::Wait { .. }) {
            return;
        }
        story::mark("action", action.verb.to_string().as_bytes());
        story::tell(|| format!("PLAN  {action}"));
        if self.perform_restore(planner, &action.verb).await {
            return;
        }
        if let Some((replica, call)) = Call::of(&action.verb) {
            let Some(machine) = self.named(replica) else { return };
            let answer = ask(machine, CHANGED_WITHIN, |replica| async move { call.ask_here(&replica).await }).await;
            // The next observation shows the outcome, whatever it is.
            if let Some(Err(refusal)) = answer {
                story::tell(|| format!("{replica} does not: {refusal}"));
            }
            return;
        }
        match &action.verb {
            Verb::StartReplica { replica } => self.switch_on(planner, replica),
            Verb::StopReplica { replica } => self.switch_off(planner, replica).await,
            Verb::SetVolumeAside { replica } => {
                self.switch_off(planner, replica).await;
                self.named(replica).into_iter().for_each(|machine| machine.disk.wipe());
            }
            Verb::RecordFounders(record) => {
                planner.inner().founders.entry(record.cell.clone()).or_insert_with(|| record.clone());
            }
            Verb::ConfirmFounding { cell } => {
                planner.inner().founded.insert(cell.clone());
                if *cell != cell_name(0) {
                    reach(Reached::CellFounded);
                }
            }
            Verb::ConfirmEnd { cell } => drop(planner.inner().ended.insert(cell.clone())),
            Verb::ForgetCell { cell } => {
                let mut inner = planner.inner();
                inner.slots.retain(|slot, _| cell_name(slot.cell) != *cell);
                inner.founders.remove(cell);
                inner.founded.remove(cell);
                inner.ended.remove(cell);
            }
            _ => {}
        }
    }

    fn switch_on(&self, planner: &Planner, replica: &ReplicaName) {
        let Some(machine) = self.named(replica) else {
            let what = format!("{replica} is to start, and nobody ever wished for so many cells");
            return self.checks.found("as many cells as wished", what);
        };
        {
            let mut inner = planner.inner();
            inner.next_cell = inner.next_cell.max(number_after([&cell_name(machine.slot.cell)]));
            if inner.slots.insert(machine.slot, true) == Some(true) {
                return;
            }
        }
        machine.release();
        self.introduce(planner);
    }

    /// Shuts a process down gracefully, and keeps it from restarting.
    async fn switch_off(&self, planner: &Planner, replica: &ReplicaName) {
        let Some(machine) = self.named(replica) else { return };
        if planner.inner().slots.insert(machine.slot, false) != Some(true) {
            return;
        }
        end_in_order(machine).await;
        machine.hold();
        self.introduce(planner);
    }

    /// Gives every machine the replicas of other cells as seeds for its next start.
    fn introduce(&self, planner: &Planner) {
        let slots: Vec<Slot> =
            planner.inner().slots.iter().filter(|(_, is_on)| **is_on).map(|(slot, _)| *slot).collect();
        for machine in slots.iter().filter_map(|slot| self.machine(*slot)) {
            let others = slots.iter().filter(|slot| slot.cell != machine.slot.cell);
            machine.introduce(others.map(|slot| slot.name()).collect());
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
pub(super) async fn end_in_order(machine: &Replica) {
    let Some((process, assembly)) = machine.process().zip(machine.assembly()) else { return };
    let (runs, end) = oneshot::channel::<()>();
    process.spawn(async move {
        assembly.stop().await;
        drop(runs);
    });
    drop(timeout(ENDED_WITHIN, end).await);
}

/// Calls a replica as its admin port would. The call runs in a task of the replica's process, which may be paused or
/// exit meanwhile.
pub(super) async fn ask<T, F>(
    machine: &Replica,
    within: Duration,
    question: impl FnOnce(ReplicaAdmin) -> F,
) -> Option<T>
where
    T: Send + 'static,
    F: Future<Output = T> + Send + 'static,
{
    let (process, assembly) = machine.process().zip(machine.assembly()).filter(|_| machine.is_managed())?;
    let asked = question(ReplicaAdmin::new(machine.identity(), machine.slot.name(), &assembly));
    let (answered, answer) = oneshot::channel();
    process.spawn(async move {
        // The caller may have timed out.
        drop(answered.send(asked.await));
    });
    timeout(within, answer).await.ok()?.ok()
}

fn desired(cells: u32, replicas: u32) -> Desired {
    let replicas = ReplicaCount::try_from(replicas).expect("a cell of a plan has 1, 3 or 5 replicas");
    let cluster = CLUSTER.parse().expect("a cluster's name");
    Desired::new(cluster, cells, replicas, Tokens::default(), Limits::default()).expect("a plan has a few cells")
}

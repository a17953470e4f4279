//! The state that outlives a replica's individual runs. The handle and the tasks reach the current run through it.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cell_core::{Command, Reply};
use cell_types::{ReplicaName, Timestamp};
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout_at};

use super::{Running, Storage};
use crate::error::Unavailable;
use crate::machine::{EffectSink, Machine};
use crate::network::Links;
use crate::options::Options;
use crate::seams::Seams;
use crate::status::Status;
use crate::types::Metrics;

/// A command without a reply by then has an unknown outcome. This is longer than any election.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The duration of one election.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
const TRANSFER_ATTEMPTS: usize = 2;

/// The state shared by a replica's components.
pub(crate) struct Inner {
    pub(crate) options: Options,
    pub(crate) seams: Seams,
    pub(crate) sink: Arc<dyn EffectSink>,
    pub(crate) links: Links,
    pub(super) space_monitor: super::space::SpaceMonitor,
    pub(crate) status: watch::Sender<Status>,
    /// See [`crate::Replica::lost_commit`].
    pub(crate) lost_commit: watch::Sender<Option<String>>,
    /// See [`crate::Replica::report_pvc`].
    pub(crate) pvc: watch::Sender<Option<String>>,
    /// Set while the volume is open.
    storage: Mutex<Option<Arc<Storage>>>,
    /// Set while the volume is open, even before the start is confirmed.
    machine: Mutex<Option<Machine>>,
    /// Set while the replica takes part in Raft.
    running: Mutex<Option<Arc<Running>>>,
    /// The cell's time as of the last tick.
    time: Mutex<Option<(Instant, Timestamp)>>,
    /// Status messages that are shown until the replica has recovered.
    notes: Mutex<Vec<String>>,
}

pub(super) struct MachineGuard<'a>(&'a Inner);

impl Drop for MachineGuard<'_> {
    fn drop(&mut self) {
        let machine = self.0.machine.lock().expect("no panic under this lock").take();
        // Drops the machine outside the lock.
        drop(machine);
    }
}

impl Inner {
    pub(crate) fn new(options: Options, seams: Seams, sink: Arc<dyn EffectSink>) -> Self {
        Self {
            links: Links::new(seams.peers.clone()),
            space_monitor: Default::default(),
            options,
            seams,
            sink,
            status: watch::Sender::new(Status::default()),
            lost_commit: watch::Sender::new(None),
            pvc: watch::Sender::new(None),
            storage: Mutex::new(None),
            machine: Mutex::new(None),
            running: Mutex::new(None),
            time: Mutex::new(None),
            notes: Mutex::default(),
        }
    }

    pub(crate) fn storage(&self) -> Option<Arc<Storage>> {
        self.storage.lock().expect("no panic under this lock").clone()
    }

    pub(crate) fn set_storage(&self, storage: Option<Arc<Storage>>) {
        *self.storage.lock().expect("no panic under this lock") = storage;
    }

    pub(crate) fn machine(&self) -> Option<Machine> {
        self.machine.lock().expect("no panic under this lock").clone()
    }

    /// Shares the machine until the guard is dropped. The state file then closes with the run, where a panic of redb is
    /// caught.
    pub(super) fn share_machine(&self, machine: &Machine) -> MachineGuard<'_> {
        *self.machine.lock().expect("no panic under this lock") = Some(machine.clone());
        MachineGuard(self)
    }

    pub(crate) fn running(&self) -> Option<Arc<Running>> {
        self.running.lock().expect("no panic under this lock").clone()
    }

    pub(crate) fn set_running(&self, running: Option<Arc<Running>>) {
        *self.running.lock().expect("no panic under this lock") = running;
    }

    pub(crate) fn time(&self) -> Timestamp {
        let last_tick = *self.time.lock().expect("no panic under this lock");
        last_tick.map_or_else(|| self.seams.clock.now(), |(at, time)| time.plus(at.elapsed()))
    }

    pub(crate) fn set_time(&self, time: Timestamp) {
        *self.time.lock().expect("no panic under this lock") = Some((Instant::now(), time));
    }

    pub(crate) fn notes(&self) -> Vec<String> {
        self.notes.lock().expect("no panic under this lock").clone()
    }

    pub(crate) fn note(&self, message: String) {
        self.notes.lock().expect("no panic under this lock").push(message);
    }

    pub(crate) fn clear_notes(&self) {
        self.notes.lock().expect("no panic under this lock").clear();
    }

    pub(crate) fn was_voter(&self) -> bool {
        self.status.borrow().voter
    }

    fn submit(&self, command: Command) -> Result<oneshot::Receiver<Result<Reply, Unavailable>>, Unavailable> {
        let running = self.running().ok_or(Unavailable::NotLeader { leader: None })?;
        let (sender, answer) = oneshot::channel();
        // The caller may have timed out.
        running.submit(command, move |outcome| drop(sender.send(outcome)));
        Ok(answer)
    }

    pub(crate) async fn propose(&self, command: Command) -> Result<Reply, Unavailable> {
        await_reply(self.submit(command)?, Instant::now() + PROPOSE_TIMEOUT).await
    }

    pub(crate) async fn propose_many(&self, commands: Vec<Command>) -> Vec<Result<Reply, Unavailable>> {
        let submitted: Vec<_> = commands.into_iter().map(|command| self.submit(command)).collect();
        let deadline = Instant::now() + PROPOSE_TIMEOUT;
        let mut answers = Vec::with_capacity(submitted.len());
        for waiting in submitted {
            answers.push(match waiting {
                Ok(waiting) => await_reply(waiting, deadline).await,
                Err(error) => Err(error),
            });
        }
        answers
    }

    pub(crate) async fn transfer_leadership(&self, to: Option<&ReplicaName>) -> Result<(), Unavailable> {
        let Some(running) = self.running() else { return Ok(()) };
        let (own, mut tried) = (running.node.get(), None);
        for _ in 0..TRANSFER_ATTEMPTS {
            let term = running.metrics().current_term;
            let Some(next) = successor(&running, to, tried) else { return Ok(()) };
            tried = Some(next);
            if running.raft.trigger().transfer_leader(next).await.is_err() {
                return Err(Unavailable::Unknown);
            }
            // If the target does not take over, this replica may be elected again.
            let is_over = |now: &Metrics| now.current_leader.is_some_and(|id| id != own || now.current_term > term);
            let over = running.raft.wait(Some(TRANSFER_TIMEOUT)).metrics(is_over, "a leader is elected").await;
            if over.is_ok_and(|now| now.current_leader != Some(own)) {
                return Ok(());
            }
        }
        Err(Unavailable::Unknown)
    }
}

/// Chooses the next leader: the voter `to` if given, otherwise the most caught-up voter, preferably not `tried`. In an
/// idle cell a dead voter is caught up too, so the most recent response breaks ties.
fn successor(running: &Running, to: Option<&ReplicaName>, tried: Option<u64>) -> Option<u64> {
    let metrics = running.metrics();
    let replication = metrics.replication.as_ref().filter(|_| running.is_leader())?;
    let voters: BTreeSet<u64> = metrics.membership_config.voter_ids().collect();
    if let Some(to) = to {
        let mut members = metrics.membership_config.nodes();
        return members.find(|(id, member)| member.replica == *to && voters.contains(id)).map(|(id, _)| *id);
    }
    let last_response = |id| metrics.heartbeat.as_ref().and_then(|answers| answers.get(id).copied().flatten());
    let others = replication.iter().filter(|(id, _)| voters.contains(id) && **id != metrics.id);
    let best = others.max_by_key(|(id, matched)| (tried != Some(**id), matched.map(|at| at.index), last_response(*id)));
    best.map(|(id, _)| *id)
}

async fn await_reply(
    waiting: oneshot::Receiver<Result<Reply, Unavailable>>,
    deadline: Instant,
) -> Result<Reply, Unavailable> {
    match timeout_at(deadline, waiting).await {
        Ok(Ok(answer)) => answer,
        Ok(Err(_)) | Err(_) => Err(Unavailable::Unknown),
    }
}

//! A replica's machine and its supervisor, which starts and restarts the process as `chatctl up` does.

mod api;
mod restore;

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_gateway::token::{JwtKey, JwtKeys, JwtRules};
use cell_raft::Status;
use cell_server::cluster::peers::LocalIdentity;
use cell_server::common::application::Application;
use cell_server::process::assembly::{Assembly, CrossCellOptions, Limits, Machine};
use cell_server::routing::mover::MoveRate;
use cell_types::{Level, ReplicaName};
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;

use super::push_provider::PushProvider;
use super::{CLUSTER, PEER_TOKEN, TOKEN_KEY};
use crate::check::Checks;
use crate::disk::Disk;
use crate::machine::{Process, Seed, SeededEntropy, Timing, WallClock};
use crate::network::{Host, Network, Port, SimulatedWire, Slot, cell_name, socket};
use crate::plan::Sizes;
use crate::reached::{Reached, reach, reach_by};
use crate::trace;

/// The shortest and longest restart backoff, as in the local cluster.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));

/// The backoff is reset after a process has run for this long.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(10);

/// A machine, a volume and a slot in the cell.
pub struct Replica {
    pub slot: Slot,
    pub disk: Disk,
    pub clock: WallClock,
    pub(super) sizes: Sizes,
    seed: Seed,
    network: Network,
    checks: Checks,
    inner: Mutex<Inner>,
    changed: Notify,
}

#[derive(Default)]
struct Inner {
    /// The process, and its server once that has started.
    process: Option<Process>,
    assembly: Option<Assembly>,
    starts: u64,
    /// The number of faults that keep the process down.
    held: u32,
    /// Whether the disk had a fault that may stop a process.
    has_disk_fault: bool,
    /// Whether the disk had a fault that may have changed its contents.
    is_damaged: bool,
    /// Whether this replica has diverged. `None` unless the scenario allows divergence.
    has_diverged: Option<bool>,
    /// Whether its volume will be deleted as soon as its process exits.
    is_volume_deleting: bool,
    /// The feature level that its binary supports.
    level_supported: Level,
    /// The seed replicas in other cells for the next start, if a control plane has set them.
    neighbours: Option<Vec<ReplicaName>>,
    restore: restore::Settings,
    application: Application,
}

impl Replica {
    /// Creates a machine. `seed` is its cell's seed.
    pub fn new(slot: Slot, sizes: Sizes, seed: Seed, network: Network, clock: WallClock, checks: Checks) -> Arc<Self> {
        let seed = seed.fork("replica", u64::from(slot.number));
        let level_supported = if sizes.rollout_ms.is_some() { Level::OLDEST } else { Level::NEWEST };
        Arc::new(Self {
            slot,
            disk: Disk::new(seed.fork("disk", 0).0),
            clock,
            sizes,
            seed,
            network,
            checks,
            inner: Mutex::new(Inner { level_supported, ..Inner::default() }),
            changed: Notify::new(),
        })
    }

    pub fn host(&self) -> Host {
        Host::Replica(self.slot)
    }

    /// The running server, if there is one.
    pub fn assembly(&self) -> Option<Assembly> {
        let inner = self.inner();
        let runs = inner.process.as_ref().is_some_and(|process| !process.is_dead());
        inner.assembly.clone().filter(|_| runs)
    }

    pub fn process(&self) -> Option<Process> {
        self.inner().process.clone()
    }

    pub fn status(&self) -> Option<Status> {
        self.assembly().map(|assembly| assembly.replica.status().borrow().clone())
    }

    /// Whether its process is running and is a voter.
    pub fn is_voter(&self) -> bool {
        self.status().is_some_and(|status| status.is_ready())
    }

    /// Whether its own state shows its cell as decommissioned.
    pub(super) fn is_decommissioned(&self) -> bool {
        self.assembly().and_then(|assembly| assembly.replica.read(|state| state.transfers().is_decommissioned))
            == Some(true)
    }

    /// Keeps the process running until the run ends.
    pub async fn supervise(self: Arc<Self>) {
        let mut backoff = BACKOFF.0;
        loop {
            while self.inner().held > 0 {
                self.changed.notified().await;
            }
            let began = trace::now();
            self.run_once().await;
            backoff = if trace::now() - began > BACKOFF_RESET_AFTER { BACKOFF.0 } else { (backoff * 2).min(BACKOFF.1) };
            // Releasing the machine cuts the backoff short.
            drop(timeout(backoff, self.changed.notified()).await);
        }
    }

    /// Runs one process until it exits.
    async fn run_once(&self) {
        let start = {
            let mut inner = self.inner();
            inner.starts += 1;
            inner.starts
        };
        let pace = Timing { yields: self.sizes.yields, disk_us: self.sizes.disk_us };
        let process = Process::new(self.host().to_string(), self.seed.fork("process", start), pace);
        self.inner().process = Some(process.clone());
        trace::log(|| format!("{} starts", self.host()));
        let (started, starting) = oneshot::channel();
        let assembling = self.assemble(self.seed.fork("entropy", start));
        process.spawn(async move {
            // The receiver is dropped only if the process was killed.
            drop(started.send(assembling.await));
        });
        match starting.await {
            Ok(Ok(assembly)) => self.serve(&process, assembly).await,
            Ok(Err(error)) => self.failed(&error.to_string()),
            // The process was killed during its start.
            Err(_) => {}
        }
        self.clean_up(&process);
    }

    fn assemble(&self, entropy: Seed) -> impl Future<Output = Result<Assembly, cell_raft::Error>> + Send + use<> {
        let cluster = CLUSTER.parse().expect("a cluster's name");
        let peers = (0..self.sizes.replicas).map(|number| Slot { number, ..self.slot }.name()).collect();
        let recovery = self.read_recovery();
        let belonging = LocalIdentity {
            cluster,
            cell: cell_name(self.slot.cell),
            incarnation: self.incarnation(),
            replica: self.slot.name(),
            token: PEER_TOKEN.into(),
        };
        let identity = (belonging.cluster.clone(), belonging.cell.clone(), belonging.incarnation);
        let mut options = cell_raft::Options::new(identity, self.slot.name(), peers);
        options.recover = recovery.as_ref().map(|recovery| recovery.from);
        options.recover_claims = recovery.map(|recovery| recovery.claims).unwrap_or_default();
        options.checkpoint_bytes = self.sizes.checkpoint_kib << 10;
        options.log_tail_bytes = self.sizes.log_tail_kib << 10;
        options.level_supported = self.inner().level_supported;
        options.state_cache_bytes = 4 << 20;
        options.log_cache_bytes = 4 << 20;
        let application = self.inner().application.clone();
        let machine = Machine {
            wire: Arc::new(SimulatedWire::new(self.network.clone(), self.host())),
            volume: self.disk.mount(),
            clock: Arc::new(self.clock.clone()),
            entropy: Arc::new(SeededEntropy::new(entropy)),
            push_transport: self.push_provider(entropy),
            stores: self.stores(),
            application,
        };
        let rules =
            JwtRules::new(JwtKeys::fixed(JwtKey::shared_secret(TOKEN_KEY).expect("the key is not empty")), None, None);
        // By default, each cell has the previous cell as its seed, and discovers the others from it.
        let before =
            self.slot.cell.checked_sub(1).map(|cell| (0..self.sizes.replicas).map(move |number| Slot { cell, number }));
        let before = || before.into_iter().flatten().map(Slot::name).collect();
        let neighbours = CrossCellOptions {
            seeds: self.inner().neighbours.clone().unwrap_or_else(before),
            move_rate: match self.sizes.moves {
                Some(moves) => moves.rate_kib.map_or(MoveRate::Adaptive, |rate| MoveRate::Fixed(rate << 10)),
                None => MoveRate::Fixed(u64::MAX),
            },
        };
        let mut limits = Limits::default();
        limits.gateway.user_rate = self.sizes.rates.and_then(|rates| rates.user);
        limits.home.conversation_rate = self.sizes.rates.and_then(|rates| rates.conversation);
        Assembly::start(options, limits, belonging, rules, neighbours, machine)
    }

    /// The client for the push provider, if this run has one.
    fn push_provider(&self, seed: Seed) -> Option<Arc<dyn cell_server::chat::pushes::PushTransport>> {
        self.sizes.behaviors.pushes.then(|| PushProvider::new(seed.fork("carrier", 0), self.checks.clone()) as _)
    }

    /// Accepts clients until the process is killed or fails.
    async fn serve(&self, process: &Process, assembly: Assembly) {
        let (gateway, inside) = (assembly.gateway.clone(), process.clone());
        self.network.listen(self.host(), Port::Clients, move |_, connection| {
            inside.enter(|| gateway.serve(socket(connection), SocketAddr::from(([127, 0, 0, 1], 1))));
        });
        self.inner().assembly = Some(assembly.clone());
        let mut status = assembly.replica.status();
        let watching = async {
            loop {
                let now = status.borrow_and_update().clone();
                self.checks.on_status(self.slot, &now);
                self.check_quarantine(&now);
                if let Some(why) = now.fatal {
                    return self.failed(&why);
                }
                if status.changed().await.is_err() {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            () = process.killed() => {}
            () = watching => {}
            why = assembly.fencing.superseded() => self.failed(&why),
        }
        reach_by(Reached::SessionMoved, assembly.gateway.counters().reopened);
    }

    /// Checks that a volume without faults is never quarantined, because it may hold the only copy of some data.
    fn check_quarantine(&self, now: &Status) {
        let quarantine = now.messages.iter().find(|message| message.contains("quarantined"));
        let is_explained = self.inner().has_disk_fault || self.inner().is_damaged || self.disk.has_lost_power();
        if let Some(why) = quarantine.filter(|_| !is_explained) {
            self.note_damage();
            self.checks.report("replicas go on", format!("{} gave a good volume up: {why}", self.host()));
        }
    }

    /// Handles a fatal error of the process. It is a violation unless a fault explains it.
    fn failed(&self, why: &str) {
        trace::log(|| format!("{} cannot go on: {why}", self.host()));
        reach(Reached::ReplicaFailed);
        if let Some(has_diverged) = self.inner().has_diverged.as_mut().filter(|_| why.contains("diverged")) {
            *has_diverged = true;
            return;
        }
        let is_explained = self.inner().has_disk_fault || self.disk.has_lost_power();
        if !is_explained || why.contains("diverged") {
            self.checks.report("replicas go on", format!("{} stopped: {why}", self.host()));
        }
    }

    /// Cleans up after the process has exited.
    fn clean_up(&self, process: &Process) {
        process.kill();
        self.network.close(self.host());
        if self.disk.has_lost_power() {
            trace::log(|| format!("{} lost its power in a write", self.host()));
            self.disk.cut_power();
            self.network.silence(self.host());
        }
        self.disk.unmount();
        if let Some(panic) = process.take_panic() {
            self.checks.report("no panics", panic);
        }
        let mut inner = self.inner();
        (inner.process, inner.assembly) = (None, None);
    }

    /// Kills the process, and keeps the machine down until [`Self::release`].
    pub fn hold(&self) {
        self.inner().held += 1;
        if let Some(process) = self.process() {
            process.kill();
            self.disk.unmount();
            self.network.close(self.host());
        }
    }

    /// Cuts the power, and keeps the machine down until [`Self::release`].
    pub fn hold_without_power(&self) {
        self.network.silence(self.host());
        self.hold();
        self.disk.cut_power();
    }

    /// Allows the machine to start again.
    pub fn release(&self) {
        let mut inner = self.inner();
        inner.held = inner.held.saturating_sub(1);
        drop(inner);
        self.changed.notify_one();
    }

    /// Restarts the machine with a binary that supports this feature level.
    pub(super) fn install(&self, level_supported: Level) {
        self.inner().level_supported = level_supported;
        self.hold();
        self.release();
    }

    /// Sets the seed replicas in other cells for the next start.
    pub fn set_seeds(&self, neighbours: Vec<ReplicaName>) {
        self.inner().neighbours = Some(neighbours);
    }

    /// Records that a disk fault may stop the process from now on.
    pub fn note_disk_fault(&self) {
        self.inner().has_disk_fault = true;
    }

    /// Records that the disk's contents may differ from what was written.
    pub fn note_damage(&self) {
        self.inner().is_damaged = true;
    }

    /// From now on, a stop for divergence breaks no invariant.
    pub fn allow_divergence(&self) {
        self.inner().has_diverged = Some(false);
    }

    pub fn has_diverged(&self) -> bool {
        self.inner().has_diverged == Some(true)
    }

    /// Whether its volume is about to be deleted. Its cell must not lose another volume meanwhile.
    pub(super) fn is_volume_deleting(&self) -> bool {
        self.inner().is_volume_deleting
    }

    /// Sets whether its volume is about to be deleted.
    pub(super) fn set_volume_deleting(&self, is_volume_deleting: bool) {
        self.inner().is_volume_deleting = is_volume_deleting;
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic happens under this lock")
    }
}

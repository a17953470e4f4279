//! The fixture of a run: its cluster, store and users, and the task that monitors them.

use std::sync::Arc;
use std::time::Duration;

use cell_backup::MemoryStore;
use cell_core::State;
use cell_types::{Timestamp, UserId};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use super::ledger::SharedLedger;
use super::{Failure, Scenario, fail};
use crate::backend::{Backend, History};
use crate::check::Checks;
use crate::client::{self, Device, Profile, RunPhase, Setup};
use crate::cluster::{Cell, Cluster};
use crate::machine::{EPOCH_MS, Seed, WallClock};
use crate::network::Host;
use crate::simulation::{token, until};
use crate::trace;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A leader that cannot confirm a read within this time is not serving.
const READ_WITHIN: Duration = Duration::from_millis(40);

pub(super) struct Fixture<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) cluster: Cluster,
    pub(super) backend: Option<Arc<Backend>>,
    pub(super) bucket: MemoryStore,
    pub(super) checks: Checks,
    pub(super) ledger: SharedLedger,
    /// The users who write to each other.
    pub(super) users: Vec<UserId>,
    pub(super) run_phase: watch::Sender<RunPhase>,
    began: Instant,
}

/// A running device.
pub(super) struct RunningDevice {
    pub(super) state: watch::Receiver<client::State>,
    pub(super) task: JoinHandle<()>,
}

impl<'a> Fixture<'a> {
    pub(super) fn new(scenario: &'a Scenario) -> Self {
        let (sizes, ledger, began) = (scenario.sizes(), SharedLedger::default(), Instant::now());
        let checks = Checks::only(vec![Box::new(ledger.clone())]);
        let cluster = Cluster::new(&sizes, Seed(scenario.seed), began, &checks);
        // Each run uses different user names, and thus different home cells.
        let users = (0..sizes.users).map(|number| user(&format!("user{number}.{}", scenario.seed))).collect();
        let (bucket, run_phase) = (MemoryStore::default(), watch::Sender::new(RunPhase::Active));
        let backend =
            scenario.has_backend.then(|| Backend::attach(&cluster, &checks, History::Restored, Seed(scenario.seed)));
        Self { scenario, cluster, backend, bucket, checks, ledger, users, run_phase, began }
    }

    pub(super) fn cell(&self, number: u32) -> &Cell {
        &self.cluster.cells[number as usize]
    }

    pub(super) fn start_devices(&self) -> Vec<RunningDevice> {
        (0..).zip(&self.users).map(|(number, user)| self.start_device(user, number)).collect()
    }

    /// Starts a user's device. A user who is not one of [`Self::users`] writes to them, and gets no replies.
    pub(super) fn start_device(&self, user: &UserId, number: u32) -> RunningDevice {
        let (seed, sizes) = (Seed(self.scenario.seed).fork("device", number.into()), self.scenario.sizes());
        let profile = Profile::draw(&mut seed.rng(), sizes.sends_ms, sizes.body_len_max);
        let uses_groups = sizes.groups && self.users.contains(user);
        let setup = Setup {
            host: Host::Device(number),
            user: user.clone(),
            device: "device".parse().expect("a name is a device id"),
            has_twin: false,
            contacts: self.users.clone(),
            gateways: self.cluster.addresses(number),
            profile: Profile { uses_groups, is_patient: true, burst_max: 4, ..profile },
            idle_period: None,
            token: Arc::new(token),
            clock: WallClock::new(self.began),
            network: self.cluster.network.clone(),
            checks: self.checks.clone(),
            seed,
        };
        let (sender, state) = watch::channel(client::State::default());
        RunningDevice { state, task: tokio::spawn(Device::new(setup, sender).run(self.run_phase.subscribe())) }
    }

    /// Records an event of the run.
    pub(super) fn note(&self, what: &'static str) {
        trace::record("fault", what.as_bytes());
        trace::log(|| format!("EVENT  {what}"));
        self.ledger.lock().events.push(what);
    }

    /// Keeps the ledger up to date. Returns when a guarantee is violated.
    pub(super) async fn observe(&self) {
        while !self.checks.has_findings() {
            self.cluster.replicas().for_each(|replica| self.ledger.lock().observe(replica));
            for cell in &self.cluster.cells {
                self.check_revocations(cell).await;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Checks that the cell does not admit a token that was issued before its revocation.
    async fn check_revocations(&self, cell: &Cell) {
        let Some(assembly) = cell.leader().and_then(|leader| leader.assembly()) else { return };
        let (device, issued_at) = ("device".parse().expect("a name is a device id"), Timestamp::from_millis(EPOCH_MS));
        let admitted = || {
            let admits = |state: &State, user: &UserId| matches!(state.admits(user, &device, issued_at), Ok(Ok(true)));
            let revoked = &self.ledger.lock().revoked;
            assembly.replica.read(|state| revoked.iter().find(|user| admits(state, user)).cloned()).flatten()
        };
        // A new leader may not have applied its log yet.
        if admitted().is_some()
            && matches!(timeout(READ_WITHIN, assembly.replica.read_index()).await, Ok(Ok(_)))
            && let Some(user) = admitted()
        {
            self.checks.report("revoked stays refused", format!("c{} admits an old token of {user}", cell.number));
        }
    }
}

pub(super) fn user(name: &str) -> UserId {
    name.parse().expect("a name is a user id")
}

/// Waits for a condition. A timeout violates the guarantee.
pub(super) async fn expect(
    guarantee: &'static str,
    within: Duration,
    condition: impl Fn() -> bool,
    describe: impl FnOnce() -> String,
) -> Result<(), Failure> {
    timeout(within, until(condition)).await.or_else(|_| fail(guarantee, format!("after {within:?}: {}", describe())))
}

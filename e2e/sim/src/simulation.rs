//! One simulation run: users chat while faults occur, then all faults are healed, and finally the idle cluster is
//! checked.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use cell_core::{Error, State};
use cell_types::planted::plant;
use cell_types::sim_limits::{Limit, set_catch_up_period};
use cell_types::{Level, UserId};
use jsonwebtoken::{EncodingKey, Header};
use rand::RngExt;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::backend::{Backend, History};
use crate::check::{Checks, Finding, Truth};
use crate::client::{self, Device, Profile, RunPhase, Setup};
use crate::cluster::{Cell, Cluster, TOKEN_KEY};
use crate::machine::{self, EPOCH_MS, Seed, WallClock};
use crate::network::Host;
use crate::plan::Plan;
use crate::reached::{self, Counts};
use crate::{logs, trace};

/// The timeout from the start of the machines until every cell serves, allowing for a late replica.
const BOOTSTRAPPED_WITHIN: Duration = Duration::from_secs(30);

/// How long users chat before the idle period, if there is one.
const BEFORE_IDLE_PERIOD: Duration = Duration::from_secs(10);

/// A healed cell must serve again within this time (docs/concepts/guarantees.md).
const SERVES_WITHIN: Duration = Duration::from_secs(2);

/// Crash-looping processes restart within this time. The guarantee counts from when they are running.
const RUNS_WITHIN: Duration = Duration::from_secs(8);

/// The further timeout until every replica is a voter. The slowest case is a new volume, which waits until its
/// predecessor has been silent for 10 s.
const HEALTHY_WITHIN: Duration = Duration::from_secs(60);

/// The timeout until nothing is in transit between cells. An abandoned copy is dropped after 90 s.
const IDLE_WITHIN: Duration = Duration::from_secs(150);

/// The timeout until every process knows the owner of every range, which takes a few rounds of gossip.
const KNOWN_WITHIN: Duration = Duration::from_secs(30);

/// The timeout until every client is live and every send is acknowledged. Clients wait up to 30 s between two attempts.
const SETTLED_WITHIN: Duration = Duration::from_secs(90);

/// The wait for the last receipt of the last message. Acks and watermarks are written a few times per second.
const RECEIPTS_WITHIN: Duration = Duration::from_secs(2);

/// The replicas of an idle cell checkpoint the same entry within this time.
const QUIET_WITHIN: Duration = Duration::from_secs(10);

/// Every watcher learns within this time that a user has left. A home cell waits 30 to 40 s for the user to reconnect.
const OFFLINE_WITHIN: Duration = Duration::from_secs(42);

/// The sum of all timeouts above. A run that takes longer is stuck.
const ENDS_WITHIN: Duration = Duration::from_secs(720);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The result of a run.
#[derive(Debug, Clone, Default)]
pub struct Outcome {
    /// The hash of the trace, which is always the same for the same plan.
    pub hash: u64,
    pub findings: Vec<Finding>,
    /// The simulated duration of the run.
    pub simulated: Duration,
    /// The time from healing to the first served read.
    pub served_after: Duration,
    /// The kinds of the faults that were injected.
    pub faults: Vec<&'static str>,
    /// When each of the plan's faults began, on the same scale as `at_ms`. `None` if it was skipped.
    pub faults_began: Vec<Option<Duration>>,
    pub reached: Counts,
    pub messages: u64,
    /// Sessions that gateways without storage have opened.
    pub gateway_sessions: u64,
    /// The feature level of each running replica at the end.
    pub levels: Vec<Level>,
    /// The lines of the trace, if they were requested.
    pub trace: Vec<String>,
}

/// Whether a run keeps a readable trace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TraceMode {
    Silent,
    /// Keeps the trace, including the process logs that match a filter such as `warn,cell_raft=debug`.
    Verbose {
        logs: String,
    },
}

/// Lets the checkpoints of a dozen users write both runs and the tree.
pub(crate) fn use_small_runs() {
    Limit::RunRows.set(Some(40));
    Limit::RunFileBytes.set(Some(0));
    Limit::FoldSteps.set(Some(4));
}

/// Runs a plan to its end.
pub fn run(plan: &Plan, trace_mode: &TraceMode) -> Outcome {
    machine::run(Seed(plan.seed), || {
        plant(plan.planted().expect("whoever read the plan has checked it"));
        Limit::InlineMembers.set(plan.sizes.inline_members_max);
        Limit::ChangedRows.set(plan.sizes.changed_rows_max);
        Limit::LastBytes.set(plan.sizes.last_bytes_max);
        Limit::DeliveryBytes.set(plan.sizes.pack_bytes);
        Limit::BackpressureBytes.set(plan.sizes.congested_bytes);
        use_small_runs();
        set_catch_up_period(Duration::from_millis(200));
        simulate(plan, trace_mode)
    })
}

async fn simulate(plan: &Plan, trace_mode: &TraceMode) -> Outcome {
    let _logs = match trace_mode {
        TraceMode::Silent => None,
        TraceMode::Verbose { logs } => Some(logs::capture(logs)),
    };
    trace::begin(_logs.is_some());
    drop(reached::take());
    let checks = Checks::new(plan.skew_between_cells());
    let mut outcome = Outcome::default();
    let mut simulation = Simulation::new(plan, &checks);
    let longest = Duration::from_millis(plan.sizes.chaos_ms + plan.sizes.idle_ms.unwrap_or(0)) + ENDS_WITHIN;
    let network = simulation.cluster.network.clone();
    tokio::select! {
        // A random polling order would change the run of every seed.
        biased;
        ended = timeout(longest, simulation.run(&mut outcome)) => if ended.is_err() {
            checks.report("live after healing", format!("the world did not end within {longest:?}"));
        },
        () = network.message_storm() => checks.report("bounded", "processes answer each other without end"),
    }
    simulation.cluster.stop();
    outcome.gateway_sessions = simulation.cluster.gateways.iter().map(|gateway| gateway.sessions()).sum();
    outcome.findings = checks.findings();
    outcome.simulated = trace::now();
    outcome.reached = reached::take();
    (outcome.hash, outcome.trace) = trace::end();
    outcome
}

struct Simulation<'a> {
    plan: &'a Plan,
    checks: &'a Checks,
    seed: Seed,
    began: Instant,
    cluster: Cluster,
    backend: Option<Arc<Backend>>,
    users: Vec<UserId>,
    run_phase: watch::Sender<RunPhase>,
    devices: Vec<watch::Receiver<client::State>>,
}

impl<'a> Simulation<'a> {
    fn new(plan: &'a Plan, checks: &'a Checks) -> Self {
        let (seed, began) = (Seed(plan.seed), Instant::now());
        let cluster = Cluster::new(&plan.sizes, seed, began, checks);
        let users = (0..plan.sizes.users).map(|n| format!("user{n}").parse().expect("a name is a user id")).collect();
        let (backend, run_phase) = (
            plan.sizes.backend.then(|| Backend::attach(&cluster, checks, History::Complete, seed)),
            watch::Sender::new(RunPhase::Active),
        );
        Self { plan, checks, seed, began, cluster, backend, users, run_phase, devices: Vec::new() }
    }

    async fn run(&mut self, outcome: &mut Outcome) {
        self.cluster.start();
        let bootstrap = async {
            self.cluster.bootstrap().await;
            until(|| self.cluster.is_healthy()).await;
        };
        if timeout(BOOTSTRAPPED_WITHIN, bootstrap).await.is_err() {
            return self.checks.report("live after healing", "not every cell was founded");
        }
        if let Some(backend) = &self.backend {
            backend.start(&self.run_phase.subscribe()).await;
        }
        self.cluster.spawn_background_tasks(&self.users, self.checks, &self.run_phase.subscribe(), self.seed);
        let from = Instant::now() + BEFORE_IDLE_PERIOD;
        let idle_period = self.plan.sizes.idle_ms.map(|ms| from..from + Duration::from_millis(ms));
        self.start_devices(idle_period.as_ref());
        if let Some(idle_period) = idle_period {
            sleep_until(idle_period.end).await;
        }
        self.inject_faults(outcome).await;
        trace::log(|| "everything heals".into());
        self.cluster.heal();
        if !self.checks.has_findings() {
            self.converge(outcome).await;
        }
        if !self.checks.has_findings() {
            self.settle(outcome).await;
        }
    }

    fn start_devices(&mut self, idle_period: Option<&Range<Instant>>) {
        let mut random = self.seed.fork("people", 0).rng();
        let mut number = 0;
        for user in self.users.clone() {
            let devices = random.random_range(1..=self.plan.sizes.devices_max);
            for device in 0..devices {
                self.start_device(&user, device, number, idle_period);
                number += 1;
            }
        }
        if self.plan.sizes.twins {
            let user = self.users[0].clone();
            self.start_device(&user, 0, number, idle_period);
        }
    }

    fn start_device(&mut self, user: &UserId, device: u32, number: u32, idle_period: Option<&Range<Instant>>) {
        let seed = self.seed.fork("device", u64::from(number));
        let sizes = &self.plan.sizes;
        let setup = Setup {
            host: Host::Device(number),
            user: user.clone(),
            device: format!("device{device}").parse().expect("a name is a device id"),
            has_twin: sizes.twins && *user == self.users[0] && device == 0,
            contacts: self.users.clone(),
            gateways: self.cluster.addresses(number),
            profile: Profile {
                sets_after: !sizes.omits_after || number % 2 == 1,
                is_patient: sizes.rates.is_some(),
                uses_groups: sizes.groups,
                pins: sizes.rollout_ms.is_some(),
                behaviors: sizes.behaviors,
                ..Profile::draw(&mut seed.rng(), sizes.sends_ms, sizes.body_len_max)
            },
            idle_period: idle_period.cloned(),
            token: Arc::new(token),
            clock: WallClock::new(self.began),
            network: self.cluster.network.clone(),
            checks: self.checks.clone(),
            seed,
        };
        let (state, watched) = watch::channel(client::State::default());
        self.devices.push(watched);
        tokio::spawn(Device::new(setup, state).run(self.run_phase.subscribe()));
    }

    /// Injects all faults, and records which of them happened.
    async fn inject_faults(&self, outcome: &mut Outcome) {
        let began = Instant::now();
        let devices = u32::try_from(self.devices.len()).expect("a world has few devices");
        let ends = began + Duration::from_millis(self.plan.sizes.chaos_ms);
        let injections = self.plan.faults.iter().map(|fault| {
            let cluster = self.cluster.clone();
            let fault = fault.clone();
            tokio::spawn(async move {
                sleep(Duration::from_millis(fault.at_ms)).await;
                cluster.inject(&fault, devices, ends).await
            })
        });
        let injections: Vec<_> = injections.collect();
        let gateways = self.cluster.gateways.iter().map(|gateway| gateway.clone().inject_faults(self.cluster.clone()));
        let gateways: Vec<_> = gateways.map(tokio::spawn).collect();
        sleep(Duration::from_millis(self.plan.sizes.chaos_ms)).await;
        for (fault, injection) in self.plan.faults.iter().zip(injections) {
            let at = injection.await.expect("a fault does not panic");
            outcome.faults.extend(at.map(|_| fault.what.kind()));
            outcome.faults_began.push(at.map(|at| at - began));
        }
        for injection in gateways {
            outcome.faults.extend(injection.await.expect("a fault does not panic"));
        }
        trace::log(|| format!("{} faults in {:?}", outcome.faults.len(), began.elapsed()));
    }

    /// Waits until every cell serves again and every replica has recovered.
    async fn converge(&self, outcome: &mut Outcome) {
        let run = || self.cluster.permanent().iter().all(Cell::has_majority);
        if timeout(RUNS_WITHIN, until(run)).await.is_err() {
            let statuses: Vec<_> = self.cluster.replicas().map(|replica| replica.status()).collect();
            return self
                .checks
                .report("live after healing", format!("no majority runs {RUNS_WITHIN:?} after healing: {statuses:?}"));
        }
        let healed = Instant::now();
        if timeout(SERVES_WITHIN, self.cluster.wait_until_serving()).await.is_err() {
            return self.checks.report("live after healing", format!("no answer {SERVES_WITHIN:?} after healing"));
        }
        outcome.served_after = healed.elapsed();
        if timeout(HEALTHY_WITHIN, until(|| self.cluster.is_healthy())).await.is_err() {
            let statuses: Vec<_> = self.cluster.replicas().map(|replica| replica.status()).collect();
            return self
                .checks
                .report("live after healing", format!("a replica is not back after {HEALTHY_WITHIN:?}: {statuses:?}"));
        }
        if let Err(what) = self.cluster.wait_until_converged().await {
            self.checks.report("as many cells as wished", what);
        }
    }

    /// Waits until every device is up to date, and then compares the clients' views with the replicas' state.
    async fn settle(&self, outcome: &mut Outcome) {
        self.run_phase.send_replace(RunPhase::Quiet);
        if let Some(backend) = &self.backend {
            backend.quiesce().await;
        }
        if timeout(IDLE_WITHIN, until(|| self.cluster.is_idle())).await.is_err() {
            return self.checks.report("live after healing", format!("ranges still move after {IDLE_WITHIN:?}"));
        }
        // Slow devices have only just consumed their events, so their receipts are still to come.
        let quiet_since = Instant::now();
        let settled = || {
            quiet_since.elapsed() > RECEIPTS_WITHIN
                && self.devices.iter().all(|device| device.borrow().is_settled())
                && self.checks.quiet_for() > RECEIPTS_WITHIN
                && self.cluster.network.is_clear()
                && self.cluster.is_idle()
        };
        if timeout(SETTLED_WITHIN, until(settled)).await.is_err() {
            let states = (0..).zip(&self.devices).map(|(number, device)| (Host::Device(number), *device.borrow()));
            let waiting: Vec<_> = states.filter(|(_, state)| !state.is_settled()).collect();
            return self.checks.report("live after healing", format!("not everybody is served: {waiting:?}"));
        }
        trace::log(|| "everybody is served".into());
        if timeout(KNOWN_WITHIN, until(|| self.cluster.stale_directories().is_empty())).await.is_err() {
            let stale = self.cluster.stale_directories();
            return self.checks.report("owners are known", format!("after {KNOWN_WITHIN:?} not to {stale:?}"));
        }
        if let Some(backend) = &self.backend {
            backend.check(&self.users).await;
        }
        let mut hashes = Vec::new();
        for cell in self.cluster.present() {
            let Some(of_cell) = self.row_hashes(cell).await else { return };
            hashes.push(of_cell);
        }
        let truth = match Truth::read_from(&self.cluster, &self.users, self.checks) {
            Ok(truth) => truth,
            Err(error) => return self.checks.report("replicas are equal", format!("the state is damaged: {error}")),
        };
        if hashes.iter().any(|of_cell| of_cell.windows(2).any(|pair| pair[0] != pair[1])) {
            self.checks.report("replicas are equal", format!("their rows differ: {hashes:x?}"));
        }
        outcome.messages = truth.conversations.values().map(|known| known.messages.len() as u64).sum();
        let running = self.cluster.replicas().filter_map(|replica| replica.assembly());
        outcome.levels = running.filter_map(|assembly| assembly.replica.read(|state| state.level())).collect();
        self.checks.finish(&truth);
        if self.plan.sizes.behaviors.ends_with_departure && !self.checks.has_findings() {
            self.run_phase.send_replace(RunPhase::Departure);
            sleep(OFFLINE_WITHIN).await;
            self.checks.after_departure(client::departing_user(&self.users));
        }
    }

    /// Checkpoints every replica of a cell until all are at the same entry. Returns a hash of each replica's rows.
    async fn row_hashes(&self, cell: &Cell) -> Option<Vec<u64>> {
        let began = Instant::now();
        while began.elapsed() < QUIET_WITHIN {
            let mut hashes = Vec::new();
            for assembly in cell.replicas.iter().filter_map(|replica| replica.assembly()) {
                if assembly.replica.checkpoint().await {
                    hashes.extend(assembly.replica.read(|state| checkpoint_hash(state).ok().flatten()).flatten());
                }
            }
            if hashes.len() == cell.replicas.len() && hashes.windows(2).all(|pair| pair[0].0 == pair[1].0) {
                return Some(hashes.into_iter().map(|(_, hash)| hash).collect());
            }
            sleep(POLL_INTERVAL).await;
        }
        let statuses: Vec<_> = cell.replicas.iter().map(|replica| replica.status()).collect();
        self.checks.report("replicas are equal", format!("they do not come to rest: {statuses:?}"));
        None
    }
}

/// Returns the last applied index and a hash of all rows, or `None` if that index is not checkpointed yet.
fn checkpoint_hash(state: &State) -> Result<Option<(u64, u64)>, Error> {
    let Some(applied) = state.applied().0.filter(|at| state.durable().0 == Some(*at)) else { return Ok(None) };
    let reader = state.snapshot()?;
    let (mut hash, mut after) = (0, None);
    loop {
        let chunk = reader.chunk(after.as_deref(), 1 << 20)?;
        for (key, value) in &chunk.rows {
            hash = xxh3_64_with_seed(value, xxh3_64_with_seed(key, hash));
        }
        match chunk.next {
            Some(next) => after = Some(next),
            None => return Ok(Some((applied.index, hash))),
        }
    }
}

pub(crate) async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        sleep(POLL_INTERVAL).await;
    }
}

/// A JWT that stays valid for the whole run.
pub(crate) fn token(user: &UserId) -> String {
    let claims = serde_json::json!({ "sub": user.as_str(), "exp": EPOCH_MS / 1_000 + 1_000_000 });
    jsonwebtoken::encode(
        &Header::default(),
        &claims,
        &EncodingKey::from_secret(TOKEN_KEY).expect("the key is not empty"),
    )
    .expect("claims are JSON")
}

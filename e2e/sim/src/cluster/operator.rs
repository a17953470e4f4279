//! Runs the real operator's reconciler in its own simulated process, against an in-memory Kubernetes whose pods are the
//! simulated machines (`nodes.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_admin::client::Error;
use cell_admin::{Admin, Refusal, StoredCluster};
use cell_types::restore::{LoadSource, Loaded};
use cell_types::{OperatorTerm, ReplicaStatus, UserId};
use e2e_operator::api::{error_response, is_settled};
use e2e_operator::request::BoxError;
use e2e_operator::{Api, ApiResponse, Call as ReplicaCall, request, text, watch};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use k8s_openapi::jiff::Timestamp;
use kube::Client;
use operator_admin_bridge::Call;
use operator_controller::cluster::{Context, Guarded, ObjectCache, reconcile};
use operator_controller::replicas::{Address, Replicas};
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::planner::{CHANGED_WITHIN, IDLE_AFTER, STATUS_WITHIN, call_admin};
use super::{CLUSTER, Cluster, Replica};
use crate::machine::{EPOCH_MS, Process, Seed, Timing};
use crate::network::Slot;
use crate::trace;

/// The interval between reconciliations. The real operator is also triggered by watches.
const RECONCILE_INTERVAL: Duration = Duration::from_millis(300);

/// The delay after a failed reconciliation.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The range of round-trip times to the API server, in milliseconds.
const LATENCY_MS: (u64, u64) = (1, 10);

/// The share of API calls that fail until the run is healed.
const FAILURE_RATE: f64 = 0.01;

/// The operator and its Kubernetes. Clones share them.
#[derive(Clone)]
pub(super) struct Operator(Arc<Mutex<Inner>>);

pub(super) struct Inner {
    pub(super) api: Api,
    /// The UID of the pod on each running machine.
    pub(super) pods: BTreeMap<Slot, String>,
    /// The UID of the PVC that each machine's disk represents.
    pub(super) claims: BTreeMap<Slot, String>,
    /// The replicas whose volumes were lost through no fault of the operator.
    pub(super) lost: BTreeSet<Slot>,
    /// The numbers of the cells that have had a voter.
    pub(super) bootstrapped: BTreeSet<u32>,
    /// The numbers of the decommissioned cells.
    pub(super) decommissioned: BTreeSet<u32>,
    /// The number of IP addresses assigned to pods.
    pub(super) addresses: u32,
    /// The number of administrative actions that are still pending.
    pub(super) pending_actions: usize,
    /// Since when the cluster has matched its spec.
    is_done_since: Option<Instant>,
    /// The highest operator term that each replica has seen.
    terms: BTreeMap<Slot, u64>,
    process: Option<Process>,
    /// The in-memory state of that process.
    memory: Arc<ObjectCache>,
    starts: u64,
    random: SmallRng,
    is_healed: bool,
    seed: Seed,
}

impl Operator {
    pub(super) fn new(cells: u32, replicas: u32, pending_actions: usize, seed: Seed) -> Self {
        let seed = seed.fork("operator", 0);
        let mut api = Api::default();
        // Runs are short, so a lost node's replica is replaced quickly.
        let spec = json!({ "cells": cells, "replicas": replicas, "replaceAfterS": 10 });
        let object = json!({ "apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCluster", "spec": spec });
        api.put("chatclusters", CLUSTER, object);
        Self(Arc::new(Mutex::new(Inner {
            api,
            pods: BTreeMap::new(),
            claims: BTreeMap::new(),
            lost: BTreeSet::new(),
            bootstrapped: BTreeSet::new(),
            decommissioned: BTreeSet::new(),
            addresses: 0,
            pending_actions,
            is_done_since: None,
            terms: BTreeMap::new(),
            process: None,
            memory: Arc::default(),
            starts: 0,
            random: seed.rng(),
            is_healed: false,
            seed,
        })))
    }

    pub(super) fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("no panic happens under this lock")
    }

    /// Changes the number of cells.
    pub(super) fn set_cells(&self, cells: u32) {
        self.set("cells", json!(cells));
    }

    /// Changes a field of the spec.
    pub(super) fn set(&self, field: &str, value: Value) {
        let mut inner = self.inner();
        inner.api.change("chatclusters", CLUSTER, |cluster| cluster["spec"][field] = value);
        inner.is_done_since = None;
    }

    pub(super) fn heal(&self) {
        self.inner().is_healed = true;
    }

    /// Records whether the status matches the spec, and delivers watch events to the operator.
    pub(super) fn sync(&self) {
        let inner = &mut *self.inner();
        watch::notify(&mut inner.api, &inner.memory);
        let is_done = inner.pending_actions == 0 && inner.api.get("chatclusters", CLUSTER).is_some_and(is_settled);
        inner.is_done_since = inner.is_done_since.or(Some(Instant::now())).filter(|_| is_done);
    }

    pub(super) fn is_idle(&self) -> bool {
        self.inner().is_done_since.is_some_and(|since| since.elapsed() >= IDLE_AFTER)
    }

    pub(super) fn has_cell(&self, cell: u32) -> bool {
        self.inner().api.get("statefulsets", &format!("{CLUSTER}-c{cell}")).is_some()
    }

    pub(super) fn desired_cells(&self) -> u32 {
        let cells = self.inner().api.get("chatclusters", CLUSTER).and_then(|cluster| cluster["spec"]["cells"].as_u64());
        cells.and_then(|cells| u32::try_from(cells).ok()).unwrap_or_default()
    }

    pub(super) fn describe(&self) -> String {
        let inner = self.inner();
        let status = inner.api.get("chatclusters", CLUSTER).map(|cluster| cluster["status"].to_string());
        format!("{} errands, {}", inner.pending_actions, status.unwrap_or_default())
    }

    /// Checks that Kubernetes has exactly the objects of the desired cells.
    ///
    /// # Errors
    /// If it does not.
    pub(super) fn check(&self, replicas: u32) -> Result<(), String> {
        let desired_cells = self.desired_cells() as usize;
        let api = &self.inner().api;
        let count = |kind: &str| api.all(kind).len();
        let counts = [count("statefulsets"), count("chatcells"), count("pods"), count("persistentvolumeclaims")];
        let pods = desired_cells * replicas as usize;
        if counts != [desired_cells, desired_cells, pods, pods] {
            return Err(format!("{desired_cells} cells have {counts:?} StatefulSets, ChatCells, pods and volumes"));
        }
        if api.term_regressed {
            return Err("an older operator's term was written over a newer one".into());
        }
        let moving = api
            .all("rangemoves")
            .into_iter()
            .find(|wanted| matches!(wanted["status"]["phase"].as_str(), Some("Moving" | "Blocked")));
        moving
            .map_or(Ok(()), |wanted| Err(format!("a move that somebody asked for does not end: {}", wanted["status"])))
    }

    /// Handles an API request, or injects a failure.
    fn handle(&self, request: &ReplicaCall) -> Result<ApiResponse, BoxError> {
        let mut inner = self.inner();
        if request.is_write() {
            let what = format!("{} {} {:?}", request.method, request.kind, request.name);
            trace::record("api", what.as_bytes());
            if !request.is_status && request.kind != "events" {
                trace::log(|| format!("OPERATOR  {what}"));
            }
        }
        let roll = if inner.is_healed { 1.0 } else { inner.random.random::<f64>() };
        if roll < FAILURE_RATE / 3.0 {
            return Ok(error_response(500, "InternalError"));
        }
        if roll < FAILURE_RATE * 2.0 / 3.0 && request.is_write() {
            return Ok(error_response(409, "Conflict"));
        }
        let answer = inner.api.handle(request);
        if roll < FAILURE_RATE { Err("the connection was reset".into()) } else { Ok(answer) }
    }

    /// A Kubernetes client for the operator's process.
    fn client(&self) -> Client {
        let operator = self.clone();
        request::client(move |request| {
            let operator = operator.clone();
            async move {
                sleep(operator.latency()).await;
                operator.handle(&request)
            }
        })
    }

    fn latency(&self) -> Duration {
        Duration::from_millis(self.inner().random.random_range(LATENCY_MS.0..=LATENCY_MS.1))
    }
}

impl Cluster {
    /// Kills the operator's process, if there is one, and starts a successor.
    pub(super) fn restart_operator(&self, operator: &Operator) {
        let mut inner = operator.inner();
        inner.starts += 1;
        let process = Process::new("operator", inner.seed.fork("process", inner.starts), Timing::default());
        let before = inner.process.replace(process.clone());
        let leadership = i64::try_from(inner.starts).unwrap_or(i64::MAX);
        let memory: Arc<ObjectCache> = Arc::default();
        inner.memory = memory.clone();
        drop(inner);
        if let Some(before) = before {
            before.kill();
        }
        let context = Context {
            client: operator.client(),
            replicas: Arc::new(Pods { cluster: self.clone(), operator: operator.clone() }),
            leadership,
            lease: None,
            may_act: Arc::new(|| true),
            now: Box::new(now),
            secret,
            cell_image: "first".into(),
            meters: Arc::default(),
            terms: Mutex::default(),
            cache: memory,
            erasures: Default::default(),
        };
        process.spawn(reconcile_loop(Arc::new(context), operator.clone()));
    }
}

async fn reconcile_loop(context: Arc<Context>, operator: Operator) {
    loop {
        let cluster = operator.inner().api.get("chatclusters", CLUSTER).cloned().expect("nobody deletes it");
        let cluster: Guarded = serde_json::from_value(cluster).expect("this is a ChatCluster");
        let result = Box::pin(reconcile(Arc::new(cluster), context.clone())).await;
        if let Err(error) = &result {
            trace::log(|| format!("OPERATOR  fails: {error}"));
        }
        sleep(if result.is_ok() { RECONCILE_INTERVAL } else { RETRY_AFTER }).await;
    }
}

/// The true simulated time.
pub(super) fn now() -> Timestamp {
    let millis = i64::try_from(u128::from(EPOCH_MS) + trace::now().as_millis()).unwrap_or(i64::MAX);
    Timestamp::from_millisecond(millis).expect("a world ends before the calendar does")
}

/// Returns a new random secret of the same length as a real one.
fn secret() -> String {
    let process = Process::current().expect("the operator runs in a process");
    (0..4).map(|_| format!("{:016x}", process.random())).collect()
}

/// Implements the operator's calls to the replicas' admin ports.
struct Pods {
    cluster: Cluster,
    operator: Operator,
}

impl Pods {
    /// The machine whose pod has this address.
    fn machine(&self, at: &Address) -> Option<&Arc<Replica>> {
        let inner = self.operator.inner();
        let pod = inner.api.get("pods", &format!("{CLUSTER}-{}", at.replica))?;
        let has_address = text(&pod["status"]["podIP"]) == at.ip;
        self.cluster.named(&at.replica).filter(|_| has_address)
    }
}

impl Replicas for Pods {
    fn status<'a>(&'a self, at: &'a Address) -> BoxFuture<'a, Option<ReplicaStatus>> {
        async move {
            let machine = self.machine(at)?;
            let status = call_admin(machine, STATUS_WITHIN, |replica| async move { replica.status().await }).await?;
            let term = self.operator.inner().terms.get(&machine.slot).copied().unwrap_or_default();
            status.has_opened_volume().then_some(ReplicaStatus { operator_term: OperatorTerm::new(term), ..status })
        }
        .boxed()
    }

    fn call<'a>(&'a self, at: &'a Address, call: &'a Call) -> BoxFuture<'a, Result<(), Error>> {
        async move {
            let machine = self.machine(at).ok_or(Error::TimedOut)?;
            let term = at.fence.term.get();
            let highest = {
                let mut inner = self.operator.inner();
                let highest = inner.terms.entry(machine.slot).or_default();
                std::mem::replace(highest, term.max(*highest))
            };
            if term < highest {
                return Err(Error::Refused(Refusal::StaleTerm(format!("{term} is older than {highest}"))));
            }
            trace::log(|| format!("OPERATOR  asks {}: {call:?}", at.replica));
            let call = call.clone();
            let answer =
                call_admin(machine, CHANGED_WITHIN, |replica| async move { call.send_local(&replica).await }).await;
            answer.ok_or(Error::TimedOut)?.map_err(Error::Refused)
        }
        .boxed()
    }

    fn inspect<'a>(&'a self, at: &'a Address, source: LoadSource) -> BoxFuture<'a, Result<Loaded, Error>> {
        async move {
            let machine = self.machine(at).ok_or(Error::TimedOut)?;
            let answer =
                call_admin(machine, CHANGED_WITHIN, |replica| async move { replica.inspect(source).await }).await;
            answer.ok_or(Error::TimedOut)?.map_err(Error::Refused)
        }
        .boxed()
    }

    fn stored_cluster<'a>(&'a self, at: &'a Address) -> BoxFuture<'a, Result<StoredCluster, Error>> {
        async move {
            let machine = self.machine(at).ok_or(Error::TimedOut)?;
            let answer =
                call_admin(machine, CHANGED_WITHIN, |replica| async move { replica.stored_cluster().await }).await;
            answer.ok_or(Error::TimedOut)?.map_err(Error::Refused)
        }
        .boxed()
    }

    fn erase(
        &self,
        _: Vec<Address>,
        (user, _): (UserId, Option<cell_types::Timestamp>),
        ranges: Vec<cell_types::KeyRange>,
    ) -> BoxFuture<'static, anyhow::Result<()>> {
        let cluster = self.cluster.clone();
        async move { cluster.erase_in(&user, &ranges).await }.map(Ok).boxed()
    }
}

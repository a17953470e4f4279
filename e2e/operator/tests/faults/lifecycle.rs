//! A `ChatCluster`'s lifecycle: a sequence of changes, and the operator that reconciles them under faults.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use e2e_operator::api::is_settled;
use e2e_operator::{Api, text, watch};
use k8s_openapi::jiff::Timestamp;
use operator_controller::cluster::{CACHE_TTL, Context, Guarded, reconcile};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::bug::Bug;
use crate::fault::{Fault, Mode, Server};

thread_local! {
    /// The operator's clock, which only advances when a test sets it.
    pub(crate) static NOW: Cell<Timestamp> = const { Cell::new(Timestamp::UNIX_EPOCH) };
    /// The number of generated secrets. They are also used to name events.
    static SECRETS: Cell<u64> = const { Cell::new(0) };
}

/// The next change to the cluster.
pub(crate) enum Step {
    Spec(&'static str),
    /// A spec that is replaced before the operator has converged.
    HalfWay(&'static str),
    DeleteAndApply,
    /// The state of a `RangeMove`, and its expected final phase.
    Move(&'static str, &'static str),
    /// c1 loses all volumes, and is restored from the backup.
    Restore,
    /// c1 loses two volumes, and is recovered from the third.
    Recover,
    /// A new cluster is restored from a store.
    FromStore,
}

pub(crate) const STEPS: [Step; 11] = [
    Step::Spec(r#"{"cells":1}"#),
    Step::Spec(r#"{"cells":2}"#),
    Step::Move("Go", "Done"),
    Step::Move("Back", "WentBack"),
    Step::Spec(r#"{"cells":1}"#),
    Step::Spec(r#"{"cells":1,"replicas":5}"#),
    Step::Spec(r#"{"cells":1}"#),
    Step::Spec(r#"{"cells":1,"image":"next","storage":{"size":"20Gi"}}"#),
    Step::DeleteAndApply,
    Step::HalfWay(r#"{"cells":3}"#),
    Step::Spec(r#"{"cells":1}"#),
];

/// The number of reconciliations within which the operator must converge.
const ROUNDS_MAX: usize = 400;

/// The number of reconciliations before a spec is replaced half-way.
const HALF_WAY: usize = 12;

/// The operator has converged after this many reconciliations without a write.
const QUIET_ROUNDS: usize = 3;

/// The result of running a sequence of steps.
pub(crate) struct Run {
    pub(crate) calls: usize,
    /// The numbers of the calls that were writes.
    pub(crate) writes: Vec<usize>,
    /// The numbers of the calls that the planted bug changed.
    pub(crate) corrupted: Vec<usize>,
    /// The call that the fault hit.
    pub(crate) hit: String,
    pub(crate) violations: Vec<String>,
    /// Every reason that ever appeared in the `ChatCluster`'s conditions.
    pub(crate) reasons: BTreeSet<String>,
}

/// Runs a future with paused time, which advances whenever the future waits.
pub(crate) fn with_paused_time<T>(test: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    NOW.set(Timestamp::UNIX_EPOCH);
    runtime.block_on(test)
}

impl Run {
    pub(crate) fn full(bug: Option<Bug>, fault: Option<Fault>) -> Self {
        let server = Server::default();
        (server.state().bug, server.state().fault) = (bug, fault);
        Self::of_steps(&server, &STEPS)
    }

    /// Runs some of the steps with a new operator process.
    pub(crate) fn of_steps(server: &Server, steps: &[Step]) -> Self {
        with_paused_time(async {
            let mut operator = Operator::start(server);
            let mut violations = Vec::new();
            for (number, step) in steps.iter().enumerate() {
                if let Err(error) = Box::pin(operator.perform(step)).await {
                    violations.push(format!("step {number}: {error}"));
                    break;
                }
            }
            let state = server.state();
            violations.extend(state.kubernetes.cells.violations.iter().take(3).cloned());
            let hit = state.hit.as_ref().map(|call| format!("{} {} {:?}", call.method, call.kind, call.name));
            let (calls, writes, corrupted) = (state.calls, state.writes.clone(), state.corrupted.clone());
            let (hit, reasons) = (hit.unwrap_or_default(), operator.reasons);
            Self { calls, writes, corrupted, hit, violations, reasons }
        })
    }
}

pub(crate) struct Operator {
    pub(crate) server: Server,
    context: Arc<Context>,
    processes: i64,
    /// All condition reasons observed so far.
    reasons: BTreeSet<String>,
}

fn context(server: &Server, leadership: i64) -> Arc<Context> {
    Arc::new(Context {
        client: server.client(),
        replicas: Arc::new(server.clone()),
        leadership,
        lease: None,
        may_act: Arc::new(|| true),
        now: Box::new(|| NOW.get()),
        secret: || format!("{:016x}0123456789abcdef", SECRETS.replace(SECRETS.get() + 1)),
        cell_image: "first".into(),
        meters: Arc::default(),
        terms: Default::default(),
        cache: Arc::default(),
        erasures: Default::default(),
    })
}

impl Operator {
    pub(crate) fn start(server: &Server) -> Self {
        Self { server: server.clone(), context: context(server, 1), processes: 1, reasons: BTreeSet::new() }
    }

    /// Starts an operator, and lets it converge to `spec`.
    pub(crate) async fn settled(spec: &str) -> Self {
        let mut operator = Self::start(&Server::default());
        operator.apply_spec(spec);
        operator.settle().await.unwrap();
        operator
    }

    /// Replaces the operator's process.
    pub(crate) fn restart(&mut self) {
        self.processes += 1;
        self.context = context(&self.server, self.processes);
    }

    async fn perform(&mut self, step: &Step) -> Result<(), String> {
        match step {
            Step::Spec(spec) | Step::HalfWay(spec) => self.apply_spec(spec),
            Step::Move(state, _) => self.move_range(state),
            Step::Restore => self.restore_from_backup().await?,
            Step::Recover => self.recover_from_replica().await?,
            Step::FromStore => self.restore_from_store().await?,
            Step::DeleteAndApply => {
                let spec = self.server.state().kubernetes.api.get("chatclusters", "demo").unwrap()["spec"].to_string();
                self.server.state().kubernetes.api.remove("chatclusters", "demo");
                for _ in 0..3 {
                    Box::pin(self.reconcile()).await;
                }
                self.apply_spec(&spec);
            }
        }
        if let Step::HalfWay(_) = step {
            for _ in 0..HALF_WAY {
                Box::pin(self.reconcile()).await;
            }
            return Ok(());
        }
        self.settle().await?;
        if let Some(what) = self.deliver_late_call() {
            return Err(format!("a call of a deposed process destroyed {what}"));
        }
        // No watch event follows a stale response, so the operator trusts it until its cache expires.
        if self.server.state().fault.is_some_and(|fault| fault.mode == Mode::Stale) {
            NOW.set(NOW.get() + CACHE_TTL);
        }
        self.settle().await?;
        if let Step::Move(_, phase) = step {
            let server_state = self.server.state();
            let wanted = server_state.kubernetes.api.get("rangemoves", "wanted").cloned().unwrap_or_default();
            let owner = server_state.kubernetes.cells.owner_of_the_first_key();
            let is_moved = owner.is_some_and(|owner| owner.as_str() == "c0");
            if wanted["status"]["phase"] != *phase || is_moved != (*phase == "Done") {
                return Err(format!("{owner:?} has the range that is to be {phase}: {}", wanted["status"]));
            }
        }
        self.check().await
    }

    /// Creates a `RangeMove` for the first keys, unless one with this name exists.
    pub(crate) fn request_move(&self, name: &str, to: &str) {
        let api = &mut self.server.state().kubernetes.api;
        if api.get("rangemoves", name).is_none() {
            let spec = json!({ "cluster": "demo", "range": "0-1000000000000000", "to": to });
            let object = json!({ "apiVersion": "chatcells.dev/v1alpha1", "kind": "RangeMove", "spec": spec });
            api.put("rangemoves", name, object);
        }
    }

    pub(crate) fn move_range(&self, state: &str) {
        self.request_move("wanted", "c0");
        let api = &mut self.server.state().kubernetes.api;
        api.change("rangemoves", "wanted", |wanted| wanted["spec"]["state"] = json!(state));
    }

    /// Delivers the delayed call of a deposed process. Returns a description if it deletes a pod, PVC or StatefulSet,
    /// or overwrites the cluster state.
    fn deliver_late_call(&self) -> Option<String> {
        let mut state = self.server.state();
        let late = state.late.take()?;
        let api = &mut state.kubernetes.api;
        let existing = |api: &Api| {
            let all = ["pods", "persistentvolumeclaims", "statefulsets"].iter().flat_map(|kind| api.all(kind));
            let existing = all.filter(|object| object["metadata"]["deletionTimestamp"].is_null());
            let records = api.all("configmaps").into_iter().map(|record| record["data"].to_string());
            existing
                .map(|object| text(&object["metadata"]["uid"]).to_owned())
                .chain(records)
                .collect::<BTreeSet<String>>()
        };
        let before = existing(api);
        api.handle(&late);
        let after = existing(api);
        before.difference(&after).next().map(|_| format!("{} {}", late.kind, late.name.unwrap_or_default()))
    }

    pub(crate) fn apply_spec(&self, spec: &str) {
        let spec: Value = serde_json::from_str(spec).unwrap();
        let api = &mut self.server.state().kubernetes.api;
        if api.get("chatclusters", "demo").is_none() {
            api.put(
                "chatclusters",
                "demo",
                json!({ "apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCluster", "spec": {} }),
            );
        }
        api.change("chatclusters", "demo", |cluster| cluster["spec"] = spec);
    }

    /// Runs one reconciliation, and then advances time by one tick.
    pub(crate) async fn reconcile(&mut self) {
        let observed = {
            let state = &mut *self.server.state();
            if state.watch_outage == 0 {
                watch::notify(&mut state.kubernetes.api, &self.context.cache);
            }
            state.watch_outage = state.watch_outage.saturating_sub(1);
            state.kubernetes.api.get("chatclusters", "demo").cloned()
        };
        // A cluster that was just deleted is still reconciled once.
        let deleted = || json!({ "apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCluster", "metadata": { "name": "demo", "namespace": "chat" }, "spec": {} });
        let observed: Guarded = serde_json::from_value(observed.unwrap_or_else(deleted)).unwrap();
        // The next reconciliation retries whatever fails.
        let reconciliation = Box::pin(reconcile(Arc::new(observed), self.context.clone()));
        drop(timeout(Duration::from_secs(60), reconciliation).await);
        if std::mem::take(&mut self.server.state().has_crashed) {
            self.restart();
        }
        let kubernetes = &mut self.server.state().kubernetes;
        let conditions = kubernetes.api.get("chatclusters", "demo").map(|cluster| &cluster["status"]["conditions"]);
        let conditions = conditions.and_then(Value::as_array).into_iter().flatten();
        self.reasons.extend(conditions.map(|condition| text(&condition["reason"]).to_owned()));
        kubernetes.tick();
    }

    pub(crate) async fn reconcile_times(&mut self, rounds: usize) {
        for _ in 0..rounds {
            Box::pin(self.reconcile()).await;
        }
    }

    pub(crate) async fn settle(&mut self) -> Result<(), String> {
        let mut quiet_rounds = 0;
        for _ in 0..ROUNDS_MAX {
            let before = self.server.state().writes.len();
            // An operator without watch events is quiet even if there is work to do.
            let is_watching = self.server.state().watch_outage == 0;
            Box::pin(self.reconcile()).await;
            quiet_rounds = if is_watching && self.server.state().writes.len() == before && self.is_ready() {
                quiet_rounds + 1
            } else {
                0
            };
            if quiet_rounds == QUIET_ROUNDS {
                return Ok(());
            }
        }
        let cluster = self.server.state().kubernetes.api.get("chatclusters", "demo").cloned();
        Err(format!("it never comes to rest: {}", cluster.unwrap_or_default()["status"]))
    }

    fn is_ready(&self) -> bool {
        let state = self.server.state();
        state.kubernetes.api.get("chatclusters", "demo").is_some_and(is_settled)
    }

    pub(crate) async fn check(&self) -> Result<(), String> {
        let state = self.server.state();
        let (api, cells) = (&state.kubernetes.api, &state.kubernetes.cells);
        if api.term_regressed {
            return Err("an older operator's term was written over a newer one".into());
        }
        let desired = api.get("chatclusters", "demo").unwrap()["spec"]["cells"].as_u64().unwrap();
        if cells.active() as u64 != desired {
            return Err(format!("{} cells live, and {desired} are wished", cells.active()));
        }
        let (sets, claims) = (api.all("statefulsets").len() as u64, api.all("persistentvolumeclaims").len() as u64);
        let replicas = api.get("chatclusters", "demo").unwrap()["spec"]["replicas"].as_u64().unwrap_or(3);
        if (sets, claims) != (desired, replicas * desired) {
            return Err(format!("{sets} StatefulSets and {claims} volumes for {desired} cells"));
        }
        let spec = &api.get("chatclusters", "demo").unwrap()["spec"];
        let size = spec["storage"]["size"].as_str().unwrap_or("10Gi");
        let requested = |claim: &Value| text(&claim["spec"]["resources"]["requests"]["storage"]).to_owned();
        // A volume never shrinks, so it may be larger than the spec.
        if let Some(small) =
            api.all("persistentvolumeclaims").iter().map(requested).find(|requested| requested.as_str() < size)
        {
            return Err(format!("a volume has {small}, and {size} are wished"));
        }
        let known = api.all("chatcells").len() as u64;
        if known != desired {
            return Err(format!("{known} ChatCells for {desired} cells"));
        }
        let image = api.get("chatclusters", "demo").unwrap()["spec"]["image"].as_str().unwrap_or("first").to_owned();
        let outdated = api.all("pods").into_iter().find(|pod| text(&pod["spec"]["containers"][0]["image"]) != image);
        outdated.map_or(Ok(()), |pod| Err(format!("{} has an old image", pod["metadata"]["name"])))
    }
}

//! A `ChatCluster`'s lifecycle: a sequence of changes, and the operator that reconciles them under faults.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use e2e_operator::api::is_settled;
use e2e_operator::{Api, news, text};
use k8s_openapi::jiff::Timestamp;
use operator_controller::cluster::{Context, Guarded, KNOWN_FOR, reconcile};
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
const LOOKS_MAX: usize = 400;

/// The number of reconciliations before a spec is replaced half-way.
const HALF_WAY: usize = 12;

/// The operator has converged after this many reconciliations without a write.
const CALM: usize = 3;

/// The result of running a sequence of steps.
pub(crate) struct Life {
    pub(crate) calls: usize,
    /// The numbers of the calls that were writes.
    pub(crate) writes: Vec<usize>,
    /// The numbers of the calls that the planted bug changed.
    pub(crate) spoiled: Vec<usize>,
    /// The call that the fault hit.
    pub(crate) hit: String,
    pub(crate) broken: Vec<String>,
    /// Every reason that ever appeared in the `ChatCluster`'s conditions.
    pub(crate) reasons: BTreeSet<String>,
}

/// Runs a future with paused time, which advances whenever the future waits.
pub(crate) fn in_its_time<T>(life: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    NOW.set(Timestamp::UNIX_EPOCH);
    runtime.block_on(life)
}

impl Life {
    pub(crate) fn live(bug: Option<Bug>, fault: Option<Fault>) -> Self {
        let server = Server::default();
        (server.way().bug, server.way().fault) = (bug, fault);
        Self::through(&server, &STEPS)
    }

    /// Runs some of the steps with a new operator process.
    pub(crate) fn through(server: &Server, steps: &[Step]) -> Self {
        in_its_time(async {
            let mut operator = Operator::start(server);
            let mut broken = Vec::new();
            for (number, step) in steps.iter().enumerate() {
                if let Err(error) = Box::pin(operator.follow(step)).await {
                    broken.push(format!("step {number}: {error}"));
                    break;
                }
            }
            let way = server.way();
            broken.extend(way.kubernetes.cells.broken.iter().take(3).cloned());
            let hit = way.hit.as_ref().map(|call| format!("{} {} {:?}", call.method, call.kind, call.name));
            let (calls, writes, spoiled) = (way.calls, way.writes.clone(), way.spoiled.clone());
            let (hit, reasons) = (hit.unwrap_or_default(), operator.reasons);
            Self { calls, writes, spoiled, hit, broken, reasons }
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
        memory: Arc::default(),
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
        operator.wish(spec);
        operator.settle().await.unwrap();
        operator
    }

    /// Replaces the operator's process.
    pub(crate) fn restart(&mut self) {
        self.processes += 1;
        self.context = context(&self.server, self.processes);
    }

    async fn follow(&mut self, step: &Step) -> Result<(), String> {
        match step {
            Step::Spec(spec) | Step::HalfWay(spec) => self.wish(spec),
            Step::Move(state, _) => self.move_range(state),
            Step::Restore => self.restore_from_backup().await?,
            Step::Recover => self.recover_from_replica().await?,
            Step::FromStore => self.restore_from_store().await?,
            Step::DeleteAndApply => {
                let spec = self.server.way().kubernetes.api.get("chatclusters", "demo").unwrap()["spec"].to_string();
                self.server.way().kubernetes.api.remove("chatclusters", "demo");
                for _ in 0..3 {
                    Box::pin(self.look()).await;
                }
                self.wish(&spec);
            }
        }
        if let Step::HalfWay(_) = step {
            for _ in 0..HALF_WAY {
                Box::pin(self.look()).await;
            }
            return Ok(());
        }
        self.settle().await?;
        if let Some(what) = self.arrive_late() {
            return Err(format!("a call of a deposed process destroyed {what}"));
        }
        // No watch event follows a stale response, so the operator trusts it until its cache expires.
        if self.server.way().fault.is_some_and(|fault| fault.mode == Mode::Stale) {
            NOW.set(NOW.get() + KNOWN_FOR);
        }
        self.settle().await?;
        if let Step::Move(_, phase) = step {
            let way = self.server.way();
            let wanted = way.kubernetes.api.get("rangemoves", "wanted").cloned().unwrap_or_default();
            let owner = way.kubernetes.cells.owner_of_the_first_key();
            let is_moved = owner.is_some_and(|owner| owner.as_str() == "c0");
            if wanted["status"]["phase"] != *phase || is_moved != (*phase == "Done") {
                return Err(format!("{owner:?} has the range that is to be {phase}: {}", wanted["status"]));
            }
        }
        self.check().await
    }

    /// Creates a `RangeMove` for the first keys, unless one with this name exists.
    pub(crate) fn ask_for_move(&self, name: &str, to: &str) {
        let api = &mut self.server.way().kubernetes.api;
        if api.get("rangemoves", name).is_none() {
            let spec = json!({ "cluster": "demo", "range": "0-1000000000000000", "to": to });
            let object = json!({ "apiVersion": "chatcells.dev/v1alpha1", "kind": "RangeMove", "spec": spec });
            api.put("rangemoves", name, object);
        }
    }

    pub(crate) fn move_range(&self, state: &str) {
        self.ask_for_move("wanted", "c0");
        let api = &mut self.server.way().kubernetes.api;
        api.change("rangemoves", "wanted", |wanted| wanted["spec"]["state"] = json!(state));
    }

    /// Delivers the delayed call of a deposed process. Returns a description if it deletes a pod, PVC or StatefulSet,
    /// or overwrites the cluster state.
    fn arrive_late(&self) -> Option<String> {
        let mut way = self.server.way();
        let late = way.late.take()?;
        let api = &mut way.kubernetes.api;
        let living = |api: &Api| {
            let all = ["pods", "persistentvolumeclaims", "statefulsets"].iter().flat_map(|kind| api.all(kind));
            let living = all.filter(|object| object["metadata"]["deletionTimestamp"].is_null());
            let records = api.all("configmaps").into_iter().map(|record| record["data"].to_string());
            living
                .map(|object| text(&object["metadata"]["uid"]).to_owned())
                .chain(records)
                .collect::<BTreeSet<String>>()
        };
        let before = living(api);
        api.answer(&late);
        let after = living(api);
        before.difference(&after).next().map(|_| format!("{} {}", late.kind, late.name.unwrap_or_default()))
    }

    pub(crate) fn wish(&self, spec: &str) {
        let spec: Value = serde_json::from_str(spec).unwrap();
        let api = &mut self.server.way().kubernetes.api;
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
    pub(crate) async fn look(&mut self) {
        let seen = {
            let way = &mut *self.server.way();
            if way.deaf_for == 0 {
                news::tell(&mut way.kubernetes.api, &self.context.memory);
            }
            way.deaf_for = way.deaf_for.saturating_sub(1);
            way.kubernetes.api.get("chatclusters", "demo").cloned()
        };
        // A cluster that was just deleted is still reconciled once.
        let gone = || json!({ "apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCluster", "metadata": { "name": "demo", "namespace": "chat" }, "spec": {} });
        let seen: Guarded = serde_json::from_value(seen.unwrap_or_else(gone)).unwrap();
        // The next reconciliation retries whatever fails.
        let looked = Box::pin(reconcile(Arc::new(seen), self.context.clone()));
        drop(timeout(Duration::from_secs(60), looked).await);
        if std::mem::take(&mut self.server.way().has_crashed) {
            self.restart();
        }
        let kubernetes = &mut self.server.way().kubernetes;
        let conditions = kubernetes.api.get("chatclusters", "demo").map(|cluster| &cluster["status"]["conditions"]);
        let conditions = conditions.and_then(Value::as_array).into_iter().flatten();
        self.reasons.extend(conditions.map(|condition| text(&condition["reason"]).to_owned()));
        kubernetes.pass_time();
    }

    pub(crate) async fn look_often(&mut self, looks: usize) {
        for _ in 0..looks {
            Box::pin(self.look()).await;
        }
    }

    pub(crate) async fn settle(&mut self) -> Result<(), String> {
        let mut calm = 0;
        for _ in 0..LOOKS_MAX {
            let before = self.server.way().writes.len();
            // An operator without watch events is quiet even if there is work to do.
            let hears = self.server.way().deaf_for == 0;
            Box::pin(self.look()).await;
            calm = if hears && self.server.way().writes.len() == before && self.is_ready() { calm + 1 } else { 0 };
            if calm == CALM {
                return Ok(());
            }
        }
        let cluster = self.server.way().kubernetes.api.get("chatclusters", "demo").cloned();
        Err(format!("it never comes to rest: {}", cluster.unwrap_or_default()["status"]))
    }

    fn is_ready(&self) -> bool {
        let way = self.server.way();
        way.kubernetes.api.get("chatclusters", "demo").is_some_and(is_settled)
    }

    pub(crate) async fn check(&self) -> Result<(), String> {
        let way = self.server.way();
        let (api, cells) = (&way.kubernetes.api, &way.kubernetes.cells);
        if api.term_went_back {
            return Err("an older operator's term was written over a newer one".into());
        }
        let wished = api.get("chatclusters", "demo").unwrap()["spec"]["cells"].as_u64().unwrap();
        if cells.living() as u64 != wished {
            return Err(format!("{} cells live, and {wished} are wished", cells.living()));
        }
        let (sets, claims) = (api.all("statefulsets").len() as u64, api.all("persistentvolumeclaims").len() as u64);
        let replicas = api.get("chatclusters", "demo").unwrap()["spec"]["replicas"].as_u64().unwrap_or(3);
        if (sets, claims) != (wished, replicas * wished) {
            return Err(format!("{sets} StatefulSets and {claims} volumes for {wished} cells"));
        }
        let spec = &api.get("chatclusters", "demo").unwrap()["spec"];
        let size = spec["storage"]["size"].as_str().unwrap_or("10Gi");
        let asked = |claim: &Value| text(&claim["spec"]["resources"]["requests"]["storage"]).to_owned();
        // A volume never shrinks, so it may be larger than the spec.
        if let Some(small) = api.all("persistentvolumeclaims").iter().map(asked).find(|asked| asked.as_str() < size) {
            return Err(format!("a volume has {small}, and {size} are wished"));
        }
        let known = api.all("chatcells").len() as u64;
        if known != wished {
            return Err(format!("{known} ChatCells for {wished} cells"));
        }
        let image = api.get("chatclusters", "demo").unwrap()["spec"]["image"].as_str().unwrap_or("first").to_owned();
        let outdated = api.all("pods").into_iter().find(|pod| text(&pod["spec"]["containers"][0]["image"]) != image);
        outdated.map_or(Ok(()), |pod| Err(format!("{} has an old image", pod["metadata"]["name"])))
    }
}

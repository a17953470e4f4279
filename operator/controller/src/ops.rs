//! `/livez`, `/readyz` and `/metrics` of the operator itself.

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use crds::status::CapacityStatus;
use kube::ResourceExt;
use kube::runtime::reflector::Store;
use planner::{Action, Verb};
use prometheus_client::encoding::text::encode;
use prometheus_client::encoding::{EncodeLabelSet, EncodeLabelValue};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};
use tokio::net::TcpListener;

use crate::cluster::Guarded;

/// The result of a reconciliation, or of one of its steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, EncodeLabelValue)]
pub enum Outcome {
    Done,
    Failed,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByOutcome {
    outcome: Outcome,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByKind {
    kind: &'static str,
    outcome: Outcome,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByResponse {
    method: String,
    /// The HTTP status code, or `none` if there was no response.
    code: String,
}

/// A condition of a `ChatCluster`. Prometheus calls the operator's own namespace `namespace`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByCondition {
    cluster_namespace: String,
    cluster: String,
    condition: String,
}

/// Why a condition has its status.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByReason {
    cluster_namespace: String,
    cluster: String,
    condition: String,
    reason: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByCluster {
    cluster_namespace: String,
    cluster: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByBound {
    cluster_namespace: String,
    cluster: String,
    bound_by: String,
}

/// `status.capacity` of each `ChatCluster`.
#[derive(Default)]
struct CapacityGauges {
    used: Family<ByBound, Gauge<f64, AtomicU64>>,
    cells_needed: Family<ByCluster, Gauge<i64, AtomicI64>>,
    full_in_days: Family<ByCluster, Gauge<f64, AtomicU64>>,
}

impl CapacityGauges {
    fn new(registry: &mut Registry) -> Self {
        let gauges = Self::default();
        let help = "Highest fraction of a resource (`bound_by`) that a cell of the ChatCluster `cluster` in \
            `cluster_namespace` uses. 1 is full";
        registry.register("cluster_capacity_used", help, gauges.used.clone());
        let help = "Cells that the ChatCluster `cluster` in `cluster_namespace` needs for its current load";
        registry.register("cluster_capacity_cells_needed", help, gauges.cells_needed.clone());
        let help = "Days until the data of a cell of the ChatCluster `cluster` in `cluster_namespace` reaches its \
            limit. Absent if that is unknown or over ten years away";
        registry.register("cluster_capacity_full_in_days", help, gauges.full_in_days.clone());
        gauges
    }

    fn clear(&self) {
        self.used.clear();
        self.cells_needed.clear();
        self.full_in_days.clear();
    }

    fn set(&self, labels: ByCluster, capacity: &CapacityStatus) {
        self.cells_needed.get_or_create(&labels).set(capacity.cells_needed);
        if let Some(days) = capacity.full_in_days {
            self.full_in_days.get_or_create(&labels).set(days);
        }
        let ByCluster { cluster_namespace, cluster } = labels;
        let by_bound = ByBound { cluster_namespace, cluster, bound_by: capacity.bound_by.clone() };
        self.used.get_or_create(&by_bound).set(capacity.used);
    }
}

/// The conditions whose reasons the alerts need.
const WITH_REASON: [&str; 2] = ["Available", "Degraded"];

/// The operator's metrics.
pub struct Meters {
    registry: Registry,
    reconciliations: Family<ByOutcome, Counter>,
    durations: Histogram,
    actions: Family<ByKind, Counter>,
    api_calls: Family<ByResponse, Counter>,
    waiting: Gauge<i64, AtomicI64>,
    leads: Gauge<i64, AtomicI64>,
    conditions: Family<ByCondition, Gauge<i64, AtomicI64>>,
    reasons: Family<ByReason, Gauge<i64, AtomicI64>>,
    capacity: CapacityGauges,
    /// The clusters that this process manages while it holds the lease.
    clusters: Mutex<Option<Store<Guarded>>>,
    /// The API server has been contacted.
    ready: AtomicBool,
}

impl Default for Meters {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("chatcells_operator");
        let (reconciliations, actions, api_calls) = (Family::default(), Family::default(), Family::default());
        // From 5 ms to 20 s.
        let durations = Histogram::new(exponential_buckets(0.005, 2.0, 13));
        let (waiting, leads) = (Gauge::default(), Gauge::default());
        let (conditions, reasons) = (Family::default(), Family::default());
        registry.register(
            "reconciliations",
            "Reconciliations of a ChatCluster, by `outcome` (`Done` or `Failed`)",
            Family::clone(&reconciliations),
        );
        let help = "Duration of one reconciliation of a ChatCluster, including its actions";
        registry.register_with_unit("reconciliation", help, Unit::Seconds, durations.clone());
        registry.register(
            "actions",
            "Actions taken to reach the desired state, by `kind` and `outcome`",
            Family::clone(&actions),
        );
        registry.register(
            "api_calls",
            "Requests to the Kubernetes API server, by `method` and HTTP status `code` (`none` without a response)",
            Family::clone(&api_calls),
        );
        let help = "ChatClusters that are due for reconciliation and are waiting for a free worker";
        registry.register("clusters_waiting", help, waiting.clone());
        registry.register("leads", "1 if this operator process holds the leader lease, otherwise 0", leads.clone());
        let help = "1 if the `condition` of the ChatCluster `cluster` in `cluster_namespace` is True, otherwise 0";
        registry.register("cluster_condition", help, Family::clone(&conditions));
        let help = "1 for the current `reason` of the `condition` (`Available` or `Degraded`) of the ChatCluster \
            `cluster` in `cluster_namespace`";
        registry.register("cluster_reason", help, Family::clone(&reasons));
        let (clusters, ready) = (Mutex::default(), AtomicBool::new(false));
        Self {
            capacity: CapacityGauges::new(&mut registry),
            registry,
            reconciliations,
            durations,
            actions,
            api_calls,
            waiting,
            leads,
            conditions,
            reasons,
            clusters,
            ready,
        }
    }
}

/// An exposition that contains every metric, for the reference page. A family without samples would be left out.
///
/// # Errors
/// If the metrics cannot be encoded.
pub fn every_metric() -> Result<String, std::fmt::Error> {
    let Meters {
        registry,
        reconciliations,
        actions,
        api_calls,
        conditions,
        reasons,
        capacity,
        durations: _,
        waiting: _,
        leads: _,
        clusters: _,
        ready: _,
    } = Meters::default();
    let (outcome, text) = (Outcome::Done, String::new);
    reconciliations.get_or_create(&ByOutcome { outcome }).inc();
    actions.get_or_create(&ByKind { kind: "", outcome }).inc();
    api_calls.get_or_create(&ByResponse { method: text(), code: text() }).inc();
    conditions.get_or_create(&ByCondition { cluster_namespace: text(), cluster: text(), condition: text() }).set(0);
    let by_reason = ByReason { cluster_namespace: text(), cluster: text(), condition: text(), reason: text() };
    reasons.get_or_create(&by_reason).set(0);
    let by_cluster = ByCluster { cluster_namespace: text(), cluster: text() };
    capacity.cells_needed.get_or_create(&by_cluster).set(0);
    capacity.full_in_days.get_or_create(&by_cluster).set(0.0);
    capacity.used.get_or_create(&ByBound { cluster_namespace: text(), cluster: text(), bound_by: text() }).set(0.0);
    let mut exposition = text();
    encode(&mut exposition, &registry).map(|()| exposition)
}

impl Meters {
    pub fn reconciled(&self, outcome: Outcome, took: Duration) {
        self.reconciliations.get_or_create(&ByOutcome { outcome }).inc();
        self.durations.observe(took.as_secs_f64());
    }

    /// A cluster counts as waiting for a worker until the guard is dropped.
    pub(crate) fn start_waiting(&self) -> WaitingGuard {
        self.waiting.inc();
        WaitingGuard(self.waiting.clone())
    }

    /// Counts a request to the API server.
    pub(crate) fn count_request(&self, method: String, response: Option<StatusCode>) {
        let code = response.map_or_else(|| "none".to_owned(), |code| code.as_u16().to_string());
        self.api_calls.get_or_create(&ByResponse { method, code }).inc();
    }

    pub(crate) fn count_actions(&self, actions: &[Action], has_failed: impl Fn(&Verb) -> bool) {
        for action in actions {
            if !matches!(action.verb, Verb::Wait { .. } | Verb::Blocked { .. }) {
                let outcome = if has_failed(&action.verb) { Outcome::Failed } else { Outcome::Done };
                self.actions.get_or_create(&ByKind { kind: action.verb.kind(), outcome }).inc();
            }
        }
    }

    /// Records that this process leads and manages these clusters, or with None that it does not.
    pub fn leads(&self, clusters: Option<Store<Guarded>>) {
        self.leads.set(clusters.is_some().into());
        *self.clusters.lock().expect("no panic happens under this lock") = clusters;
    }

    fn text(&self) -> Result<String, std::fmt::Error> {
        // The gauges are rebuilt, so that deleted clusters are not reported forever.
        let clusters = self.clusters.lock().expect("no panic happens under this lock");
        self.conditions.clear();
        self.reasons.clear();
        self.capacity.clear();
        for guarded in clusters.iter().flat_map(Store::state) {
            let status = guarded.0.as_ref().ok().and_then(|cluster| cluster.status.as_ref());
            if let Some(capacity) = status.and_then(|status| status.capacity.as_ref()) {
                let cluster_namespace = guarded.namespace().unwrap_or_default();
                self.capacity.set(ByCluster { cluster_namespace, cluster: guarded.name_any() }, capacity);
            }
            let reported =
                status.iter().flat_map(|status| &status.conditions).map(|one| (&*one.type_, one.status == "True"));
            // If the spec cannot be parsed, the status is unavailable too, but an alert must still fire.
            for (condition, holds) in reported.chain(guarded.0.is_err().then_some(("Blocked", true))) {
                let labels = ByCondition {
                    cluster_namespace: guarded.namespace().unwrap_or_default(),
                    cluster: guarded.name_any(),
                    condition: condition.to_owned(),
                };
                self.conditions.get_or_create(&labels).set(holds.into());
            }
            let conditions = status.iter().flat_map(|status| &status.conditions);
            for one in conditions.filter(|one| WITH_REASON.contains(&&*one.type_)) {
                let by_reason = ByReason {
                    cluster_namespace: guarded.namespace().unwrap_or_default(),
                    cluster: guarded.name_any(),
                    condition: one.type_.clone(),
                    reason: one.reason.clone(),
                };
                self.reasons.get_or_create(&by_reason).set(1);
            }
        }
        let mut text = String::new();
        encode(&mut text, &self.registry).map(|()| text)
    }

    pub fn ready(&self) {
        self.ready.store(true, Ordering::Relaxed);
    }
}

/// Decrements the gauge when dropped, even if the reconciliation is cancelled.
pub(crate) struct WaitingGuard(Gauge<i64, AtomicI64>);

impl Drop for WaitingGuard {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// Serves the metrics port until the process exits.
pub async fn serve(listener: TcpListener, meters: Arc<Meters>) -> std::io::Result<()> {
    let router = Router::new()
        .route("/livez", get(async || "ok\n"))
        .route("/readyz", get(ready))
        .route("/metrics", get(metrics))
        .with_state(meters);
    axum::serve(listener, router).await
}

async fn ready(State(meters): State<Arc<Meters>>) -> Response {
    if meters.ready.load(Ordering::Relaxed) {
        return "ok\n".into_response();
    }
    (StatusCode::SERVICE_UNAVAILABLE, "the API server has not been contacted yet\n").into_response()
}

async fn metrics(State(meters): State<Arc<Meters>>) -> Response {
    const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    match meters.text() {
        Ok(text) => ([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response(),
        Err(error) => {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("failed to write the metrics: {error}\n")).into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn actions_are_counted_by_kind_and_outcome_and_waiting_is_none() {
        let start = |replica: &str| Verb::StartReplica { replica: replica.parse().unwrap() };
        let verbs = [
            start("c0-0"),
            start("c0-1"),
            start("c0-2"),
            Verb::Wait { object: planner::Object::Cell("c0".parse().unwrap()) },
        ];
        let meters = Meters::default();
        meters.count_actions(&verbs.map(|verb| Action { verb, why: String::new() }), |verb| *verb == start("c0-1"));
        let text = meters.text().unwrap();
        let mut counted: Vec<&str> =
            text.lines().filter_map(|line| line.strip_prefix("chatcells_operator_actions_total")).collect();
        counted.sort_unstable();
        assert_eq!(
            counted,
            [r#"{kind="StartReplica",outcome="Done"} 2"#, r#"{kind="StartReplica",outcome="Failed"} 1"#]
        );
    }
}

//! Runs all pairs of operations, with the second starting at several moments during the first.

use e2e_operator::text;
use serde_json::json;

use crate::fault::Server;
use crate::lifecycle::{Operator, with_paused_time};

/// An operation on a cluster of two cells, or a failure in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    ScaleOut,
    ScaleIn,
    /// Scales out, and back in before the new cell is ready.
    Reverse,
    Upgrade,
    /// A node is drained as far as the disruption budget allows.
    Drain,
    /// A node is lost permanently, with its replica and volume.
    NodeLoss,
    VolumeLoss,
    OperatorRestart,
    Move,
}

const ALL: [Operation; 9] = [
    Operation::ScaleOut,
    Operation::ScaleIn,
    Operation::Reverse,
    Operation::Upgrade,
    Operation::Drain,
    Operation::NodeLoss,
    Operation::VolumeLoss,
    Operation::OperatorRestart,
    Operation::Move,
];

/// The numbers of reconciliations between the two operations.
const MOMENTS: [usize; 4] = [0, 2, 5, 11];

/// The replica that disruptions target.
const VICTIM: &str = "demo-c0-1";

/// Runs each pair at one moment or at all of them. Returns the number of runs, and the failures.
pub(crate) fn run_all(every_moment: bool) -> (usize, Vec<String>) {
    let pairs = ALL.into_iter().flat_map(|one| ALL.map(|other| (one, other))).enumerate();
    let moments = |index: usize| if every_moment { &MOMENTS[..] } else { &MOMENTS[index % MOMENTS.len()..][..1] };
    let pairs: Vec<_> =
        pairs.flat_map(|(index, pair)| moments(index).iter().map(move |&rounds| (pair, rounds))).collect();
    let failures = pairs.iter().filter_map(|&((one, other), rounds)| {
        let result = with_paused_time(run(one, other, rounds));
        result.err().map(|what| format!("{one:?}, after {rounds} looks {other:?}: {what}"))
    });
    let failures = failures.collect();
    (pairs.len(), failures)
}

async fn run(one: Operation, other: Operation, rounds: usize) -> Result<(), String> {
    let mut operator = Operator::start(&Server::default());
    operator.apply_spec(r#"{"cells":2,"image":"first"}"#);
    operator.settle().await?;
    Box::pin(begin(&mut operator, one)).await;
    operator.reconcile_times(rounds).await;
    Box::pin(begin(&mut operator, other)).await;
    operator.settle().await?;
    operator.check().await?;
    let state = operator.server.state();
    let request = state.kubernetes.api.get("rangemoves", "wanted");
    let is_open = |status: &&serde_json::Value| matches!(status["phase"].as_str(), Some("Moving" | "Blocked"));
    if let Some(status) = request.map(|request| &request["status"]).filter(is_open) {
        return Err(format!("the move does not end: {status}"));
    }
    state.kubernetes.cells.violations.first().map_or(Ok(()), |what| Err(what.clone()))
}

async fn begin(operator: &mut Operator, operation: Operation) {
    match operation {
        Operation::ScaleOut => change(operator, "cells", json!(3)),
        Operation::ScaleIn => change(operator, "cells", json!(1)),
        Operation::Reverse => {
            change(operator, "cells", json!(4));
            for _ in 0..4 {
                Box::pin(operator.reconcile()).await;
            }
            change(operator, "cells", json!(2));
        }
        Operation::Upgrade => change(operator, "image", json!("next")),
        Operation::Drain => {
            until_healthy(operator).await;
            mark_deleted(operator, "pods", VICTIM, "2026-01-01T00:00:00Z");
        }
        Operation::NodeLoss | Operation::VolumeLoss => {
            until_healthy(operator).await;
            destroy(operator, operation);
        }
        Operation::OperatorRestart => operator.restart(),
        Operation::Move => operator.move_range("Go"),
    }
}

fn change(operator: &Operator, field: &str, value: serde_json::Value) {
    let api = &mut operator.server.state().kubernetes.api;
    api.change("chatclusters", "demo", |cluster| cluster["spec"][field] = value);
}

/// Waits until every replica of the victim's cell is running. A disruption budget requires that, and a cell cannot
/// survive two losses at once.
async fn until_healthy(operator: &mut Operator) {
    loop {
        let is_healthy = {
            let api = &operator.server.state().kubernetes.api;
            let is_running = |pod: &serde_json::Value| {
                pod["metadata"]["deletionTimestamp"].is_null() && !pod["status"]["podIP"].is_null()
            };
            (0..3).all(|ordinal| api.get("pods", &format!("demo-c0-{ordinal}")).is_some_and(is_running))
        };
        if is_healthy {
            return;
        }
        Box::pin(operator.reconcile()).await;
    }
}

/// Destroys the victim's node or volume, and records that the operator did not cause the loss.
pub(crate) fn destroy(operator: &Operator, operation: Operation) {
    let claim = format!("data-{VICTIM}");
    {
        let kubernetes = &mut operator.server.state().kubernetes;
        let Some(volume) = kubernetes.api.get("persistentvolumeclaims", &claim) else { return };
        kubernetes.cells.destroyed.insert(text(&volume["metadata"]["uid"]).to_owned());
    }
    if operation == Operation::VolumeLoss {
        mark_deleted(operator, "persistentvolumeclaims", &claim, "2026-01-01T00:00:00Z");
        return mark_deleted(operator, "pods", VICTIM, "2026-01-01T00:00:00Z");
    }
    // The pod was deleted long ago, and its node never confirms the termination.
    mark_deleted(operator, "pods", VICTIM, "1969-01-01T00:00:00Z");
    let api = &mut operator.server.state().kubernetes.api;
    api.change("pods", VICTIM, |pod| pod["status"] = json!({ "unheard": true }));
}

fn mark_deleted(operator: &Operator, kind: &str, name: &str, since: &str) {
    let api = &mut operator.server.state().kubernetes.api;
    api.change(kind, name, |object| object["metadata"]["deletionTimestamp"] = json!(since));
}

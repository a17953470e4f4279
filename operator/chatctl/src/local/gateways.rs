//! The gateways of a local cluster: processes that hold client connections and have no vote and no volume.
//!
//! The planner does not know them. Their number and settings change only with a start of `up`, so it is enough to keep them running.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use cell_types::{CellName, ReplicaName, ReplicaStatus};
use planner::{Action, Desired, Process, Verb};

use super::execute::Executor;
use super::report::Report;

/// At 20,000 descriptors each, these hold more connections than one machine has memory for.
const GATEWAYS_MAX: u32 = 64;

#[derive(Debug, thiserror::Error)]
#[error("{0} gateways are too many for one machine; use at most {GATEWAYS_MAX}")]
pub(crate) struct TooMany(u32);

/// `gateway-0`, `gateway-1` and so on. They have the type of a replica's name, so that both share the supervisor and the logs.
pub(crate) fn names(desired: &Desired) -> Result<Vec<ReplicaName>, TooMany> {
    if desired.gateways > GATEWAYS_MAX {
        return Err(TooMany(desired.gateways));
    }
    Ok((0..desired.gateways).map(|ordinal| ReplicaName::in_cell(&CellName::gateways(), ordinal)).collect())
}

/// The state of the gateways in one step of `up`.
pub(crate) struct Supervised {
    pub(crate) statuses: BTreeMap<ReplicaName, ReplicaStatus>,
    pub(crate) running: usize,
    pub(crate) are_ready: bool,
    /// Why gateways could not be started.
    pub(crate) failed: BTreeSet<String>,
}

/// Starts the gateways that are not running and not backing off, and asks all for their status.
pub(crate) async fn supervise<W: io::Write>(executor: &mut Executor, report: &mut Report<W>) -> Supervised {
    let names: Vec<ReplicaName> = executor.cluster.gateways.keys().cloned().collect();
    let mut failed = BTreeSet::new();
    for name in &names {
        if executor.processes.state(name) != Process::Absent {
            continue;
        }
        let start = Action { verb: Verb::StartReplica { replica: name.clone() }, why: "it is not running".to_owned() };
        report.action(&start);
        if let Err(error) = executor.perform(&start.verb).await {
            failed.insert(format!("failed to start {name}: {error}"));
        }
    }
    failed.iter().for_each(|failure| report.line_once(failure));
    let is_running = |name: &ReplicaName| executor.processes.state(name) == Process::Running;
    let statuses = executor.admin_clients.gateway_statuses(is_running).await;
    let are_ready = statuses.values().filter(|status| status.serving).count() == names.len();
    Supervised { running: names.iter().filter(|name| is_running(name)).count(), statuses, are_ready, failed }
}

//! Names and labels of everything that belongs to a `ChatCluster`. They follow from its own name, so a repeated step finds what
//! an earlier one has made.

use cell_types::{CellName, ReplicaName};
use operator_adapter::number_of;
use serde_json::{Value, json};

/// Who owns the fields that the operator sets.
pub(crate) const MANAGER: &str = "chatcells-operator";

/// Names the `ChatCluster` of everything that belongs to one.
pub const CLUSTER_LABEL: &str = "chatcells.dev/cluster";
pub(crate) const CELL_LABEL: &str = "chatcells.dev/cell";
/// Of pods that were told which one their cell is; absent on those of a cell that was never recovered.
pub(crate) const INCARNATION_LABEL: &str = "chatcells.dev/incarnation";
/// Of claims that are kept after their cell has ended: they are people's business now.
pub(crate) const RETAINED_LABEL: &str = "chatcells.dev/retained";

/// No cell has so many pods, even if somebody has scaled its StatefulSet. Each would take the operator's memory.
pub(crate) const PODS_MAX: u32 = 100;

/// Of one `ChatCluster`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Names(pub(crate) String);

impl Names {
    /// The StatefulSet, the headless Service and the PodDisruptionBudget of a cell.
    pub(crate) fn cell(&self, cell: &CellName) -> String {
        format!("{}-{cell}", self.0)
    }

    pub(crate) fn pod(&self, replica: &ReplicaName) -> String {
        format!("{}-{replica}", self.0)
    }

    /// The claim of a replica's volume.
    pub(crate) fn claim(&self, replica: &ReplicaName) -> String {
        format!("data-{}", self.pod(replica))
    }

    /// The ServiceAccount of all pods, which has no rights.
    pub(crate) fn account(&self) -> String {
        format!("{}-replicas", self.0)
    }

    /// What the operator remembers; lives as long as the volumes.
    pub(crate) fn record(&self) -> String {
        format!("{}-cells", self.0)
    }

    /// The Secret with the token between processes and the key of users' tokens; lives as long as the volumes.
    pub(crate) fn keys(&self) -> String {
        format!("{}-keys", self.0)
    }

    /// None for what is not called like a replica: copies that people make of pods and claims keep the labels.
    pub(crate) fn replica(&self, pod: &str) -> Option<ReplicaName> {
        let replica: ReplicaName = pod.strip_prefix(&self.0)?.strip_prefix('-')?.parse().ok()?;
        number_of(&replica.cell()?)?;
        (replica.ordinal()? < PODS_MAX).then_some(replica)
    }

    pub(crate) fn replica_of_claim(&self, claim: &str) -> Option<ReplicaName> {
        self.replica(claim.strip_prefix("data-")?)
    }

    pub(crate) fn labels(&self, cell: Option<&CellName>) -> Value {
        let mut labels = json!({
            "app.kubernetes.io/name": "chatcells",
            "app.kubernetes.io/managed-by": MANAGER,
            CLUSTER_LABEL: self.0,
        });
        if let Some(cell) = cell {
            labels[CELL_LABEL] = json!(cell.as_str());
        }
        labels
    }

    pub(crate) fn selector(&self) -> String {
        format!("{CLUSTER_LABEL}={}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_and_a_claim_tell_their_replica() {
        let names = Names("demo".into());
        let replica: ReplicaName = "c1-2".parse().unwrap();
        assert_eq!(names.pod(&replica), "demo-c1-2");
        assert_eq!(names.replica("demo-c1-2"), Some(replica.clone()));
        assert_eq!(names.replica_of_claim(&names.claim(&replica)), Some(replica));
        assert_eq!((names.replica("other-c1-2"), names.replica("demo")), (None, None));
    }

    #[test]
    fn copies_that_people_make_are_no_replicas() {
        for name in ["demo-c0-0-20250101", "demo-c0-0-1", "demo-c0-20250101", "demo-debug-1"] {
            assert_eq!(Names("demo".into()).replica(name), None, "{name}");
        }
    }
}

//! Names and labels of everything that belongs to a `ChatCluster`. They follow from its own name, so a repeated step
//! finds the objects of an earlier one.

use std::collections::BTreeMap;

use cell_types::{CellName, ReplicaName};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use operator_admin_bridge::number_of;

/// The field manager of the fields that the operator sets.
pub(crate) const MANAGER: &str = "chatcells-operator";

pub(crate) const NAME_LABEL: &str = "app.kubernetes.io/name";
/// Names the `ChatCluster` that an object belongs to.
pub const CLUSTER_LABEL: &str = "chatcells.dev/cluster";
pub(crate) const CELL_LABEL: &str = "chatcells.dev/cell";
/// Marks the gateways' pods and other objects, which have no cell.
pub(crate) const GATEWAY_LABEL: &str = "chatcells.dev/gateway";
/// The role of a replica's pod: `leader` or `follower`.
pub(crate) const ROLE_LABEL: &str = "chatcells.dev/role";
/// The incarnation that a pod was started with. Absent in a cell that was never recovered.
pub(crate) const INCARNATION_LABEL: &str = "chatcells.dev/incarnation";
/// Marks PVCs that are kept after their cell was decommissioned. The operator does not manage them.
pub(crate) const RETAINED_LABEL: &str = "chatcells.dev/retained";

/// Caps the pods that count for one cell, even if its StatefulSet was scaled manually. Each would take memory in the
/// operator.
pub(crate) const PODS_MAX: u32 = 100;

/// The object names of one `ChatCluster`.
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

    /// The DNS name of a replica's pod. The resolver's search path adds the cluster domain.
    pub(crate) fn host(&self, replica: &ReplicaName, cell: &CellName, namespace: &str) -> String {
        format!("{}.{}.{namespace}.svc", self.pod(replica), self.cell(cell))
    }

    /// The PVC of a replica.
    pub(crate) fn claim(&self, replica: &ReplicaName) -> String {
        format!("data-{}", self.pod(replica))
    }

    /// The ServiceAccount of all pods, which has no RBAC permissions.
    pub(crate) fn account(&self) -> String {
        format!("{}-replicas", self.0)
    }

    /// The Service of the server API.
    pub(crate) fn api(&self) -> String {
        format!("{}-api", self.0)
    }

    /// The Deployment, the headless Service and the PodDisruptionBudget of the gateways.
    pub(crate) fn gateways(&self) -> String {
        format!("{}-gateway", self.0)
    }

    /// The cluster-state ConfigMap, which is kept as long as the volumes.
    pub(crate) fn cluster_state(&self) -> String {
        format!("{}-cells", self.0)
    }

    /// The Secret with the peer token and the key of user tokens, which is kept as long as the volumes.
    pub(crate) fn keys(&self) -> String {
        format!("{}-keys", self.0)
    }

    /// None unless the name is that of a replica's pod. Manual copies of pods and PVCs keep the labels, so those are
    /// not enough.
    pub(crate) fn replica(&self, pod: &str) -> Option<ReplicaName> {
        let replica: ReplicaName = pod.strip_prefix(&self.0)?.strip_prefix('-')?.parse().ok()?;
        number_of(&replica.cell()?)?;
        (replica.ordinal()? < PODS_MAX).then_some(replica)
    }

    /// The name of a gateway's pod without that of the cluster. None for other pods, and for evicted ones, which a
    /// Deployment leaves behind.
    pub(crate) fn gateway(&self, pod: &Pod) -> Option<ReplicaName> {
        let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
        let is_gateway = pod.labels().contains_key(GATEWAY_LABEL) && !matches!(phase, Some("Failed" | "Succeeded"));
        pod.metadata.name.as_deref().filter(|_| is_gateway)?.strip_prefix(&self.0)?.strip_prefix('-')?.parse().ok()
    }

    /// The key of a replica's or a gateway's status.
    pub(crate) fn process(&self, pod: &Pod) -> Option<ReplicaName> {
        self.replica(pod.metadata.name.as_deref()?).or_else(|| self.gateway(pod))
    }

    pub(crate) fn replica_of_claim(&self, claim: &str) -> Option<ReplicaName> {
        self.replica(claim.strip_prefix("data-")?)
    }

    /// The labels of an object that belongs to the cluster, or to one of its cells.
    pub(crate) fn labels(&self, cell: Option<&CellName>) -> BTreeMap<String, String> {
        let mut labels = self.pod_selector(cell);
        labels.insert(NAME_LABEL.to_owned(), "chatcells".to_owned());
        labels.insert("app.kubernetes.io/managed-by".to_owned(), MANAGER.to_owned());
        labels
    }

    /// The labels that select the pods of the cluster, or of one of its cells.
    pub(crate) fn pod_selector(&self, cell: Option<&CellName>) -> BTreeMap<String, String> {
        let mut labels = BTreeMap::from([(CLUSTER_LABEL.to_owned(), self.0.clone())]);
        labels.extend(cell.map(|cell| (CELL_LABEL.to_owned(), cell.to_string())));
        labels
    }

    pub(crate) fn gateway_labels(&self) -> BTreeMap<String, String> {
        self.labels(None).into_iter().chain(self.gateway_selector()).collect()
    }

    pub(crate) fn gateway_selector(&self) -> BTreeMap<String, String> {
        self.pod_selector(None).into_iter().chain([(GATEWAY_LABEL.to_owned(), "true".to_owned())]).collect()
    }

    /// For the `scale` subresource. A HorizontalPodAutoscaler multiplies its usage ratio by the number of selected pods to
    /// get the number of cells, so this selects one pod of each cell: the leader, which has the highest load.
    pub(crate) fn scale_selector(&self) -> String {
        format!("{},{ROLE_LABEL}=leader", self.selector())
    }

    pub(crate) fn selector(&self) -> String {
        format!("{CLUSTER_LABEL}={}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_replica_follows_from_a_pod_or_pvc_name() {
        let names = Names("demo".into());
        let replica: ReplicaName = "c1-2".parse().unwrap();
        assert_eq!(names.pod(&replica), "demo-c1-2");
        assert_eq!(names.replica("demo-c1-2"), Some(replica.clone()));
        assert_eq!(names.replica_of_claim(&names.claim(&replica)), Some(replica));
        assert_eq!((names.replica("other-c1-2"), names.replica("demo")), (None, None));
    }

    #[test]
    fn manual_copies_are_not_replicas() {
        for name in ["demo-c0-0-20250101", "demo-c0-0-1", "demo-c0-20250101", "demo-debug-1"] {
            assert_eq!(Names("demo".into()).replica(name), None, "{name}");
        }
    }
}

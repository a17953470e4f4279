//! Planted operator bugs. Each removes a safeguard from the operator's requests, and a check must detect it.

use e2e_operator::Call;
use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bug {
    /// An object is deleted by its name alone.
    DeleteWithoutUid,
    /// The cluster-state ConfigMap is written without a resource version.
    StateWithoutVersion,
    /// Volumes are deleted with their StatefulSet, although they should be retained.
    VolumesDeletedWithSet,
    /// The status is written from a stale observation.
    StatusWithoutVersion,
    /// A cell's initial members are not recorded.
    InitialMembersForgotten,
    /// The next cell number is not recorded.
    NextCellForgotten,
    /// A cell's decommissioning is not recorded.
    DecommissionForgotten,
    /// A volume is deleted with its pod.
    VolumeDeletedWithPod,
    /// The keys are regenerated in every reconciliation.
    KeysRegenerated,
    /// The cluster-state ConfigMap is deleted with its `ChatCluster`, while the volumes remain.
    StateDeletedWithCluster,
    /// Pods are restarted even if other replicas of their cell are down.
    RestartPastBudget,
    /// A replica of a departing cell is deleted with its volume before the cell is drained.
    DeleteBeforeDrain,
}

impl Bug {
    pub(crate) const ALL: [Self; 12] = [
        Self::DeleteWithoutUid,
        Self::StateWithoutVersion,
        Self::VolumesDeletedWithSet,
        Self::StatusWithoutVersion,
        Self::InitialMembersForgotten,
        Self::NextCellForgotten,
        Self::DecommissionForgotten,
        Self::VolumeDeletedWithPod,
        Self::KeysRegenerated,
        Self::StateDeletedWithCluster,
        Self::RestartPastBudget,
        Self::DeleteBeforeDrain,
    ];

    /// Changes a request as the buggy operator would send it. Returns any additional requests.
    pub(crate) fn corrupt(self, call: &mut Call) -> Vec<Call> {
        let is = |kind: &str| call.kind == kind && call.is_write();
        let without_version =
            |body: &mut Value| drop(body["metadata"].as_object_mut().unwrap().remove("resourceVersion"));
        match self {
            Self::DeleteWithoutUid if call.method == "DELETE" => {
                drop(call.body.as_object_mut().unwrap().remove("preconditions"))
            }
            Self::DeleteWithoutUid if call.is_eviction => {
                drop(call.body["deleteOptions"].as_object_mut().unwrap().remove("preconditions"))
            }
            Self::StateWithoutVersion if is("configmaps") => without_version(&mut call.body),
            Self::VolumesDeletedWithSet if is("statefulsets") && call.is_apply => {
                call.body["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] = "Delete".into();
            }
            Self::StatusWithoutVersion if call.is_status => without_version(&mut call.body),
            Self::InitialMembersForgotten if is("configmaps") => {
                call.body["data"].as_object_mut().unwrap().retain(|key, _| !key.starts_with('c') || key.contains('.'));
            }
            Self::NextCellForgotten if is("configmaps") => call.body["data"]["nextCell"] = "0".into(),
            Self::DecommissionForgotten if is("configmaps") => {
                call.body["data"].as_object_mut().unwrap().retain(|key, _| !key.ends_with(".ended"));
            }
            Self::VolumeDeletedWithPod if (call.method == "DELETE" && call.kind == "pods") || call.is_eviction => {
                let name = call.name.as_ref().map(|name| format!("data-{name}"));
                return vec![delete(call, "persistentvolumeclaims", name)];
            }
            Self::DeleteBeforeDrain if call.is_status && call.body.to_string().contains("leaving: c1") => {
                let doomed = [("persistentvolumeclaims", "data-demo-c1-0"), ("pods", "demo-c1-0")];
                return doomed.map(|(kind, name)| delete(call, kind, Some(name.into()))).into();
            }
            Self::KeysRegenerated if call.method == "GET" && call.kind == "secrets" => call.name = Some("none".into()),
            Self::StateDeletedWithCluster if is("configmaps") => {
                call.body["metadata"]["ownerReferences"] = serde_json::json!([{ "uid": "cluster" }]);
            }
            Self::RestartPastBudget if call.is_eviction => {
                (call.method, call.is_eviction) = ("DELETE".into(), false);
                call.body = call.body["deleteOptions"].take();
            }
            _ => {}
        }
        Vec::new()
    }
}

fn delete(template: &Call, kind: &str, name: Option<String>) -> Call {
    let (method, kind) = ("DELETE".into(), kind.into());
    Call { method, kind, name, is_eviction: false, is_status: false, body: Value::Null, ..template.clone() }
}

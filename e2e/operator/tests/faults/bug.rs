//! Fences that a careless operator would not have: each is taken out of its requests, and somebody must notice.

use e2e_operator::Call;
use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bug {
    /// An object is deleted by its name alone.
    DeleteWithoutUid,
    /// What the operator remembers is written over whatever is there.
    RecordWithoutVersion,
    /// Volumes go with their StatefulSet, although they are to stay.
    VolumesGoWithSet,
    /// The status is written from an old look.
    StatusWithoutVersion,
    /// The founders of a cell are not written down.
    FoundersForgotten,
    /// The number of the next cell is not written down.
    NextCellForgotten,
    /// That a cell has ended is not written down.
    EndForgotten,
    /// A volume is deleted with its pod.
    VolumeGoesWithPod,
    /// The keys are made anew at each look.
    KeysMadeAnew,
    /// The record goes with its `ChatCluster`, and the volumes stay.
    RecordGoesWithCluster,
    /// Pods are restarted whoever else of their cell is away.
    RestartPastBudget,
    /// A replica of a cell that is to leave is deleted with its volume before the cell is empty.
    DeleteBeforeDrain,
}

impl Bug {
    pub(crate) const ALL: [Self; 12] = [
        Self::DeleteWithoutUid,
        Self::RecordWithoutVersion,
        Self::VolumesGoWithSet,
        Self::StatusWithoutVersion,
        Self::FoundersForgotten,
        Self::NextCellForgotten,
        Self::EndForgotten,
        Self::VolumeGoesWithPod,
        Self::KeysMadeAnew,
        Self::RecordGoesWithCluster,
        Self::RestartPastBudget,
        Self::DeleteBeforeDrain,
    ];

    /// The request as the careless operator sends it, and what it sends besides.
    pub(crate) fn spoil(self, call: &mut Call) -> Vec<Call> {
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
            Self::RecordWithoutVersion if is("configmaps") => without_version(&mut call.body),
            Self::VolumesGoWithSet if is("statefulsets") && call.is_apply => {
                call.body["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] = "Delete".into();
            }
            Self::StatusWithoutVersion if call.is_status => without_version(&mut call.body),
            Self::FoundersForgotten if is("configmaps") => {
                call.body["data"].as_object_mut().unwrap().retain(|key, _| !key.starts_with('c') || key.contains('.'));
            }
            Self::NextCellForgotten if is("configmaps") => call.body["data"]["nextCell"] = "0".into(),
            Self::EndForgotten if is("configmaps") => {
                call.body["data"].as_object_mut().unwrap().retain(|key, _| !key.ends_with(".ended"));
            }
            Self::VolumeGoesWithPod if (call.method == "DELETE" && call.kind == "pods") || call.is_eviction => {
                let name = call.name.as_ref().map(|name| format!("data-{name}"));
                return vec![delete(call, "persistentvolumeclaims", name)];
            }
            Self::DeleteBeforeDrain if call.is_status && call.body.to_string().contains("leaving: c1") => {
                let doomed = [("persistentvolumeclaims", "data-demo-c1-0"), ("pods", "demo-c1-0")];
                return doomed.map(|(kind, name)| delete(call, kind, Some(name.into()))).into();
            }
            Self::KeysMadeAnew if call.method == "GET" && call.kind == "secrets" => call.name = Some("none".into()),
            Self::RecordGoesWithCluster if is("configmaps") => {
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

fn delete(beside: &Call, kind: &str, name: Option<String>) -> Call {
    let (method, kind) = ("DELETE".into(), kind.into());
    Call { method, kind, name, is_eviction: false, is_status: false, body: Value::Null, ..beside.clone() }
}

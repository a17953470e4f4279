//! `ChatCell`: the status of one cell of a `ChatCluster`. The operator creates it, and an administrator may take the
//! cell offline through it.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

pub mod restore;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde::{Deserialize, Serialize};

pub use restore::{Response, RestoreRequest};

/// Desired state of one cell. The operator creates and deletes ChatCell objects; edit only `offline`, `restore`
/// and `recovery`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, kube::CustomResource, kube::KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "chatcells.dev",
    version = "v1alpha1",
    kind = "ChatCell",
    root = "ChatCellObject",
    doc = "A ChatCell is one cell (shard) of a ChatCluster. It reports the cell's leader, ranges and load.",
    namespaced,
    status = "Status",
    derive = "PartialEq",
    shortname = "cell",
    category = "all",
    printcolumn(name = "Replicas", type_ = "string", json_path = ".status.replicas"),
    printcolumn(name = "Leader", type_ = "string", json_path = ".status.leader"),
    printcolumn(name = "Ranges", type_ = "integer", json_path = ".status.ranges"),
    printcolumn(name = "Messages/s", type_ = "integer", json_path = ".status.load.messagesPerS"),
    printcolumn(name = "Megabytes", type_ = "integer", json_path = ".status.load.megabytes"),
    printcolumn(name = "Sessions", type_ = "integer", json_path = ".status.load.sessions"),
    printcolumn(name = "Offline", type_ = "boolean", json_path = ".spec.offline"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("self.spec.cluster == oldSelf.spec.cluster && self.spec.cell == oldSelf.spec.cell")
        .message("spec.cluster and spec.cell are immutable")
)]
pub struct Spec {
    /// Name of the ChatCluster that the cell belongs to, in the same namespace. Immutable.
    pub cluster: String,
    /// Name of the cell within its cluster, for example `c1`. Immutable.
    pub cell: String,
    /// Drains the cell: its ranges move to other cells and it receives no new ones, as if it were listed in the
    /// ChatCluster's `spec.offline`. The cell keeps running, and accepts ranges again when this is false or unset.
    /// Default: false.
    // The operator applies this type, and a null here or in a request would erase what an administrator has set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offline: Option<bool>,
    /// Requests a restore of this cell, and of others at the same time. Data that the source lacks is discarded. Set by
    /// `kubectl chat restore`. The operator responds in `status.request` and removes this field. Default: unset.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore: Option<RestoreRequest>,
}

/// Observed state of the cell.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// Serving replicas out of the desired number, for example `3/3`.
    pub replicas: String,
    /// Name of the leader replica. Absent while the cell has no serving leader.
    pub leader: Option<String>,
    /// Number of key ranges that the cell owns. 0 while the cell has no serving leader.
    pub ranges: i32,
    /// Number of ranges that are moving to the cell.
    #[serde(default)]
    pub arriving: i32,
    /// The `metadata.generation` that the operator had seen when it wrote this status.
    pub observed_generation: Option<i64>,
    /// Incarnation of the cell. Starts at 1 and becomes the era of each restore of the cell.
    #[schemars(with = "Option<i64>")]
    pub incarnation: Option<u32>,
    /// Reason why the last `spec.restore` request was rejected.
    pub not_recovered: Option<String>,
    pub request: Option<Response>,
    /// Load of the cell. Updated when a value changes by more than 10%, at most every 30 seconds, and whenever the
    /// number of ranges changes. Absent until the leader first reports it.
    pub load: Option<Load>,
}

/// Load of a cell, as reported by its leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Load {
    /// Messages stored or delivered per second, averaged over about the last minute.
    pub messages_per_s: i64,
    /// Approximate size of the cell's data on each replica, in megabytes.
    pub megabytes: i64,
    /// Number of connected devices of the cell's users.
    pub sessions: i64,
    pub capacity: Option<crate::status::CellCapacity>,
    /// Time at which these values were recorded.
    pub told_at: Time,
}

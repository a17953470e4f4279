//! `ChatCell`: one cell of a `ChatCluster`, as people see it. The operator makes it; a person may take the cell offline here.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde::{Deserialize, Serialize};

/// One cell of a chat cluster. The operator makes it and deletes it; only `offline` and `recovery` are for people.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, kube::CustomResource, kube::KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "chatcells.dev",
    version = "v1alpha1",
    kind = "ChatCell",
    root = "ChatCellObject",
    doc = "One cell of a chat cluster: who leads it, and how much it has to do.",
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
        .message("a cell stays in its cluster, and keeps its name")
)]
pub struct Spec {
    /// The `ChatCluster`, in the same namespace.
    pub cluster: String,
    /// The cell's own name, for example `c1`.
    pub cell: String,
    /// The cell gives its ranges away and then does nothing, as if `spec.offline` of the `ChatCluster` named it. It takes ranges
    /// again when this is false or gone.
    pub offline: Option<bool>,
    /// Most of the cell's volumes are lost for good, and it is to go on without what only they had: `kubectl chat recover` writes this.
    /// If that is not needed or not possible, the operator removes it, and `status.notRecovered` says why.
    pub recovery: Option<Recovery>,
}

/// How a cell goes on from one volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Recovery {
    /// One more than `status.incarnation`. Once that says the same, this has no effect any more.
    #[schemars(with = "i32", range(min = 1, max = 1_000_000))]
    pub incarnation: u32,
    /// The replica to go on from, for example `c0-1`; not needed where only one is left.
    pub from: Option<String>,
    /// Ranges that no replica has any more, and that begin without their history: just as `status.notRecovered` has named them.
    pub empty: Option<Vec<String>>,
    /// Other cells of which nothing is left, and that are given up, for example `c1`. Their ranges are among those in `empty`.
    pub without: Option<Vec<String>>,
}

/// What is so.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// Replicas that serve, of those that there are to be, for example `3/3`.
    pub replicas: String,
    /// The replica that leads, while it serves.
    pub leader: Option<String>,
    /// How many ranges of the key space it owns.
    pub ranges: i32,
    /// How many more are on their way to it.
    #[serde(default)]
    pub arriving: i32,
    /// The `metadata.generation` that the operator knew when it saw all this.
    pub observed_generation: Option<i64>,
    /// Raised when the cell goes on without most of its volumes.
    #[schemars(with = "Option<i32>")]
    pub incarnation: Option<u32>,
    /// Why the last `spec.recovery` was refused.
    pub not_recovered: Option<String>,
    /// None until its leader has said it once.
    pub load: Option<Load>,
}

/// How much a cell has to do. Told anew when it has changed by a tenth, at most every 30 seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Load {
    /// Messages that were stored or delivered, per second over the last minute or so.
    pub messages_per_s: i64,
    /// On the disk of each replica, roughly.
    pub megabytes: i64,
    /// Devices of its users that are connected.
    pub sessions: i64,
    pub told_at: Time,
}

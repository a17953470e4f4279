//! `RangeMove`: an administrator's request to move a range to another cell. It runs once, and can be held and rolled
//! back.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde::{Deserialize, Serialize};

/// The requested move. It is carried out once; with `balance: automatic`, rebalancing may move the range again later.
/// Deleting the RangeMove cancels the parts that have not started.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, kube::CustomResource, kube::KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "chatcells.dev",
    version = "v1alpha1",
    kind = "RangeMove",
    root = "RangeMoveObject",
    doc = "A RangeMove moves a range of users to another cell while they stay connected.",
    namespaced,
    status = "Status",
    derive = "PartialEq",
    shortname = "move",
    category = "all",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.cluster"),
    printcolumn(name = "Range", type_ = "string", json_path = ".spec.range"),
    printcolumn(name = "To", type_ = "string", json_path = ".spec.to"),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Progress", type_ = "string", json_path = ".status.progress"),
    printcolumn(name = "Pause ms", type_ = "integer", json_path = ".status.pauseMs"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("self.spec.cluster == oldSelf.spec.cluster && self.spec.range == oldSelf.spec.range && self.spec.to == oldSelf.spec.to")
        .message("only spec.state can be changed: create a new RangeMove for a different move")
)]
pub struct Spec {
    /// Name of the ChatCluster, in the same namespace. Immutable.
    pub cluster: String,
    /// Key range to move, as `START-END` in hexadecimal with an exclusive end. The whole key space is
    /// `0-10000000000000000`. Immutable.
    #[schemars(regex(pattern = "^[0-9a-f]{1,16}-[0-9a-f]{1,17}$"))]
    pub range: String,
    /// Name of the target cell, for example `c1`. Immutable.
    #[schemars(regex(pattern = "^c[0-9]{1,9}$"))]
    pub to: String,
    // The API server rejects null for an enum, regardless of the schema.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<State>,
}

/// Controls the move, and is the only mutable field. `Go` runs the move. `Hold` lets parts in progress finish and
/// starts no others until the state is `Go`. `Back` returns all parts to their original cells, and is accepted until 24
/// hours after the move finished. Default: `Go`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub enum State {
    #[default]
    Go,
    Hold,
    Back,
}

/// Observed state of the move.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    pub phase: Phase,
    /// Progress as a percentage, for example `40 %`.
    pub progress: String,
    /// What the move is doing or waiting for, or why it was rejected.
    pub message: String,
    /// The parts of the range and the cells that owned them before the move. Used for rollback.
    #[serde(default)]
    pub origins: Vec<Origin>,
    /// Time at which the move finished.
    pub done_at: Option<Time>,
    /// Total number of bytes copied to the target cell.
    pub copied_bytes: Option<i64>,
    /// Longest cutover pause of any part, in milliseconds. During the pause, messages from that part's users are
    /// delayed.
    pub pause_ms: Option<i32>,
}

/// One part of the range and its original cell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Origin {
    /// Key range of this part, as `START-END` in hexadecimal.
    pub range: String,
    /// Name of the cell that owned this part before the move.
    pub cell: String,
    /// Number of bytes copied for this part. Absent if the source cell's leader changed before reporting it.
    pub copied_bytes: Option<i64>,
    /// Cutover pause of this part, in milliseconds. Absent if the source cell's leader changed before reporting it.
    pub pause_ms: Option<i32>,
}

/// Phase of the move. `Moving`: in progress or queued. `Held`: `spec.state` is `Hold`. `Blocked`: an administrator must
/// act; see `message`. `Done`: the target cell owns the range. `WentBack`: rolled back (final). `Refused`: rejected
/// (final).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub enum Phase {
    #[default]
    Moving,
    Held,
    Blocked,
    Done,
    WentBack,
    Refused,
}

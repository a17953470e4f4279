//! `RangeMove`: a person wants the users of a range in another cell. It is done once, and may be held up and taken back.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde::{Deserialize, Serialize};

/// Moves a range of users to another cell while they chat. With `balance: automatic` it may be moved again when the load is
/// evened out. Deleting this object calls off what has not begun.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, kube::CustomResource, kube::KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "chatcells.dev",
    version = "v1alpha1",
    kind = "RangeMove",
    root = "RangeMoveObject",
    doc = "Moves a range of users to another cell while they chat.",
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
        .message("a move is wished once, and only its `state` may change: make another RangeMove")
)]
pub struct Spec {
    /// The `ChatCluster`, in the same namespace.
    pub cluster: String,
    /// `START-END` as in the cells' logs: hexadecimal, the end exclusive, all is `0-10000000000000000`.
    #[schemars(regex(pattern = "^[0-9a-f]{1,16}-[0-9a-f]{1,17}$"))]
    pub range: String,
    /// The cell that is to have it, for example `c1`.
    #[schemars(regex(pattern = "^c[0-9]{1,9}$"))]
    pub to: String,
    // The API server takes no null for an enum, whatever the schema says.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<State>,
}

/// What is to become of a move: the one field that may change. `Go`, the default. `Hold`: nothing more begins until somebody
/// sets `Go`; what is on its way arrives. `Back`: everything goes back to the cells that had it, until a day after the end.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub enum State {
    #[default]
    Go,
    Hold,
    Back,
}

/// How far a move is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    pub phase: Phase,
    /// For example `40 %`.
    pub progress: String,
    /// What it waits for, or why it is refused.
    pub message: String,
    /// Who had what before anything moved.
    #[serde(default)]
    pub origins: Vec<Origin>,
    /// When all was done.
    pub done_at: Option<Time>,
    /// Bytes that were copied to get there.
    pub copied_bytes: Option<i64>,
    /// The longest time in which users of one part could not send, in milliseconds: their messages waited meanwhile.
    pub pause_ms: Option<i32>,
}

/// A part of the range, and the cell that had it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Origin {
    pub range: String,
    pub cell: String,
    /// What its way to the other cell took: as `copiedBytes` and `pauseMs` of all. Unknown where the cell's leader changed just then.
    pub copied_bytes: Option<i64>,
    pub pause_ms: Option<i32>,
}

/// `Blocked` waits for a person. `Refused` and `WentBack` are for ever.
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

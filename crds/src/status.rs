//! What an operator says of a `ChatCluster`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The annotation of a `ChatCluster` that asks for an even load, once for each new value, whatever `spec.balance` says.
pub const REBALANCE: &str = "chatcells.dev/rebalance";

/// A value that begins so only asks what would be done.
pub const REBALANCE_DRY_RUN: &str = "dry-run";

/// Reasons of `Blocked` for which the operator cannot look after a cluster. Its other conditions and its cells' status stay as they were.
pub const HALTING_REASONS: &[&str] =
    &["InvalidSpec", "NameInUse", "RecordDamaged", "KeysUnusable", "Forbidden", "Failing"];

/// Every reason that a condition gives. `docs/kubernetes.md` says what they mean.
pub const REASONS: &[&str] = &[
    "AsWished",
    "CellsChanging",
    "Restarting",
    "Serving",
    "NoLeader",
    "NotServing",
    "NoQuorum",
    "NoOwner",
    "Acting",
    "Converged",
    "UpdatesWait",
    "WaitsForBudget",
    "Failing",
    "Paused",
    "AllWell",
    "ReplicasDown",
    "NoNodeTakes",
    "OneNode",
    "OneZone",
    "OverNodes",
    "OverZones",
    "Even",
    "Uneven",
    "Moving",
    "Manual",
    "Unknown",
    "NotBlocked",
    "FoundingOnce",
    "QuorumLost",
    "ReplicaFailed",
    "NobodyTakes",
    "VolumesFixed",
    "InvalidSpec",
    "Forbidden",
    "RecordDamaged",
    "KeysUnusable",
    "NameInUse",
];

/// What is so. The truth about ownership is in the cells; this is what people see.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
// Without a status, an object counts as done for kstatus, and so for Flux and `helm --wait`.
#[schemars(extend("default" = { "observedGeneration": 0 }))]
pub struct Status {
    /// The generation of the spec that everything here is about.
    pub observed_generation: Option<i64>,
    /// Grows with each operator that takes over; cells refuse an older one.
    pub operator_term: Option<i64>,
    /// How many cells there are.
    pub cells: Option<i32>,
    /// Replicas that serve, of those that there are to be, for example `3/3`.
    pub replicas: Option<String>,
    /// Ready: all is as wished. Available: everybody is served. Progressing, Degraded, Balanced, Blocked: as they say.
    /// Fragile: a cell would lose its majority with one node or zone.
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    #[serde(default)]
    pub conditions: Vec<Condition>,
    /// Each cell; of more than a thousand the first ones. Each has a ChatCell that says more.
    #[serde(default)]
    pub members: Vec<Member>,
    pub rebalance: Option<Rebalance>,
}

/// The answer to the annotation `chatcells.dev/rebalance`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rebalance {
    /// The annotation's value.
    pub asked: String,
    /// What was to be done first, and why; none if the load was even.
    pub steps: Vec<String>,
    /// The load is even, or nothing was to be changed.
    pub done: bool,
}

/// One cell.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Member {
    pub name: String,
    /// The replica that leads.
    pub leader: Option<String>,
    /// Replicas that serve.
    pub serving: i32,
    /// How many ranges of the key space it owns.
    pub ranges: i32,
}

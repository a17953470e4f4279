//! The status of a `ChatCluster`, which the operator writes.

mod backup;
mod capacity;
mod capacity_updates;

use cell_types::Level;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use backup::{BackupStatus, CellBackup, ColdStatus, RestoreStatus};
pub use capacity::{Amount, CapacityStatus, CellCapacity};
pub use capacity_updates::next_capacity;

/// The annotation of a `ChatCluster` that requests one rebalance for each new value, regardless of `spec.balance`.
pub const REBALANCE: &str = "chatcells.dev/rebalance";

/// A value with this prefix only reports the steps.
pub const REBALANCE_DRY_RUN: &str = "dry-run";

macro_rules! reasons {
    ($($name:ident),* $(,)?) => {
        /// Every reason that a condition gives. `docs/operations/troubleshooting.md` explains them.
        ///
        /// A variant's name is the text in the status, so a released variant is never renamed.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Reason {
            $($name),*
        }

        impl Reason {
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// The text in a condition's `reason`.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name)),*
                }
            }
        }
    };
}

reasons! {
    AsWished,
    CellsChanging,
    Restarting,
    NoReadyPod,
    Serving,
    NoLeader, NotAnswering,
    NotServing,
    NoQuorum,
    NoOwner,
    Acting,
    Converged,
    UpdatesWait,
    WaitsForBudget,
    Failing,
    Paused,
    AllWell,
    ReplicasDown,
    NoNodeTakes,
    OneNode,
    OneZone,
    OverNodes,
    OverZones,
    Even,
    Uneven,
    Moving,
    Manual,
    Unknown,
    NotBlocked,
    FoundingOnce,
    QuorumLost,
    ReplicaFailed,
    ReleaseSkipped,
    NobodyTakes,
    VolumesFixed,
    InvalidSpec,
    Forbidden,
    RecordDamaged,
    KeysUnusable,
    NameInUse,
    TokensChecked,
    ClaimsUnchecked,
    NoTokenKeys,
    EnoughSpace,
    MovingRanges,
    NeedsCapacity,
    Current,
    Off,
    NoBase,
    Lagging,
    StoreUnreachable,
    StoreInUse,
    Damaged,
    NoOtherCell,
    BackupSecretUnusable,
    Restoring,
    RestoreFailed,
    RestoreNotFollowed,
    StoreHoldsBackup,
    OtherOwner,
    Healthy,
    NotReported,
    Degraded,
    StoreFull,
    StoreChanged,
    RolledBack,
    KeysLoaded,
    KeysOverlap,
    KeysRotating,
    KeysNotReloaded,

    TokenSecretUnusable,
    RouteUnavailable,
    PodRefused,
    VolumeDeleting,
    VolumeMissing,
    Hibernated,
    Hibernating,
    HibernationPending,
    WakingUp,
    Awake,
    SidecarFailing,
    TlsRequired,
    CertificatesRotating,
    TlsSwitching,
    TlsUnsupported,
    TlsSecretUnusable,
    BackendSupported,
    BackendSecretUnusable,
    GatewaysServing,
    GatewaysStarting,
    GatewaysFailing,
}

impl Reason {
    /// None for a reason that this release does not know.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|reason| reason.as_str() == text)
    }

    /// Whether `Blocked` with this reason means that the operator cannot manage the cluster. It then updates only
    /// `Available`, `Degraded` and `status.replicas`.
    pub const fn is_halting(self) -> bool {
        matches!(
            self,
            Self::InvalidSpec
                | Self::NameInUse
                | Self::RecordDamaged
                | Self::KeysUnusable
                | Self::BackupSecretUnusable
                | Self::BackendSecretUnusable
                | Self::Forbidden
                | Self::Failing
        )
    }
}

/// Observed state of the cluster. It is informational: the cells themselves are authoritative for range ownership.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
// Without a status, an object counts as done for kstatus, and so for Flux and `helm --wait`.
#[schemars(extend("default" = { "observedGeneration": 0 }))]
pub struct Status {
    /// The latest `metadata.generation` whose changes to Kubernetes objects have all been applied. Starts at 0.
    pub observed_generation: Option<i64>,
    /// Fencing term of the operator. It increases whenever an operator process takes over, and cells reject requests
    /// with an older term.
    pub operator_term: Option<i64>,
    /// Number of cells that are bootstrapped and not decommissioned.
    pub cells: Option<i32>,
    /// Serving replicas out of the desired number, across all cells, for example `3/3`.
    pub replicas: Option<String>,
    /// Conditions of the cluster. `Ready`: it matches its spec and is healthy. `Available`: all users are being served.
    /// `Progressing`: a change is pending. `Degraded`: a replica is unhealthy. `Blocked`: an administrator must act.
    /// The manual's page on monitoring lists all conditions.
    #[schemars(length(max = 32), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    #[serde(default)]
    pub conditions: Vec<Condition>,
    /// Summary of each cell, limited to the first 1000. The cell's ChatCell object has more detail.
    #[serde(default)]
    pub members: Vec<Member>,
    /// Summary of each gateway pod, limited to the first 1000. Absent unless the cluster has gateways.
    pub gateways: Option<Vec<crate::network::GatewayStatus>>,
    /// Label selector of the `scale` subresource, for a HorizontalPodAutoscaler. It selects the leader of each cell.
    pub selector: Option<String>,
    pub capacity: Option<CapacityStatus>,
    pub autoscaling: Option<crate::autoscaling::AutoscalingStatus>,
    pub rebalance: Option<Rebalance>,
    /// Feature level of the cluster: the highest level that a cell has activated. An image that supports only a lower
    /// level can no longer run the cluster. Absent until the first cell is bootstrapped.
    #[schemars(with = "Option<i32>")]
    pub level: Option<Level>,
    pub upgrade: Option<UpgradeStatus>,
    pub backup: Option<BackupStatus>,
    pub cold: Option<ColdStatus>,
    pub restore: Option<RestoreStatus>,
    pub mutual_tls: Option<crate::mutual_tls::MutualTlsStatus>,
    pub heartbeat: Option<Heartbeat>,
}

/// The operator writes the status at least this often, in seconds.
pub const HEARTBEAT_PERIOD_S: i64 = 300;

/// Shows whether the status is current. `kubectl chat status` checks it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Heartbeat {
    /// Time at which the operator last wrote the status. It does so at least every 5 minutes.
    pub time: Time,
    /// The operator's leader election Lease, as `namespace/name`. A running operator renews it every second.
    pub lease: Option<String>,
    /// `status.operatorTerm` at that time. If the two differ, an operator that writes no heartbeat has taken over.
    pub operator_term: Option<i64>,
}

/// Feature level that the replicas support. An upgrade is waiting to be finalized, and can still be rolled back, while
/// `supportedLevel` is above `status.level`. Absent until all replicas have responded once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UpgradeStatus {
    /// Highest feature level that all replicas support. It does not rise while a replica is outdated or not responding.
    #[schemars(with = "i32")]
    pub supported_level: Level,
    /// Time since which all replicas have supported `supportedLevel`. The waiting period `spec.upgrade.finalizeAfterS`
    /// counts from this time. Absent unless `supportedLevel` is above `status.level`.
    pub supported_since: Option<Time>,
}

/// Result of the rebalance requested with the annotation `chatcells.dev/rebalance`. Each new value of the annotation
/// starts one rebalance; a value that begins with `dry-run` only reports the steps.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rebalance {
    /// Value of the annotation that this result refers to.
    pub asked: String,
    /// The first planned steps with their reasons, at most 100. Empty if the load was already balanced.
    pub steps: Vec<String>,
    /// True when the rebalance has finished, or if it was a dry run.
    pub done: bool,
}

/// Summary of one cell.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Member {
    /// Name of the cell, for example `c0`.
    pub name: String,
    /// Name of the leader replica. Absent while the cell has no leader.
    pub leader: Option<String>,
    /// Number of replicas that are serving.
    pub serving: i32,
    /// Number of key ranges that the cell owns. 0 while the cell has no leader.
    pub ranges: i32,
    pub backup: Option<CellBackup>,
}

//! How full a cluster and its cells are, as their status shows it.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use planner::capacity::{self, CellUsage};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How full the cluster is. It is updated when a figure has changed noticeably, at most every 15 seconds, and keeps its
/// last value while no cell has a leader.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CapacityStatus {
    /// Highest fraction of any resource that is used in any cell. 1.0 is full.
    pub used: f64,
    /// That resource: `messages`, `connections`, `memory` or `disk`.
    pub bound_by: String,
    /// That cell. Its ChatCell object shows used and limit for every resource.
    pub cell: String,
    /// Number of cells that would carry the load at `spec.autoscaling.target`, or at 0.8, if it were balanced.
    pub cells_needed: i64,
    /// Days until the data of a cell reaches its limit, at the recent growth. Absent if the growth is unknown, or if
    /// that is more than ten years away.
    pub full_in_days: Option<f64>,
    /// Present if another cell would not help, for example because one conversation or user causes the load.
    pub message: Option<String>,
    /// Time at which these values were recorded.
    pub updated_at: Time,
}

/// Used and limit of each resource of a cell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CellCapacity {
    /// Messages per second.
    pub messages: Amount,
    /// Sessions of the cell's users, or connections to its replicas if those are closer to their limit.
    pub connections: Amount,
    /// Bytes of memory for sessions and connections. Absent while no replica reports its memory.
    pub memory: Option<Amount>,
    /// Bytes of data.
    pub disk: Amount,
}

/// An amount of one resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Amount {
    /// Amount in use.
    pub used: i64,
    /// Amount at which the cell is full.
    pub limit: i64,
}

impl CellCapacity {
    /// Whether a limit differs by more than a tenth.
    pub fn has_other_limits(&self, before: &Self) -> bool {
        let limits = |of: &Self| [of.messages, of.connections, of.disk].map(Some).into_iter().chain([of.memory]);
        limits(self).zip(limits(before)).any(|amounts| match amounts {
            (Some(now), Some(before)) => now.limit.abs_diff(before.limit) > before.limit.unsigned_abs() / 10,
            (now, before) => now.is_some() != before.is_some(),
        })
    }
}

impl From<CellUsage> for CellCapacity {
    fn from(usage: CellUsage) -> Self {
        let whole = |amount: capacity::Amount| Amount { used: amount.used.round() as i64, limit: amount.limit as i64 };
        Self {
            messages: whole(usage.messages),
            connections: whole(usage.connections),
            memory: usage.memory.map(whole),
            disk: whole(usage.disk),
        }
    }
}

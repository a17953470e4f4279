//! How full a cluster is, and how many cells its load needs.
//!
//! `usage` turns the reports of one cell's replicas into used and limit for each resource, and [`assess`] sums them up.
//! `estimate` calculates the same from a planned workload, without a cluster. Both use the constants in `costs`.

pub mod costs;
pub mod estimate;
#[cfg(test)]
mod tests;
mod usage;

use std::fmt;
use std::num::{NonZeroU32, NonZeroU64};

use cell_types::CellName;
use serde::Serialize;

pub use usage::{Amount, CellUsage};

use crate::{Desired, Observed};

/// The fraction of its capacity that a cell should use at most, unless `spec.autoscaling.target` says otherwise.
pub const TARGET: f64 = 0.8;

/// A trend says nothing about a time further away than this.
const DAYS_MAX: f64 = 3_650.0;

/// `spec.capacity`: limits of one cell that replace the measured ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Overrides {
    pub messages_per_s: Option<NonZeroU32>,
    pub connections: Option<NonZeroU32>,
    pub bytes: Option<NonZeroU64>,
}

/// What a cell can run out of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Resource {
    Messages,
    Connections,
    Memory,
    Disk,
}

impl Resource {
    pub const ALL: [Self; 4] = [Self::Messages, Self::Connections, Self::Memory, Self::Disk];
}

impl fmt::Display for Resource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Messages => "messages",
            Self::Connections => "connections",
            Self::Memory => "memory",
            Self::Disk => "disk",
        })
    }
}

/// `capacity` in the status of a cluster.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Capacity {
    /// The highest fraction of any resource in any cell. 1.0 is full.
    pub used: f64,
    /// That resource.
    pub bound_by: Resource,
    /// That cell.
    pub cell: CellName,
    /// The cells that would carry the load at the target, if it were balanced. Offline cells come on top.
    pub cells_needed: u32,
    /// Until the data of a cell reaches its limit. None if the growth is unknown, or that is over ten years away.
    pub full_in_days: Option<f64>,
    /// Why a cell is above the target, if another cell would not help.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The load of the cluster in full cells, without the part that another cell would not relieve.
    #[serde(skip)]
    pub demand: f64,
    /// The resource with the highest demand.
    #[serde(skip)]
    pub demand_by: Resource,
    /// Every living cell has a serving leader that has measured its load.
    #[serde(skip)]
    pub is_complete: bool,
}

/// None while no cell has a serving leader.
pub fn assess(desired: &Desired, observed: &Observed, target: f64) -> Option<Capacity> {
    let live = || observed.cells.iter().filter(|(_, state)| state.is_live());
    let cells: Vec<_> = live().filter_map(|(name, state)| Some((name, CellUsage::of(desired, state)?))).collect();
    let amounts = cells.iter().flat_map(|(name, usage)| {
        usage.amounts().map(move |(resource, amount)| ((*name, resource), amount.fraction()))
    });
    let ((cell, bound_by), used) = highest(amounts)?;
    let total = |resource| cells.iter().map(|(_, usage)| usage.demand(resource, target)).sum::<f64>();
    let (demand_by, demand) = highest(Resource::ALL.map(|resource| (resource, total(resource))))?;
    let days = cells.iter().filter_map(|(_, usage)| usage.full_in_days()).min_by(f64::total_cmp);
    let obstacles = cells.iter().filter_map(|(name, usage)| usage.obstacle(name, target));
    Some(Capacity {
        used,
        bound_by,
        cell: cell.clone(),
        cells_needed: u32::try_from(count_for(demand, target)).unwrap_or(u32::MAX),
        full_in_days: days.filter(|days| *days <= DAYS_MAX),
        message: highest(obstacles).map(|(message, _)| message),
        demand,
        demand_by,
        is_complete: cells.len() == live().count() && cells.iter().all(|(_, usage)| !usage.is_measuring),
    })
}

/// How many servers carry the load of `demand` full ones, each up to `target`. At least one.
fn count_for(demand: f64, target: f64) -> u64 {
    // Without the tolerance, three cells at exactly the target would need four.
    ((demand / target - 1e-9).ceil() as u64).max(1)
}

/// The first of the items with the highest value.
fn highest<T>(items: impl IntoIterator<Item = (T, f64)>) -> Option<(T, f64)> {
    items.into_iter().reduce(|best, item| if item.1 > best.1 { item } else { best })
}

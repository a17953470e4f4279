//! The status fields for backups and restores, as `status -o json` and the ChatCluster's status show them.

use std::collections::BTreeMap;

use cell_types::Timestamp;
use serde::{Deserialize, Serialize};

pub use crate::cold::{ClusterCold, cold};
use crate::{Desired, Observed, ObservedCell};

/// `backup` of the cluster. A time is absent unless every cell reports one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterBackup {
    pub store: String,
    /// The earliest time to which all cells can be restored.
    pub restorable_from: Option<String>,
    /// The highest lag that a cell reports.
    pub lag_s: Option<u64>,
    /// Every cell was verified at this time or later.
    pub last_verified: Option<String>,
}

/// `backup` of one cell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CellBackup {
    pub stored_until: Option<String>,
    pub lag_s: u64,
    pub base_at: Option<String>,
    pub code: Option<String>,
}

/// `restore`: the latest one, also after it is done.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RestoreStatus {
    pub era: u64,
    pub cells: Vec<String>,
    pub phase: String,
    /// Filled when loading ends. A cell that is restored from nothing has no time.
    pub restored_until: BTreeMap<String, Option<String>>,
    pub empty_ranges: Vec<String>,
    pub message: String,
}

/// None while backups are off.
pub fn backup(desired: &Desired, observed: &Observed) -> Option<ClusterBackup> {
    let store = desired.backup.as_ref()?.store.clone();
    let all = || observed.cells.values().filter(|state| state.is_live()).map(ObservedCell::backup);
    let restorable: Option<Vec<_>> = all().map(|backup| backup?.restorable_from).collect();
    Some(ClusterBackup {
        store,
        restorable_from: restorable.into_iter().flatten().max().map(time),
        lag_s: all().flatten().map(|backup| backup.lag_ms / 1000).max(),
        // `None` sorts first.
        last_verified: all().map(|backup| backup?.last_verified).min().flatten().map(time),
    })
}

/// None unless the cell has a leader that writes backups.
pub fn cell_backup(state: &ObservedCell) -> Option<CellBackup> {
    let backup = state.backup()?;
    Some(CellBackup {
        stored_until: backup.stored_until.map(time),
        lag_s: backup.lag_ms / 1000,
        base_at: backup.base_at.map(time),
        code: backup.code.clone(),
    })
}

/// None if no restore was ever ordered.
pub fn restore(observed: &Observed) -> Option<RestoreStatus> {
    let restore = observed.restore.as_ref()?;
    Some(RestoreStatus {
        era: restore.era.get().into(),
        cells: restore.order.cells.keys().map(ToString::to_string).collect(),
        phase: restore.phase.to_string(),
        restored_until: restore.until.iter().map(|(cell, until)| (cell.to_string(), until.map(time))).collect(),
        empty_ranges: restore.empty.iter().map(ToString::to_string).collect(),
        message: crate::restore::describe(restore, observed),
    })
}

/// RFC 3339 with milliseconds. A time after the year 9999 is shown as the last one that has this form.
pub fn time(at: Timestamp) -> String {
    let at = i64::try_from(at.as_millis()).ok().and_then(|millis| jiff::Timestamp::from_millisecond(millis).ok());
    format!("{:.3}", at.unwrap_or(jiff::Timestamp::MAX))
}

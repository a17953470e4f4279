//! Cold storage in the planner: its settings, its figures, and the condition `ColdStorageHealthy`.

use cell_types::cold::ColdStatus;
use serde::{Deserialize, Serialize};

use crate::health::{Condition, ConditionKind};
use crate::{Desired, Observed, ObservedCell};

/// Where old history is sealed: `spec.coldStorage`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ColdStorage {
    /// A URL, or `cells`.
    pub store: String,
    pub endpoint: Option<String>,
    pub region: Option<String>,
    /// On Kubernetes: the Secret with the credentials.
    pub secret: Option<String>,
    pub after_days: u32,
}

/// `cold` in the status of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterCold {
    pub store: String,
    pub messages: u64,
    pub bytes: u64,
    pub segments: u64,
    pub degraded: u64,
    /// Every cell has reported its figures.
    #[serde(skip)]
    pub is_complete: bool,
}

impl ColdStorage {
    pub fn is_in_cells(&self) -> bool {
        self.store == "cells"
    }

    /// The replicas' variables. An executor adds those that name files.
    pub(crate) fn variables(&self) -> [(&'static str, Option<String>); 4] {
        [
            ("CHATCELLS_COLD_STORE", Some(self.store.clone())),
            ("CHATCELLS_COLD_ENDPOINT", self.endpoint.clone()),
            ("CHATCELLS_COLD_REGION", self.region.clone()),
            ("CHATCELLS_COLD_AFTER_DAYS", Some(self.after_days.to_string())),
        ]
    }
}

impl ObservedCell {
    /// As its leader reports it.
    pub fn cold(&self) -> Option<&ColdStatus> {
        self.leader()?.1.durability.cold.as_ref()
    }
}

/// `None` while cold storage is off and no cell has segments.
pub fn cold(desired: &Desired, observed: &Observed) -> Option<ClusterCold> {
    let reports: Vec<_> = observed.cells.values().filter(|state| state.is_live()).map(ObservedCell::cold).collect();
    let sum = |of: fn(&ColdStatus) -> u64| reports.iter().flatten().map(|status| of(status)).sum();
    let with_segments = reports.iter().flatten().find(|status| status.segments > 0).map(|status| &status.store);
    Some(ClusterCold {
        store: with_segments.or(desired.cold_storage.as_ref().map(|cold| &cold.store))?.clone(),
        messages: sum(|status| status.messages),
        bytes: sum(|status| status.bytes),
        segments: sum(|status| status.segments),
        degraded: sum(|status| status.degraded),
        is_complete: !reports.is_empty() && reports.iter().all(Option::is_some),
    })
}

pub(crate) fn condition(desired: &Desired, observed: &Observed) -> Option<Condition> {
    let ClusterCold { store, degraded, is_complete, .. } = cold(desired, observed)?;
    let problems = observed.cells.iter().filter_map(|(name, state)| Some((state.cold()?.problem.as_ref()?, name)));
    let (holds, reason, message) = match problems.max_by_key(|((problem, _), _)| *problem) {
        Some(((problem, why), cell)) => (false, problem.reason(), format!("{cell}: {why}")),
        None if degraded > 0 => {
            (false, "Degraded", format!("{degraded} of the segments lack a piece, and are being repaired"))
        }
        None if is_complete => (true, "Healthy", format!("old history is sealed in {store}")),
        None => (
            false,
            "NotReported",
            "a cell does not report yet: it needs a leader with the current settings, and a finalized upgrade".into(),
        ),
    };
    Some(Condition { kind: ConditionKind::ColdStorageHealthy, holds, reason, message })
}

//! Backups in the planner: their settings, the condition `BackedUp`, and the actions that they delay.

use std::collections::BTreeSet;

use cell_types::ReplicaName;
use cell_types::cold::ColdProblem;
use cell_types::restore::{BackupProblem, StoreUse};
use cell_types::{CellName, MovePhase, MoveStatus, Timestamp};

use crate::action::Gate;
use crate::cell::Cell;
use crate::cells::Cells;
use crate::{Action, Condition, ConditionKind, Desired, Object, Observed, ObservedCell, Verb, decommission};

/// A backup counts as current up to this long after its interval.
const LAG_SLACK_S: u64 = 10;

/// Where and how the cluster is backed up: `spec.backup`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backup {
    /// A URL, or `cells`.
    pub store: String,
    pub endpoint: Option<String>,
    pub region: Option<String>,
    /// On Kubernetes: the Secret with the key and the credentials.
    pub secret: Option<String>,
    /// The key file, if replicas run on this machine.
    pub key_file: Option<String>,
    pub interval_s: u32,
    pub keep_days: u32,
}

/// The backup of another cluster that this one starts from: `spec.restore`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreFrom {
    pub store: String,
    pub endpoint: Option<String>,
    pub region: Option<String>,
    pub secret: Option<String>,
    pub key_file: Option<String>,
    /// None: everything that is stored.
    pub at: Option<Timestamp>,
}

impl Backup {
    /// With the default interval and retention.
    pub fn new(store: String) -> Self {
        Self { store, endpoint: None, region: None, secret: None, key_file: None, interval_s: 1, keep_days: 7 }
    }

    /// Whether backups are coded pieces on the volumes of other cells.
    pub fn is_in_cells(&self) -> bool {
        self.store == "cells"
    }
}

impl Desired {
    /// The replicas' variables for [`Self::backup`], [`Self::restore`] and [`Self::cold_storage`]. An executor adds those that name files.
    pub fn backup_variables(&self) -> Vec<(&'static str, String)> {
        let (backup, restore) = (self.backup.as_ref(), self.restore.as_ref());
        let variables = [
            ("CHATCELLS_BACKUP_STORE", backup.map(|backup| backup.store.clone())),
            ("CHATCELLS_BACKUP_ENDPOINT", backup.and_then(|backup| backup.endpoint.clone())),
            ("CHATCELLS_BACKUP_REGION", backup.and_then(|backup| backup.region.clone())),
            ("CHATCELLS_BACKUP_INTERVAL_S", backup.map(|backup| backup.interval_s.to_string())),
            ("CHATCELLS_BACKUP_KEEP_DAYS", backup.map(|backup| backup.keep_days.to_string())),
            ("CHATCELLS_RESTORE_STORE", restore.map(|restore| restore.store.clone())),
            ("CHATCELLS_RESTORE_ENDPOINT", restore.and_then(|restore| restore.endpoint.clone())),
            ("CHATCELLS_RESTORE_REGION", restore.and_then(|restore| restore.region.clone())),
        ];
        let of_cold = self.cold_storage.iter().flat_map(crate::ColdStorage::variables);
        variables.into_iter().chain(of_cold).filter_map(|(name, value)| Some((name, value?))).collect()
    }
}

/// `BackedUp`. A cause that a leader reports comes before its symptoms in any cell.
pub(crate) fn condition(desired: &Desired, observed: &Observed) -> Condition {
    let condition = |holds, reason, message| Condition { kind: ConditionKind::BackedUp, holds, reason, message };
    let Some(backup) = &desired.backup else {
        return condition(false, "Off", "backups are off: set `spec.backup.store`".to_owned());
    };
    let live = || observed.cells.iter().filter(|(_, state)| state.is_live());
    let fault = live()
        .find_map(|(name, state)| problem(name, state))
        .or_else(|| live().find_map(|(name, state)| symptom(backup, name, state)));
    match fault {
        Some((reason, message)) => condition(false, reason, message),
        None if live().next().is_none() => condition(false, "NoBase", "no cell is bootstrapped yet".to_owned()),
        None => condition(true, "Current", format!("every cell has a current backup in {}", backup.store)),
    }
}

fn problem(name: &CellName, state: &ObservedCell) -> Option<(&'static str, String)> {
    let Some((problem, why)) = &state.backup()?.problem else {
        // A restore would lack that history.
        let (_, why) = state.cold()?.problem.as_ref().filter(|(problem, _)| *problem >= ColdProblem::Damaged)?;
        return Some(("Damaged", format!("{name}: {why}")));
    };
    let reason = match problem {
        BackupProblem::StoreUnreachable => "StoreUnreachable",
        BackupProblem::StoreInUse => "StoreInUse",
        BackupProblem::Damaged => "Damaged",
        BackupProblem::NoOtherCell => "NoOtherCell",
    };
    Some((reason, format!("{name}: {why}")))
}

fn symptom(backup: &Backup, name: &CellName, state: &ObservedCell) -> Option<(&'static str, String)> {
    if state.leader().is_none() {
        return Some(("Lagging", format!("no leader of {name} has reported, so the state of its backup is unknown")));
    }
    let Some(status) = state.backup() else {
        let why = "its leader must run with the current settings, and any upgrade must be finalized";
        return Some(("NoBase", format!("{name} is not writing backups yet: {why}")));
    };
    let (lag_s, lag_max_s) = (status.lag_ms / 1000, u64::from(backup.interval_s) + LAG_SLACK_S);
    // A leader that finds no base in the store writes one at once.
    if status.base_at.is_none() && status.progress.is_none() {
        let why = "has not read the store yet, so the state of its backup is unknown";
        return Some(("Lagging", format!("the leader of {name} {why}")));
    }
    if status.base_at.is_none() {
        return Some(("NoBase", format!("{name} has no complete base in the store yet")));
    }
    (lag_s > lag_max_s).then(|| ("Lagging", format!("the backup of {name} is {lag_s} s behind")))
}

/// `AttachmentsOwned`, while another cluster owns their store.
pub(crate) fn foreign_files(observed: &Observed) -> Option<Condition> {
    let mut leaders = observed.cells.values().filter_map(ObservedCell::leader);
    let message = leaders.find_map(|(_, status)| status.durability.foreign_files.clone())?;
    Some(Condition { kind: ConditionKind::AttachmentsOwned, holds: false, reason: "OtherOwner", message })
}

/// Keeps the first cell from bootstrapping until its store is known to hold no backup.
pub(crate) fn guard_store(cell: &Cell<'_>) -> Option<Action> {
    let store = &cell.desired.backup.as_ref().filter(|backup| !backup.is_in_cells())?.store;
    cell.statuses().next()?;
    let uses = cell.statuses().filter_map(|(_, status)| status.durability.store_use.as_ref());
    let object = Object::Cell(cell.name.clone());
    let (why, remedy) = match uses.min_by_key(|usage| matches!(usage, StoreUse::Unknown(_))) {
        Some(StoreUse::Vacant) => return None,
        Some(StoreUse::Occupied(cluster)) => (
            format!("{store} holds a backup of the cluster `{cluster}`, so this cluster does not start empty"),
            "To restore it, add `spec.restore` with the same store and key. To start empty, set `spec.backup.store` to an empty prefix",
        ),
        Some(StoreUse::Unknown(why)) => (
            format!("{store} may hold a backup, and cannot be read: {why}"),
            "Correct `spec.backup` or its credentials, or remove it to start without backups",
        ),
        None => return Some(Action { verb: Verb::Wait { object }, why: format!("{store} has not been read yet") }),
    };
    Some(Action { verb: Verb::Blocked { gate: Gate::StoreHoldsBackup, object, remedy: remedy.to_owned() }, why })
}

/// Whether the range has arrived, and the source has not started to delete its copy.
pub(crate) fn is_copy_kept(in_flight: &MoveStatus) -> bool {
    in_flight.phase == MovePhase::CleaningUp && in_flight.permille == 0
}

/// Keeps the replicas of a decommissioned cell running until the owners of its pieces have rebuilt them elsewhere.
pub(crate) fn keep_pieces(cells: &Cells<'_>, cell: &Cell<'_>) -> Option<Vec<Action>> {
    let live = || cells.all.iter().filter(|other| other.observed.is_live());
    if !cell.observed.is_decommissioned() || cell.observed.has_no_data() {
        return None;
    }
    let is_here =
        |holders: &BTreeSet<ReplicaName>| holders.iter().any(|holder| cell.observed.slots.contains_key(holder));
    // The last cell has no other place for the pieces of its backup.
    let has_backups = cell.desired.backup.as_ref().is_some_and(Backup::is_in_cells) && live().count() >= 2;
    let has_segments = cell.desired.cold_storage.as_ref().is_some_and(crate::ColdStorage::is_in_cells);
    let (user, owner) = live().find_map(|owner| {
        let of_backup = has_backups && owner.observed.backup().is_some_and(|backup| is_here(&backup.holders));
        // Segments have no other copy, so an owner that does not report is assumed to have pieces here.
        let of_cold = has_segments && owner.observed.cold().is_none_or(|cold| is_here(&cold.holders));
        (of_backup || of_cold).then_some((if of_backup { "backup" } else { "cold storage" }, &owner.name))
    })?;
    let why =
        format!("{} is decommissioned, and is kept until the {user} of {owner} no longer needs its pieces", cell.name);
    Some(decommission::keep_running(cell, &why))
}

/// A cell that runs on old volumes stays stopped until an administrator decides what it continues from.
pub(crate) fn rolled_back(cell: &Cell<'_>) -> Option<Action> {
    let name = &cell.name;
    if let Some(successor) = cell.statuses().find_map(|(_, status)| status.durability.successor.as_ref()) {
        let remedy = "Delete this cluster. To go back to this site, restore a new cluster from the successor's backup"
            .to_owned();
        let verb = Verb::Blocked { gate: Gate::Replaced, object: Object::Cell(name.clone()), remedy };
        return Some(Action { verb, why: format!("this cluster was replaced by {successor}") });
    }
    let why = format!("{name} was rolled back and has stopped serving: {}", cell.observed.rolled_back()?);
    Some(choose_source(name, why))
}

pub(crate) fn choose_source(name: &CellName, why: String) -> Action {
    let remedy = format!(
        "Run `restore {name} --accept-loss` to use the backup, or add `--from REPLICA` to continue from these volumes"
    );
    Action { verb: Verb::Blocked { gate: Gate::RolledBack, object: Object::Cell(name.clone()), remedy }, why }
}

//! The `backup`, `cold` and `restore` fields of a `ChatCluster`'s status. Pure.

use std::collections::BTreeMap;

use crds::status::{BackupStatus, CellBackup, ColdStatus, RestoreStatus, Status};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use planner::view::ClusterCold;
use planner::{Desired, Observed, ObservedCell, view};

/// `storedUntil` changes every second, and each write of the status makes the operator read all of a cluster's objects.
const UPDATE_AFTER_S: u64 = 15;

pub(crate) fn of_cluster(desired: &Desired, observed: &Observed, now: Timestamp) -> Option<BackupStatus> {
    let backup = view::backup(desired, observed)?;
    Some(BackupStatus {
        store: backup.store,
        restorable_from: backup.restorable_from,
        lag_s: backup.lag_s.map(signed),
        last_verified: backup.last_verified,
        updated_at: Time(now),
    })
}

pub(crate) fn of_cell(cell_state: &ObservedCell) -> Option<CellBackup> {
    let backup = view::cell_backup(cell_state)?;
    let lag_s = signed(backup.lag_s);
    Some(CellBackup { stored_until: backup.stored_until, lag_s, base_at: backup.base_at, code: backup.code })
}

/// The figures stay while a cell does not report, because they keep the store from being changed.
pub(crate) fn of_cold(desired: &Desired, observed: &Observed, before: Option<&ColdStatus>) -> Option<ColdStatus> {
    let ClusterCold { store, messages, bytes, segments, degraded, is_complete } = view::cold(desired, observed)?;
    let [messages, bytes, segments, degraded] = [messages, bytes, segments, degraded].map(signed);
    let kept = before.filter(|before| !is_complete && before.segments > segments).cloned();
    kept.or(Some(ColdStatus { store, messages, bytes, segments, degraded }))
}

pub(crate) fn of_restore(observed: &Observed) -> Option<RestoreStatus> {
    let restore = view::restore(observed)?;
    Some(RestoreStatus {
        era: signed(restore.era),
        cells: restore.cells,
        phase: restore.phase,
        restored_until: restore.restored_until.into_iter().filter_map(|(cell, until)| Some((cell, until?))).collect(),
        empty_ranges: restore.empty_ranges,
        message: restore.message,
    })
}

/// Keeps the backup figures of `before` if they are recent or unchanged.
pub(crate) fn throttle(before: &Status, after: &mut Status) {
    let (Some(old), Some(new)) = (&before.backup, &after.backup) else { return };
    let is_recent = new.updated_at.0.as_second().abs_diff(old.updated_at.0.as_second()) < UPDATE_AFTER_S;
    let (earlier, current) = (of_members(before), of_members(after));
    let is_same_state = old.store == new.store && reason(before) == reason(after) && earlier.keys().eq(current.keys());
    let is_unchanged = *old == BackupStatus { updated_at: old.updated_at.clone(), ..new.clone() } && earlier == current;
    if is_unchanged || (is_recent && is_same_state) {
        keep(before, after);
    }
}

/// Keeps the backup figures of `before`.
pub(crate) fn keep(before: &Status, after: &mut Status) {
    let earlier = of_members(before);
    after.backup.clone_from(&before.backup);
    for member in &mut after.members {
        member.backup = earlier.get(member.name.as_str()).copied().cloned();
    }
}

fn of_members(status: &Status) -> BTreeMap<&str, &CellBackup> {
    status.members.iter().filter_map(|member| Some((member.name.as_str(), member.backup.as_ref()?))).collect()
}

fn reason(status: &Status) -> Option<&str> {
    status.conditions.iter().find(|condition| condition.type_ == "BackedUp").map(|condition| condition.reason.as_str())
}

fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn status(second: u32, lag_s: i64, reason: &str) -> Status {
        let time = format!("2027-01-04T12:00:{second:02}Z");
        let condition =
            json!({ "type": "BackedUp", "status": "", "reason": reason, "message": "", "lastTransitionTime": time });
        let status = json!({
            "conditions": [condition],
            "backup": { "store": "cells", "lagS": lag_s, "updatedAt": time },
            "members": [{ "name": "c0", "serving": 3, "ranges": 1, "backup": { "lagS": lag_s } }],
        });
        serde_json::from_value(status).unwrap()
    }

    #[test]
    fn figures_are_updated_after_a_while_or_with_the_condition() {
        let before = status(0, 0, "Current");
        let is_updated = |mut after: Status| {
            throttle(&before, &mut after);
            [after.backup != before.backup, after.members != before.members]
        };
        assert_eq!(is_updated(status(14, 1, "Current")), [false; 2]);
        assert_eq!(is_updated(status(59, 0, "Current")), [false; 2]);
        assert_eq!(is_updated(status(15, 1, "Current")), [true; 2]);
        assert_eq!(is_updated(status(1, 12, "Lagging")), [true; 2]);
    }
}

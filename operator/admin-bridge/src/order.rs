//! Checks a restore order against the cluster and its sources, without changing anything.

use std::collections::BTreeMap;

use cell_types::ReplicaName;
use cell_types::restore::{LoadSource, Loaded};
use planner::restore::{self, Order, Refusal, Report, Restore};
use planner::{Desired, Observed};

/// An order that can be carried out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckedOrder {
    /// Storing it starts the restore.
    pub record: Restore,
    /// What `--dry-run` prints.
    pub report: Report,
}

/// `inspect` makes that call at a replica, and returns a failure as text for the administrator. `now_s` is in Unix seconds.
///
/// # Errors
/// When the cluster's state or one of the sources does not allow the order.
pub async fn check_order<F: Future<Output = Result<Loaded, String>>>(
    desired: &Desired,
    observed: &Observed,
    order: &Order,
    now_s: u64,
    inspect: impl Fn(ReplicaName, LoadSource) -> F,
) -> Result<CheckedOrder, Refusal> {
    let mut record = restore::begin(observed, order, now_s)?;
    let mut inspected = BTreeMap::new();
    for (cell, source) in &record.order.cells {
        let Some(loader) = record.loaders.get(cell) else { continue };
        let source = LoadSource::from(source);
        if matches!(source, LoadSource::Backup { .. }) && desired.backup.is_none() {
            return Err(Refusal::BackupsOff(cell.clone()));
        }
        let loaded =
            inspect(loader.clone(), source).await.map_err(|why| Refusal::Source { cell: cell.clone(), why })?;
        if let Some(why) = record.order.lacks_notes(&loaded) {
            return Err(Refusal::Source { cell: cell.clone(), why });
        }
        inspected.insert(cell.clone(), loaded);
    }
    record.raise_above(inspected.values().map(|loaded| loaded.highest_era).max().unwrap_or_default());
    Ok(CheckedOrder { report: Report::of(&record, observed, &inspected), record })
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Poll, Waker};

    use cell_types::ReplicaStatus;
    use cell_types::{Epoch, Era, KeyRange, Level, Lifecycle, Role, VolumeId};
    use planner::restore::Source;
    use planner::{Backup, ObservedCell, Slot};

    use super::*;

    /// Orders the restore of the only cell, whose only replica is empty.
    fn check(backup: Option<Backup>, inspected: &Result<Loaded, String>) -> Result<CheckedOrder, Refusal> {
        let status = ReplicaStatus {
            volume: VolumeId::new(1),
            lifecycle: Lifecycle::Empty,
            role: Role::Down,
            level: Level::OLDEST,
            level_supported: Level::NEWEST,
            voters: [].into(),
            ..ReplicaStatus::new(
                cell_types::CellIdentity {
                    cluster: "chat".parse().unwrap(),
                    cell: "c0".parse().unwrap(),
                    incarnation: cell_types::Incarnation::FIRST,
                },
                "c0-0".parse().unwrap(),
            )
        };
        let slots = [("c0-0".parse().unwrap(), Slot { status: Some(status), ..Slot::default() })].into();
        let state = ObservedCell { bootstrap_confirmed: true, slots, ..ObservedCell::default() };
        let observed = Observed { cells: [("c0".parse().unwrap(), state)].into(), ..Observed::default() };
        let mut desired = Desired::default_of("local".parse().unwrap());
        desired.backup = backup;
        let order = Order { cells: [("c0".parse().unwrap(), Source::Backup { at: None })].into(), ..Order::default() };
        let checking = check_order(&desired, &observed, &order, 1_800_000_000, |_, _| async { inspected.clone() });
        match std::pin::pin!(checking).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(checked) => checked,
            Poll::Pending => panic!("nothing here waits"),
        }
    }

    fn backup() -> Option<Backup> {
        Some(Backup::new("file:///backups".to_owned()))
    }

    #[test]
    fn the_era_is_above_that_of_the_store_even_if_the_clock_is_behind() {
        let (highest_era, copies) = (Era::new(1_900_000_000), vec![(KeyRange::ALL, Epoch::new(1))]);
        let CheckedOrder { record, report } =
            check(backup(), &Ok(Loaded { highest_era, copies, ..Loaded::default() })).unwrap();
        assert_eq!(([record.era, record.since].map(Era::get), report.empty), ([1_900_000_001; 2], Vec::new()));
    }

    #[test]
    fn a_source_that_cannot_be_read_refuses_the_order() {
        let refusal = check(backup(), &Err("the key is wrong".to_owned())).unwrap_err();
        assert_eq!(refusal.to_string(), "cannot restore c0: the key is wrong");
        assert_eq!(check(None, &Ok(Loaded::default())), Err(Refusal::BackupsOff("c0".parse().unwrap())));
    }
}

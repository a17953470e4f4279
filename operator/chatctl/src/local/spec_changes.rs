//! Validates requests to a running cluster against its observed state. Each yields a new desired state or a refusal.

use cell_types::{CellName, KeyRange};
use crds::chat_cluster::Spec;
use planner::manual_moves::{has_owners, keeps_ranges};
use planner::{Desired, Observed, Verb, plan};

use super::capacity::{self, TooManyCells};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("cell {cell} does not exist; {}", list(.known))]
    NoSuchCell { cell: CellName, known: Vec<CellName> },
    #[error("{0} is decommissioned and accepts no ranges; choose another cell")]
    Decommissioned(CellName),
    #[error("{0} is offline and accepts no ranges; bring it back with `chatctl drain {0} --undo`")]
    Offline(CellName),
    #[error("{0} is being removed by a scale-down; choose another cell")]
    BeingRemoved(CellName),
    #[error("{}", crds::autoscaling::SCALE_REFUSAL)]
    Autoscaled,
    #[error("{why}. {clears}")]
    WouldBlock { why: String, clears: String },
    #[error("part of {0} has no reachable owner; see `chatctl status`, and retry when the cluster is ready")]
    NoOwner(KeyRange),
    #[error(transparent)]
    TooManyCells(#[from] TooManyCells),
    #[error(transparent)]
    Spec(#[from] planner::Error),
}

fn list(cells: &[CellName]) -> String {
    let names: Vec<&str> = cells.iter().map(CellName::as_str).collect();
    if let [one] = names[..] {
        format!("the only cell is {one}")
    } else {
        format!("the cells are {}", names.join(", "))
    }
}

/// The desired state with another number of cells.
pub(crate) fn scale(desired: &Desired, observed: &Observed, cells: u32, cores: u32) -> Result<Desired, Refusal> {
    if desired.autoscaling.is_some() {
        return Err(Refusal::Autoscaled);
    }
    capacity::check(cells, desired.replicas, cores)?;
    let changed = Spec { cells: Some(cells), ..Spec::default() }.over(desired)?;
    refuse_if_blocking(desired, changed, observed)
}

/// The desired state with this cell drained.
pub(crate) fn drain(desired: &Desired, observed: &Observed, cell: &CellName) -> Result<Desired, Refusal> {
    check_exists(observed, cell)?;
    let mut changed = desired.clone();
    changed.offline.insert(cell.clone());
    refuse_if_blocking(desired, changed, observed)
}

/// The desired state in which this cell accepts ranges again.
pub(crate) fn undrain(desired: &Desired, observed: &Observed, cell: &CellName) -> Result<Desired, Refusal> {
    check_exists(observed, cell)?;
    let mut changed = desired.clone();
    changed.offline.remove(cell);
    Ok(changed)
}

/// Checks that a range can be moved to a cell.
pub(crate) fn check_move(
    desired: &Desired,
    observed: &Observed,
    range: KeyRange,
    to: &CellName,
) -> Result<(), Refusal> {
    check_exists(observed, to)?;
    if desired.offline.contains(to) {
        return Err(Refusal::Offline(to.clone()));
    }
    if !keeps_ranges(desired, observed, to) {
        return Err(Refusal::BeingRemoved(to.clone()));
    }
    if !has_owners(observed, range) {
        return Err(Refusal::NoOwner(range));
    }
    Ok(())
}

/// Returns `changed`, unless it would block the planner in a way that the current desired state does not.
fn refuse_if_blocking(desired: &Desired, changed: Desired, observed: &Observed) -> Result<Desired, Refusal> {
    let before = plan(desired, observed);
    let after = plan(&changed, observed);
    let blocks = after.into_iter().filter(|action| !before.contains(action)).find_map(|action| match action.verb {
        Verb::Blocked { remedy: clears, .. } => Some(Refusal::WouldBlock { why: action.why, clears }),
        _ => None,
    });
    blocks.map_or(Ok(changed), Err)
}

/// Checks that the cell exists and is not decommissioned.
fn check_exists(observed: &Observed, cell: &CellName) -> Result<(), Refusal> {
    match observed.cells.get(cell) {
        None => Err(Refusal::NoSuchCell { cell: cell.clone(), known: observed.cells.keys().cloned().collect() }),
        Some(observed_cell) if observed_cell.statuses().any(|(_, status)| status.decommissioned) => {
            Err(Refusal::Decommissioned(cell.clone()))
        }
        Some(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use cell_types::ReplicaCount;

    use super::*;
    use crate::local::example::{cell, observed, range, status};

    const ALL: &str = "0-10000000000000000";

    fn desired(cells: u32, offline: &[&str]) -> Desired {
        let spec = Spec { cells: Some(cells), replicas: Some(ReplicaCount::One), ..Spec::default() };
        let mut desired = spec.over(&Desired::default_of("local".parse().unwrap())).unwrap();
        desired.offline = offline.iter().map(|name| cell(name)).collect();
        desired
    }

    fn message<T: std::fmt::Debug>(result: Result<T, Refusal>) -> String {
        result.unwrap_err().to_string()
    }

    #[test]
    fn another_number_of_cells_changes_nothing_else() {
        let observation = observed(&[("c0", &[ALL])]);
        assert_eq!(scale(&desired(1, &["c7"]), &observation, 3, 8).unwrap(), desired(3, &["c7"]));
    }

    #[test]
    fn invalid_numbers_of_cells_are_refused() {
        let observation = observed(&[("c0", &[ALL])]);
        assert!(message(scale(&desired(1, &[]), &observation, 0, 8)).contains("0 cells"));
        assert!(
            message(scale(&desired(1, &[]), &observation, 1000, 8)).contains("exceed the capacity of this machine")
        );
    }

    #[test]
    fn an_unknown_cell_is_reported_with_the_known_ones() {
        let (one, two) = (observed(&[("c0", &[ALL])]), observed(&[("c0", &[ALL]), ("c2", &[])]));
        assert_eq!(message(drain(&desired(1, &[]), &one, &cell("c7"))), "cell c7 does not exist; the only cell is c0");
        let refused = check_move(&desired(2, &[]), &two, range("0-10"), &cell("c1"));
        assert_eq!(message(refused), "cell c1 does not exist; the cells are c0, c2");
    }

    #[test]
    fn the_last_cell_that_may_own_ranges_stays() {
        let observation = observed(&[("c0", &[ALL]), ("c1", &[])]);
        assert!(
            message(drain(&desired(2, &["c1"]), &observation, &cell("c0")))
                .contains("no cell can take over the ranges of c0")
        );
        let first = drain(&desired(2, &[]), &observation, &cell("c0")).unwrap();
        assert_eq!(first, desired(2, &["c0"]));
        assert_eq!(drain(&first, &observation, &cell("c0")).unwrap(), first, "asked for again");
        assert!(message(scale(&first, &observation, 1, 8)).contains("no cell can take over the ranges of c0"));
        assert_eq!(undrain(&first, &observation, &cell("c0")).unwrap(), desired(2, &[]));
    }

    #[test]
    fn the_last_cell_stays_also_while_it_has_no_leader() {
        let mut observation = observed(&[("c0", &[ALL])]);
        status(&mut observation, "c0").role = cell_types::Role::Follower;
        assert!(
            message(drain(&desired(1, &[]), &observation, &cell("c0")))
                .contains("no cell can take over the ranges of c0")
        );
        assert!(drain(&desired(2, &[]), &observation, &cell("c0")).is_ok(), "another one is about to come");
    }

    #[test]
    fn a_range_goes_only_to_a_cell_that_keeps_it() {
        let mut observation = observed(&[("c0", &[ALL]), ("c1", &[])]);
        let check =
            |desired: &Desired, observation: &Observed| check_move(desired, observation, range("10-20"), &cell("c1"));
        assert!(check(&desired(2, &[]), &observation).is_ok());
        assert!(message(check(&desired(2, &["c1"]), &observation)).contains("chatctl drain c1 --undo"));
        assert!(message(check(&desired(1, &[]), &observation)).contains("c1 is being removed by a scale-down"));
        status(&mut observation, "c1").decommissioned = true;
        assert!(message(check(&desired(2, &[]), &observation)).contains("is decommissioned"));
    }

    #[test]
    fn a_range_without_an_owner_is_not_moved() {
        let observation = observed(&[("c0", &["0-10"]), ("c1", &[])]);
        assert!(
            message(check_move(&desired(2, &[]), &observation, range("0-11"), &cell("c1")))
                .contains("no reachable owner")
        );
    }
}

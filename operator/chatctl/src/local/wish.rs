//! Validates requests to a running cluster against its observed state. Each yields a new desired state or a refusal.

use cell_types::{CellName, KeyRange};
use crds::chat_cluster::Spec;
use operator_plan::asked::{has_owners, keeps_ranges};
use operator_plan::{Desired, Observed, Verb, plan};

use super::capacity::{self, TooManyCells};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("cell {asked} does not exist; {}", list(.known))]
    NoSuchCell { asked: CellName, known: Vec<CellName> },
    #[error("{0} is decommissioned and accepts no ranges; choose another cell")]
    Retired(CellName),
    #[error("{0} is offline and accepts no ranges; bring it back with `chatctl drain {0} --undo`")]
    Offline(CellName),
    #[error("{0} is being removed by a scale-down; choose another cell")]
    Leaves(CellName),
    #[error("{}", crds::autoscaling::SCALE_REFUSAL)]
    Autoscaled,
    #[error("{why}. {clears}")]
    Blocks { why: String, clears: String },
    #[error("part of {0} has no reachable owner; see `chatctl status`, and retry when the cluster is ready")]
    NoOwner(KeyRange),
    #[error(transparent)]
    TooManyCells(#[from] TooManyCells),
    #[error(transparent)]
    Wish(#[from] operator_plan::Error),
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
    let wish = Spec { cells: Some(cells), ..Spec::default() }.over(desired)?;
    possible(desired, wish, observed)
}

/// The desired state with this cell drained.
pub(crate) fn drain(desired: &Desired, observed: &Observed, cell: &CellName) -> Result<Desired, Refusal> {
    find(observed, cell)?;
    let mut wish = desired.clone();
    wish.offline.insert(cell.clone());
    possible(desired, wish, observed)
}

/// The desired state in which this cell accepts ranges again.
pub(crate) fn undrain(desired: &Desired, observed: &Observed, cell: &CellName) -> Result<Desired, Refusal> {
    find(observed, cell)?;
    let mut wish = desired.clone();
    wish.offline.remove(cell);
    Ok(wish)
}

/// Checks that a range can be moved to a cell.
pub(crate) fn check_move(
    desired: &Desired,
    observed: &Observed,
    range: KeyRange,
    to: &CellName,
) -> Result<(), Refusal> {
    find(observed, to)?;
    if desired.offline.contains(to) {
        return Err(Refusal::Offline(to.clone()));
    }
    if !keeps_ranges(desired, observed, to) {
        return Err(Refusal::Leaves(to.clone()));
    }
    if !has_owners(observed, range) {
        return Err(Refusal::NoOwner(range));
    }
    Ok(())
}

/// Returns `changed`, unless it would block the planner in a way that the current desired state does not.
fn possible(desired: &Desired, wish: Desired, observed: &Observed) -> Result<Desired, Refusal> {
    let before = plan(desired, observed);
    let after = plan(&wish, observed);
    let blocks = after.into_iter().filter(|action| !before.contains(action)).find_map(|action| match action.verb {
        Verb::Blocked { clears, .. } => Some(Refusal::Blocks { why: action.why, clears }),
        _ => None,
    });
    blocks.map_or(Ok(wish), Err)
}

/// Checks that the cell exists and is not decommissioned.
fn find(observed: &Observed, cell: &CellName) -> Result<(), Refusal> {
    match observed.cells.get(cell) {
        None => Err(Refusal::NoSuchCell { asked: cell.clone(), known: observed.cells.keys().cloned().collect() }),
        Some(seen) if seen.answers().any(|(_, status)| status.retired) => Err(Refusal::Retired(cell.clone())),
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

    fn words<T: std::fmt::Debug>(result: Result<T, Refusal>) -> String {
        result.unwrap_err().to_string()
    }

    #[test]
    fn another_number_of_cells_changes_nothing_else() {
        let seen = observed(&[("c0", &[ALL])]);
        assert_eq!(scale(&desired(1, &["c7"]), &seen, 3, 8).unwrap(), desired(3, &["c7"]));
    }

    #[test]
    fn numbers_that_cannot_be_are_refused() {
        let seen = observed(&[("c0", &[ALL])]);
        assert!(words(scale(&desired(1, &[]), &seen, 0, 8)).contains("0 cells"));
        assert!(words(scale(&desired(1, &[]), &seen, 1000, 8)).contains("exceed the capacity of this machine"));
    }

    #[test]
    fn a_cell_that_is_not_there_is_named_with_those_that_are() {
        let (one, two) = (observed(&[("c0", &[ALL])]), observed(&[("c0", &[ALL]), ("c2", &[])]));
        assert_eq!(words(drain(&desired(1, &[]), &one, &cell("c7"))), "cell c7 does not exist; the only cell is c0");
        let refused = check_move(&desired(2, &[]), &two, range("0-10"), &cell("c1"));
        assert_eq!(words(refused), "cell c1 does not exist; the cells are c0, c2");
    }

    #[test]
    fn the_last_cell_that_may_own_ranges_stays() {
        let seen = observed(&[("c0", &[ALL]), ("c1", &[])]);
        assert!(
            words(drain(&desired(2, &["c1"]), &seen, &cell("c0"))).contains("no cell can take over the ranges of c0")
        );
        let first = drain(&desired(2, &[]), &seen, &cell("c0")).unwrap();
        assert_eq!(first, desired(2, &["c0"]));
        assert_eq!(drain(&first, &seen, &cell("c0")).unwrap(), first, "asked for again");
        assert!(words(scale(&first, &seen, 1, 8)).contains("no cell can take over the ranges of c0"));
        assert_eq!(undrain(&first, &seen, &cell("c0")).unwrap(), desired(2, &[]));
    }

    #[test]
    fn the_last_cell_stays_also_while_it_has_no_leader() {
        let mut seen = observed(&[("c0", &[ALL])]);
        status(&mut seen, "c0").role = cell_types::Role::Follower;
        assert!(words(drain(&desired(1, &[]), &seen, &cell("c0"))).contains("no cell can take over the ranges of c0"));
        assert!(drain(&desired(2, &[]), &seen, &cell("c0")).is_ok(), "another one is about to come");
    }

    #[test]
    fn a_range_goes_only_to_a_cell_that_keeps_it() {
        let mut seen = observed(&[("c0", &[ALL]), ("c1", &[])]);
        let check = |desired: &Desired, seen: &Observed| check_move(desired, seen, range("10-20"), &cell("c1"));
        assert!(check(&desired(2, &[]), &seen).is_ok());
        assert!(words(check(&desired(2, &["c1"]), &seen)).contains("chatctl drain c1 --undo"));
        assert!(words(check(&desired(1, &[]), &seen)).contains("c1 is being removed by a scale-down"));
        status(&mut seen, "c1").retired = true;
        assert!(words(check(&desired(2, &[]), &seen)).contains("is decommissioned"));
    }

    #[test]
    fn a_range_that_nobody_owns_is_not_moved() {
        let seen = observed(&[("c0", &["0-10"]), ("c1", &[])]);
        assert!(words(check_move(&desired(2, &[]), &seen, range("0-11"), &cell("c1"))).contains("no reachable owner"));
    }
}

//! The manually requested moves, as stored in `cluster.json`: the pending ones, and the most recently completed ones.

use cell_types::{CellName, KeyRange, PlacementKey};
use serde::{Deserialize, Serialize};

use operator_plan::asked::{ByHand, WantedMove, keeps_ranges};
use operator_plan::{Action, Desired, Observed};

/// More concurrent moves than an administrator can follow. Every reconcile pass examines each of them.
const WANTED_MAX: usize = 64;

/// Enough for waiting commands, which poll several times per second.
const ARRIVED_MAX: usize = 16;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{WANTED_MAX} moves are already in progress; wait for some of them to finish")]
pub(crate) struct TooMany;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct MoveList {
    wanted: Vec<WantedMove>,
    /// Kept for waiting commands, because a range may have moved again since its move completed.
    arrived: Vec<WantedMove>,
}

impl MoveList {
    pub(crate) fn wanted(&self) -> &[WantedMove] {
        &self.wanted
    }

    pub(crate) fn has_arrived(&self, wanted: &WantedMove) -> bool {
        self.arrived.contains(wanted)
    }

    /// Merges these moves into a plan. They take precedence over the planner's own.
    pub(crate) fn over(&self, planned: Vec<Action>, desired: &Desired, observed: &Observed) -> Vec<Action> {
        let mut by_hand = ByHand::default();
        for wanted in self.wanted.iter().filter(|wanted| keeps_ranges(desired, observed, &wanted.to)) {
            by_hand.add(std::slice::from_ref(wanted), observed);
        }
        by_hand.over(planned)
    }

    /// Adds a move. It replaces the parts of earlier moves that it overlaps.
    pub(crate) fn add(&mut self, later: WantedMove) -> Result<(), TooMany> {
        let mut wanted = Vec::new();
        for WantedMove { range, to } in &self.wanted {
            wanted.extend(without(*range, later.range).into_iter().map(|range| WantedMove { range, to: to.clone() }));
        }
        if wanted.len() >= WANTED_MAX {
            return Err(TooMany);
        }
        self.arrived.retain(|arrived| *arrived != later);
        wanted.push(later);
        self.wanted = wanted;
        Ok(())
    }

    pub(crate) fn arrive(&mut self, wanted: &WantedMove) {
        self.give_up(wanted);
        self.arrived.push(wanted.clone());
        let old = self.arrived.len().saturating_sub(ARRIVED_MAX);
        self.arrived.drain(..old);
    }

    pub(crate) fn give_up(&mut self, given_up: &WantedMove) {
        self.wanted.retain(|wanted| wanted != given_up);
    }

    /// Drops the pending moves to this cell.
    pub(crate) fn forget(&mut self, cell: &CellName) {
        self.wanted.retain(|wanted| wanted.to != *cell);
    }
}

/// The parts of `range` that lie outside `other`.
fn without(range: KeyRange, other: KeyRange) -> Vec<KeyRange> {
    let before = KeyRange::new(range.start(), u128::from(other.start().get()).min(range.end()));
    let after = u64::try_from(other.end()).ok().map(|end| PlacementKey::new(end).max(range.start()));
    let after = after.and_then(|start| KeyRange::new(start, range.end()).ok());
    before.ok().into_iter().chain(after).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::example::{cell, range};

    const ALL: &str = "0-10000000000000000";

    fn wanted(text: &str, to: &str) -> WantedMove {
        WantedMove { range: range(text), to: cell(to) }
    }

    #[test]
    fn where_two_wishes_overlap_the_later_counts() {
        let mut list = MoveList::default();
        for wish in [wanted("0-10", "c1"), wanted("10-30", "c2"), wanted("8-20", "c3")] {
            list.add(wish).unwrap();
        }
        assert_eq!(list.wanted(), [wanted("0-8", "c1"), wanted("20-30", "c2"), wanted("8-20", "c3")]);
        list.add(wanted(ALL, "c0")).unwrap();
        assert_eq!(list.wanted(), [wanted(ALL, "c0")]);
        list.add(wanted("0-10", "c1")).unwrap();
        assert_eq!(list.wanted(), [wanted("10-10000000000000000", "c0"), wanted("0-10", "c1")]);
        list.forget(&cell("c0"));
        assert_eq!(list.wanted(), [wanted("0-10", "c1")]);
    }

    #[test]
    fn an_arrival_is_remembered_until_the_same_is_asked_for_again() {
        let mut list = MoveList::default();
        let (first, other) = (wanted("0-10", "c1"), wanted("10-20", "c1"));
        list.add(first.clone()).unwrap();
        list.add(other.clone()).unwrap();
        list.arrive(&first);
        list.give_up(&other);
        assert!(list.wanted().is_empty() && list.has_arrived(&first) && !list.has_arrived(&other));
        list.add(first.clone()).unwrap();
        assert!(!list.has_arrived(&first));
    }

    #[test]
    fn only_so_many_are_kept() {
        let mut list = MoveList::default();
        let piece = |n: usize| wanted(&format!("{n:x}0-{n:x}8"), "c1");
        (0..WANTED_MAX).for_each(|n| list.add(piece(n)).unwrap());
        assert_eq!(list.add(piece(WANTED_MAX)), Err(TooMany));
        assert_eq!(list.wanted().len(), WANTED_MAX);
        (0..WANTED_MAX).for_each(|n| list.arrive(&piece(n)));
        assert!(list.wanted().is_empty() && !list.has_arrived(&piece(0)) && list.has_arrived(&piece(WANTED_MAX - 1)));
    }
}

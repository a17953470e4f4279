//! The manually requested moves, as stored in `cluster.json`: the pending ones, and the most recently completed ones.

use cell_types::{CellName, KeyRange, PlacementKey};
use serde::{Deserialize, Serialize};

use planner::manual_moves::{ManualMoves, RequestedMove, keeps_ranges};
use planner::{Action, Desired, Observed};

/// More concurrent moves than an administrator can follow. Every reconcile pass examines each of them.
const PENDING_MAX: usize = 64;

/// Enough for waiting commands, which poll several times per second.
const COMPLETED_MAX: usize = 16;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{PENDING_MAX} moves are already in progress; wait for some of them to finish")]
pub(crate) struct TooMany;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct MoveList {
    wanted: Vec<RequestedMove>,
    /// Kept for waiting commands, because a range may have moved again since its move completed.
    #[serde(rename = "arrived")]
    completed: Vec<RequestedMove>,
}

impl MoveList {
    pub(crate) fn wanted(&self) -> &[RequestedMove] {
        &self.wanted
    }

    pub(crate) fn is_completed(&self, wanted: &RequestedMove) -> bool {
        self.completed.contains(wanted)
    }

    /// Merges these moves into a plan. They take precedence over the planner's own.
    pub(crate) fn merge_into(&self, planned: Vec<Action>, desired: &Desired, observed: &Observed) -> Vec<Action> {
        let mut manual = ManualMoves::default();
        for wanted in self.wanted.iter().filter(|wanted| keeps_ranges(desired, observed, &wanted.to)) {
            manual.add(std::slice::from_ref(wanted), observed);
        }
        manual.merge_into(planned)
    }

    /// Adds a move. It replaces the parts of earlier moves that it overlaps.
    pub(crate) fn add(&mut self, later: RequestedMove) -> Result<(), TooMany> {
        let mut wanted = Vec::new();
        for RequestedMove { range, to } in &self.wanted {
            wanted
                .extend(subtract(*range, later.range).into_iter().map(|range| RequestedMove { range, to: to.clone() }));
        }
        if wanted.len() >= PENDING_MAX {
            return Err(TooMany);
        }
        self.completed.retain(|completed| *completed != later);
        wanted.push(later);
        self.wanted = wanted;
        Ok(())
    }

    pub(crate) fn complete(&mut self, wanted: &RequestedMove) {
        self.cancel(wanted);
        self.completed.push(wanted.clone());
        let old = self.completed.len().saturating_sub(COMPLETED_MAX);
        self.completed.drain(..old);
    }

    pub(crate) fn cancel(&mut self, cancelled: &RequestedMove) {
        self.wanted.retain(|wanted| wanted != cancelled);
    }

    /// Drops the pending moves to this cell.
    pub(crate) fn forget(&mut self, cell: &CellName) {
        self.wanted.retain(|wanted| wanted.to != *cell);
    }
}

/// The parts of `range` that lie outside `other`.
fn subtract(range: KeyRange, other: KeyRange) -> Vec<KeyRange> {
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

    fn wanted(text: &str, to: &str) -> RequestedMove {
        RequestedMove { range: range(text), to: cell(to) }
    }

    #[test]
    fn the_later_of_two_overlapping_moves_wins() {
        let mut list = MoveList::default();
        for request in [wanted("0-10", "c1"), wanted("10-30", "c2"), wanted("8-20", "c3")] {
            list.add(request).unwrap();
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
    fn a_completed_move_is_remembered_until_it_is_requested_again() {
        let mut list = MoveList::default();
        let (first, other) = (wanted("0-10", "c1"), wanted("10-20", "c1"));
        list.add(first.clone()).unwrap();
        list.add(other.clone()).unwrap();
        list.complete(&first);
        list.cancel(&other);
        assert!(list.wanted().is_empty() && list.is_completed(&first) && !list.is_completed(&other));
        list.add(first.clone()).unwrap();
        assert!(!list.is_completed(&first));
    }

    #[test]
    fn both_lists_are_bounded() {
        let mut list = MoveList::default();
        let piece = |n: usize| wanted(&format!("{n:x}0-{n:x}8"), "c1");
        (0..PENDING_MAX).for_each(|n| list.add(piece(n)).unwrap());
        assert_eq!(list.add(piece(PENDING_MAX)), Err(TooMany));
        assert_eq!(list.wanted().len(), PENDING_MAX);
        (0..PENDING_MAX).for_each(|n| list.complete(&piece(n)));
        assert!(
            list.wanted().is_empty() && !list.is_completed(&piece(0)) && list.is_completed(&piece(PENDING_MAX - 1))
        );
    }
}

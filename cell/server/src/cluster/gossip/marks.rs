//! How far each cell's log is known to be committed. A cell whose log contradicts its mark has lost committed entries.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard};

use cell_types::{CellName, Incarnation};
use serde::{Deserialize, Serialize};

/// An entry that a leader has applied. Among marks of the same cell, the greatest wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CommitMark {
    pub incarnation: Incarnation,
    pub index: u64,
    pub term: u64,
    /// Random for each period of leadership: a cell that was rolled back uses terms and node IDs again.
    pub author: u64,
}

/// Kept in memory only.
#[derive(Default)]
pub(super) struct CommitMarks {
    by_cell: Mutex<BTreeMap<CellName, CommitMark>>,
    is_synced: AtomicBool,
    /// The last mark that this process wrote as a leader.
    published: Mutex<Option<CommitMark>>,
    /// The position in the rotation through the marks of third cells, which messages relay.
    turn: AtomicUsize,
}

impl CommitMarks {
    pub(super) fn of(&self, cell: &CellName) -> Option<CommitMark> {
        self.by_cell().get(cell).copied()
    }

    pub(super) fn merge(&self, marks: Vec<(CellName, CommitMark)>) {
        let mut by_cell = self.by_cell();
        for (cell, mark) in marks {
            by_cell.entry(cell).and_modify(|known| *known = mark.max(*known)).or_insert(mark);
        }
    }

    /// Records that marks were merged from a process that would have this cell's latest mark.
    pub(super) fn set_synced(&self) {
        self.is_synced.store(true, Ordering::SeqCst);
    }

    /// Replaces this cell's mark, but only if the leader has `checked` it, and only after marks were received from
    /// another cell. Otherwise a cell that was rolled back could grow past its mark and overwrite the evidence.
    pub(super) fn publish(&self, cell: &CellName, checked: Option<CommitMark>, mark: CommitMark) {
        let mut by_cell = self.by_cell();
        if self.is_synced.load(Ordering::SeqCst) && by_cell.get(cell).copied() == checked && checked < Some(mark) {
            by_cell.insert(cell.clone(), mark);
            *self.published() = Some(mark);
        }
    }

    /// Whether this process wrote the latest mark of its cell, which is true until it receives one from a later leader.
    pub(super) fn is_author(&self, cell: &CellName) -> bool {
        self.of(cell).is_some_and(|mark| *self.published() == Some(mark))
    }

    /// The next `count` numbers of an endless sequence.
    pub(super) fn next_turns(&self, count: usize) -> impl Iterator<Item = usize> {
        let first = self.turn.fetch_add(count, Ordering::Relaxed);
        (0..count).map(move |offset| first.wrapping_add(offset))
    }

    fn published(&self) -> MutexGuard<'_, Option<CommitMark>> {
        self.published.lock().expect("no panic happens under this lock")
    }

    fn by_cell(&self) -> MutexGuard<'_, BTreeMap<CellName, CommitMark>> {
        self.by_cell.lock().expect("no panic happens under this lock")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(index: u64) -> CommitMark {
        CommitMark { incarnation: Incarnation::new(1), index, term: 2, author: 3 }
    }

    #[test]
    fn a_leader_overwrites_only_a_mark_that_it_has_checked() {
        let (marks, cell) = (CommitMarks::default(), "c0".parse::<CellName>().unwrap());
        marks.publish(&cell, None, mark(900));
        assert_eq!(marks.of(&cell), None, "no other cell was heard yet");
        marks.merge(vec![(cell.clone(), mark(500)), (cell.clone(), mark(400))]);
        marks.set_synced();
        marks.publish(&cell, None, mark(900));
        assert_eq!(marks.of(&cell), Some(mark(500)));
        marks.publish(&cell, Some(mark(500)), mark(900));
        assert_eq!(marks.of(&cell), Some(mark(900)));
    }

    #[test]
    fn a_mark_has_its_golden_bytes() {
        assert_eq!(postcard::to_vec(&mark(9)).unwrap(), [1, 9, 2, 3]);
    }
}

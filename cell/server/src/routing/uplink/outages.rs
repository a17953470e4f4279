//! Detects which cells are down from their answers. Links do not show it: a leader without a quorum keeps them open,
//! and so does one that hangs.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use cell_gateway::home::FromHome;
use cell_types::{CellName, KeyRange, PlacementKey};
use tokio::time::Instant;

/// A cell counts as down when it has answered no command for this long after one was sent. A failover takes a second,
/// or two on a busy machine.
pub(super) const DOWN_AFTER: Duration = Duration::from_secs(3);

/// The state of a cell that got no command for this long is unknown. It is longer than clients wait before they retry.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(60);

/// Tracks the cells that owe this gateway an answer.
#[derive(Default)]
pub(super) struct OutageDetector(Mutex<BTreeMap<CellName, Unanswered>>);

/// When commands were sent since the cell's last answer.
struct Unanswered {
    first: Instant,
    last: Instant,
    /// The key of the last command.
    key: PlacementKey,
}

impl OutageDetector {
    /// Records a command for this cell, whether or not there is a link to it.
    pub(super) fn record_command(&self, cell: &CellName, key: PlacementKey) {
        let (now, mut cells) = (Instant::now(), self.cells());
        match cells.get_mut(cell) {
            Some(pending) if now - pending.last < FORGOTTEN_AFTER => (pending.last, pending.key) = (now, key),
            _ => drop(cells.insert(cell.clone(), Unanswered { first: now, last: now, key })),
        }
    }

    pub(super) fn record_message(&self, cell: &CellName, message: &FromHome) {
        let is_serving = match message {
            FromHome::Response { result, .. } => !result.as_ref().is_err_and(|error| error.is_misrouted),
            FromHome::Working { .. } => true,
            _ => false,
        };
        if is_serving {
            self.cells().remove(cell);
        }
    }

    /// Clears the commands for ranges that have moved, because their new owners answer them.
    pub(super) fn clear_moved(&self, moved: &[KeyRange]) {
        self.cells().retain(|_, pending| !moved.iter().any(|range| range.contains(pending.key)));
    }

    pub(super) fn is_down(&self, cell: &CellName) -> bool {
        let is_down =
            |pending: &Unanswered| pending.first.elapsed() >= DOWN_AFTER && pending.last.elapsed() < FORGOTTEN_AFTER;
        self.cells().get(cell).is_some_and(is_down)
    }

    fn cells(&self) -> MutexGuard<'_, BTreeMap<CellName, Unanswered>> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

#[cfg(test)]
mod tests {
    use cell_gateway::home::{RequestId, SessionId};
    use cell_protocol::ErrorCode;
    use cell_protocol::Failure;
    use tokio::time::advance;

    use super::*;

    const KEY: PlacementKey = PlacementKey::new(7);

    fn refusal(is_misrouted: bool) -> FromHome {
        let error = Failure { is_misrouted, ..Failure::new(ErrorCode::Unavailable, "") };
        FromHome::Response { session: SessionId(1), request: RequestId(1), result: Err(error) }
    }

    #[tokio::test(start_paused = true)]
    async fn a_cell_is_down_from_some_seconds_after_a_command_until_it_decides_one() {
        let (outages, cell) = (OutageDetector::default(), "c1".parse().unwrap());
        for _ in 0..3 {
            assert!(!outages.is_down(&cell));
            outages.record_command(&cell, KEY);
            advance(DOWN_AFTER / 3).await;
        }
        outages.record_message(&cell, &refusal(true));
        assert!(outages.is_down(&cell) && !outages.is_down(&"c2".parse().unwrap()));
        outages.record_message(&cell, &refusal(false));
        assert!(!outages.is_down(&cell));
    }

    #[tokio::test(start_paused = true)]
    async fn a_cell_that_waits_for_the_hook_is_not_down() {
        let (outages, cell) = (OutageDetector::default(), "c1".parse().unwrap());
        outages.record_command(&cell, KEY);
        outages.record_message(&cell, &FromHome::Working { session: SessionId(1) });
        advance(DOWN_AFTER).await;
        assert!(!outages.is_down(&cell));
    }

    #[tokio::test(start_paused = true)]
    async fn a_cell_owes_no_answer_for_a_range_that_has_left() {
        let (outages, cell) = (OutageDetector::default(), "c1".parse().unwrap());
        outages.record_command(&cell, KEY);
        advance(DOWN_AFTER).await;
        outages.clear_moved(&["64-128".parse().unwrap()]);
        assert!(outages.is_down(&cell));
        outages.clear_moved(&["0-64".parse().unwrap()]);
        assert!(!outages.is_down(&cell));
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_that_was_lost_long_ago_does_not_count() {
        let (outages, cell) = (OutageDetector::default(), "c1".parse().unwrap());
        outages.record_command(&cell, KEY);
        advance(FORGOTTEN_AFTER).await;
        assert!(!outages.is_down(&cell));
        outages.record_command(&cell, KEY);
        assert!(!outages.is_down(&cell));
    }
}

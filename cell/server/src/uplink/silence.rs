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
pub(super) struct Silences(Mutex<BTreeMap<CellName, Asked>>);

/// When commands were sent since the cell's last answer.
struct Asked {
    first: Instant,
    last: Instant,
    /// The key of the last command.
    key: PlacementKey,
}

impl Silences {
    /// Records a command for this cell, whether or not there is a link to it.
    pub(super) fn ask(&self, cell: &CellName, key: PlacementKey) {
        let (now, mut cells) = (Instant::now(), self.cells());
        match cells.get_mut(cell) {
            Some(asked) if now - asked.last < FORGOTTEN_AFTER => (asked.last, asked.key) = (now, key),
            _ => drop(cells.insert(cell.clone(), Asked { first: now, last: now, key })),
        }
    }

    pub(super) fn hear(&self, cell: &CellName, message: &FromHome) {
        let is_serving = match message {
            FromHome::Answered { result, .. } => !result.as_ref().is_err_and(|error| error.elsewhere),
            FromHome::Working { .. } => true,
            _ => false,
        };
        if is_serving {
            self.cells().remove(cell);
        }
    }

    /// Clears the commands for ranges that have moved, because their new owners answer them.
    pub(super) fn excuse(&self, moved: &[KeyRange]) {
        self.cells().retain(|_, asked| !moved.iter().any(|range| range.contains(asked.key)));
    }

    pub(super) fn is_down(&self, cell: &CellName) -> bool {
        let is_down = |asked: &Asked| asked.first.elapsed() >= DOWN_AFTER && asked.last.elapsed() < FORGOTTEN_AFTER;
        self.cells().get(cell).is_some_and(is_down)
    }

    fn cells(&self) -> MutexGuard<'_, BTreeMap<CellName, Asked>> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

#[cfg(test)]
mod tests {
    use cell_gateway::home::{HomeError, RequestId, SessionId};
    use cell_protocol::ErrorCode;
    use tokio::time::advance;

    use super::*;

    const KEY: PlacementKey = PlacementKey::new(7);

    fn refusal(elsewhere: bool) -> FromHome {
        let error = HomeError { code: ErrorCode::Unavailable, retry_ms: None, message: String::new(), elsewhere };
        FromHome::Answered { session: SessionId(1), request: RequestId(1), result: Err(error) }
    }

    #[tokio::test(start_paused = true)]
    async fn a_cell_is_down_from_some_seconds_after_a_command_until_it_decides_one() {
        let (silences, cell) = (Silences::default(), "c1".parse().unwrap());
        for _ in 0..3 {
            assert!(!silences.is_down(&cell));
            silences.ask(&cell, KEY);
            advance(DOWN_AFTER / 3).await;
        }
        silences.hear(&cell, &refusal(true));
        assert!(silences.is_down(&cell) && !silences.is_down(&"c2".parse().unwrap()));
        silences.hear(&cell, &refusal(false));
        assert!(!silences.is_down(&cell));
    }

    #[tokio::test(start_paused = true)]
    async fn a_cell_that_waits_for_the_hook_is_not_down() {
        let (silences, cell) = (Silences::default(), "c1".parse().unwrap());
        silences.ask(&cell, KEY);
        silences.hear(&cell, &FromHome::Working { session: SessionId(1) });
        advance(DOWN_AFTER).await;
        assert!(!silences.is_down(&cell));
    }

    #[tokio::test(start_paused = true)]
    async fn a_cell_owes_no_answer_for_a_range_that_has_left() {
        let (silences, cell) = (Silences::default(), "c1".parse().unwrap());
        silences.ask(&cell, KEY);
        advance(DOWN_AFTER).await;
        silences.excuse(&["64-128".parse().unwrap()]);
        assert!(silences.is_down(&cell));
        silences.excuse(&["0-64".parse().unwrap()]);
        assert!(!silences.is_down(&cell));
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_that_was_lost_long_ago_does_not_count() {
        let (silences, cell) = (Silences::default(), "c1".parse().unwrap());
        silences.ask(&cell, KEY);
        advance(FORGOTTEN_AFTER).await;
        assert!(!silences.is_down(&cell));
        silences.ask(&cell, KEY);
        assert!(!silences.is_down(&cell));
    }
}

//! Checks that a state is recoverable: without further faults, leaders finish the open moves and then move the range to
//! each cell in turn.

use super::Moving;
use super::cell::{Answer, Cell, CellId, StageRows, Term};
use super::rows::Rows;

/// A term later than all previous ones.
const TERM: Term = Term::MAX;

/// One offer may discard staged rows, and others may arrive while rows are deleted in two pieces.
const OFFERS_MAX: u8 = 4;

/// Whether the range can still visit every live cell, despite any leftover state.
pub fn can_move_on(model: &Moving, cells: &[Cell]) -> bool {
    let mut cells = cells.to_vec();
    for source in 0..cells.len() {
        finish_move(model, &mut cells, source);
    }
    let Some(first) = cells.iter().position(|cell| cell.serves(model)) else { return false };
    let others = (1..cells.len()).map(|step| (first + step) % cells.len());
    let live: Vec<_> = others.filter(|index| !cells[*index].is_decommissioned).collect();
    if live.is_empty() {
        return true;
    }
    let sources = [&first].into_iter().chain(&live);
    sources.zip(live.iter().chain([&first])).all(|(source, to)| move_range(model, &mut cells, *source, *to).is_some())
}

fn finish_move(model: &Moving, cells: &mut [Cell], source: usize) {
    let Some(outgoing) = cells[source].outgoing else { return };
    match cells[usize::from(outgoing.to)].refuse_range(outgoing.attempt, model) {
        Some(Answer::Installed) => cells[source].release_range(outgoing.attempt, model),
        Some(Answer::Refused) => cells[source].abort_move(outgoing.attempt, true, model),
        None => {}
    }
}

fn move_range(model: &Moving, cells: &mut [Cell], source: usize, to: usize) -> Option<()> {
    cells[source].start_move(CellId::try_from(to).ok()?, model);
    let attempt = cells[source].outgoing?.attempt;
    for _ in 0..OFFERS_MAX {
        cells[to].offer_range(attempt, TERM, model);
        if let Some(epoch) = cells[to].deleting {
            cells[to].forget_rows(epoch, model);
        }
    }
    let rows = cells[source].rows;
    let chunk = StageRows { attempt, term: TERM, number: 0, since: Rows::default(), now: rows };
    cells[to].stage_rows(&chunk, model);
    cells[source].freeze_range(attempt, model);
    if cells[to].install_range(attempt, &rows, model) == Some(Answer::Installed) {
        cells[source].release_range(attempt, model);
    }
    cells[to].serves(model).then_some(())
}

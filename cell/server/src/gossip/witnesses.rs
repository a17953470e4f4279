//! Keeps a cell's latest mark retrievable, although a message carries only a few marks.
//!
//! In a small cluster every message carries all marks. In a larger one, a message carries the marks of the two
//! communicating cells, and some others in rotation. Every process therefore still gets every mark, but minutes late at
//! 1,000 cells. To cover the last seconds, each cell has *witnesses*: the cells that follow it on the ring. Its leader
//! contacts one of their replicas every second, and each of its processes queries all of them after a start, before it
//! may publish a mark of its own.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cell_raft::runtime::spawn;
use cell_types::{CellName, ReplicaName};
use futures_util::future::join_all;
use tokio::time::sleep;

use super::Board;
use super::exchange::talk;
use super::marks::Mark;
use crate::peers::Mesh;

/// The most marks in one message, at about 20 bytes each. A cluster with no more cells than this needs no witnesses.
const MARKS_MAX: usize = 10;

/// The last seconds of a cell's log are forgotten only if all processes of this many cells restart together with it.
const WITNESS_CELLS: usize = 4;

const VISIT_INTERVAL: Duration = Duration::from_secs(1);

/// While a process catches up on descriptors, each batch changes its witnesses. Querying them all would fetch the
/// remaining descriptors many times.
const SETTLED_AFTER: Duration = Duration::from_millis(200);

pub(super) fn are_needed(board: &Board) -> bool {
    board.living() + board.unheard_owners().len() > MARKS_MAX
}

/// The marks for the next message between this cell and the peer's.
pub(super) fn marks_for(board: &Board, own: &CellName, peer: Option<CellName>) -> Vec<(CellName, Mark)> {
    let mut cells: BTreeSet<_> = peer.into_iter().chain([own.clone()]).filter(|cell| !board.has_ended(cell)).collect();
    if board.others(own) < MARKS_MAX {
        cells.extend(board.next_cells(own, MARKS_MAX));
    } else {
        cells.extend(board.marks.next_turns(MARKS_MAX - 2).filter_map(|nth| board.other(own, nth)));
    }
    cells.into_iter().filter_map(|cell| board.mark(&cell).map(|mark| (cell, mark))).collect()
}

/// Runs until the process exits.
pub(super) async fn visit(board: &Arc<Board>, mesh: &Arc<Mesh>) {
    let own = &mesh.belonging().cell;
    let ask = |witness: &ReplicaName| talk(board.clone(), mesh.clone(), witness.clone());
    let (mut changes, mut surveyed, mut turn) = (board.changes(), Vec::new(), 0);
    loop {
        let witnesses = of(board, own);
        if witnesses.is_empty() {
            changes.changed().await.expect("the board outlives this call");
            continue;
        }
        if witnesses != surveyed {
            sleep(SETTLED_AFTER).await;
            if of(board, own) != witnesses {
                continue;
            }
            // A witness also sends missing descriptors, which may change the set of witnesses.
            if join_all(witnesses.iter().map(ask)).await.contains(&true) && of(board, own) == witnesses {
                board.marks.note_heard();
                surveyed = witnesses;
            }
        } else if board.marks.is_author(own) {
            turn = (turn + 1) % witnesses.len();
            spawn(ask(&witnesses[turn]));
        }
        sleep(VISIT_INTERVAL).await;
    }
}

/// The replicas of a cell's witnesses. Adjacent items belong to different cells.
pub(super) fn of(board: &Board, cell: &CellName) -> Vec<ReplicaName> {
    let cells = board.next_cells(cell, if are_needed(board) { WITNESS_CELLS } else { 0 });
    let cards = cells.iter().filter_map(|cell| board.card(cell));
    let mut replicas: Vec<_> = cards.flat_map(|card| card.replicas).map(|(replica, _)| replica).collect();
    replicas.sort_by_key(ReplicaName::ordinal);
    replicas
}

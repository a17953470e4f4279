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

use super::DescriptorSet;
use super::exchange::exchange_with;
use super::marks::CommitMark;
use crate::cluster::peers::Mesh;

/// The most marks in one message, at about 20 bytes each. A cluster with no more cells than this needs no witnesses.
const MARKS_MAX: usize = 10;

/// The last seconds of a cell's log are forgotten only if all processes of this many cells restart together with it.
const WITNESS_CELLS: usize = 4;

const SYNC_INTERVAL: Duration = Duration::from_secs(1);

/// While a process catches up on descriptors, each batch changes its witnesses. Querying them all would fetch the
/// remaining descriptors many times.
const SETTLED_AFTER: Duration = Duration::from_millis(200);

pub(super) fn are_needed(descriptors: &DescriptorSet) -> bool {
    descriptors.active_count() + descriptors.undiscovered_owners().len() > MARKS_MAX
}

/// The marks for the next message between this cell and the peer's.
pub(super) fn marks_for(
    descriptors: &DescriptorSet,
    own: &CellName,
    peer: Option<CellName>,
) -> Vec<(CellName, CommitMark)> {
    let mut cells: BTreeSet<_> =
        peer.into_iter().chain([own.clone()]).filter(|cell| !descriptors.is_decommissioned(cell)).collect();
    if descriptors.others(own) < MARKS_MAX {
        cells.extend(descriptors.next_cells(own, MARKS_MAX));
    } else {
        cells.extend(descriptors.marks.next_turns(MARKS_MAX - 2).filter_map(|nth| descriptors.other(own, nth)));
    }
    cells.into_iter().filter_map(|cell| descriptors.mark(&cell).map(|mark| (cell, mark))).collect()
}

/// Runs until the process exits.
pub(super) async fn sync(descriptors: &Arc<DescriptorSet>, mesh: &Arc<Mesh>) {
    let own = &mesh.identity().cell;
    let contact = |witness: &ReplicaName| exchange_with(descriptors.clone(), mesh.clone(), witness.clone());
    let (mut changes, mut synced, mut turn) = (descriptors.changes(), Vec::new(), 0);
    loop {
        let witnesses = of(descriptors, own);
        if witnesses.is_empty() {
            changes.changed().await.expect("the board outlives this call");
            continue;
        }
        if witnesses != synced {
            sleep(SETTLED_AFTER).await;
            if of(descriptors, own) != witnesses {
                continue;
            }
            // A witness also sends missing descriptors, which may change the set of witnesses.
            if join_all(witnesses.iter().map(contact)).await.contains(&true) && of(descriptors, own) == witnesses {
                descriptors.marks.set_synced();
                synced = witnesses;
            }
        } else if descriptors.marks.is_author(own) {
            turn = (turn + 1) % witnesses.len();
            spawn(contact(&witnesses[turn]));
        }
        sleep(SYNC_INTERVAL).await;
    }
}

/// The replicas of a cell's witnesses. Adjacent items belong to different cells.
pub(super) fn of(descriptors: &DescriptorSet, cell: &CellName) -> Vec<ReplicaName> {
    let cells = descriptors.next_cells(cell, if are_needed(descriptors) { WITNESS_CELLS } else { 0 });
    let witnesses = cells.iter().filter_map(|cell| descriptors.get(cell));
    let mut replicas: Vec<_> =
        witnesses.flat_map(|descriptor| descriptor.replicas).map(|(replica, _)| replica).collect();
    replicas.sort_by_key(ReplicaName::ordinal);
    replicas
}

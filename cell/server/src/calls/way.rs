//! The channel to one cell's leader: discovers the leader among the cell's replicas, and keeps one connection to it for
//! all users of the channel.

use std::sync::{Arc, Mutex, MutexGuard};

use cell_types::{CellName, ReplicaName};

use super::Failed;
use super::trunk::{Sharing, Trunk};
use crate::gossip::{Board, Lead};
use crate::peers::{Mesh, Peer, Purpose};

/// Channels to different cells share nothing, so a cell that is slow or down delays only its own calls.
pub(super) struct Way {
    cell: CellName,
    sharing: Sharing,
    search: Mutex<Search>,
    /// Held by the one caller that dials on behalf of all.
    dialling: tokio::sync::Mutex<()>,
}

/// A connection to the replica that is presumed to be the leader.
pub(super) struct Open {
    pub(super) trunk: Trunk,
    pub(super) peer: Peer,
    pub(super) lead: Lead,
}

#[derive(Default)]
struct Search {
    open: Option<Arc<Open>>,
    hint: Option<ReplicaName>,
    attempt: usize,
    dials_failed: u64,
}

impl Search {
    /// Moves on to the leader's successor if one is known, or else to the next replica in turn.
    fn give_up(&mut self, board: &Board, lead: &Lead) {
        self.attempt = if board.is_replaced(lead) { 0 } else { self.attempt + 1 };
    }

    /// Returns whether this was still the current connection. Of the many calls that fail with it, only the first
    /// advances the search.
    fn close(&mut self, open: &Arc<Open>) -> bool {
        self.open.take_if(|current| Arc::ptr_eq(current, open)).is_some()
    }
}

impl Way {
    pub(super) fn new(cell: CellName, sharing: Sharing) -> Arc<Self> {
        Arc::new(Self { cell, sharing, search: Mutex::default(), dialling: tokio::sync::Mutex::default() })
    }

    /// Returns the open connection, or dials the next replica that may be the leader. `None` if that replica does not
    /// respond.
    pub(super) async fn connect(&self, board: &Board, mesh: &Mesh) -> Result<Option<Arc<Open>>, Failed> {
        let failed_before = self.search().dials_failed;
        let _alone = self.dialling.lock().await;
        let (to, incarnation) = {
            let mut search = self.search();
            match search.open.clone() {
                Some(open) if board.is_replaced(&open.lead) => search.give_up(board, &open.lead),
                Some(open) if open.trunk.is_usable() => return Ok(Some(open)),
                // A failed dial that this caller waited for counts as its own. Otherwise each caller would wait for the
                // dials of all earlier ones.
                None if search.dials_failed != failed_before => return Ok(None),
                Some(_) | None => {}
            }
            search.open = None;
            let (known, incarnation) = board.replica(&self.cell, search.attempt).ok_or(Failed::NoSuchCell)?;
            (search.hint.take().unwrap_or(known), incarnation)
        };
        let lead = board.lead(&self.cell, &to);
        let met = tokio::select! {
            biased;
            dialled = mesh.meet(&to, Some(incarnation), Purpose::Commands) => {
                dialled.inspect_err(|error| tracing::debug!(%error, %to, "failed to reach a replica of another cell")).ok()
            }
            () = board.replaced(&lead) => None,
        };
        let mut search = self.search();
        if let Some((connection, peer)) = met {
            search.open = Some(Arc::new(Open { trunk: Trunk::start(connection, self.sharing), peer, lead }));
        } else {
            search.dials_failed += 1;
            search.give_up(board, &lead);
        }
        Ok(search.open.clone())
    }

    /// Handles a replica that is not the leader, and may have named the leader.
    pub(super) fn redirect(&self, open: &Arc<Open>, leader: Option<ReplicaName>) {
        let mut search = self.search();
        if search.close(open) {
            search.attempt += usize::from(leader.is_none());
            search.hint = leader;
        }
    }

    /// Handles a replica that has not responded.
    pub(super) fn give_up(&self, board: &Board, open: &Arc<Open>) {
        let mut search = self.search();
        if search.close(open) {
            search.give_up(board, &open.lead);
        }
    }

    fn search(&self) -> MutexGuard<'_, Search> {
        self.search.lock().expect("no panic happens under this lock")
    }
}

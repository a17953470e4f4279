//! The channel to one cell's leader: discovers the leader among the cell's replicas, and keeps one connection to it for
//! all users of the channel.

use std::sync::{Arc, Mutex, MutexGuard};

use cell_types::{CellName, ReplicaName};

use super::CallError;
use super::multiplexer::{Multiplexer, Sharing};
use crate::cluster::gossip::{DescriptorSet, PresumedLeader};
use crate::cluster::peers::{Mesh, Peer, Purpose};

/// Channels to different cells share nothing, so a cell that is slow or down delays only its own calls.
pub(super) struct LeaderChannel {
    cell: CellName,
    sharing: Sharing,
    discovery: Mutex<Discovery>,
    /// Held by the one caller that dials on behalf of all.
    dialling: tokio::sync::Mutex<()>,
}

/// A connection to the replica that is presumed to be the leader.
pub(super) struct LeaderConnection {
    pub(super) multiplexer: Multiplexer,
    pub(super) peer: Peer,
    pub(super) presumed: PresumedLeader,
}

#[derive(Default)]
struct Discovery {
    open: Option<Arc<LeaderConnection>>,
    hint: Option<ReplicaName>,
    attempt: usize,
    dials_failed: u64,
}

impl Discovery {
    /// Moves on to the leader's successor if one is known, or else to the next replica in turn.
    fn advance(&mut self, descriptors: &DescriptorSet, presumed: &PresumedLeader) {
        self.attempt = if descriptors.is_replaced(presumed) { 0 } else { self.attempt + 1 };
    }

    /// Returns whether this was still the current connection. Of the many calls that fail with it, only the first
    /// advances the search.
    fn close(&mut self, open: &Arc<LeaderConnection>) -> bool {
        self.open.take_if(|current| Arc::ptr_eq(current, open)).is_some()
    }
}

impl LeaderChannel {
    pub(super) fn new(cell: CellName, sharing: Sharing) -> Arc<Self> {
        Arc::new(Self { cell, sharing, discovery: Mutex::default(), dialling: tokio::sync::Mutex::default() })
    }

    /// Returns the open connection, or dials the next replica that may be the leader. `None` if that replica does not
    /// respond.
    pub(super) async fn connect(
        &self,
        descriptors: &DescriptorSet,
        mesh: &Mesh,
    ) -> Result<Option<Arc<LeaderConnection>>, CallError> {
        let failed_before = self.discovery().dials_failed;
        let _guard = self.dialling.lock().await;
        let (to, incarnation) = {
            let mut discovery = self.discovery();
            match discovery.open.clone() {
                Some(open) if descriptors.is_replaced(&open.presumed) => discovery.advance(descriptors, &open.presumed),
                Some(open) if open.multiplexer.is_usable() => return Ok(Some(open)),
                // A failed dial that this caller waited for counts as its own. Otherwise each caller would wait for the
                // dials of all earlier ones.
                None if discovery.dials_failed != failed_before => return Ok(None),
                Some(_) | None => {}
            }
            discovery.open = None;
            let (known, incarnation) =
                descriptors.replica(&self.cell, discovery.attempt).ok_or(CallError::NoSuchCell)?;
            (discovery.hint.take().unwrap_or(known), incarnation)
        };
        let presumed = descriptors.presume_leader(&self.cell, &to);
        let dialed = tokio::select! {
            biased;
            dialled = mesh.dial_peer(&to, Some(incarnation), Purpose::Commands) => {
                dialled.inspect_err(|error| tracing::debug!(%error, %to, "failed to reach a replica of another cell")).ok()
            }
            () = descriptors.replaced(&presumed) => None,
        };
        let mut discovery = self.discovery();
        if let Some((connection, peer)) = dialed {
            discovery.open = Some(Arc::new(LeaderConnection {
                multiplexer: Multiplexer::start(connection, self.sharing),
                peer,
                presumed,
            }));
        } else {
            discovery.dials_failed += 1;
            discovery.advance(descriptors, &presumed);
        }
        Ok(discovery.open.clone())
    }

    /// Handles a replica that is not the leader, and may have named the leader.
    pub(super) fn redirect(&self, open: &Arc<LeaderConnection>, leader: Option<ReplicaName>) {
        let mut discovery = self.discovery();
        if discovery.close(open) {
            discovery.attempt += usize::from(leader.is_none());
            discovery.hint = leader;
        }
    }

    /// Handles a replica that has not responded.
    pub(super) fn abandon(&self, descriptors: &DescriptorSet, open: &Arc<LeaderConnection>) {
        let mut discovery = self.discovery();
        if discovery.close(open) {
            discovery.advance(descriptors, &open.presumed);
        }
    }

    fn discovery(&self) -> MutexGuard<'_, Discovery> {
        self.discovery.lock().expect("no panic happens under this lock")
    }
}

//! The channel to one cell's leader: one search and one connection for all of the channel's users.

use std::sync::{Arc, Mutex, MutexGuard};

use cell_types::{CellName, ReplicaName};

use super::{CallError, Caller, Response, Trailer};
use crate::cluster::gossip::{DescriptorSet, PresumedLeader};
use crate::cluster::rpc::{LeaderSearch, Link};

/// Channels to different cells share nothing, so a cell that is slow or down delays only its own calls.
#[derive(Default)]
pub(super) struct LeaderChannel(Mutex<Discovery>);

/// The replica that is presumed to be the leader.
pub(super) struct Candidate {
    pub(super) link: Link<(Response, Trailer)>,
    pub(super) presumed: PresumedLeader,
}

#[derive(Default)]
struct Discovery {
    current: Option<Arc<Candidate>>,
    search: LeaderSearch,
}

impl LeaderChannel {
    /// The current candidate, or the next one if that is of no more use.
    pub(super) fn candidate(&self, caller: &Caller, cell: &CellName) -> Result<Arc<Candidate>, CallError> {
        let (Caller { descriptors, mesh, .. }, mut discovery) = (caller, self.discovery());
        match discovery.current.take() {
            Some(old) if descriptors.is_replaced(&old.presumed) => discovery.search = LeaderSearch::default(),
            Some(current) if !current.link.is_closed() && !current.link.has_abandoned() => {
                return Ok(discovery.current.insert(current).clone());
            }
            Some(_) | None => {}
        }
        let to = discovery.search.candidate(descriptors, cell).ok_or(CallError::NoSuchCell)?;
        let presumed = descriptors.presume_leader(cell, &to.0);
        Ok(discovery.current.insert(Arc::new(Candidate { link: Link::new(mesh.clone(), to), presumed })).clone())
    }

    /// Gives up a candidate, which may have named the leader. Of the many calls that fail with it, only the first advances the search.
    pub(super) fn miss(&self, descriptors: &DescriptorSet, missed: &Arc<Candidate>, leader: Option<ReplicaName>) {
        let mut discovery = self.discovery();
        if discovery.current.take_if(|current| Arc::ptr_eq(current, missed)).is_none() {
            return;
        }
        if descriptors.is_replaced(&missed.presumed) {
            discovery.search = LeaderSearch::default();
        } else {
            discovery.search.miss(leader);
        }
    }

    fn discovery(&self) -> MutexGuard<'_, Discovery> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

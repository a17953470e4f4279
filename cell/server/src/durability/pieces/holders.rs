//! The calling side: which replicas hold pieces, and which of them respond.
//!
//! A holder is down from a request without a response until a probe gets one, so that no other request waits for its timeout.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cell_backup::cells::piece::Header;
use cell_backup::cells::{ListedPiece, Work};
use cell_backup::store::Cause;
use cell_backup::{Holder, HolderState, Holders};
use cell_raft::runtime::spawn;
use cell_types::{CellName, ReplicaName};
use futures_util::future::join_all;
use tokio::time::{Instant, timeout};

use super::Pieces;
use super::wire::{self, Request, Response};
use crate::cluster::peers::Purpose;

/// The intervals between probes of a holder that is down, and of one whose cell is decommissioned and probably deleted.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const RETIRED_PROBE_INTERVAL: Duration = Duration::from_secs(600);

/// A process that has just started discovers the other cells within a few rounds of gossip.
const DISCOVERED_WITHIN: Duration = Duration::from_secs(10);

/// The holders that are down, with the time of the last attempt to reach each.
#[derive(Default)]
pub(super) struct Outages(Mutex<BTreeMap<ReplicaName, Instant>>);

impl Outages {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<ReplicaName, Instant>> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

impl Pieces {
    /// Waits for gossip to discover the holders, and probes them all. A replica that may have no state calls it before
    /// it reads the store `cells`.
    pub async fn discover(&self) -> Result<(), Cause> {
        let own = &self.mesh.identity().cell;
        let knows_another = || self.descriptors.cells().iter().any(|cell| cell != own);
        let mut changes = self.descriptors.changes();
        let complete = changes
            .wait_for(|_| knows_another() && self.descriptors.undiscovered_owners().iter().all(|cell| cell == own));
        // A cell that stays undiscovered is down, and the erasure code may compensate for its pieces.
        if timeout(DISCOVERED_WITHIN, complete).await.is_err() && !knows_another() {
            return Err(Cause::Unreachable("this replica has not heard of another cell".into()));
        }
        let replicas = self.replicas();
        join_all(replicas.iter().map(|(_, replica, _)| self.probe(replica))).await;
        Ok(())
    }

    pub(super) async fn request(
        &self,
        to: &ReplicaName,
        request: Request,
        body: Bytes,
    ) -> Result<(Response, Bytes), Cause> {
        if *to == self.mesh.identity().replica {
            return self.handle(request, body).await;
        }
        let exchange =
            async { wire::exchange(self.mesh.dial_cell(to, None, Purpose::Backup).await?, &request, body).await };
        let response = exchange.await.map_err(|error| {
            self.outages.lock().insert(to.clone(), Instant::now());
            Cause::Unreachable(format!("{to}: {error}"))
        })?;
        self.outages.lock().remove(to);
        match response {
            (Response::Failed(cause), _) => Err(cause),
            response => Ok(response),
        }
    }

    pub(crate) fn is_holder_down(&self, holder: &ReplicaName) -> bool {
        self.is_down(holder, PROBE_INTERVAL)
    }

    /// The headers of the holder's pieces of these objects, except those that are known to be damaged.
    pub(crate) async fn headers(
        &self,
        holder: &ReplicaName,
        objects: Vec<String>,
    ) -> Result<BTreeMap<String, Header>, Cause> {
        if self.is_holder_down(holder) {
            return Err(Cause::Unreachable(format!("{holder} is down")));
        }
        let (Response::Listed { pieces, .. }, _) =
            self.request(holder, Request::Headers { objects }, Bytes::new()).await?
        else {
            return Err(Cause::Invalid(format!("{holder} did not respond with a listing")));
        };
        Ok(pieces.into_iter().filter_map(|piece| Some((piece.object, piece.header.ok()?))).collect())
    }

    async fn probe(&self, holder: &ReplicaName) {
        if let Err(error) = self.request(holder, Request::Ping, Bytes::new()).await {
            tracing::debug!(%error, "a holder of pieces is down");
        }
    }

    /// Every replica with its cell, and whether that cell is decommissioned.
    fn replicas(&self) -> Vec<(CellName, ReplicaName, bool)> {
        let own = &self.mesh.identity().cell;
        let others = self.descriptors.replicas().into_iter().filter(|(cell, ..)| cell != own);
        others.chain(self.slots.iter().map(|slot| (own.clone(), slot.clone(), false))).collect()
    }

    /// Starts a probe if one is due.
    fn is_down(&self, holder: &ReplicaName, interval: Duration) -> bool {
        let mut outages = self.outages.lock();
        let Some(tried) = outages.get_mut(holder) else { return false };
        if tried.elapsed() >= interval
            && let Some(pieces) = self.this.upgrade()
        {
            *tried = Instant::now();
            let holder = holder.clone();
            spawn(async move { pieces.probe(&holder).await });
        }
        true
    }
}

#[async_trait]
impl Holders for Pieces {
    fn holders(&self) -> Vec<Holder> {
        let holder = |(cell, replica, is_retired): (CellName, ReplicaName, bool)| {
            let interval = if is_retired { RETIRED_PROBE_INTERVAL } else { PROBE_INTERVAL };
            let state = match (self.is_down(&replica, interval), is_retired) {
                (false, false) => HolderState::Up,
                (false, true) => HolderState::Retiring,
                (true, false) => HolderState::Down,
                // Counting it as down would make every incomplete object appear possibly complete.
                (true, true) => return None,
            };
            Some(Holder { cell, replica, state })
        };
        self.replicas().into_iter().filter_map(holder).collect()
    }

    async fn put(&self, holder: &ReplicaName, object: &str, piece: Bytes) -> Result<(), Cause> {
        self.request(holder, Request::Put { object: object.to_owned() }, piece).await.map(drop)
    }

    async fn get(&self, holder: &ReplicaName, object: &str) -> Result<Bytes, Cause> {
        Ok(self.request(holder, Request::Get { object: object.to_owned() }, Bytes::new()).await?.1)
    }

    async fn get_range(
        &self,
        holder: &ReplicaName,
        object: &str,
        range: std::ops::Range<usize>,
    ) -> Result<Bytes, Cause> {
        let request = Request::Read { object: object.to_owned(), start: range.start, len: range.len() };
        Ok(self.request(holder, request, Bytes::new()).await?.1)
    }

    async fn compute(&self, work: Work) -> Result<Vec<Bytes>, cell_backup::cells::code::Error> {
        cell_raft::runtime::run_blocking(work).await
    }

    async fn list(&self, holder: &ReplicaName, prefix: &str) -> Result<Vec<ListedPiece>, Cause> {
        let (mut all, mut page) = (Vec::new(), Some(String::new()));
        while let Some(after) = page {
            let request = Request::List { prefix: prefix.to_owned(), after };
            let (Response::Listed { pieces, next }, _) = self.request(holder, request, Bytes::new()).await? else {
                return Err(Cause::Invalid(format!("{holder} did not respond with a listing")));
            };
            all.extend(pieces);
            page = next;
        }
        Ok(all)
    }

    async fn delete(&self, holder: &ReplicaName, object: &str) -> Result<(), Cause> {
        self.request(holder, Request::Delete { object: object.to_owned() }, Bytes::new()).await.map(drop)
    }
}

//! How cells support each other's backups and cold storage. Every replica holds pieces of the store `cells` on its volume, and accesses
//! those of the others. With any store, a leader reports which of its ranges are stored, so that their former owners
//! can delete their copies.
//!
//! ```text
//! CellsStore -> holders (which are up) -> wire (one request per connection) -> serve -> local (files)
//! ```

mod holders;
mod local;
mod stored;
mod wire;

use std::sync::{Arc, Weak};

use bytes::Bytes;
use cell_backup::store::Cause;
use cell_raft::runtime::run_blocking;
use cell_raft::seams::{Connection, Volume};
use cell_types::OwnedRange;
use cell_types::{CellName, ReplicaName};

use self::holders::Outages;
use self::local::LocalPieces;
use self::stored::StoredRanges;
use self::wire::{Request, Response};
use crate::cluster::gossip::DescriptorSet;
use crate::cluster::peers::{Mesh, Peer};
use crate::common::vital;

/// Both ends of the requests about backups. Implements [`cell_backup::Holders`].
pub struct Pieces {
    this: Weak<Self>,
    mesh: Arc<Mesh>,
    descriptors: Arc<DescriptorSet>,
    /// The replicas of this cell, which has no descriptor before it is restored.
    slots: Vec<ReplicaName>,
    local: Arc<LocalPieces>,
    outages: Outages,
    stored: StoredRanges,
}

impl Pieces {
    /// Also starts the daily check of this replica's pieces.
    pub fn start(
        mesh: Arc<Mesh>,
        descriptors: Arc<DescriptorSet>,
        slots: Vec<ReplicaName>,
        volume: Arc<dyn Volume>,
    ) -> Arc<Self> {
        let (local, outages, stored) =
            (Arc::new(LocalPieces::new(volume)), Outages::default(), StoredRanges::default());
        vital::spawn(local.clone().check_daily());
        Arc::new_cyclic(|this| Self { this: this.clone(), mesh, descriptors, slots, local, outages, stored })
    }

    /// Sets the ranges that this cell's backup can restore. There are none if it has no complete chain.
    pub fn set_stored(&self, ranges: Vec<OwnedRange>) {
        self.stored.set(ranges);
    }

    /// The ranges according to gossip, which knows them even if the cell has lost its volumes.
    pub(crate) fn ranges_of_own_cell(&self) -> Vec<cell_types::KeyRange> {
        self.descriptors.ranges_of(&self.mesh.identity().cell)
    }

    /// The ranges that a cell's backup has held for ten seconds. There are none if its leader does not respond.
    pub(crate) async fn stored_by(&self, cell: &CellName) -> Vec<OwnedRange> {
        let Some((leader, _)) = self.descriptors.replica(cell, 0) else { return Vec::new() };
        match self.request(&leader, Request::Stored, Bytes::new()).await {
            Ok((Response::Stored(ranges), _)) => ranges,
            other => {
                tracing::debug!(?other, %leader, "failed to learn which ranges another cell has backed up");
                Vec::new()
            }
        }
    }

    /// Serves the request on a connection.
    pub(crate) async fn serve(self: Arc<Self>, from: Peer, mut connection: Connection) {
        let served = async {
            let (request, body) = wire::receive(&mut connection, wire::FRAME_WITHIN).await?;
            let is_write = matches!(request, Request::Put { .. } | Request::Delete { .. });
            let result = if is_write && self.mesh.fencing().is_fenced(&from) {
                Err(Cause::Denied(format!("{} is fenced by a restore", from.replica)))
            } else {
                self.handle(request, body).await
            };
            let (response, body) = result.unwrap_or_else(|cause| (Response::Failed(cause), Bytes::new()));
            wire::send(&connection, &response, body).await?;
            wire::closed(&mut connection).await;
            Ok::<_, std::io::Error>(())
        };
        if let Err(error) = served.await {
            tracing::debug!(%error, from = %from.replica, "a request about backups was interrupted");
        }
    }

    async fn handle(&self, request: Request, body: Bytes) -> Result<(Response, Bytes), Cause> {
        let (local, bare) = (self.local.clone(), |response| (response, Bytes::new()));
        Ok(match request {
            Request::Ping => bare(Response::Done),
            Request::Stored if self.mesh.fencing().is_halted() => bare(Response::Stored(Vec::new())),
            Request::Stored => bare(Response::Stored(self.stored.settled())),
            Request::Get { object } => (Response::Done, run_blocking(move || local.get(&object)).await?),
            Request::Read { object, start, len } => {
                (Response::Done, run_blocking(move || local.read(&object, start, len)).await?)
            }
            Request::Headers { objects } => {
                bare(Response::Listed { pieces: run_blocking(move || local.headers_of(objects)).await?, next: None })
            }
            Request::Put { object } => {
                run_blocking(move || local.put(&object, &body)).await?;
                bare(Response::Done)
            }
            Request::Delete { object } => {
                run_blocking(move || local.delete(&object)).await?;
                bare(Response::Done)
            }
            Request::List { prefix, after } => {
                let (pieces, next) = run_blocking(move || local.list(&prefix, &after, wire::PAGE_LEN)).await?;
                bare(Response::Listed { pieces, next })
            }
        })
    }
}

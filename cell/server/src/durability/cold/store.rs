//! Writes, reads and deletes segments in a folder, a bucket, or as pieces on other cells.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cell_backup::cells::{Coded, PIECES_MAX, preference_list};
use cell_backup::store::{Call, Cause};
use cell_backup::{Code, Holder, HolderState, Holders, Store, cluster};
use cell_core::cold::{Piece, Segment, SegmentId};
use cell_raft::runtime::run_blocking;
use cell_types::ReplicaName;
use futures_util::future::join_all;
use xxhash_rust::xxh3::xxh3_64;

use super::{Copies, Destination, Enabled, Error, Op, lock};

/// The rows of other cells' segments that a process remembers.
const KNOWN_MAX: usize = 4_096;

/// The pieces of each code have a name of their own, so that a segment stays whole while it changes its code.
pub(super) fn piece_name(id: SegmentId, of: u8) -> String {
    format!("{id}-{of}")
}

/// The replicas that can take pieces.
pub(super) struct Targets {
    /// The number of pieces that a segment should have.
    pub(super) pieces: u8,
    /// Those that are up, in the order of preference.
    pub(super) up: Vec<ReplicaName>,
}

impl Enabled {
    pub(super) const fn is_in_cells(&self) -> bool {
        matches!(self.settings.store, Destination::Cells)
    }

    /// A cell uses its own replicas only if it is the last one.
    pub(super) fn targets(&self, holders: &[Holder]) -> Targets {
        let mut staying = preference_list(&self.parts.cell, holders);
        staying.retain(|holder| holder.state != HolderState::Retiring);
        if staying.is_empty() && self.parts.descriptors.undiscovered_owners().is_empty() {
            staying.extend(holders.iter().filter(|holder| holder.cell == self.parts.cell));
        }
        let up = staying.iter().filter(|holder| holder.state == HolderState::Up).map(|holder| holder.replica.clone());
        Targets { pieces: staying.len().min(PIECES_MAX) as u8, up: up.collect() }
    }

    /// The pieces for a new segment.
    pub(super) fn place(&self, id: SegmentId) -> Result<Vec<Piece>, Error> {
        if !self.is_in_cells() {
            return Ok(Vec::new());
        }
        let Targets { pieces: of, up } = self.targets(&self.parts.pieces.holders());
        if of == 0 || up.len() < of.into() {
            let cause = Cause::Unreachable(format!("only {} of the {of} replicas for its pieces respond", up.len()));
            return Err(Call::Put.failed(&id.to_string(), cause).into());
        }
        Ok((0..of).zip(up).map(|(index, holder)| Piece { of, index, holder }).collect())
    }

    /// Whether this cluster may write and delete. With `may_claim`, a store without an owner becomes its own.
    pub(super) async fn is_owner(&self, may_claim: bool) -> Result<bool, Error> {
        let Destination::External { store, cluster } = &self.settings.store else { return Ok(true) };
        let was_guest = self.parts.standing.is_guest();
        match if may_claim { cluster.claim(&**store).await } else { cluster.check(&**store).await } {
            Ok(()) => Ok(true),
            Err(cluster::Error::StoreInUse(_)) if was_guest => Ok(false),
            Err(cluster::Error::StoreInUse(owner)) => Err(Error::StoreInUse(owner)),
            Err(cluster::Error::NoBackup) => Err(Call::Get.failed("cluster.json", Cause::NotFound).into()),
            Err(cluster::Error::Store(error)) => Err(error.into()),
            Err(error) => Err(error.into()),
        }
    }

    /// The folder or bucket that must have every segment whole. For pieces, it is the backup's, if that is this cluster's own.
    pub(super) async fn whole_store(&self) -> Result<Option<&dyn Store>, Error> {
        if let Destination::External { store, .. } = &self.settings.store {
            return Ok(Some(&**store));
        }
        let Some((store, own)) = &self.parts.copies.backup else { return Ok(None) };
        match own.check(&**store).await {
            Ok(()) => Ok(Some(&**store)),
            Err(cluster::Error::StoreInUse(_)) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Reads from a backup what the pieces lack.
    async fn or_from_backup(&self, id: SegmentId, range: Range<usize>, mut error: Error) -> Result<Bytes, Error> {
        let Copies { backup, restored } = &self.parts.copies;
        for store in [backup.as_ref().map(|(store, _)| store), restored.as_ref()].into_iter().flatten() {
            match store.get_range(&id.to_string(), range.clone()).await {
                Ok(bytes) => return Ok(bytes),
                Err(missing) if missing.is_not_found() => {}
                Err(other) => error = other.into(),
            }
        }
        Err(error)
    }

    /// Returns once the object is durable and has been read back.
    pub(super) async fn write(&self, id: SegmentId, segment: &Segment, bytes: Bytes) -> Result<(), Error> {
        match &self.settings.store {
            Destination::External { store, .. } => store.put(&id.to_string(), bytes.clone()).await?,
            Destination::Cells => {
                let coded = self.coded(id, segment.pieces.len() as u8, &segment.pieces);
                let targets: Vec<_> =
                    segment.pieces.iter().map(|piece| (piece.holder.clone(), piece.index.into())).collect();
                coded
                    .write(bytes.clone(), targets.len(), &targets)
                    .await
                    .map_err(|cause| Call::Put.failed(&coded.object, cause))?;
            }
        }
        self.read_whole(id, segment).await?;
        if self.is_in_cells()
            && let Some(backup) = self.whole_store().await?
        {
            backup.put(&id.to_string(), bytes).await?;
        }
        Ok(())
    }

    /// Verifies the checksum.
    pub(super) async fn read_whole(&self, id: SegmentId, segment: &Segment) -> Result<Bytes, Error> {
        let bytes = match &self.settings.store {
            Destination::External { store, .. } => store.get(&id.to_string()).await?,
            Destination::Cells => match self.rebuild(id, &segment.pieces).await {
                Err(error) => self.or_from_backup(id, 0..segment.len as usize, error).await?,
                Ok(bytes) => bytes,
            },
        };
        let (hashed, expected) = (bytes.clone(), (segment.len as usize, segment.checksum));
        if run_blocking(move || (hashed.len(), xxh3_64(&hashed))).await == expected {
            Ok(bytes)
        } else {
            Err(Error::Checksum(id))
        }
    }

    pub(super) async fn read_range(&self, id: SegmentId, range: Range<usize>) -> Result<Bytes, Error> {
        if let Destination::External { store, .. } = &self.settings.store {
            return Ok(store.get_range(&id.to_string(), range).await?);
        }
        let (segment, mut cause) = (self.row(id).await?, Cause::NotFound);
        for (of, code) in codes(&segment.pieces).into_iter().filter_map(|of| Some((of, Code::for_holders(of.into())?)))
        {
            match self.coded(id, of, &segment.pieces).range(code, segment.len as usize, range.clone()).await {
                Ok(bytes) => return Ok(bytes),
                Err(error) => cause = error,
            }
        }
        Err(Call::Get.failed(&id.to_string(), cause).into())
    }

    /// For pieces: reads all of them, from the holders that their owner names now.
    pub(super) async fn read_range_verified(&self, id: SegmentId, range: Range<usize>) -> Result<Bytes, Error> {
        lock(&self.known).remove(&id);
        let pieces = match self.row(id).await {
            Ok(segment) => segment.pieces.clone(),
            Err(_) => self.search_pieces(id).await,
        };
        match self.rebuild(id, &pieces).await {
            Ok(whole) => Ok(whole.slice(range.start.min(whole.len())..range.end.min(whole.len()))),
            Err(error) => self.or_from_backup(id, range, error).await,
        }
    }

    /// Asks every replica. A restore can take a segment's row back to earlier holders, and the row's owner can be down.
    pub(super) async fn search_pieces(&self, id: SegmentId) -> Vec<Piece> {
        let (mut holders, prefix) = (self.parts.pieces.holders(), id.to_string());
        holders.retain(|holder| holder.state != HolderState::Down);
        let listings = join_all(holders.iter().map(|holder| self.parts.pieces.list(&holder.replica, &prefix))).await;
        let listed = holders
            .iter()
            .zip(listings)
            .flat_map(|(holder, listing)| listing.into_iter().flatten().map(move |it| (holder, it)));
        let headers = listed.filter_map(|(holder, listed)| Some((holder.replica.clone(), listed.header.ok()?)));
        headers
            .map(|(holder, header)| Piece { of: header.encoding.code.pieces() as u8, index: header.index, holder })
            .collect()
    }

    async fn rebuild(&self, id: SegmentId, pieces: &[Piece]) -> Result<Bytes, Error> {
        let mut cause = Cause::NotFound;
        for of in codes(pieces) {
            let coded = self.coded(id, of, pieces);
            let is_any_down = coded.sources.len() < pieces.iter().filter(|piece| piece.of == of).count();
            match coded.whole().await {
                Ok(bytes) => return Ok(bytes),
                Err(Cause::Damaged(why)) if is_any_down => {
                    cause = Cause::Unreachable(format!("{why}, and some holders are down"))
                }
                Err(error) => cause = error,
            }
        }
        Err(Call::Get.failed(&id.to_string(), cause).into())
    }

    /// Fails if a holder that still exists does not respond.
    pub(super) async fn delete(&self, id: SegmentId, segment: &Segment) -> Result<(), Error> {
        if let Some(store) = self.whole_store().await? {
            store.delete(&id.to_string()).await?;
        }
        join_all(segment.pieces.iter().map(|piece| self.delete_piece(id, piece))).await.into_iter().collect()
    }

    pub(super) async fn delete_piece(&self, id: SegmentId, piece: &Piece) -> Result<(), Error> {
        let (name, pieces) = (piece_name(id, piece.of), &self.parts.pieces);
        let deleted =
            match pieces.holders().iter().find(|holder| holder.replica == piece.holder).map(|holder| holder.state) {
                None => Ok(()),
                Some(HolderState::Down) => Err(Cause::Unreachable(format!("{} is down", piece.holder))),
                Some(HolderState::Up | HolderState::Retiring) => pieces.delete(&piece.holder, &name).await,
            };
        Ok(deleted.map_err(|cause| Call::Delete.failed(&name, cause))?)
    }

    pub(super) fn coded(&self, id: SegmentId, of: u8, pieces: &[Piece]) -> Coded<'_> {
        let sources = pieces.iter().filter(|piece| piece.of == of && !self.parts.pieces.is_holder_down(&piece.holder));
        let sources = sources.map(|piece| (piece.holder.clone(), piece.index.into())).collect();
        Coded { holders: &*self.parts.pieces, object: piece_name(id, of), sources }
    }

    async fn row(&self, id: SegmentId) -> Result<Arc<Segment>, Error> {
        if let Some(segment) = self.query(|state| state.segment(id))?.or_else(|| lock(&self.known).get(&id).cloned()) {
            return Ok(segment);
        }
        let segment: Option<Arc<Segment>> = self.call(id.home, &Op::Segment(id)).await?;
        let (segment, mut known) =
            (segment.ok_or_else(|| Call::Get.failed(&id.to_string(), Cause::NotFound))?, lock(&self.known));
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        known.insert(id, segment.clone());
        Ok(segment)
    }
}

/// The numbers of pieces in the codes of a segment. It has two only while its code changes.
pub(super) fn codes(pieces: &[Piece]) -> BTreeSet<u8> {
    pieces.iter().map(|piece| piece.of).collect()
}

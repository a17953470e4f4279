//! The replicas that hold pieces, and the order in which a cell uses them.

use std::collections::BTreeMap;

use async_trait::async_trait;
use bytes::Bytes;
use cell_types::{CellName, ReplicaName};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::piece::{Defect, Header};
use crate::store::Cause;

pub type Work = Box<dyn FnOnce() -> Result<Vec<Bytes>, super::code::Error> + Send>;

/// Access to the pieces on other replicas. A holder keeps at most one piece of an object, in the file
/// [`super::piece::file_name`]. Every call must have a timeout.
#[async_trait]
pub trait Holders: Send + Sync {
    /// Every replica of the cluster, including those that are down and those of the owner's cell.
    fn holders(&self) -> Vec<Holder>;

    /// Returns once the piece is durable. Atomically replaces an earlier piece of the object.
    async fn put(&self, holder: &ReplicaName, object: &str, piece: Bytes) -> Result<(), Cause>;

    /// Fails with [`Cause::NotFound`] if the holder has no piece of the object.
    async fn get(&self, holder: &ReplicaName, object: &str) -> Result<Bytes, Cause>;

    /// A part of a piece's file, which is not verified. Fails with [`Cause::Damaged`] if the file is too short.
    async fn get_range(
        &self,
        holder: &ReplicaName,
        object: &str,
        range: std::ops::Range<usize>,
    ) -> Result<Bytes, Cause>;

    /// Runs coding where it delays no other task.
    async fn compute(&self, work: Work) -> Result<Vec<Bytes>, super::code::Error> {
        work()
    }

    /// The pieces of the objects whose names start with `prefix`, in any order.
    async fn list(&self, holder: &ReplicaName, prefix: &str) -> Result<Vec<ListedPiece>, Cause>;

    /// Succeeds if the holder has no piece of the object.
    async fn delete(&self, holder: &ReplicaName, object: &str) -> Result<(), Cause>;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    pub cell: CellName,
    pub replica: ReplicaName,
    pub state: HolderState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HolderState {
    Up,
    /// Serves its pieces, but gets no new ones.
    Retiring,
    /// Not called, so that no call waits for its timeout.
    Down,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedPiece {
    pub object: String,
    /// From [`Header::read`], or the defect that the holder's last [`Header::verify`] found.
    pub header: Result<Header, Defect>,
}

/// The replicas of the other cells, in the order in which `owner` uses them: one of each cell in turn, starting with the
/// cell after the owner. The order does not depend on the holders' states or on their order in the argument.
pub fn preference_list<'a>(owner: &CellName, holders: &'a [Holder]) -> Vec<&'a Holder> {
    let mut cells: BTreeMap<&CellName, Vec<&Holder>> = BTreeMap::new();
    for holder in holders.iter().filter(|holder| holder.cell != *owner) {
        cells.entry(&holder.cell).or_default().push(holder);
    }
    let mut ranked = Vec::new();
    for replicas in cells.values_mut() {
        // Different owners prefer different replicas of a cell.
        replicas.sort_by_cached_key(|holder| xxh3_64(format!("{owner}/{}", holder.replica).as_bytes()));
        ranked.extend(replicas.iter().copied().enumerate());
    }
    ranked.sort_by_key(|&(round, holder)| (round, holder.cell < *owner, &holder.cell));
    ranked.into_iter().map(|(_, holder)| holder).collect()
}

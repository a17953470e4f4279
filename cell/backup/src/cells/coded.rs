//! Reads and repairs one object whose pieces are on known holders. Backups and segments of cold storage share it.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use cell_types::ReplicaName;
use futures_util::future::{join_all, try_join_all};

use super::code::{self, Code, SHARD_LEN};
use super::{Holders, piece};
use crate::store::Cause;

pub struct Coded<'a> {
    pub holders: &'a dyn Holders,
    pub object: String,
    /// The holders that are not down, each with the index of its piece.
    pub sources: Vec<(ReplicaName, usize)>,
}

impl Coded<'_> {
    /// Reads a part from the holders that have it. If one fails, its shard is rebuilt from the others. Nothing is verified.
    pub async fn range(&self, code: Code, object_len: usize, range: Range<usize>) -> Result<Bytes, Cause> {
        let (stripe_len, mut reads, mut at) = (usize::from(code.k) * SHARD_LEN, Vec::new(), range.start);
        while at < range.end.min(object_len) {
            let (stripe, within) = (at / stripe_len, at % stripe_len);
            let shard_len = code.shards_len(stripe_len.min(object_len - stripe * stripe_len));
            let part = within % shard_len..shard_len.min(within % shard_len + range.end - at);
            at += part.len();
            reads.push(self.shard(code, within / shard_len, stripe * SHARD_LEN..stripe * SHARD_LEN + shard_len, part));
        }
        Ok(try_join_all(reads).await?.concat().into())
    }

    /// `shard` is its place among a piece's shards, and `part` lies within it.
    async fn shard(&self, code: Code, index: usize, shard: Range<usize>, part: Range<usize>) -> Result<Bytes, Cause> {
        let mut cause = Cause::Unreachable(format!("too few holders of {} respond", self.object));
        for (holder, _) in self.sources.iter().filter(|(_, of)| *of == index) {
            match self.read(holder, shard.start + part.start..shard.start + part.end).await {
                Ok(bytes) => return Ok(bytes),
                Err(error) => cause = error,
            }
        }
        let others: Vec<_> = self.sources.iter().filter(|(_, of)| *of != index).collect();
        let read = join_all(others.iter().map(|(holder, _)| self.read(holder, shard.clone()))).await;
        let shards: BTreeMap<_, _> =
            others.iter().zip(read).filter_map(|((_, of), bytes)| Some((*of, bytes.ok()?))).collect();
        if shards.len() < code.k.into() {
            return Err(cause);
        }
        let rebuilt = code::rebuild_shard(code, index, &shards).map_err(|error| Cause::Damaged(error.to_string()))?;
        Ok(rebuilt.slice(part))
    }

    async fn read(&self, holder: &ReplicaName, shards: Range<usize>) -> Result<Bytes, Cause> {
        let start = piece::header_len(&self.object);
        self.holders.get_range(holder, &self.object, start + shards.start..start + shards.end).await
    }

    /// Reads every piece, and rebuilds the object from those that are intact.
    pub async fn whole(&self) -> Result<Bytes, Cause> {
        let results = join_all(self.sources.iter().map(|(holder, _)| self.holders.get(holder, &self.object))).await;
        let outage = results
            .iter()
            .find_map(|result| result.as_ref().err().filter(|cause| matches!(cause, Cause::Unreachable(_))));
        let (outage, object) = (outage.cloned(), self.object.clone());
        let pieces: Vec<_> = results.into_iter().flatten().collect();
        let decoded =
            self.holders.compute(Box::new(move || code::decode(&object, &pieces).map(|it| vec![it.bytes]))).await;
        decoded
            .map(|mut whole| whole.remove(0))
            .map_err(|error| outage.unwrap_or_else(|| Cause::Damaged(error.to_string())))
    }

    /// Codes `bytes` into `pieces`, and stores those with these indexes.
    pub async fn write(&self, bytes: Bytes, pieces: usize, targets: &[(ReplicaName, usize)]) -> Result<(), Cause> {
        let object = self.object.clone();
        let encoded = self.holders.compute(Box::new(move || code::encode(&object, &bytes, pieces))).await;
        let encoded = encoded.map_err(|error| Cause::Invalid(error.to_string()))?;
        let puts =
            targets.iter().map(|(holder, index)| self.holders.put(holder, &self.object, encoded[*index].clone()));
        join_all(puts).await.into_iter().collect()
    }
}

/// Assigns missing indexes to holders that have no piece yet. The former holder of an index comes first, as after the loss of its volume.
pub fn assign(
    missing: impl IntoIterator<Item = usize>,
    mut free: Vec<ReplicaName>,
    former: impl Fn(&ReplicaName) -> Option<usize>,
) -> Vec<(ReplicaName, usize)> {
    let (mut targets, mut others) = (Vec::new(), Vec::new());
    for index in missing {
        match free.iter().position(|holder| former(holder) == Some(index)) {
            Some(position) => targets.push((free.remove(position), index)),
            None => others.push(index),
        }
    }
    targets.extend(free.into_iter().zip(others));
    targets
}

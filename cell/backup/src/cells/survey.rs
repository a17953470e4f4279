//! Merges the listings of all holders into one view of each object.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::ReplicaName;
use futures_util::future::join_all;

use super::code::rank;
use super::piece::{Defect, Encoding, Header};
use super::{CellsStore, Holder, HolderState, may_hold};
use crate::store::{Call, Cause, Error, Listed};

pub(super) struct Survey {
    pub(super) objects: BTreeMap<String, Pieces>,
    /// The holders that are down or did not respond.
    unresponsive: Vec<Holder>,
}

/// The pieces of one object, by holder.
#[derive(Default)]
pub(super) struct Pieces(pub(super) BTreeMap<ReplicaName, Result<Header, Defect>>);

impl CellsStore {
    pub(super) async fn survey(&self, prefix: &str) -> Result<Survey, Error> {
        Call::List.check(prefix)?;
        let all = self.holders.holders();
        let queried = self.readable(&all);
        let results = join_all(queried.iter().map(|holder| self.holders.list(&holder.replica, prefix))).await;
        let unresponsive = all.iter().filter(|holder| holder.state == HolderState::Down).cloned().collect();
        let mut survey = Survey { objects: BTreeMap::new(), unresponsive };
        let mut another_cell_responded = false;
        for (holder, result) in queried.into_iter().zip(results) {
            match result {
                Ok(pieces) => {
                    another_cell_responded |= holder.cell != self.owner;
                    for piece in pieces {
                        survey.objects.entry(piece.object).or_default().0.insert(holder.replica.clone(), piece.header);
                    }
                }
                Err(error) => {
                    tracing::debug!(holder = %holder.replica, %error, "failed to list pieces");
                    survey.unresponsive.push(holder.clone());
                }
            }
        }
        match all.iter().any(|holder| holder.cell != self.owner) {
            _ if another_cell_responded => Ok(survey),
            true => Err(Call::List.failed(prefix, Cause::Unreachable("no replica of another cell responds".into()))),
            false => Err(Call::List.failed(prefix, Cause::NoOtherCell)),
        }
    }

    /// The objects that are not listed and can never be rebuilt: leftovers of an interrupted `put` or `delete`. The owner
    /// deletes them while it has no `put` in progress.
    pub async fn remnants(&self, prefix: &str) -> Result<Vec<String>, Error> {
        let survey = self.survey(prefix).await?;
        let is_remnant = |name: &str, pieces: &Pieces| {
            let is_lost = |(encoding, intact): (Encoding, BTreeSet<u8>)| {
                intact.len() + survey.unknown(name, pieces) < encoding.code.k.into()
            };
            pieces.best().is_some_and(is_lost)
        };
        Ok(survey
            .objects
            .iter()
            .filter(|(name, pieces)| is_remnant(name, pieces))
            .map(|(name, _)| name.clone())
            .collect())
    }
}

impl Survey {
    /// An object with too few pieces is left out if its `put` cannot have succeeded. Otherwise it is listed, so that a
    /// restore fails on it instead of silently ending before it.
    pub(super) fn listing(&self) -> Vec<Listed> {
        let listed = self.objects.iter().filter_map(|(name, pieces)| {
            let Some((encoding, intact)) = pieces.best() else { return Some(Listed { name: name.clone(), len: 0 }) };
            let exists = intact.len() >= encoding.code.k.into()
                || intact.len() + self.unknown(name, pieces) >= encoding.code.pieces();
            exists.then(|| Listed { name: name.clone(), len: encoding.object_len.into() })
        });
        listed.collect()
    }

    /// How many more pieces may have been written.
    fn unknown(&self, name: &str, pieces: &Pieces) -> usize {
        let damaged = pieces.0.values().filter(|header| header.is_err()).count();
        damaged + self.unresponsive.iter().filter(|holder| may_hold(holder, name)).count()
    }
}

impl Pieces {
    /// The encoding that `decode` would use, with the indexes of its intact pieces.
    pub(super) fn best(&self) -> Option<(Encoding, BTreeSet<u8>)> {
        let mut encodings: BTreeMap<Encoding, BTreeSet<u8>> = BTreeMap::new();
        for header in self.0.values().flatten() {
            encodings.entry(header.encoding).or_default().insert(header.index);
        }
        encodings.into_iter().max_by_key(|(encoding, intact)| rank(encoding.code, intact.len()))
    }
}

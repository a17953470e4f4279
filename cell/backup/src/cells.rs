//! The store `cells`: each object is kept as Reed-Solomon pieces on the volumes of other cells.
//!
//! The owner calls [`CellsStore::check`] on its chain, and [`CellsStore::repair`] for missing and damaged pieces. It writes a new
//! base if that fails, and for a retiring holder or a better code.
//!
//! Notes are not coded. The restore of any cell needs them, so they must survive the loss of their holders' cell too.

mod check;
pub mod code;
mod coded;
mod holders;
pub mod piece;
mod survey;

use std::collections::BTreeSet;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cell_types::CellName;
use futures_util::future::join_all;

pub use check::{Depth, Problem, Report};
pub use code::{Code, PIECES_MAX, decode, encode};
pub use coded::{Coded, assign};
pub use holders::{Holder, HolderState, Holders, ListedPiece, Work, preference_list};

use crate::NOTES_PREFIX;
use crate::store::{Call, Cause, Error, Listed, Store, check_put};

/// Writes on behalf of one cell, and reads the objects of any cell.
#[derive(Clone)]
pub struct CellsStore {
    owner: CellName,
    holders: Arc<dyn Holders>,
}

impl CellsStore {
    pub fn new(owner: CellName, holders: Arc<dyn Holders>) -> Self {
        Self { owner, holders }
    }

    /// The code that a `put` would use now, or `None` if no other cell is up.
    pub fn best_code(&self) -> Option<Code> {
        Code::for_holders(self.writable(&self.holders.holders()).len())
    }

    fn writable<'a>(&self, all: &'a [Holder]) -> Vec<&'a Holder> {
        preference_list(&self.owner, all).into_iter().filter(|holder| holder.state == HolderState::Up).collect()
    }

    /// Stores a whole copy, as the code 1+0, on the usual holders and on the owner's own replicas. It succeeds once two cells
    /// have one.
    async fn put_copies(&self, name: &str, bytes: &[u8], all: &[Holder]) -> Result<(), Cause> {
        let copy = encode(name, bytes, 1).map_err(|error| Cause::Invalid(error.to_string()))?.remove(0);
        let own = all.iter().filter(|holder| holder.cell == self.owner && holder.state == HolderState::Up);
        let targets: Vec<_> = self.writable(all).into_iter().take(PIECES_MAX).chain(own).collect();
        let results =
            join_all(targets.iter().map(|holder| self.holders.put(&holder.replica, name, copy.clone()))).await;
        let (mut cells, mut cause) = (BTreeSet::new(), self.no_holder(all));
        for (holder, result) in targets.into_iter().zip(results) {
            match result {
                Ok(()) => drop(cells.insert(&holder.cell)),
                Err(error) => cause = error,
            }
        }
        if cells.len() >= 2 { Ok(()) } else { Err(cause) }
    }

    fn no_holder(&self, all: &[Holder]) -> Cause {
        if all.iter().any(|holder| holder.cell != self.owner) {
            Cause::Unreachable("no replica of another cell is available".into())
        } else {
            Cause::NoOtherCell
        }
    }

    /// The likeliest holders come first. The owner's own replicas hold only notes and other cells' objects.
    fn readable<'a>(&self, all: &'a [Holder]) -> Vec<&'a Holder> {
        let own = all.iter().filter(|holder| holder.cell == self.owner);
        preference_list(&self.owner, all)
            .into_iter()
            .chain(own)
            .filter(|holder| holder.state != HolderState::Down)
            .collect()
    }
}

#[async_trait]
impl Store for CellsStore {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        check_put(name, &bytes)?;
        let all = self.holders.holders();
        if name.starts_with(NOTES_PREFIX) {
            return self.put_copies(name, &bytes, &all).await.map_err(|cause| Call::Put.failed(name, cause));
        }
        let (mut candidates, mut cause) = (self.writable(&all), self.no_holder(&all));
        // Each round that fails removes at least one candidate.
        while let Some(code) = Code::for_holders(candidates.len()) {
            let pieces = encode(name, &bytes, code.pieces());
            let pieces = pieces.map_err(|error| Call::Put.failed(name, Cause::Invalid(error.to_string())))?;
            let puts =
                candidates.iter().zip(pieces).map(|(holder, piece)| self.holders.put(&holder.replica, name, piece));
            let results = join_all(puts).await;
            if results.iter().all(Result::is_ok) {
                return Ok(());
            }
            for (position, result) in results.into_iter().enumerate().rev() {
                if let Err(error) = result {
                    tracing::debug!(holder = %candidates[position].replica, name, %error, "failed to store a piece");
                    candidates.remove(position);
                    cause = error;
                }
            }
        }
        Err(Call::Put.failed(name, cause))
    }

    async fn get(&self, name: &str) -> Result<Bytes, Error> {
        Call::Get.check(name)?;
        let all = self.holders.holders();
        let down = all.iter().filter(|holder| holder.state == HolderState::Down && may_hold(holder, name));
        let mut unresponsive: Vec<_> = down.map(|holder| holder.replica.to_string()).collect();
        let (mut sources, mut pieces) = (Vec::new(), Vec::new());
        let mut failure = None;
        for wave in self.readable(&all).chunks(PIECES_MAX) {
            let results = join_all(wave.iter().map(|holder| self.holders.get(&holder.replica, name))).await;
            for (holder, result) in wave.iter().zip(results) {
                match result {
                    Ok(piece) => {
                        sources.push(&holder.replica);
                        pieces.push(piece);
                    }
                    Err(Cause::NotFound) => {}
                    Err(_) if !may_hold(holder, name) => {}
                    Err(cause) => unresponsive.push(format!("{} ({cause})", holder.replica)),
                }
            }
            match decode(name, &pieces) {
                Ok(decoded) => return Ok(decoded.bytes),
                Err(error) => failure = Some(error),
            }
        }
        let mut details: Vec<_> = failure.iter().filter(|_| !pieces.is_empty()).map(ToString::to_string).collect();
        let mut missing = 1;
        if let Some(code::Error::TooFew { found, needed, rejected }) = &failure {
            missing = needed - found;
            details.extend(
                rejected.iter().map(|piece| format!("the piece on {}: {}", sources[piece.position], piece.defect)),
            );
        }
        if !unresponsive.is_empty() {
            details.push(format!("no response from {}", unresponsive.join(", ")));
        }
        let cause = match details.join("; ") {
            detail if unresponsive.len() >= missing => Cause::Unreachable(detail),
            _ if pieces.is_empty() => Cause::NotFound,
            detail => Cause::Damaged(detail),
        };
        Err(Call::Get.failed(name, cause))
    }

    /// Lengths are those of the objects, not of their pieces.
    async fn list(&self, prefix: &str) -> Result<Vec<Listed>, Error> {
        Ok(self.survey(prefix).await?.listing())
    }

    /// A holder that is down keeps its piece, which [`CellsStore::remnants`] finds later.
    async fn delete(&self, name: &str) -> Result<(), Error> {
        Call::Delete.check(name)?;
        let all = self.holders.holders();
        let results =
            join_all(self.readable(&all).into_iter().map(|holder| self.holders.delete(&holder.replica, name))).await;
        results.into_iter().collect::<Result<(), Cause>>().map_err(|cause| Call::Delete.failed(name, cause))
    }
}

/// A cell holds no pieces of its own chain.
fn may_hold(holder: &Holder, object: &str) -> bool {
    object.starts_with(NOTES_PREFIX) || crate::Name::parse(object).is_none_or(|name| name.cell() != Some(&holder.cell))
}

//! Reports the missing and damaged pieces of a chain, and the code that protects it.

use std::collections::BTreeSet;

use cell_types::ReplicaName;
use futures_util::future::join_all;

use super::coded::{Coded, assign};
use super::piece::{Defect, Header, file_name};
use super::survey::Pieces;
use super::{CellsStore, Code};
use crate::name::cell_prefix;
use crate::store::Error;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Depth {
    /// Relies on the holders' listings: one call per holder.
    Listing,
    /// Also fetches and verifies every piece, for `backup verify`.
    Contents,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// The weakest code of any object. Compare it with [`CellsStore::best_code`].
    pub code: Option<Code>,
    /// The replicas that hold an intact piece.
    pub holders: BTreeSet<ReplicaName>,
    pub problems: Vec<Problem>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    #[error("the piece of {object} on {holder} ({}) is damaged: {defect}", file_name(object).unwrap_or_default())]
    Damaged { object: String, holder: ReplicaName, defect: Defect },
    /// The pieces were lost, or their holders do not respond.
    #[error("{object} lacks {count} of its {code} pieces")]
    Missing { object: String, code: Code, count: usize },
    #[error("{object} has too few intact pieces to be rebuilt")]
    Unreadable { object: String },
}

impl CellsStore {
    /// Checks the owner's objects with these names, normally [`crate::Chain::names`].
    pub async fn check(&self, objects: &[String], depth: Depth) -> Result<Report, Error> {
        let mut survey = self.survey(&cell_prefix(&self.owner)).await?;
        let mut report = Report::default();
        for object in objects {
            let mut pieces = survey.objects.remove(object).unwrap_or_default();
            if depth == Depth::Contents {
                pieces = self.verify(object, &pieces).await;
            }
            report.add(object, &pieces);
        }
        Ok(report)
    }

    /// Rebuilds the missing and damaged pieces of the owner's objects in their present code, weakest objects first. Returns false if
    /// an object cannot be made whole, because too few of its pieces are left or too few holders are free.
    pub async fn repair(&self, objects: &[String]) -> Result<bool, Error> {
        let (mut survey, all) = (self.survey(&cell_prefix(&self.owner)).await?, self.holders.holders());
        let (mut repairs, mut is_whole) = (Vec::new(), true);
        for object in objects {
            let pieces = survey.objects.remove(object).unwrap_or_default();
            let Some((encoding, intact)) = pieces.best() else { return Ok(false) };
            let index_at = |holder: &ReplicaName| {
                Some(usize::from(pieces.0.get(holder)?.as_ref().ok().filter(|it| it.encoding == encoding)?.index))
            };
            let sources: Vec<_> =
                pieces.0.keys().filter_map(|holder| Some((holder.clone(), index_at(holder)?))).collect();
            let free = self
                .writable(&all)
                .into_iter()
                .map(|holder| holder.replica.clone())
                .filter(|holder| index_at(holder).is_none());
            let mut free: Vec<_> = free.collect();
            // A damaged piece must be overwritten.
            free.sort_by_key(|holder| !pieces.0.contains_key(holder));
            let missing = (0..encoding.code.pieces()).filter(|index| !intact.contains(&(*index as u8)));
            let targets = assign(missing, free, |_| None);
            is_whole &=
                intact.len() >= encoding.code.k.into() && intact.len() + targets.len() == encoding.code.pieces();
            let coded = Coded { holders: &*self.holders, object: object.clone(), sources };
            repairs.extend((!targets.is_empty()).then_some((intact.len(), coded, encoding.code.pieces(), targets)));
        }
        repairs.sort_by_key(|(intact, ..)| *intact);
        for (_, coded, pieces, targets) in repairs.iter().filter(|_| is_whole) {
            let repair = async { coded.write(coded.whole().await?, *pieces, targets).await };
            repair.await.map_err(|cause| crate::store::Call::Put.failed(&coded.object, cause))?;
        }
        Ok(is_whole)
    }

    /// A piece that cannot be fetched counts as missing.
    async fn verify(&self, object: &str, listed: &Pieces) -> Pieces {
        let results = join_all(listed.0.keys().map(|holder| self.holders.get(holder, object))).await;
        let fetched = listed.0.keys().zip(results).filter_map(|(holder, result)| Some((holder, result.ok()?)));
        Pieces(fetched.map(|(holder, piece)| (holder.clone(), Header::verify(object, &piece))).collect())
    }
}

impl Report {
    fn add(&mut self, object: &str, pieces: &Pieces) {
        let best = pieces.best();
        let mut damaged = 0;
        for (holder, header) in &pieces.0 {
            match header {
                Ok(_) => self.holders.extend([holder.clone()]),
                Err(defect) => {
                    damaged += 1;
                    let (object, holder, defect) = (object.to_owned(), holder.clone(), defect.clone());
                    self.problems.push(Problem::Damaged { object, holder, defect });
                }
            }
        }
        if let Some((encoding, intact)) = &best {
            let code = encoding.code;
            self.code = Some(self.code.map_or(code, |weakest| weakest.min(code)));
            let count = code.pieces().saturating_sub(intact.len() + damaged);
            if count > 0 {
                self.problems.push(Problem::Missing { object: object.to_owned(), code, count });
            }
        }
        if best.is_none_or(|(encoding, intact)| intact.len() < encoding.code.k.into()) {
            self.problems.push(Problem::Unreadable { object: object.to_owned() });
        }
    }
}

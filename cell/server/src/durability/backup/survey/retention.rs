//! Deletes the objects that no restore needs any more.

use std::collections::BTreeSet;

use cell_backup::store::Cause;
use cell_backup::{Catalog, Keep, Name, Retention, cell_prefix};
use cell_types::{CellName, Claim};
use futures_util::future::try_join_all;

use crate::durability::backup::error::Error;
use crate::durability::backup::leader::Leader;
use crate::durability::backup::session::{Session, list, read_tip};

/// A day of log objects expires together with its base.
const DELETES_AT_ONCE: usize = 8;

/// Deletes this cell's expired objects, unless a verification may be reading them. Returns their names.
pub(super) async fn expire(leader: &Leader, session: &Session, catalog: &Catalog) -> Result<Vec<String>, Error> {
    let Ok(_no_reader) = session.reading.try_lock() else { return Ok(Vec::new()) };
    let mut expired = catalog.expired(&leader.parts.cell, retention(leader, session));
    let base = leader.ledger().base();
    if let Some((cells, base)) = session.cells.as_ref().zip(base) {
        // No `put` of an object that precedes the newest base is still needed.
        let is_old = |name: &String| position(name).is_some_and(|at| at < (session.writer.era, base.at.index));
        expired.extend(cells.remnants(&cell_prefix(&leader.parts.cell)).await?.into_iter().filter(is_old));
    }
    delete(session, &expired).await.map(|()| expired)
}

/// The lowest-numbered cell deletes expired notes, and the expired objects of decommissioned cells.
pub(super) async fn expire_shared(leader: &Leader, session: &Session) -> Result<(), Error> {
    let (descriptors, own) = (&leader.parts.descriptors, &leader.parts.cell);
    let mut live: BTreeSet<_> = descriptors.cells().into_iter().chain(descriptors.undiscovered_owners()).collect();
    if live.iter().min_by_key(|cell| (cell.as_str().len(), *cell)) != Some(own) {
        return Ok(());
    }
    let catalog = list(&session.source, "").await?.catalog;
    for cell in catalog.cells() {
        if !live.contains(cell)
            && !descriptors.is_decommissioned(cell)
            && may_own_ranges(leader, session, &catalog, cell).await
        {
            live.insert(cell.clone());
        }
    }
    delete(session, &catalog.expired_shared(&live, retention(leader, session))).await
}

/// After a restart, gossip has no descriptor for a lost cell or for a decommissioned one. Only a lost cell still owned
/// ranges that no other cell has taken over since.
async fn may_own_ranges(leader: &Leader, session: &Session, catalog: &Catalog, cell: &CellName) -> bool {
    let Some(tip) = catalog.highest_era(cell).and_then(|era| catalog.tip(cell, era)) else { return false };
    match read_tip(&session.source, tip).await {
        Ok(state) => state.ranges.iter().any(|owned| {
            let competing = leader.parts.descriptors.superseding_claims(&Claim {
                range: owned.range,
                cell: cell.clone(),
                epoch: owned.epoch,
            });
            let taken = competing.iter().filter_map(|claim| claim.range.intersection(owned.range));
            taken.map(cell_types::KeyRange::len).sum::<u128>() < owned.range.len()
        }),
        Err(error) => {
            tracing::warn!(%cell, %error, "failed to check whether a cell was decommissioned; keeping its backup");
            true
        }
    }
}

fn retention(leader: &Leader, session: &Session) -> Retention {
    let keep = if session.cells.is_some() { Keep::NewestChain } else { Keep::EveryMoment };
    Retention { now: leader.parts.replica.time(), keep_days: leader.settings.keep_days, keep }
}

/// The era and the last index of an object.
fn position(name: &str) -> Option<(u64, u64)> {
    match Name::parse(name)? {
        Name::Chunk { base, .. } | Name::Done(base) => Some((base.writer.era, base.index)),
        Name::Log(log) => Some((log.writer.era, log.last)),
        Name::Cluster | Name::Note(_) => None,
    }
}

/// A `done` is deleted before anything that follows it, so that a partly deleted base never appears complete. Deletion
/// stops at an object that Object Lock still protects, because the later objects are newer.
pub(super) async fn delete(session: &Session, names: &[String]) -> Result<(), Error> {
    for group in names.split_inclusive(|name| matches!(Name::parse(name), Some(Name::Done(_)))) {
        for names in group.chunks(DELETES_AT_ONCE) {
            match try_join_all(names.iter().map(|name| session.source.store.delete(name))).await {
                Err(error) if matches!(error.cause, Cause::Locked(_)) => {
                    tracing::info!(%error, "expired objects stay in the store until their lock ends");
                    return Ok(());
                }
                deleted => drop(deleted?),
            }
        }
    }
    Ok(())
}

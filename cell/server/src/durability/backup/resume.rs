//! A new leader continues the store's chain only if that is a prefix of its own history.
//!
//! It lists the store first and confirms its leadership afterwards. Leaders store only committed entries, and a
//! confirmed leader has applied all of those, so a failover alone never looks like a rollback.

use std::time::Duration;

use cell_backup::catalog::Tip;
use cell_backup::{Catalog, Chain, Done, Log, State, Target, Writer};
use cell_raft::{Replica, archive};
use tokio::time::{Instant, sleep};

use super::error::Error;
use super::leader::{Leader, TICK};
use super::ledger::{Base, Position};
use super::session::{Session, read, read_tip};
use super::survey;

/// After a restart, a listing of the store `cells` is incomplete until gossip has discovered the other cells' replicas.
const GOSSIP_WAIT_MAX: Duration = Duration::from_secs(5);

struct ResumePoint {
    chain: Chain,
    done: Done,
    /// The state after the chain's last entry.
    tip: State,
}

/// Fills the ledger. Without a chain to continue, the log starts at the last applied entry, and a base is due.
pub(super) async fn resume(leader: &Leader, session: &Session) -> Result<(), Error> {
    let (replica, writer) = (&leader.parts.replica, &session.writer);
    while session.cells.is_some()
        && !leader.parts.descriptors.undiscovered_owners().is_empty()
        && leader.elected_at.elapsed() < GOSSIP_WAIT_MAX
    {
        sleep(TICK).await;
    }
    let catalog = session.newest().await?;
    replica.read_index().await.map_err(archive::Error::from)?;
    check_position(&catalog, writer, replica.applied_state()?.index)?;

    // Pieces on volumes that remain unavailable must not prevent a new base on the other volumes.
    let has_waited = session.cells.is_some() && leader.elected_at.elapsed() > leader.settings.replace_after;
    let continued = match continuable(leader, session, &catalog).await {
        Err(error) if error.is_damage() || (has_waited && matches!(error, Error::Store(_))) => {
            tracing::warn!(%error, "failed to read the newest backup; writing a new base");
            None
        }
        continued => continued?,
    };
    let mark = replica.applied_state()?;
    let mut ledger = leader.ledger();
    ledger.restart();
    survey::record_sizes(&mut ledger, &catalog, &leader.parts);
    match continued {
        Some(ResumePoint { chain, done, tip }) => {
            ledger.add_ranges(chain.last_index, &tip);
            let base =
                Base { at: Position { index: chain.base.index, time: chain.base.time }, level: done.state.level };
            let end = Position { index: chain.last_index, time: chain.stored_until };
            ledger.adopt(base, end, session.weigh(chain.logs.len() + chain.heartbeats.len(), chain.log_bytes));
        }
        None => {
            // The period without a store to write to does not count as lag of this chain.
            ledger.unsent_since = None;
            ledger.skip_to(Position { index: mark.index, time: mark.time }, Instant::now());
        }
    }
    Ok(())
}

/// Detects a rollback from the object names alone.
fn check_position(catalog: &Catalog, Writer { cell, era, .. }: &Writer, applied: u64) -> Result<(), Error> {
    if let Some(later) = catalog.highest_era(cell).filter(|highest| highest > era) {
        return Err(rolled_back(format!("cell {cell} is in era {era}, but its backup is in the later era {later}")));
    }
    match catalog.tip(cell, *era).map(|tip| tip.index()) {
        Some(stored) if stored > applied => Err(rolled_back(format!(
            "the log of cell {cell} ends at entry {applied}, but its backup has entry {stored}"
        ))),
        _ => Ok(()),
    }
}

/// The newest chain, if it is complete and known to be this cell's history.
async fn continuable(leader: &Leader, session: &Session, catalog: &Catalog) -> Result<Option<ResumePoint>, Error> {
    let Writer { cell, era, .. } = &session.writer;
    let Some(tip) = catalog.tip(cell, *era) else { return Ok(None) };
    let chain = catalog.chain(cell, Target::Newest).ok().filter(|chain| chain.base.writer.era == *era);
    let (index, state) = (tip.index(), read_tip(&session.source, tip.clone()).await?);
    match is_own_history(&leader.parts.replica, session, tip, state.digest, chain.as_ref()).await? {
        Some(true) => {}
        Some(false) => return Err(rolled_back(format!("cell {cell} differs from its backup at entry {index}"))),
        // The cell's log is longer, so a new base follows everything that is stored, and no chain mixes two histories.
        None => return Ok(None),
    }
    let Some(chain) = chain else { return Ok(None) };
    let name = chain.base.clone();
    let done = read(&session.source, &name.done(), move |key, bytes| Done::open(key, &name, &bytes)).await?;
    Ok((done.chunks == chain.chunks).then_some(ResumePoint { chain, done, tip: state }))
}

/// Compares digests. A replica remembers only the latest ones, and none after a restart; then the entries of the last log
/// object are compared, which contain their terms and stamps. `None` if the log no longer has those either.
pub(super) async fn is_own_history(
    replica: &Replica,
    session: &Session,
    tip: Tip,
    digest: u128,
    chain: Option<&Chain>,
) -> Result<Option<bool>, Error> {
    let index = tip.index();
    if let Some(own) = replica.read(|state| state.digest_after(index)).flatten() {
        return Ok(Some(u128::from(own) == digest));
    }
    let last = match tip {
        Tip::Log(name) if !name.is_heartbeat() => Some(name),
        _ => chain.and_then(|chain| chain.logs.last()).filter(|name| name.last == index).cloned(),
    };
    let Some(name) = last else { return Ok(None) };
    let Some(own) = replica.entries(name.first..=name.last).await? else { return Ok(None) };
    let stored = read(&session.source, &name.to_string(), move |key, bytes| Log::open(key, &name, &bytes)).await?;
    Ok(Some(stored.entries == own.bytes))
}

fn rolled_back(evidence: String) -> Error {
    Error::RolledBack(format!("{evidence}; its volumes are older than the backup"))
}

#[cfg(test)]
mod tests {
    use cell_backup::Listed;
    use cell_types::{NodeId, Timestamp};

    use super::*;

    fn writer(era: u64) -> Writer {
        Writer { cell: "c0".parse().unwrap(), era, term: 1, node: NodeId::new(1) }
    }

    #[test]
    fn a_longer_log_or_a_later_era_in_the_store_is_a_rollback_and_an_earlier_era_is_not() {
        let name = writer(5).base(100, Timestamp::from_millis(1)).done();
        let catalog = Catalog::new(&[Listed { name, len: 1 }]);
        let is_rollback = |(era, applied)| check_position(&catalog, &writer(era), applied).is_err();
        assert_eq!([(5, 100), (5, 101), (6, 1)].map(is_rollback), [false; 3]);
        assert_eq!([(5, 99), (4, 200)].map(is_rollback), [true; 2]);
    }
}

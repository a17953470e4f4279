//! The last writes of a process that stops. It may have transferred its leadership by then, to a replica that is stopping too.
//!
//! It needs no quorum: an applied entry is committed, and a chain may hold an entry twice.

use cell_backup::{Log, Writer};

use super::error::Error;
use super::leader::era_if_ready;
use super::session::{Session, read_tip, state_after};
use super::{Parts, Settings, copies, log, resume, settings};

pub(super) async fn run(parts: &Parts, config: &Settings) -> Result<(), Error> {
    let (term, node) = {
        let status = parts.replica.status();
        let status = status.borrow();
        (status.term, status.node)
    };
    let era = parts.replica.read(era_if_ready).flatten().filter(|_| !parts.fencing.is_halted());
    let Some((era, node)) = era.zip(node) else { return Ok(()) };
    let session = Session::new(parts, config, Writer { cell: parts.cell.clone(), era: era.get().into(), term, node })?;
    session.check_claim().await?;
    // The entries come first, because storing them detects a wrong key.
    store_entries(parts, &session).await?;
    settings::store(parts, config, &session).await?;
    copies::copy_uploaded(parts, &session).await
}

async fn store_entries(parts: &Parts, session: &Session) -> Result<(), Error> {
    let (replica, Writer { cell, era, .. }) = (&parts.replica, &session.writer);
    let (catalog, mark) = (session.newest().await?, replica.applied_state()?);
    let Some(tip) = catalog.tip(cell, *era).filter(|_| catalog.highest_era(cell) == Some(*era)) else { return Ok(()) };
    let (first, stored) = (tip.index() + 1, read_tip(&session.source, tip.clone()).await?);
    if first > mark.index {
        return Ok(());
    }
    let chain = catalog.chain(cell, cell_backup::Target::Newest).ok();
    let is_own = resume::is_own_history(replica, session, tip, stored.digest, chain.as_ref()).await? == Some(true);
    let Some(entries) = log::entries(replica, first, &mark).await?.filter(|_| is_own) else {
        return Err(Error::Unchained);
    };
    let log = Log {
        first_time: log::first_time(&entries, stored.time, &mark),
        state: state_after(&mark),
        entries: entries.bytes,
    };
    session.put_log(first, log).await
}

//! Stores the cluster's settings. One cell is enough for that.

use std::convert::Infallible;

use cell_backup::ClusterSettings;
use tokio::time::sleep;

use super::error::Error;
use super::leader::{Leader, RETRY_PAUSE, TICK};
use super::ledger::Task;
use super::session::Session;
use super::{Parts, Settings};
use crate::durability::trash::is_first_cell;

pub(super) async fn run(leader: &Leader, session: &Session) -> Infallible {
    loop {
        let outcome = store_if_changed(leader, session).await;
        leader.report(Task::Settings, outcome.as_ref().err());
        sleep(if outcome.is_ok() { TICK } else { RETRY_PAUSE }).await;
    }
}

/// Runs before a cell writes. A cell without objects of its own must not start with a different key from the other
/// cells.
pub(super) async fn check_key(session: &Session) -> Result<(), Error> {
    read(session).await.map(drop)
}

pub(super) async fn store_if_changed(leader: &Leader, session: &Session) -> Result<(), Error> {
    let is_stored = leader.ledger().settings.as_ref() == Some(&*leader.settings.cluster.borrow());
    if !is_stored {
        let stored = store(&leader.parts, &leader.settings, session).await?;
        leader.ledger().settings = stored;
    }
    Ok(())
}

/// Returns the settings that the store holds afterwards, if this cell is responsible for them.
pub(super) async fn store(
    parts: &Parts,
    settings: &Settings,
    session: &Session,
) -> Result<Option<ClusterSettings>, Error> {
    if session.cells.is_some() || !is_first_cell(&parts.replica) {
        return Ok(None);
    }
    let stored = read(session).await?;
    let current = settings.cluster.borrow().clone();
    let mut next = current.clone();
    // The kubelet may not have delivered the file yet.
    if let Some(stored) = stored.as_ref().filter(|_| next.spec.is_none()) {
        (next.spec, next.secrets) = (stored.spec.clone(), stored.secrets.clone());
    }
    if stored.as_ref() != Some(&next) {
        let (source, now) = (&session.source, parts.replica.time());
        next.write(&*source.store, &source.key, &parts.cell, now, session.salt()).await?;
    }
    Ok(Some(current))
}

/// Damaged settings count as none, so that they are replaced.
async fn read(session: &Session) -> Result<Option<ClusterSettings>, Error> {
    if session.cells.is_some() {
        return Ok(None);
    }
    match ClusterSettings::read(&*session.source.store, &session.source.key).await.map_err(Error::from) {
        Err(error) if error.is_damage() => Ok(None),
        read => read,
    }
}

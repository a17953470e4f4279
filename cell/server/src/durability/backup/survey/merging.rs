//! Replaces runs of old log objects by one object each.

use std::collections::BTreeSet;

use cell_backup::merge::{Merged, Merger};
use cell_backup::{Catalog, Log, LogName};
use futures_util::{StreamExt, TryStreamExt, stream};

use super::retention::delete;
use crate::durability::backup::error::Error;
use crate::durability::backup::leader::Leader;
use crate::durability::backup::session::{Session, read};

/// Most log objects are small, so latency dominates.
const READS_AT_ONCE: usize = 8;

/// Further runs wait for the next listing. A week of one object per second is merged in seven hours.
const RUNS_MAX: usize = 150;

/// The store `cells` keeps no old log. `expired` are the objects of `catalog` that retention does not keep.
pub(super) async fn merge(
    leader: &Leader,
    session: &Session,
    catalog: &Catalog,
    expired: &[String],
) -> Result<(), Error> {
    let Some(_no_reader) = session.reading.try_lock().ok().filter(|_| session.cells.is_none()) else { return Ok(()) };
    let (cell, expired) = (&leader.parts.cell, BTreeSet::from_iter(expired));
    delete(session, &catalog.superseded(cell)).await?;
    let runs = catalog.mergeable(cell, leader.parts.replica.time()).into_iter().rev();
    let runs: Vec<_> =
        runs.filter(|run| !run.iter().any(|log| expired.contains(&log.to_string()))).take(RUNS_MAX).collect();
    for run in runs {
        match merge_run(session, run).await {
            // Reporting damage is left to verification.
            Err(error) if error.is_damage() => tracing::warn!(%error, "failed to merge old log objects"),
            merged => merged?,
        }
    }
    Ok(())
}

async fn merge_run(session: &Session, run: Vec<LogName>) -> Result<(), Error> {
    let open = |name: LogName| async move {
        read(&session.source, &name.to_string(), move |key, bytes| Ok((Log::open(key, &name, &bytes)?, name))).await
    };
    let (mut logs, mut merger) = (stream::iter(run).map(open).buffered(READS_AT_ONCE), Merger::default());
    while let Some((log, name)) = logs.try_next().await? {
        replace(session, merger.push(name, log)).await?;
    }
    replace(session, merger.finish()).await
}

async fn replace(session: &Session, merged: Option<Merged>) -> Result<(), Error> {
    let Some(Merged { first, log, originals }) = merged else { return Ok(()) };
    session.check_claim().await?;
    session.put_log(first, log).await?;
    delete(session, &originals.iter().map(LogName::to_string).collect::<Vec<_>>()).await
}

//! Copies attachments from a folder into the backup: each one right after its upload, and periodically all that are
//! missing.

use std::convert::Infallible;
use std::time::Duration;

use cell_backup::files::{Copies, CopyError, Object};
use tokio::time::{Instant, sleep};

use super::Parts;
use super::error::Error;
use super::leader::{Leader, RETRY_PAUSE, TICK};
use super::ledger::Task;
use super::session::Session;
use crate::common::application::{Files, UncopiedUpload};
use crate::durability::restore::Uploads;
use crate::durability::trash;

/// The interval between comparisons of all files with their copies.
const PERIOD: Duration = Duration::from_secs(3_600);

pub(super) async fn run(leader: &Leader, session: &Session) -> Infallible {
    let (mut compare_at, mut expire_at) = (Instant::now(), Instant::now());
    loop {
        let step = async {
            let Some(files) = folder(&leader.parts, session) else { return Ok(()) };
            if Instant::now() >= compare_at {
                leader.ledger().comparing_since.get_or_insert_with(Instant::now);
                copy_missing(leader, session, files).await?;
                (leader.ledger().comparing_since, compare_at) = (None, Instant::now() + PERIOD);
            }
            copy_uploaded(&leader.parts, session).await?;
            if Instant::now() >= expire_at {
                // A failure is not retried at once, because this step queries every cell.
                expire_at = Instant::now() + PERIOD;
                if let Err(error) = expire(&leader.parts, session, files).await {
                    tracing::warn!(%error, "failed to delete the expired copies of attachments; will retry");
                }
            }
            Ok(())
        };
        let outcome = step.await;
        leader.report(Task::Copies, outcome.as_ref().err());
        sleep(if outcome.is_ok() { TICK } else { RETRY_PAUSE }).await;
    }
}

/// The attachments, if the backup copies them.
pub(super) fn folder<'a>(parts: &'a Parts, session: &Session) -> Option<&'a Files> {
    parts.files.as_ref().filter(|files| session.cells.is_none() && files.bucket.is_none())
}

/// A lower bound on the upload times of the files that the backup lacks.
pub(super) fn oldest_uncopied(leader: &Leader) -> Option<Instant> {
    let files = leader.parts.files.as_ref()?;
    let uploaded = files.lifecycle.uncopied().front().map(|upload| upload.since);
    uploaded.into_iter().chain(leader.ledger().comparing_since).min()
}

/// Waits until the uploads so far are in the backup.
pub(super) async fn caught_up(leader: &Leader) {
    let now = Instant::now();
    while oldest_uncopied(leader).is_some_and(|since| since <= now) {
        sleep(TICK / 4).await;
    }
}

pub(super) async fn copy_uploaded(parts: &Parts, session: &Session) -> Result<(), Error> {
    let Some(files) = folder(parts, session) else { return Ok(()) };
    let next = || files.lifecycle.uncopied().front().copied();
    while let Some(UncopiedUpload { object, len, .. }) = next() {
        copy(session, files, object, len).await?;
        // A flush may have copied it at the same time.
        files.lifecycle.uncopied().pop_front_if(|front| front.object == object);
    }
    Ok(())
}

async fn copy_missing(leader: &Leader, session: &Session, files: &Files) -> Result<(), Error> {
    let (_, complete) = session.copies().list().await?;
    let mut uploads = Uploads::of_replica(&leader.parts.replica);
    while let Some(page) = uploads.next().await.map_err(|_| cell_raft::archive::Error::Stopped)? {
        for (object, len) in page.into_iter().filter(|(object, _)| !complete.contains(object)) {
            copy(session, files, object, len).await?;
            // A base waits for this copy, and `backup now` expects to see progress.
            leader.ledger().base_progress.iter_mut().for_each(|progress| progress.add(len));
        }
    }
    Ok(())
}

async fn copy(session: &Session, files: &Files, object: Object, len: u64) -> Result<(), Error> {
    match session.copies().save(&*files.store, object, len, || session.salt()).await {
        // The file's message was deleted in the meantime. Otherwise, a verification reports the file.
        Err(CopyError::Files(error)) if Error::Store(error.clone()).is_damage() => {
            tracing::debug!(%error, "an attachment was not copied");
            Ok(())
        }
        copied => Ok(copied?),
    }
}

/// The first cell discards the copies that belong to no file, which also covers those that a restore has left behind.
async fn expire(parts: &Parts, session: &Session, files: &Files) -> Result<(), trash::Error> {
    let copies: Copies = session.copies();
    if trash::is_first_cell(&parts.replica) {
        for Object { key, .. } in copies.list().await?.0 {
            if !trash::exists(&parts.router, key).await? && !copies.trash().contains(key).await? {
                copies.trash().put(&parts.cell, key, parts.replica.time()).await?;
            }
        }
    }
    trash::empty(&parts.replica, &parts.router, copies.trash(), files.lifecycle.backup_retention.unwrap_or_default())
        .await
}

//! Deletes the attachments that have been in a trash for longer than backups are retained.

use std::time::Duration;

use cell_api::op::{FileOp, Request};
use cell_backup::files::{FileKey, Trash, Trashed};
use cell_backup::store::Cause;
use cell_core::State;
use cell_protocol::Failure;
use cell_raft::Replica;
use cell_types::restore::RestoreStage;
use cell_types::{CellName, ConversationId, FileId, FileInfo, PlacementKey, Timestamp};
use futures_util::future::try_join_all;
use serde::de::DeserializeOwned;

use crate::cluster::rpc::Router;

/// Concurrent deletions.
const BATCH_LEN: usize = 32;

/// Another cell's queue is left to that cell for this long. That cell may have been decommissioned.
const GRACE: Duration = Duration::from_secs(12 * 3_600);

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("the cursor is not one that a replica has issued")]
    Cursor,
    #[error(transparent)]
    Cell(#[from] Failure),
    #[error("failed to access the attachment store: {0}")]
    Store(#[from] cell_backup::store::Error),
    #[error("failed to check the owner of the attachment store: {0}")]
    Owner(#[from] cell_backup::cluster::Error),
    #[error(
        "the attachment store belongs to {0}, so this cluster deletes nothing in it. If that cluster is gone for good, or this store is a copy, run `files adopt`"
    )]
    Foreign(String),
    #[error("this replica does not know the cluster's uid yet")]
    NoUid,
}

/// Whether this cell performs the tasks that only one cell of the cluster needs to perform.
pub(crate) fn is_first_cell(replica: &Replica) -> bool {
    replica.read(|state| state.ranges().iter().any(|(range, _)| range.contains(PlacementKey::new(0)))) == Some(true)
}

/// Purges expired entries. Only a leader whose cluster owns the store may call it.
pub(crate) async fn empty(replica: &Replica, router: &Router, trash: Trash<'_>, delay: Duration) -> Result<(), Error> {
    // A restore is in progress, and a new restore request may still bring other files back.
    if replica.read(State::restore_stage).flatten().is_some_and(|(_, stage)| stage != RestoreStage::Done) {
        return Ok(());
    }
    let (own, until) = (&replica.options().cell, replica.time().minus(delay));
    empty_queue(router, trash, own, until).await?;
    if is_first_cell(replica) {
        for cell in trash.cells().await?.iter().filter(|cell| *cell != own) {
            empty_queue(router, trash, cell, until.minus(GRACE)).await?;
        }
    }
    Ok(())
}

/// Whether the file's cell has a record of it.
pub(crate) async fn exists(router: &Router, FileKey { conversation, file }: FileKey) -> Result<bool, Error> {
    Ok(records_of(router, conversation, vec![file]).await?.iter().any(Option::is_some))
}

async fn empty_queue(router: &Router, trash: Trash<'_>, cell: &CellName, until: Timestamp) -> Result<(), Error> {
    let mut after = None;
    loop {
        let mut due = trash.due(cell, after.as_ref(), until, BATCH_LEN).await?;
        try_join_all(due.iter().map(|entry| settle(router, trash, entry))).await?;
        after = due.pop();
        if after.is_none() {
            return Ok(());
        }
    }
}

async fn settle(router: &Router, trash: Trash<'_>, entry: &Trashed) -> Result<(), Error> {
    let settled = if exists(router, entry.key).await? { trash.revive(entry).await } else { trash.purge(entry).await };
    match settled {
        // The entry stays in its queue.
        Err(error) if matches!(error.cause, Cause::Locked(_)) => Ok(()),
        settled => Ok(settled?),
    }
}

pub(crate) async fn records_of(
    router: &Router,
    id: ConversationId,
    files: Vec<FileId>,
) -> Result<Vec<Option<FileInfo>>, Failure> {
    call_home(router, id, FileOp::InspectAll(files)).await
}

pub(crate) async fn call_home<T: DeserializeOwned>(
    router: &Router,
    id: ConversationId,
    op: FileOp,
) -> Result<T, Failure> {
    router.call(id.home(), Request::File(id, op)).await?.parse()
}

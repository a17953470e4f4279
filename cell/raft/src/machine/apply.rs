//! Applies committed entries. The lock is taken for one entry at a time, so that readers can interleave.

use std::io;
use std::time::Duration;

use cell_core::{Batch, Command};
use cell_types::Level;
use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use tokio::task::yield_now;
use tokio::time::Instant;

use super::checkpoint::Builder;
use super::{Machine, Snapshot};
use crate::codec::{decode_membership, encode_membership};
use crate::types::{Entry, LogId, Replies, SnapshotMeta, StoredMembership, TypeConfig, log_id, position};

/// After applying for this long, the task yields, because other tasks may share its thread.
const YIELD_AFTER: Duration = Duration::from_millis(5);

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = Snapshot;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let (applied, membership) = self.read(|state| state.applied());
        Ok((applied.map(log_id), stored_membership(membership)?))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut since = Instant::now();
        while let Some((entry, responder)) = entries.try_next().await? {
            self.wait_for_checkpoint().await?;
            let batch = self.batch_of(&entry).map_err(|error| self.raise_core_error(error))?;
            if let Some(batch) = &batch {
                self.prefetch(batch).await?;
            }
            let replies = self.apply_entry(&entry, batch).map_err(|error| self.raise_core_error(error))?;
            if let Some(responder) = responder {
                responder.send(replies);
            }
            if since.elapsed() >= YIELD_AFTER {
                yield_now().await;
                since = Instant::now();
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        Some(Builder { machine: self.clone(), must_be_new: force })
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder { machine: self.clone(), must_be_new: true }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: Snapshot) -> Result<(), io::Error> {
        self.install(meta, snapshot).await
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<openraft::alias::SnapshotOf<TypeConfig, Snapshot>>, io::Error> {
        self.current_snapshot()
    }
}

impl Machine {
    fn batch_of(&self, entry: &Entry) -> Result<Option<Batch>, cell_core::Error> {
        let EntryPayload::Normal(encoded) = &entry.payload else { return Ok(None) };
        let batch = encoded.take_batch()?;
        check_level(&batch, self.shared.limits.level).map(|()| Some(batch))
    }

    fn apply_entry(&self, entry: &Entry, batch: Option<Batch>) -> Result<Replies, cell_core::Error> {
        let at = position(&entry.log_id);
        let mut effects = Vec::new();
        let (replies, is_due_changed) = {
            let mut slot = self.slot();
            let replies = match (&entry.payload, batch) {
                (EntryPayload::Membership(membership), _) => {
                    slot.state.note(at, Some(encode_membership(membership)));
                    effects.push(cell_core::Effect::CellChanged);
                    Vec::new()
                }
                (_, Some(batch)) => slot.state.apply(at, &batch, &mut effects)?,
                (_, None) => {
                    slot.state.note(at, None);
                    Vec::new()
                }
            };
            self.shared.expedite_checkpoint(&mut slot);
            (replies, slot.update_deadline(self.shared.limits))
        };
        if is_due_changed {
            self.shared.dirty.notify_one();
        }
        if !effects.is_empty() {
            self.shared.has_effects.notify_waiters();
            self.shared.sink.applied(effects);
        }
        Ok(Replies(replies))
    }
}

/// Makes a replica that is configured to support fewer levels stop where a version of that level would.
fn check_level(batch: &Batch, supported: Level) -> Result<(), cell_core::Error> {
    if supported >= Level::NEWEST {
        return Ok(());
    }
    let needed = |command: &Command| if let Command::Activate(raise) = command { raise.level } else { command.level() };
    match batch.commands.iter().map(needed).max() {
        Some(level) if level > supported => Err(cell_core::Error::NewerLevel { level, supported }),
        _ => Ok(()),
    }
}

pub(super) fn stored_membership(
    membership: Option<(cell_core::LogPosition, bytes::Bytes)>,
) -> io::Result<StoredMembership> {
    match membership {
        None => Ok(StoredMembership::default()),
        Some((at, bytes)) => Ok(StoredMembership::new(Some(log_id(at)), decode_membership(&bytes)?)),
    }
}

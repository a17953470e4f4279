//! The executor's part of a restore: it stores the planner's record, and repeats erasures in the background.

use std::collections::BTreeMap;

use anyhow::Context;
use cell_types::{Era, KeyRange, UserId};
use planner::restore::Restore;
use tokio::task::{JoinHandle, spawn_local};

use super::cells::LocalCells;
use super::execute::{Error, Executor, Outcome};

/// The erasures that are running or whose outcome was not collected yet.
pub(crate) type Erasures = BTreeMap<(Era, UserId), JoinHandle<anyhow::Result<()>>>;

impl Executor {
    /// Ignores the record of a restore that a newer one has replaced.
    pub(super) fn record_restore(&mut self, record: Restore) -> Result<(), Error> {
        if self.cluster.restore.as_ref().is_some_and(|stored| stored.era > record.era) {
            return Ok(());
        }
        self.write(|cluster| cluster.set_restore(record))
    }

    /// The planner requests this in every pass, until the erasure is in the record. Must be called within a `LocalSet`.
    pub(super) async fn repeat_erasure(
        &mut self,
        era: Era,
        user: &UserId,
        erased_at: Option<cell_types::Timestamp>,
        ranges: &[KeyRange],
    ) -> Outcome {
        let (key, data, erased) = ((era, user.clone()), self.dir.root().to_owned(), user.clone());
        let task = self.erasures.entry(key.clone()).or_insert_with(|| {
            let ranges = ranges.to_vec();
            spawn_local(async move {
                let cells = LocalCells::open(&data)?.context("the cluster is shutting down")?;
                operator_commands::repeat_erasure(cells, &erased, erased_at, &ranges).await
            })
        });
        if !task.is_finished() {
            return Ok(None);
        }
        let outcome = task.await.unwrap_or_else(|panic| Err(panic.into()));
        self.erasures.remove(&key);
        outcome.map_err(Error::Erasure)?;
        self.write(|cluster| cluster.restore.iter_mut().for_each(|record| record.note_erased(era, user)))?;
        Ok(None)
    }
}

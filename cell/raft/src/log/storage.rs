//! openraft's log storage: every change is visible in memory at once and goes to the writer in order.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::OptionalSend;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::Instant;

use super::writer::Write;
use super::{Log, UNFLUSHED_KIB_MAX};
use crate::codec::seal;
use crate::types::{Entry, LogId, TypeConfig, Vote};

/// A voter waits for an election's winner twice as long as its own vote took to save, up to this limit. One stall is
/// weak evidence about the winner's disk.
const WINNER_WAIT_MAX: Duration = Duration::from_secs(3);

impl RaftLogStorage<TypeConfig> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let cached = self.shared.cached();
        Ok(LogState { last_purged_log_id: cached.purged(), last_log_id: cached.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let (began, (done, waiting)) = (Instant::now(), oneshot::channel());
        self.write(Write::Vote { vote: *vote, done }).await?;
        waiting.await.map_err(|_| stopped())??;
        // Only a durable vote is ever read.
        *self.shared.vote.lock().expect("no panic under this lock") = Some(*vote);
        let ends_at = Instant::now() + (2 * began.elapsed()).min(WINNER_WAIT_MAX);
        *self.shared.election_ends_at.lock().expect("no panic under this lock") = ends_at;
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let (mut rows, mut end, mut bytes) = (Vec::new(), 0, 0);
        let truncations = {
            let mut cached = self.shared.cached();
            for mut entry in entries {
                let row = seal(&mut entry);
                bytes += row.len();
                end = entry.log_id.index + 1;
                cached.append(entry, row.len());
                rows.push(row);
            }
            cached.truncations()
        };
        let kib = u32::try_from(bytes >> 10).unwrap_or(u32::MAX).clamp(1, UNFLUSHED_KIB_MAX);
        let permit = Semaphore::acquire_many_owned(Arc::clone(&self.shared.unflushed_permits), kib)
            .await
            .map_err(|_| stopped())?;
        self.write(Write::Append { rows, end, truncations, callback, permit }).await
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        self.shared.cached().truncate_after(last);
        let (done, waiting) = oneshot::channel();
        self.write(Write::Truncate { keep: last.map_or(0, |id| id.index + 1), done }).await?;
        // Waits for the truncation: later entries may become durable in the state file before the log is synced again,
        // and startup rejects a log whose stale tail extends past a newer state.
        waiting.await.map_err(|_| stopped())?
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), io::Error> {
        self.shared.cached().purge(upto);
        self.write(Write::Purge { upto }).await
    }
}

impl Log {
    async fn write(&self, write: Write) -> io::Result<()> {
        self.writes.send(write).await.map_err(|_| stopped())
    }
}

fn stopped() -> io::Error {
    io::Error::other("the log no longer accepts writes")
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::fault::Faults;
    use crate::tests::{MemoryVolume, run};
    use crate::types::LeaderId;

    fn entry(index: u64) -> Entry {
        Entry { log_id: LogId { leader_id: LeaderId { term: 1, node_id: 1 }, index }, payload: EntryPayload::Blank }
    }

    #[test]
    fn a_truncation_is_in_the_file_when_it_is_done() {
        run(|| async {
            let volume = MemoryVolume::default();
            let mut log = Log::open(Arc::new(volume.store(0).unwrap()), Faults::new(), 1 << 20).await.unwrap();
            log.append((0..10).map(entry), IOFlushed::noop()).await.unwrap();
            log.truncate_after(Some(entry(3).log_id)).await.unwrap();
            volume.cut_power();
            assert_eq!(volume.store(1).unwrap().entries(0..10).unwrap().len(), 4);
        });
    }
}

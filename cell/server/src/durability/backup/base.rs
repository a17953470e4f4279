//! Writes a base: the snapshot's header, its chunks, and `done` last.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cell_backup::{BaseName, Done};
use cell_raft::archive::Snapshot;
use cell_raft::load::encode_header;
use cell_types::restore::BackupProgress;
use tokio::time::{Instant, sleep};

use super::error::Error;
use super::leader::{Leader, RETRY_PAUSE, TICK};
use super::ledger::{Base, CellSummary, Position, Task};
use super::session::{Session, state_after};

const CHUNK_BYTES: usize = 8 << 20;

/// A base is abandoned when the store refuses a chunk for this long, because the state file grows while a snapshot is open.
const STALL_MAX: Duration = Duration::from_secs(60);

/// The pause between attempts, each of which writes a checkpoint.
const ATTEMPT_PAUSE: Duration = Duration::from_secs(5);

pub(super) async fn run(leader: &Leader, session: &Session) -> Infallible {
    loop {
        let Some(occasion) = occasion(leader) else {
            sleep(TICK).await;
            continue;
        };
        tracing::info!(occasion, "writing a base to the backup store");
        leader.ledger().base_progress = Some(BackupProgress { bytes_done: 0, bytes_total: 0 });
        let written = write(leader, session).await;
        leader.ledger().base_progress = None;
        leader.report(Task::Base, written.as_ref().err());
        match written {
            Ok(base) => {
                leader.ledger().add_base(base);
                tracing::info!(index = base.at.index, "the base is stored");
            }
            Err(_) => sleep(ATTEMPT_PAUSE).await,
        }
    }
}

/// Why a base is due, if one is. A decommissioned cell has nothing left to restore.
fn occasion(leader: &Leader) -> Option<String> {
    let (replica, time) = (&leader.parts.replica, leader.parts.replica.time());
    let current = replica.read(|state| {
        let current = CellSummary { time, level: state.level(), state_bytes: state.total_bytes() };
        (!state.transfers().is_decommissioned).then_some(current)
    })??;
    leader.ledger().base_occasion(current).map(str::to_owned)
}

async fn write(leader: &Leader, session: &Session) -> Result<Base, Error> {
    let snapshot = Arc::new(leader.parts.replica.snapshot_now().await?);
    let mark = snapshot.applied.clone();
    let name = session.writer.base(mark.index, mark.time);
    let chunks = write_chunks(leader, session, &name, snapshot).await?;
    super::copies::caught_up(leader).await;
    // This base may be due because the store was emptied, so the settings are stored again.
    leader.ledger().settings = None;
    super::settings::store_if_changed(leader, session).await?;
    let (done, path) = (Done { state: state_after(&mark), chunks }, name.done());
    put(leader, session, &path, session.seal(move |key, salt| Ok(done.seal(key, &name, salt)?)).await?).await?;
    leader.ledger().add_ranges(mark.index, &state_after(&mark));
    Ok(Base { at: Position { index: mark.index, time: mark.time }, level: mark.level })
}

/// Returns the number of objects. The first is the header.
async fn write_chunks(
    leader: &Leader,
    session: &Session,
    name: &BaseName,
    snapshot: Arc<Snapshot>,
) -> Result<u32, Error> {
    let (path, header) = (name.chunk(1), encode_header(snapshot.reader.header()));
    let sealed = session.seal(move |key, salt| Ok(key.seal(&path, &header, salt)?)).await?;
    put(leader, session, &name.chunk(1), sealed).await?;
    let (mut number, mut after, mut bytes_done) = (1, None::<Vec<u8>>, 0);
    loop {
        number += 1;
        let (path, reading) = (name.chunk(number), snapshot.clone());
        let sealing = session.seal(move |key, salt| {
            let chunk = reading.chunk(after.as_deref(), CHUNK_BYTES)?;
            let content = chunk.encode();
            Ok((key.seal(&path, &content, salt)?, content.len() as u64, chunk.next))
        });
        let (sealed, len, next) = sealing.await?;
        put(leader, session, &name.chunk(number), sealed).await?;
        bytes_done += len;
        leader.ledger().base_progress =
            Some(BackupProgress { bytes_done, bytes_total: snapshot.bytes.max(bytes_done) });
        if next.is_none() {
            return Ok(number);
        }
        after = next;
    }
}

async fn put(leader: &Leader, session: &Session, name: &str, sealed: Bytes) -> Result<(), Error> {
    let started = Instant::now();
    while let Err(error) = session.source.store.put(name, sealed.clone()).await {
        if started.elapsed() > STALL_MAX {
            return Err(error.into());
        }
        leader.report(Task::Base, Some(&error.into()));
        sleep(RETRY_PAUSE).await;
    }
    leader.report(Task::Base, None);
    leader.ledger().bytes += sealed.len() as u64;
    Ok(())
}

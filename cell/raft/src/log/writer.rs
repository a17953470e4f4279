//! The log's only writer. It takes all queued writes, makes them durable in order, and reports completion in order.
//!
//! After a failed commit the state of the file is unknown, so the writer never retries. It stops, later writes are
//! refused, and the process exits.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use cell_types::planted::{Planted, is_planted};
use openraft::storage::IOFlushed;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

use super::Shared;
use crate::runtime::run_blocking;
use crate::types::{LogId, TypeConfig, Vote};
use crate::volume::{Store, guarded};

/// The most writes in one commit: enough for everything that a busy leader has in flight.
const GROUP_MAX: usize = 1024;

pub(super) enum Write {
    /// Entries up to, but not including, the index `end`.
    Append {
        rows: Vec<Bytes>,
        end: u64,
        truncations: u64,
        callback: IOFlushed<TypeConfig>,
        permit: OwnedSemaphorePermit,
    },
    Vote {
        vote: Vote,
        done: oneshot::Sender<io::Result<()>>,
    },
    Truncate {
        keep: u64,
        done: oneshot::Sender<io::Result<()>>,
    },
    Purge {
        upto: LogId,
    },
}

/// The waiter to notify when a write is durable.
enum Completion {
    Appended {
        end: u64,
        truncations: u64,
        callback: IOFlushed<TypeConfig>,
        permit: OwnedSemaphorePermit,
    },
    /// A vote or a truncation.
    Done(oneshot::Sender<io::Result<()>>),
}

enum Change {
    /// Entries from this index on.
    Append(u64, Vec<Bytes>),
    Vote(Vote),
    Truncate(u64),
    Purge(LogId),
}

pub(super) async fn run(shared: Arc<Shared>, mut waiting: mpsc::Receiver<Write>) {
    let mut group = Vec::new();
    while waiting.recv_many(&mut group, GROUP_MAX).await > 0 {
        let mut changes = Vec::new();
        let completions: Vec<_> = group.drain(..).filter_map(|write| split_write(write, &mut changes)).collect();
        let store = shared.store.clone();
        let result = run_blocking(move || guarded(|| commit(&store, changes))).await;
        if let Err(error) = &result {
            shared.faults.raise_io("failed to write the log", error);
            // Closes the queue before reporting the error, so that no caller waits for a permit that never comes.
            waiting.close();
            shared.unflushed_permits.close();
        }
        for completion in completions {
            completion.notify(&shared, &result);
        }
        if result.is_err() {
            return;
        }
    }
}

fn split_write(write: Write, changes: &mut Vec<Change>) -> Option<Completion> {
    match write {
        Write::Append { rows, end, truncations, callback, permit } => {
            let index = end - rows.len() as u64;
            match changes.last_mut() {
                _ if rows.is_empty() => {}
                Some(Change::Append(first, before)) if *first + before.len() as u64 == index => before.extend(rows),
                _ => changes.push(Change::Append(index, rows)),
            }
            Some(Completion::Appended { end, truncations, callback, permit })
        }
        Write::Vote { vote, done } => {
            changes.push(Change::Vote(vote));
            Some(Completion::Done(done))
        }
        Write::Truncate { keep, done } => {
            changes.push(Change::Truncate(keep));
            Some(Completion::Done(done))
        }
        Write::Purge { upto } => {
            changes.push(Change::Purge(upto));
            None
        }
    }
}

impl Completion {
    fn notify(self, shared: &Shared, result: &io::Result<()>) {
        let result = match result {
            Ok(()) => Ok(()),
            Err(e) => Err(io::Error::new(e.kind(), e.to_string())),
        };
        match self {
            Self::Appended { end, truncations, callback, permit } => {
                if result.is_ok() {
                    shared.cached().flushed(end, truncations);
                }
                drop(permit);
                callback.io_completed(result);
            }
            // openraft may have been dropped while it waited.
            Self::Done(done) => drop(done.send(result)),
        }
    }
}

fn commit(store: &Store, changes: Vec<Change>) -> io::Result<()> {
    changes.into_iter().try_for_each(|change| match change {
        Change::Append(first, rows) => store.append(first, &rows),
        Change::Vote(_) if is_planted(Planted::VoteNotPersisted) => Ok(()),
        Change::Vote(vote) => store.set_vote(&vote),
        Change::Truncate(keep) => store.truncate(keep),
        Change::Purge(upto) => store.purge(&upto),
    })
}

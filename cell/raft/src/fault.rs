//! Faults that stop a replica's run. Any task can raise one, and the lifecycle acts on the first.

use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::codec::is_damage;
use crate::runtime::spawn_watched;

/// Why a run of this replica must stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A write or fsync failed, or the disk is full: what is on disk is unknown, so the process must exit.
    Storage(String),
    /// A stored row or page is corrupt, so the volume is quarantined.
    Corrupt(String),
    /// This replica's state differs from the cell's.
    Diverged(String),
    /// openraft stopped by itself.
    Raft(String),
    /// A task panicked. The state may be inconsistent and must not be read.
    Panicked,
    /// The cell has permanently replaced this node ID.
    Removed,
    /// A peer knows of a later start of this volume, which the peers that confirmed the current start had not seen.
    RolledBack,
}

impl Fault {
    /// Classifies an I/O error as corruption (unreadable data) or a storage failure (everything else).
    pub(crate) fn from_io(what: &str, error: &std::io::Error) -> Self {
        let message = format!("{what}: {error}");
        match error.kind() {
            _ if is_damage(error) => Self::Corrupt(message),
            std::io::ErrorKind::StorageFull => Self::Storage(format!("the disk is full: {message}")),
            _ => Self::Storage(message),
        }
    }
}

/// Shared by every part of a running replica.
#[derive(Debug, Clone)]
pub(crate) struct Faults(Arc<watch::Sender<Option<Fault>>>);

impl Faults {
    pub(crate) fn new() -> Self {
        Self(Arc::new(watch::Sender::new(None)))
    }

    /// Records the first fault. Later ones are its consequences and are dropped.
    pub(crate) fn raise(&self, fault: Fault) {
        self.0.send_if_modified(|first| {
            let is_first = first.is_none();
            if is_first {
                if fault == Fault::Removed {
                    tracing::info!("the cell has removed this replica");
                } else {
                    tracing::error!(?fault, "stopping this replica after a fault");
                }
                *first = Some(fault);
            }
            is_first
        });
    }

    /// Spawns an essential task, whose panic raises a fault.
    pub(crate) fn spawn<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        let faults = self.clone();
        spawn_watched(task, move || faults.raise(Fault::Panicked))
    }

    pub(crate) fn first(&self) -> Option<Fault> {
        self.0.borrow().clone()
    }

    pub(crate) async fn raised(&self) -> Fault {
        let mut receiver = self.0.subscribe();
        let fault = receiver.wait_for(Option::is_some).await.expect("the sender lives in self").clone();
        fault.expect("waited for")
    }

    /// Classifies an I/O error and raises the resulting fault.
    pub(crate) fn raise_io(&self, what: &str, error: &std::io::Error) {
        self.raise(Fault::from_io(what, error));
    }
}

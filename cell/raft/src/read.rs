//! Read indexes: many waiters share one confirmation of leadership.

use std::time::Duration;

use cell_types::planted::{Planted, is_planted};
use openraft::LinearizerOption;
use openraft::errors::{LinearizableReadError, RaftError};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::error::Unavailable;
use crate::machine::Machine;
use crate::types::TypeConfig;

/// The limit on confirming and applying a read index, which can otherwise take indefinitely: a leader that was deposed
/// before its first entry was committed waits for an entry of its successor, and there may be none. Later readers must
/// not be blocked by that.
const CONFIRM_MAX: Duration = Duration::from_secs(1);

/// The most queued readers. More are refused immediately.
const WAITING_MAX: usize = 16_384;

type Outcome = Result<(), Unavailable>;

/// The queue of readers.
#[derive(Clone)]
pub(crate) struct Reads(mpsc::Sender<oneshot::Sender<Outcome>>);

impl Reads {
    pub(crate) fn new() -> (Self, mpsc::Receiver<oneshot::Sender<Outcome>>) {
        let (queue, waiting) = mpsc::channel(WAITING_MAX);
        (Self(queue), waiting)
    }

    pub(crate) fn submit(&self) -> Result<oneshot::Receiver<Outcome>, Unavailable> {
        let (sender, waiting) = oneshot::channel();
        match self.0.try_send(sender) {
            Ok(()) => Ok(waiting),
            Err(mpsc::error::TrySendError::Full(_)) => Err(Unavailable::Overloaded),
            Err(mpsc::error::TrySendError::Closed(_)) => Err(Unavailable::NotLeader { leader: None }),
        }
    }
}

/// Runs until it is dropped.
pub(crate) async fn run(
    mut waiting: mpsc::Receiver<oneshot::Sender<Outcome>>,
    raft: openraft::Raft<TypeConfig, Machine>,
    lease: Duration,
) {
    let mut readers = Vec::new();
    // Followers honor the whole lease, but their clocks may run faster.
    let age_max = lease * 2 / 3;
    while waiting.recv_many(&mut readers, WAITING_MAX).await > 0 {
        // Leadership is confirmed by the lease while it is fresh, and otherwise by a heartbeat round. The call then
        // waits until the read index is applied, which includes the first entry of the leader's own term.
        if is_planted(Planted::DeposedLeaderReads) {
            readers.drain(..).for_each(|reader| drop(reader.send(Ok(()))));
            continue;
        }
        let confirmed =
            timeout(CONFIRM_MAX, raft.ensure_linearizable(LinearizerOption::new(Some(age_max), true))).await;
        let outcome = match confirmed {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)))) => {
                Err(Unavailable::NotLeader { leader: forward.leader_node.map(|node| node.replica) })
            }
            Ok(Err(_)) | Err(_) => Err(Unavailable::NotLeader { leader: None }),
        };
        for reader in readers.drain(..) {
            // The reader may have timed out.
            drop(reader.send(outcome.clone()));
        }
    }
}

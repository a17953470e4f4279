//! The calling side: sends commands to a cell's leader, over a shared or a dedicated connection.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use cell_core::Command;
use cell_raft::Replica;
use cell_types::CellName;
use tokio::time::timeout;

use super::channel::LeaderChannel;
use super::{Call, CommandResult, Response, Trailer};
use crate::cluster::gossip::DescriptorSet;
use crate::cluster::peers::Mesh;

/// The most replicas that one call tries in search of the leader.
const HOPS_MAX: usize = 4;
/// Longer than any election and commit. The caller retries after a timeout, because every command is idempotent.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// A long frame gets more time. Otherwise a frame that cannot arrive in time would be resent forever at the same length.
const BYTES_PER_MS_MIN: u64 = 50;

/// Calls cells, this one included.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) replica: Replica,
    pub(crate) descriptors: Arc<DescriptorSet>,
    pub(crate) mesh: Arc<Mesh>,
}

/// Why a call has no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CallError {
    #[error("the cell is unknown or has been decommissioned")]
    NoSuchCell,
    #[error("failed to reach the cell's leader")]
    Unreachable,
    #[error("the outcome is unknown")]
    Unknown,
}

/// One caller's client for a cell's leader.
pub(crate) struct CellClient {
    caller: Caller,
    cell: CellName,
    channel: Arc<LeaderChannel>,
    is_idle: bool,
    lacks_space: bool,
}

/// Creates clients that share one connection per cell. The connection closes when its last client is dropped.
#[derive(Default)]
pub(crate) struct ClientPool(Mutex<BTreeMap<CellName, Weak<LeaderChannel>>>);

impl ClientPool {
    pub(crate) fn client(&self, caller: &Caller, cell: CellName) -> CellClient {
        let mut channels = self.0.lock().expect("no panic happens under this lock");
        let known = channels.entry(cell.clone()).or_default();
        let channel = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&channel);
        CellClient { channel, ..caller.client(cell) }
    }
}

impl Caller {
    /// Whether this process is fenced or rolled back.
    pub(crate) fn is_halted(&self) -> bool {
        self.mesh.fencing().is_halted()
    }

    /// A client with a dedicated connection, as for a range move: deliveries do not wait behind the copy, and the
    /// cutover does not wait behind deliveries.
    pub(crate) fn client(&self, cell: CellName) -> CellClient {
        CellClient { caller: self.clone(), channel: Arc::default(), cell, is_idle: false, lacks_space: false }
    }
}

impl CellClient {
    /// Executes commands in the cell, in this order, and returns one result for each. A delivery must be the only
    /// command of its call.
    pub(crate) async fn call(&mut self, commands: Vec<Command>) -> Result<Vec<CommandResult>, CallError> {
        self.send(Call { commands, is_urgent: false }).await
    }

    /// Like `call`, for use while users are waiting: the cell accepts rows even if its log is too long.
    pub(crate) async fn call_urgent(&mut self, commands: Vec<Command>) -> Result<Vec<CommandResult>, CallError> {
        self.send(Call { commands, is_urgent: true }).await
    }

    async fn send(&mut self, call: Call) -> Result<Vec<CommandResult>, CallError> {
        if self.caller.is_halted() {
            return Err(CallError::Unreachable);
        }
        if self.cell == self.caller.mesh.identity().cell {
            return self.call_local(call.commands).await;
        }
        let (frame, channel) = (call.encode(self.caller.replica.level()), self.channel.clone());
        let descriptors = &self.caller.descriptors;
        for _ in 0..HOPS_MAX {
            let candidate = channel.candidate(&self.caller, &self.cell)?;
            let is_connected = tokio::select! {
                biased;
                is_connected = candidate.link.connect() => is_connected,
                () = descriptors.replaced(&candidate.presumed) => false,
            };
            if !is_connected {
                channel.miss(descriptors, &candidate, None);
                continue;
            }
            let calling =
                timeout(time_limit(frame.len()), candidate.link.call(|number| Call::numbered(&frame, number)));
            let received = tokio::select! {
                biased;
                received = calling => received.ok().flatten(),
                () = descriptors.replaced(&candidate.presumed) => None,
            };
            let (response, trailer) = received.unzip();
            let Trailer { owners, is_idle, lacks_space, number: _ } = trailer.unwrap_or_default();
            (self.is_idle, self.lacks_space) = (is_idle, lacks_space);
            if !owners.is_empty() {
                descriptors.merge_claims(&owners);
            }
            match response {
                Some(Response::Results(results)) => return Ok(results),
                Some(Response::NotLeader(leader)) => channel.miss(descriptors, &candidate, leader),
                Some(Response::Unknown) => return Err(CallError::Unknown),
                None => {
                    channel.miss(descriptors, &candidate, None);
                    return Err(CallError::Unknown);
                }
            }
        }
        Err(CallError::Unreachable)
    }

    /// Whether the last call carried rows of a range, and the cell reported that none of its users is receiving
    /// messages.
    pub(crate) fn is_idle(&self) -> bool {
        self.is_idle
    }

    /// Whether the last call carried rows of a range that the cell refused, because one of its volumes is nearly full.
    pub(crate) fn lacks_space(&self) -> bool {
        self.lacks_space
    }

    async fn call_local(&self, commands: Vec<Command>) -> Result<Vec<CommandResult>, CallError> {
        let replies = self.caller.replica.propose_many(commands).await;
        replies.into_iter().map(|reply| reply.ok().and_then(CommandResult::of).ok_or(CallError::Unknown)).collect()
    }
}

fn time_limit(frame_len: usize) -> Duration {
    RESPONSE_TIMEOUT.max(Duration::from_millis(frame_len as u64 / BYTES_PER_MS_MIN))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_frame_has_the_time_to_cross_a_slow_link() {
        assert_eq!([100, 1_000_000].map(time_limit), [RESPONSE_TIMEOUT, Duration::from_secs(20)]);
    }
}

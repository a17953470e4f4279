//! The calling side: sends commands to a cell's leader, over a shared or a dedicated connection.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use cell_core::Command;
use cell_raft::Replica;
use cell_types::CellName;

use super::trunk::Sharing;
use super::way::Way;
use super::{Answer, Call, Postscript, Told};
use crate::gossip::Board;
use crate::peers::Mesh;

/// The most replicas that one call tries in search of the leader.
const HOPS_MAX: usize = 4;

/// Calls cells, this one included.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) replica: Replica,
    pub(crate) board: Arc<Board>,
    pub(crate) mesh: Arc<Mesh>,
}

/// Why a call has no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failed {
    #[error("the cell is unknown or has been decommissioned")]
    NoSuchCell,
    #[error("failed to reach the cell's leader")]
    Unreachable,
    #[error("the outcome is unknown")]
    Unknown,
}

/// One caller's client for a cell's leader.
pub(crate) struct Line {
    caller: Caller,
    cell: CellName,
    way: Arc<Way>,
    is_idle: bool,
    lacks_room: bool,
}

/// Creates clients that share one connection per cell. The connection closes when its last client is dropped.
#[derive(Default)]
pub(crate) struct SharedLines(Mutex<BTreeMap<CellName, Weak<Way>>>);

impl SharedLines {
    pub(crate) fn line(&self, caller: &Caller, cell: CellName) -> Line {
        let mut ways = self.0.lock().expect("no panic happens under this lock");
        let known = ways.entry(cell.clone()).or_default();
        let way = known.upgrade().unwrap_or_else(|| Way::new(cell.clone(), Sharing::Shared));
        *known = Arc::downgrade(&way);
        Line { way, ..caller.line(cell) }
    }
}

impl Caller {
    /// Whether this process is fenced or rolled back.
    pub(crate) fn is_halted(&self) -> bool {
        self.mesh.standing().is_halted()
    }

    /// A client with a dedicated connection, as for a range move: deliveries do not wait behind the copy, and the
    /// cutover does not wait behind deliveries.
    pub(crate) fn line(&self, cell: CellName) -> Line {
        Line {
            caller: self.clone(),
            way: Way::new(cell.clone(), Sharing::Exclusive),
            cell,
            is_idle: false,
            lacks_room: false,
        }
    }
}

impl Line {
    /// Executes commands in the cell, in this order, and returns one result for each. A delivery must be the only
    /// command of its call.
    pub(crate) async fn call(&mut self, commands: Vec<Command>) -> Result<Vec<Told>, Failed> {
        self.make(Call { commands, is_awaited: false }).await
    }

    /// Like `call`, for use while users are waiting: the cell accepts rows even if its log is too long.
    pub(crate) async fn call_awaited(&mut self, commands: Vec<Command>) -> Result<Vec<Told>, Failed> {
        self.make(Call { commands, is_awaited: true }).await
    }

    async fn make(&mut self, call: Call) -> Result<Vec<Told>, Failed> {
        if self.caller.is_halted() {
            return Err(Failed::Unreachable);
        }
        if self.cell == self.caller.mesh.belonging().cell {
            return self.call_home(call.commands).await;
        }
        let (frame, way) = (call.encode(self.caller.replica.level()), self.way.clone());
        let Caller { board, mesh, .. } = &self.caller;
        for _ in 0..HOPS_MAX {
            let Some(open) = way.connect(board, mesh).await? else { continue };
            let answered = tokio::select! {
                biased;
                () = mesh.standing().severed(&open.peer) => None,
                answered = open.trunk.ask(&frame) => answered,
                () = board.replaced(&open.lead) => None,
            };
            let (answer, postscript) = answered.unzip();
            let Postscript { owners, is_idle, lacks_room, number: _ } = postscript.unwrap_or_default();
            (self.is_idle, self.lacks_room) = (is_idle, lacks_room);
            if !owners.is_empty() {
                board.take_claims(&owners);
            }
            match answer {
                Some(Answer::Told(told)) => return Ok(told),
                Some(Answer::NotLeading(leader)) => way.redirect(&open, leader),
                Some(Answer::Unknown) => return Err(Failed::Unknown),
                None => {
                    way.give_up(board, &open);
                    return Err(Failed::Unknown);
                }
            }
        }
        Err(Failed::Unreachable)
    }

    /// Whether the last call carried rows of a range, and the cell reported that none of its users is receiving
    /// messages.
    pub(crate) fn is_idle(&self) -> bool {
        self.is_idle
    }

    /// Whether the last call carried rows of a range that the cell refused, because one of its volumes is nearly full.
    pub(crate) fn lacks_room(&self) -> bool {
        self.lacks_room
    }

    async fn call_home(&self, commands: Vec<Command>) -> Result<Vec<Told>, Failed> {
        let replies = self.caller.replica.propose_many(commands).await;
        replies.into_iter().map(|reply| reply.ok().and_then(Told::of).ok_or(Failed::Unknown)).collect()
    }
}

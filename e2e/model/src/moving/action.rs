//! The model's actions: client requests, leaders' reads and elections, and the commands that cells apply.

use std::fmt;

use super::Moving;
use super::cell::{Answer, Attempt, Cell, CellId, Epoch, StageRows, Term};
use super::rows::{MessageId, Rows};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Command {
    FreezeRange(Attempt),
    ReleaseRange(Attempt),
    AbortMove(Attempt, Option<Answer>),
    ForgetRows(Epoch),
    DecommissionCell,
    OfferRange(Attempt, Term),
    StageRows(StageRows),
    InstallRange(Attempt, Rows),
    RefuseRange(Attempt),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Send {
        cell: CellId,
        id: MessageId,
    },
    Delete {
        cell: CellId,
        id: MessageId,
    },
    StartMove {
        cell: CellId,
        to: CellId,
    },
    /// The source's leader reads the changed rows and sends them.
    CopyRows {
        cell: CellId,
    },
    Elect {
        cell: CellId,
    },
    Apply {
        cell: CellId,
        command: Command,
    },
}

impl Command {
    /// Applies the command. Returns the cell's final answer about an attempt, if it has one.
    pub fn apply(self, cell: &mut Cell, model: &Moving) -> Option<(Attempt, Answer)> {
        match self {
            Self::FreezeRange(attempt) => cell.freeze_range(attempt, model),
            Self::ReleaseRange(attempt) => cell.release_range(attempt, model),
            Self::AbortMove(attempt, refused) => cell.abort_move(attempt, refused.is_some(), model),
            Self::ForgetRows(epoch) => cell.forget_rows(epoch, model),
            Self::DecommissionCell => cell.decommission(model),
            Self::OfferRange(attempt, term) => cell.offer_range(attempt, term, model),
            Self::StageRows(chunk) => cell.stage_rows(&chunk, model),
            Self::InstallRange(attempt, rows) => return Some((attempt, cell.install_range(attempt, &rows, model)?)),
            Self::RefuseRange(attempt) => return Some((attempt, cell.refuse_range(attempt, model)?)),
        }
        None
    }
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FreezeRange(attempt) => write!(f, "FreezeRange({attempt:?})"),
            Self::ReleaseRange(attempt) => write!(f, "ReleaseRange({attempt:?})"),
            Self::AbortMove(attempt, refused) => write!(f, "TakeBack({attempt:?}, {refused:?})"),
            Self::ForgetRows(epoch) => write!(f, "ForgetRows({epoch})"),
            Self::DecommissionCell => write!(f, "RetireCell"),
            Self::OfferRange(attempt, term) => write!(f, "OfferRange({attempt:?}, term {term})"),
            Self::StageRows(StageRows { attempt, term, number, since, now }) => {
                write!(f, "StageRows({attempt:?}, term {term}, number {number}, {since:?} to {now:?})")
            }
            Self::InstallRange(attempt, rows) => write!(f, "InstallRange({attempt:?}, {rows:?})"),
            Self::RefuseRange(attempt) => write!(f, "RefuseRange({attempt:?})"),
        }
    }
}

impl fmt::Debug for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Send { cell, id } => write!(f, "c{cell}: Send {id}"),
            Self::Delete { cell, id } => write!(f, "c{cell}: Delete {id}"),
            Self::StartMove { cell, to } => write!(f, "c{cell}: StartMove to c{to}"),
            Self::CopyRows { cell } => write!(f, "c{cell}: the leader reads what changed"),
            Self::Elect { cell } => write!(f, "c{cell}: another leader is elected"),
            Self::Apply { cell, command } => write!(f, "c{cell}: {command:?}"),
        }
    }
}

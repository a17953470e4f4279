//! Commands that one cell's leader has for another's: range moves, and what mailboxes elsewhere are to get.
//!
//! They are the core's own commands, so that both ends mean the same; only those that a neighbour may give are taken.

mod line;
mod serve;

use cell_core::Reply;
use cell_core::record::Receipt;
use cell_core::transfer::CopyProgress;
use cell_types::ReplicaName;
use serde::{Deserialize, Serialize};

pub(crate) use line::{Caller, Failed, Line};
pub(crate) use serve::serve;

/// What a cell answers to one command of another one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Told {
    Copied(CopyProgress),
    Installed,
    Refused,
    Taken(Vec<Receipt>),
    /// By the code of a `Rejection`, and in words.
    Rejected(String, String),
    Acknowledged,
}

/// The answer to one frame of commands.
#[derive(Debug, Serialize, Deserialize)]
enum Answer {
    Told(Vec<Told>),
    /// Nothing was done: ask this one, if it is known.
    NotLeading(Option<ReplicaName>),
    /// It may or may not have been done.
    Unknown,
}

impl Told {
    /// `None` for replies to commands that no other cell may give.
    fn of(reply: Reply) -> Option<Self> {
        Some(match reply {
            Reply::Copied(progress) => Self::Copied(progress),
            Reply::Installed => Self::Installed,
            Reply::Refused => Self::Refused,
            Reply::Taken(receipts) => Self::Taken(receipts),
            Reply::Acknowledged { .. } => Self::Acknowledged,
            Reply::Rejected(rejection) => Self::Rejected(rejection.code().to_owned(), rejection.to_string()),
            _ => return None,
        })
    }
}

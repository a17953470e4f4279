//! The state of a cell's cold storage, as its leader reports it.

use std::collections::BTreeSet;

use crate::ReplicaName;

/// The figures cover the segments that the cell owns.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ColdStatus {
    pub store: String,
    pub messages: u64,
    /// What the store holds, including parity and garbage.
    pub bytes: u64,
    pub segments: u64,
    /// The segments that lack a piece.
    pub degraded: u64,
    /// The replicas whose volumes may hold pieces.
    pub holders: BTreeSet<ReplicaName>,
    pub problem: Option<(ColdProblem, String)>,
    /// The newest run of each task that this leader has begun.
    pub seal: Option<ColdRun>,
    pub verify: Option<ColdRun>,
}

/// The more serious one is greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ColdProblem {
    StoreUnreachable,
    StoreFull,
    /// Another cluster owns the store, although this one is no guest.
    StoreInUse,
    /// A segment is missing or damaged.
    Damaged,
    /// The segments were written to another store.
    StoreChanged,
}

/// What an administrator can request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColdTask {
    Seal,
    Verify,
    /// A sealing that replaces the messages that are missing or damaged with placeholders.
    Lose,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ColdRun {
    /// It serves the requests up to this number.
    pub number: u64,
    pub permille: u32,
    /// The messages that were sealed, or the segments that were verified.
    pub count: u64,
    /// The pieces that were rebuilt.
    pub repaired: u64,
    pub problems: Vec<String>,
    pub is_finished: bool,
}

impl ColdStatus {
    pub const fn run(&self, task: ColdTask) -> Option<&ColdRun> {
        match task {
            ColdTask::Seal | ColdTask::Lose => self.seal.as_ref(),
            ColdTask::Verify => self.verify.as_ref(),
        }
    }
}

impl ColdProblem {
    /// The reason of a condition.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::StoreUnreachable => "StoreUnreachable",
            Self::StoreFull => "StoreFull",
            Self::StoreInUse => "StoreInUse",
            Self::Damaged => "Damaged",
            Self::StoreChanged => "StoreChanged",
        }
    }
}

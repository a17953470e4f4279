//! A cell as a single state machine, whose commands act on a range that it owns, sends, receives or deletes.

use std::fmt;

use super::Moving;
use super::fences::Fence;
use super::rows::{Digest, Rows};

pub type CellId = u8;

/// The range's ownership epoch, which never decreases.
pub type Epoch = u8;

/// The term of the source's leader.
pub type Term = u8;

/// One attempt at a move.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Attempt {
    pub source: CellId,
    /// The index at which it started in the source's log. Other sources use the same indexes.
    pub index: u8,
    /// The epoch at which the source owns the range.
    pub epoch: Epoch,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Outgoing {
    pub attempt: Attempt,
    pub to: CellId,
    pub is_frozen: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Incoming {
    pub attempt: Attempt,
    pub term: Term,
    /// The number of the next `StageRows`.
    pub next: u8,
    /// The state of the source that has been copied.
    pub copied: Rows,
    /// The digest of the staged rows.
    pub digest: Digest,
}

/// The owner of the range at an epoch. Epoch 0 means unknown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Claim {
    pub epoch: Epoch,
    pub cell: CellId,
}

impl Claim {
    /// Merges a claim, as the directory does with gossip and a cell does with the outcome of a move.
    pub fn merge(&mut self, claim: Self, model: &Moving) {
        if claim.epoch > self.epoch || !model.has(Fence::HighestEpochCounts) {
            *self = claim;
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StageRows {
    pub attempt: Attempt,
    pub term: Term,
    pub number: u8,
    /// The chunk contains the changes between these two states of the source.
    pub since: Rows,
    pub now: Rows,
}

/// A target's final answer about an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Answer {
    Installed,
    Refused,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Cell {
    pub id: CellId,
    /// The epoch at which it owns the range.
    pub epoch: Option<Epoch>,
    /// Owned and staged rows, and those being deleted, share the same storage.
    pub rows: Rows,
    pub outgoing: Option<Outgoing>,
    pub incoming: Option<Incoming>,
    /// The epoch at which the leftover rows were released.
    pub deleting: Option<Epoch>,
    /// The highest epoch whose owner this cell knows.
    pub concluded: Claim,
    /// How many moves started here.
    pub moves: u8,
    pub is_decommissioned: bool,
}

impl Cell {
    pub fn bootstrapped(id: CellId) -> Self {
        Self {
            id,
            epoch: (id == 0).then_some(1),
            rows: Rows::default(),
            outgoing: None,
            incoming: None,
            deleting: None,
            concluded: Claim::default(),
            moves: 0,
            is_decommissioned: false,
        }
    }

    pub fn serves(&self, model: &Moving) -> bool {
        let is_frozen = self.outgoing.is_some_and(|outgoing| outgoing.is_frozen);
        self.epoch.is_some() && !(is_frozen && model.has(Fence::FrozenIsNotServed))
    }

    /// Derives the answer from the owner of the next epoch. A source that is still asking does not own that epoch, so
    /// if an even later one exists, this cell owned it.
    fn answer(&self, attempt: Attempt, model: &Moving) -> Option<Answer> {
        let next = attempt.epoch + 1;
        let is_installed = match model.has(Fence::InstalledIsRemembered) {
            true => self.concluded.epoch > next || self.concluded.cell == self.id,
            false => self.epoch == Some(next),
        };
        (self.concluded.epoch >= next).then_some(if is_installed { Answer::Installed } else { Answer::Refused })
    }
}

/// The source's commands.
impl Cell {
    pub fn may_start(&self, model: &Moving) -> bool {
        self.epoch.is_some() && (self.outgoing.is_none() || !model.has(Fence::OneMoveAtATime))
    }

    pub fn start_move(&mut self, to: CellId, model: &Moving) {
        let Some(epoch) = self.epoch.filter(|_| self.may_start(model)) else { return };
        self.moves += 1;
        let attempt = Attempt { source: self.id, index: self.moves, epoch };
        self.outgoing = Some(Outgoing { attempt, to, is_frozen: false });
    }

    fn outgoing_of(&mut self, attempt: Attempt, model: &Moving) -> Option<&mut Outgoing> {
        let is_same = |outgoing: &&mut Outgoing| outgoing.attempt == attempt || !model.has(Fence::EndNamesAttempt);
        self.outgoing.as_mut().filter(is_same)
    }

    pub fn freeze_range(&mut self, attempt: Attempt, model: &Moving) {
        if let Some(outgoing) = self.outgoing_of(attempt, model) {
            outgoing.is_frozen = true;
        }
    }

    pub fn release_range(&mut self, attempt: Attempt, model: &Moving) {
        if let Some(Outgoing { attempt, to, .. }) = self.outgoing_of(attempt, model).copied() {
            (self.epoch, self.outgoing, self.deleting) = (None, None, Some(attempt.epoch));
            self.concluded.merge(Claim { epoch: attempt.epoch + 1, cell: to }, model);
        }
    }

    /// Aborts a move. Without the target's refusal, this is only allowed while no install can have been requested.
    pub fn abort_move(&mut self, attempt: Attempt, is_refused: bool, model: &Moving) {
        let Some(outgoing) = self.outgoing_of(attempt, model).copied() else { return };
        if !outgoing.is_frozen || is_refused || !model.has(Fence::RefusedFirst) {
            self.outgoing = None;
            self.epoch = Some(outgoing.attempt.epoch + u8::from(model.has(Fence::AbortRaisesEpoch)));
        }
    }

    pub fn forget_rows(&mut self, epoch: Epoch, model: &Moving) {
        if self.deleting == Some(epoch) || !model.has(Fence::ForgetNamesEpoch) {
            self.rows.forget_piece();
            self.deleting = self.deleting.filter(|_| !self.rows.is_empty());
        }
    }

    pub fn decommission(&mut self, model: &Moving) {
        // A cell that owns nothing has no outgoing move.
        let is_empty = self.epoch.is_none() && self.incoming.is_none() && self.deleting.is_none();
        self.is_decommissioned |= is_empty || !model.has(Fence::EmptyBeforeDecommission);
    }
}

/// The target's commands.
impl Cell {
    fn incoming_of(&mut self, attempt: Attempt, model: &Moving) -> Option<&mut Incoming> {
        let is_same = |incoming: &&mut Incoming| incoming.attempt == attempt || !model.has(Fence::AttemptIsNamed);
        self.incoming.as_mut().filter(is_same)
    }

    pub fn offer_range(&mut self, attempt: Attempt, term: Term, model: &Moving) {
        if self.is_decommissioned && model.has(Fence::DecommissionIsFinal) {
            return;
        }
        if let Some(incoming) = self.incoming.as_mut().filter(|incoming| incoming.attempt == attempt) {
            if term > incoming.term || !model.has(Fence::TermsOnlyGrow) {
                incoming.term = term;
            }
            return;
        }
        let is_concluded = self.concluded.epoch > attempt.epoch && model.has(Fence::Epochs);
        if self.epoch.is_some() || is_concluded {
            return;
        }
        if let Some(old) = self.incoming {
            // The new source owns the range at a later epoch, so the old attempt was abandoned.
            if old.attempt.epoch < attempt.epoch && model.has(Fence::LaterOfferWins) {
                self.drop_staging(old);
                self.concluded.merge(Claim { epoch: attempt.epoch, cell: attempt.source }, model);
            }
            return;
        }
        if self.deleting.is_some() && model.has(Fence::DeletedFirst) {
            return;
        }
        let (copied, digest) = Default::default();
        self.incoming = Some(Incoming { attempt, term, next: 0, copied, digest });
    }

    fn drop_staging(&mut self, incoming: Incoming) {
        (self.incoming, self.deleting) = (None, Some(incoming.attempt.epoch + 1));
    }

    pub fn stage_rows(&mut self, chunk: &StageRows, model: &Moving) {
        let mut rows = self.rows;
        let lacks = model.lacks();
        let Some(incoming) = self.incoming_of(chunk.attempt, model) else {
            if self.epoch.is_some() && !model.has(Fence::StagedBeforeInstalled) {
                self.rows.apply_delta(&chunk.since, &chunk.now, lacks, &mut Digest::default());
            }
            return;
        };
        let is_deposed = chunk.term != incoming.term && model.has(Fence::Terms);
        let is_next = chunk.number == incoming.next || !model.has(Fence::StagedInTurn);
        if is_next && !is_deposed {
            incoming.next = chunk.number + 1;
            incoming.copied = chunk.now;
            if chunk.number == 0 || model.has(Fence::WholeDeltas) {
                rows.apply_delta(&chunk.since, &chunk.now, lacks, &mut incoming.digest);
            }
            self.rows = rows;
        }
    }

    pub fn install_range(&mut self, attempt: Attempt, frozen: &Rows, model: &Moving) -> Option<Answer> {
        let Some(incoming) = self.incoming.filter(|incoming| incoming.attempt == attempt) else {
            return self.answer(attempt, model);
        };
        if incoming.digest != frozen.digest(model.lacks()) && model.has(Fence::Digest) {
            return None;
        }
        let epoch = attempt.epoch + 1;
        (self.epoch, self.incoming) = (Some(epoch), None);
        self.concluded.merge(Claim { epoch, cell: self.id }, model);
        Some(Answer::Installed)
    }

    pub fn refuse_range(&mut self, attempt: Attempt, model: &Moving) -> Option<Answer> {
        let concluded = self.answer(attempt, model);
        if concluded.is_some() {
            return concluded;
        }
        if let Some(incoming) = self.incoming.filter(|incoming| incoming.attempt == attempt) {
            self.drop_staging(incoming);
        }
        if model.has(Fence::RefusalIsRemembered) {
            self.concluded.merge(Claim { epoch: attempt.epoch + 1, cell: attempt.source }, model);
        }
        Some(Answer::Refused)
    }
}

impl fmt::Debug for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}/{} at {}", self.source, self.index, self.epoch)
    }
}

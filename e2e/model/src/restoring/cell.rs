//! A cell's replicated state, as far as moves and restores change it. The methods follow the core's commands of the same names.

use super::safeguards::Safeguard;
use super::{CELLS_MAX, Restoring};

pub type Name = usize;
pub type Era = u8;

/// The number of epochs per era.
const EPOCHS: u8 = 16;

/// A whole copy of the range.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Rows {
    pub epoch: u8,
    /// The writes, as a bit set.
    pub writes: u8,
}

impl Rows {
    pub fn era(self) -> Era {
        self.epoch / EPOCHS
    }
}

/// The progress of a move at the source's leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Progress {
    Started,
    Offered,
    Installed,
    Refused,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Outgoing {
    pub to: Name,
    pub is_frozen: bool,
    pub progress: Progress,
}

/// A restore that the cell has not finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Restore {
    pub era: Era,
    pub cells: [bool; CELLS_MAX],
    pub has_entered: bool,
}

/// What `begin_era` uses of a loaded state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Backup {
    pub incarnation: Era,
    pub copy: Option<Rows>,
    concluded: (u8, Name),
    fences: [Era; CELLS_MAX],
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Cell {
    pub name: Name,
    pub incarnation: Era,
    pub owned: Option<Rows>,
    pub kept: Option<Rows>,
    pub outgoing: Option<Outgoing>,
    /// The source, and its epoch.
    pub incoming: Option<(Name, u8)>,
    /// The highest epoch that this cell's moves have led to, and its owner.
    pub concluded: (u8, Name),
    pub restore: Option<Restore>,
    pub fences: [Era; CELLS_MAX],
}

impl Cell {
    pub fn served(&self) -> Option<Rows> {
        let is_frozen = self.outgoing.is_some_and(|outgoing| outgoing.is_frozen);
        let is_closed = |rows: &Rows| self.restore.is_some_and(|it| !it.has_entered && it.era == rows.era());
        self.owned.filter(|rows| !is_frozen && !is_closed(rows))
    }

    pub fn copy(&self) -> Option<Rows> {
        self.owned.or(self.kept)
    }

    pub fn backup(&self) -> Backup {
        Backup { incarnation: self.incarnation, copy: self.copy(), concluded: self.concluded, fences: self.fences }
    }

    pub fn accepts(&self, other: &Self) -> bool {
        self.fences[other.name] <= other.incarnation
    }

    /// Whether the other cell is being restored.
    pub fn is_fenced(&self, other: Name) -> bool {
        self.restore.is_some_and(|restore| restore.cells[other])
    }

    /// Whether the offer is accepted.
    pub fn offer_range(&mut self, source: Name, epoch: u8, model: &Restoring) -> bool {
        let is_restoring = self.restore.is_some() && model.has(Safeguard::NoOfferIsAccepted);
        let is_busy = self.is_fenced(source) || is_restoring || self.copy().is_some();
        if is_busy || self.concluded.0 > epoch || self.incoming.is_some_and(|(_, known)| known >= epoch) {
            return false;
        }
        self.incoming = Some((source, epoch));
        true
    }

    /// Its answer may be lost, so the source learns the outcome from [`Self::refuse_range`], which gives the same.
    pub fn install_range(&mut self, source: Name, rows: Rows) -> Option<()> {
        self.incoming.take_if(|known| *known == (source, rows.epoch))?;
        self.own(Rows { epoch: rows.epoch + 1, ..rows });
        Some(())
    }

    pub fn refuse_range(&mut self, source: Name, epoch: u8) -> Progress {
        self.incoming.take_if(|known| *known == (source, epoch));
        self.outcome(epoch).unwrap_or_else(|| {
            self.conclude(epoch + 1, source);
            Progress::Refused
        })
    }

    pub fn abort_move(&mut self) {
        self.outgoing = None;
        if let Some(rows) = self.owned {
            self.own(Rows { epoch: rows.epoch + 1, ..rows });
        }
    }

    pub fn release_range(&mut self) {
        if let Some((outgoing, rows)) = self.outgoing.zip(self.owned) {
            self.conclude(rows.epoch + 1, outgoing.to);
            self.release_and_keep();
        }
    }

    pub fn fence(&mut self, era: Era, cells: [bool; CELLS_MAX], model: &Restoring) {
        if self.outgoing.is_some_and(|of| cells[of.to] && !of.is_frozen) && model.has(Safeguard::UnfrozenIsAborted) {
            self.abort_move();
        }
        self.incoming.take_if(|(source, _)| cells[*source] && model.has(Safeguard::IncomingIsDropped));
        self.restore = Some(Restore { era, cells, has_entered: false });
        for (fence, is_named) in self.fences.iter_mut().zip(cells) {
            if is_named && model.has(Safeguard::Fence) {
                *fence = era;
            }
        }
    }

    /// The range begins empty if the cell has won it without a copy.
    pub fn begin_era(name: Name, era: Era, loaded: Backup, has_won: bool, model: &Restoring) -> Self {
        let restore = Some(Restore { era, cells: [false; CELLS_MAX], has_entered: false });
        let Backup { copy, concluded, fences, .. } = loaded;
        let mut cell = Self { name, incarnation: era, kept: copy, concluded, restore, fences, ..Self::default() };
        if has_won {
            cell.kept.get_or_insert(Rows { epoch: 0, writes: 0 });
            cell.adopt(era, model);
        }
        cell
    }

    pub fn enter(&mut self, has_won: bool, model: &Restoring) {
        if self.outgoing.is_some_and(|outgoing| self.is_fenced(outgoing.to)) {
            self.release_and_keep();
        }
        let Some(restore) = &mut self.restore else { return };
        restore.has_entered = true;
        let era = restore.era;
        if has_won {
            self.adopt(era, model);
        }
    }

    fn adopt(&mut self, era: Era, model: &Restoring) {
        if let Some(rows) = self.kept.take() {
            let epoch = if model.has(Safeguard::EraIsRaised) { era * EPOCHS } else { rows.epoch };
            self.own(Rows { epoch, ..rows });
        }
    }

    fn release_and_keep(&mut self) {
        (self.outgoing, self.kept) = (None, self.owned.take());
    }

    fn own(&mut self, rows: Rows) {
        self.owned = Some(rows);
        self.conclude(rows.epoch, self.name);
    }

    fn conclude(&mut self, epoch: u8, owner: Name) {
        if epoch > self.concluded.0 {
            self.concluded = (epoch, owner);
        }
    }

    fn outcome(&self, epoch: u8) -> Option<Progress> {
        let (concluded, owner) = self.concluded;
        let is_installed = concluded > epoch + 1 || owner == self.name;
        (concluded > epoch).then_some(if is_installed { Progress::Installed } else { Progress::Refused })
    }
}

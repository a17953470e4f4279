//! The planner's side: an order goes through its phases, one cell at a time. Anything can happen between two steps.

use super::cell::{Backup, Cell, Era, Name, Rows};
use super::safeguards::Safeguard;
use super::{CELLS_MAX, Health, Restoring, State};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Phase {
    FenceHealthy,
    /// Named cells load, and healthy cells report.
    Load,
    Start,
    FenceRestored,
    Enter,
    /// The resync comes before it, and changes no owner.
    Finish,
}

const PHASES: [Phase; 6] =
    [Phase::FenceHealthy, Phase::Load, Phase::Start, Phase::FenceRestored, Phase::Enter, Phase::Finish];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Order {
    named: [bool; CELLS_MAX],
    /// The next step.
    phase: Phase,
    cell: Name,
    staged: [Backup; CELLS_MAX],
    is_served: bool,
    /// The winning copy so far, and its cell.
    best: Option<(Rows, Name)>,
}

impl Order {
    fn concerns(&self, phase: Phase, cell: Name) -> bool {
        match phase {
            Phase::FenceHealthy => !self.named[cell],
            Phase::Start | Phase::FenceRestored => self.named[cell],
            Phase::Load | Phase::Enter | Phase::Finish => true,
        }
    }

    /// The first step after this one, or the first of all.
    fn step_after(&self, last: Option<(Phase, Name)>, model: &Restoring) -> Option<(Phase, Name)> {
        let mut steps = PHASES.into_iter().flat_map(|phase| (0..model.cells).map(move |cell| (phase, cell)));
        steps.find(|step| Some(*step) > last && self.concerns(step.0, step.1))
    }

    fn consider(&mut self, copy: Option<Rows>, model: &Restoring) {
        let is_better = |rows: &Rows| {
            self.best.is_none_or(|(best, _)| rows.epoch > best.epoch && model.has(Safeguard::HighestEpochWins))
        };
        if let Some(rows) = copy.filter(is_better) {
            self.best = Some((rows, self.cell));
        }
    }

    fn has_won(&self) -> bool {
        let first_named = self.named.iter().position(|is_named| *is_named);
        !self.is_served && self.best.map(|(_, cell)| cell).or(first_named) == Some(self.cell)
    }
}

impl State {
    pub(super) fn start_order(&mut self, model: &Restoring) {
        let earlier =
            self.order.filter(|it| it.phase < Phase::Finish && model.has(Safeguard::ReplacementNamesCellsAgain));
        for (cell, health) in self.health.iter_mut().enumerate() {
            if *health == Health::Up && earlier.is_some_and(|earlier| earlier.named[cell]) {
                *health = Health::Stopped;
            }
        }
        let (named, staged) = (self.health.map(|health| health != Health::Up), Default::default());
        let mut order = Order { named, phase: Phase::Load, cell: 0, staged, is_served: false, best: None };
        (order.phase, order.cell) = order.step_after(None, model).expect("every order loads");
        (self.order, self.era, self.needs_order) = (Some(order), self.era + 1, false);
    }

    /// Whether the next step loads a cell that has lost its volumes.
    pub(super) fn loads_next(&self) -> bool {
        self.order
            .is_some_and(|it| it.phase == Phase::Load && it.named[it.cell] && self.health[it.cell] == Health::Lost)
    }

    /// Takes the next step, if it is possible.
    pub(super) fn proceed(&mut self, from_nothing: bool, model: &Restoring) -> Option<()> {
        let mut order = self.order?;
        let (name, era): (_, Era) = (order.cell, self.era);
        let is_starting = order.named[name] && order.phase <= Phase::Start;
        if (!is_starting && self.health[name] != Health::Up)
            || (order.phase == Phase::Load && self.waits(&order, model))
        {
            return None;
        }
        let cell = &mut self.cells[name];
        match order.phase {
            Phase::FenceHealthy => cell.fence(era, order.named, model),
            Phase::Load if order.named[name] => {
                order.staged[name] = match self.health[name] {
                    Health::Stopped => cell.backup(),
                    _ if from_nothing => Backup::default(),
                    _ => self.backups[name],
                };
                if from_nothing {
                    self.stored = 0;
                }
                order.consider(order.staged[name].copy, model);
            }
            Phase::Load if cell.served().is_some() => order.is_served = model.has(Safeguard::ServerKeepsRange),
            Phase::Load => order.consider(cell.copy(), model),
            Phase::Start => {
                *cell = Cell::begin_era(name, era, std::mem::take(&mut order.staged[name]), order.has_won(), model);
                self.health[name] = Health::Up;
                let has_copy = self.running().any(|other| other.name != name && other.copy().is_some());
                self.is_copy_ignored |= order.has_won() && order.best.is_none() && has_copy;
            }
            Phase::FenceRestored => {
                cell.fence(era, order.named, model);
                if model.has(Safeguard::Fence) && model.has(Safeguard::FencesAreLearned) {
                    self.cells[name].fences = std::array::from_fn(|other| self.cells[other].incarnation);
                }
            }
            Phase::Enter => cell.enter(order.has_won(), model),
            Phase::Finish => cell.restore = None,
        }
        let next = order.step_after(Some((order.phase, name)), model);
        (order.phase, order.cell) = next.unwrap_or((order.phase, name));
        self.order = next.and(Some(order));
        Some(())
    }

    /// Whether a move between two healthy cells is open.
    fn waits(&self, order: &Order, model: &Restoring) -> bool {
        let mut healthy = self.cells[..model.cells].iter().filter(|cell| !order.named[cell.name]);
        model.has(Safeguard::HealthyMovesEnd) && healthy.any(|cell| cell.outgoing.is_some_and(|of| !order.named[of.to]))
    }
}

//! Restoring cells while a range moves: a loss at any step, two cells, the same cell twice, and an old incarnation that continues.
//!
//! Follows `cell/core/src/restore.rs`, `cell/core/src/command/restore/steps.rs` and the planner's procedure in
//! `docs/dev/restore.md`. One range stands for all. The copying of its rows is the subject of [`crate::moving`].

pub mod cell;
mod order;
pub mod safeguards;

use cell::{Backup, Cell, Era, Name, Outgoing, Progress, Rows};
use order::Order;
use safeguards::{COPY_IS_USED, ERA_LOSES_NOTHING, ONE_SERVER, STORED_STAYS, Safeguard};
use stateright::{Model, Property};

pub const CELLS_MAX: usize = 3;

/// The index of the zombie: a lost cell that was only partitioned, and continues in its old incarnation.
const ZOMBIE: usize = CELLS_MAX;

/// The range begins here, so that it can move to a cell whose steps come earlier or later.
const FIRST_OWNER: Name = 1;

#[derive(Debug, Clone)]
pub struct Restoring {
    pub cells: usize,
    pub moves_max: u8,
    /// At most two.
    pub losses_max: u8,
    pub writes_max: u8,
    pub has_zombie: bool,
    /// Whether a cell may be restored `--from nothing`.
    pub from_nothing: bool,
    pub without: Option<Safeguard>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Health {
    Up,
    /// The cell is named again by a later order, and restored from its own replica.
    Stopped,
    Lost,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct State {
    cells: [Cell; CELLS_MAX + 1],
    health: [Health; CELLS_MAX],
    has_zombie: bool,
    backups: [Backup; CELLS_MAX],
    order: Option<Order>,
    era: Era,
    needs_order: bool,
    moves: u8,
    losses: u8,
    writes: u8,
    /// Bit sets of the writes that were acknowledged in each era, and of those that reached the store.
    acknowledged: [u8; 3],
    stored: u8,
    is_copy_ignored: bool,
}

/// `at` and `target` are indexes into the list of cells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Write {
        at: usize,
    },
    Store {
        at: usize,
    },
    StartMove {
        at: usize,
        to: Name,
    },
    OfferRange {
        at: usize,
        target: usize,
    },
    FreezeRange {
        at: usize,
    },
    InstallRange {
        at: usize,
        target: usize,
    },
    RefuseRange {
        at: usize,
        target: usize,
    },
    /// Releases the range or aborts the move, according to the target's answer.
    EndMove {
        at: usize,
    },
    ForgetRows {
        at: usize,
    },
    Lose {
        cell: Name,
        is_zombie: bool,
    },
    Order,
    Proceed {
        from_nothing: bool,
    },
}

impl Restoring {
    pub fn has(&self, safeguard: Safeguard) -> bool {
        self.without != Some(safeguard)
    }

    fn actions_of(&self, state: &State, at: usize, actions: &mut Vec<Action>) {
        let cell = &state.cells[at];
        let backup = state.backups[cell.name];
        if backup.incarnation < cell.incarnation
            || (backup.incarnation == cell.incarnation && backup.copy != cell.copy())
        {
            actions.push(Action::Store { at });
        }
        if cell.served().is_some() && state.writes < self.writes_max {
            actions.push(Action::Write { at });
        }
        let may_start = cell.outgoing.is_none() && (cell.restore.is_none() || !self.has(Safeguard::NoMoveStarts));
        if cell.served().is_some() && may_start && state.moves < self.moves_max {
            actions.extend((0..self.cells).filter(|to| *to != cell.name).map(|to| Action::StartMove { at, to }));
        }
        if let Some(kept) = cell.kept {
            let is_stored = state.backups.iter().any(|backup| backup.copy.is_some_and(|copy| copy.epoch > kept.epoch));
            if (is_stored || !self.has(Safeguard::KeptUntilStored))
                && (cell.restore.is_none() || !self.has(Safeguard::KeptDuringRestore))
            {
                actions.push(Action::ForgetRows { at });
            }
        }
        if let Some(outgoing) = cell.outgoing {
            self.steps_of_move(state, at, outgoing, actions);
        }
    }

    fn steps_of_move(&self, state: &State, at: usize, outgoing: Outgoing, actions: &mut Vec<Action>) {
        let source = &state.cells[at];
        match outgoing.progress {
            Progress::Installed | Progress::Refused => {
                if !source.is_fenced(outgoing.to) || !self.has(Safeguard::FrozenStaysFrozen) {
                    actions.push(Action::EndMove { at });
                }
                return;
            }
            Progress::Offered if !outgoing.is_frozen => actions.push(Action::FreezeRange { at }),
            Progress::Started | Progress::Offered => {}
        }
        for target in state.indexes(self).filter(|target| state.cells[*target].name == outgoing.to) {
            let is_connected = source.accepts(&state.cells[target]) && state.cells[target].accepts(source);
            // A zombie may have sent it before the fence.
            if outgoing.is_frozen && (is_connected || at == ZOMBIE) {
                actions.push(Action::InstallRange { at, target });
            }
            if is_connected {
                actions.push(Action::RefuseRange { at, target });
                actions.extend((outgoing.progress == Progress::Started).then_some(Action::OfferRange { at, target }));
            }
        }
    }
}

impl State {
    /// The indexes of the running cells, including the zombie.
    fn indexes(&self, model: &Restoring) -> impl Iterator<Item = usize> {
        (0..model.cells).filter(|cell| self.health[*cell] == Health::Up).chain(self.has_zombie.then_some(ZOMBIE))
    }

    /// The running cells, without the zombie.
    fn running(&self) -> impl Iterator<Item = &Cell> {
        self.cells.iter().zip(self.health).filter(|(_, health)| *health == Health::Up).map(|(cell, _)| cell)
    }

    fn served(&self) -> impl Iterator<Item = Rows> {
        self.running().filter_map(Cell::served)
    }

    /// No cell is lost, no restore is open and nothing moves.
    fn is_idle(&self) -> bool {
        self.order.is_none() && !self.needs_order && self.running().all(|cell| cell.outgoing.is_none())
    }

    /// The source calls the target, and records the answer.
    fn ask(&mut self, at: usize, target: usize, ask: impl Fn(&mut Cell, Name, Rows) -> Option<Progress>) -> Option<()> {
        let source = self.cells[at];
        let answer = ask(&mut self.cells[target], source.name, source.owned?)?;
        self.cells[at].outgoing.as_mut()?.progress = answer;
        Some(())
    }

    fn apply(&mut self, action: Action, model: &Restoring) -> Option<()> {
        match action {
            Action::Write { at } => {
                let (rows, write) = (self.cells[at].owned.as_mut()?, 2 << self.writes);
                rows.writes |= write;
                self.acknowledged[usize::from(rows.era())] |= write;
                self.writes += 1;
            }
            Action::Store { at } => {
                let cell = &self.cells[at];
                self.backups[cell.name] = cell.backup();
                self.stored |= cell.owned.filter(|_| at != ZOMBIE).map_or(0, |rows| rows.writes);
            }
            Action::StartMove { at, to } => {
                self.cells[at].outgoing = Some(Outgoing { to, is_frozen: false, progress: Progress::Started });
                self.moves += 1;
            }
            Action::OfferRange { at, target } => self.ask(at, target, |target, source, rows| {
                target.offer_range(source, rows.epoch, model).then_some(Progress::Offered)
            })?,
            Action::FreezeRange { at } => self.cells[at].outgoing.as_mut()?.is_frozen = true,
            Action::InstallRange { at, target } => {
                let source = self.cells[at];
                self.cells[target].install_range(source.name, source.owned?)?;
            }
            Action::RefuseRange { at, target } => {
                self.ask(at, target, |target, source, rows| Some(target.refuse_range(source, rows.epoch)))?;
            }
            Action::EndMove { at } => match self.cells[at].outgoing?.progress {
                Progress::Installed => self.cells[at].release_range(),
                _ => self.cells[at].abort_move(),
            },
            Action::ForgetRows { at } => self.cells[at].kept = None,
            Action::Lose { cell, is_zombie } => {
                let empty = Cell { name: cell, incarnation: self.cells[cell].incarnation, ..Cell::default() };
                let lost = std::mem::replace(&mut self.cells[cell], empty);
                if is_zombie {
                    (self.cells[ZOMBIE], self.has_zombie) = (lost, true);
                }
                (self.health[cell], self.needs_order, self.losses) = (Health::Lost, true, self.losses + 1);
            }
            Action::Order => self.start_order(model),
            Action::Proceed { from_nothing } => self.proceed(from_nothing, model)?,
        }
        Some(())
    }
}

impl Model for Restoring {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut cells: [Cell; CELLS_MAX + 1] = std::array::from_fn(|name| Cell { name, ..Cell::default() });
        cells[FIRST_OWNER].owned = Some(Rows { epoch: 1, writes: 1 });
        vec![State {
            backups: std::array::from_fn(|name| cells[name].backup()),
            cells,
            health: [Health::Up; CELLS_MAX],
            has_zombie: false,
            order: None,
            era: 0,
            needs_order: false,
            moves: 0,
            losses: 0,
            writes: 0,
            acknowledged: [1, 0, 0],
            stored: 1,
            is_copy_ignored: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for at in state.indexes(self) {
            self.actions_of(state, at, actions);
            if at != ZOMBIE && state.losses < self.losses_max {
                actions.push(Action::Lose { cell: at, is_zombie: false });
                actions.extend(
                    (self.has_zombie && !state.has_zombie).then_some(Action::Lose { cell: at, is_zombie: true }),
                );
            }
        }
        actions.extend(state.needs_order.then_some(Action::Order));
        actions.extend(state.order.map(|_| Action::Proceed { from_nothing: false }));
        actions.extend((self.from_nothing && state.loads_next()).then_some(Action::Proceed { from_nothing: true }));
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        state.apply(action, self)?;
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(ONE_SERVER, |_, state: &State| state.served().count() <= 1),
            Property::always(ERA_LOSES_NOTHING, |_, state: &State| {
                state.served().all(|rows| state.acknowledged[usize::from(rows.era())] & !rows.writes == 0)
            }),
            Property::always(STORED_STAYS, |_, state: &State| {
                state.served().all(|rows| state.stored & !rows.writes == 0)
            }),
            Property::always(COPY_IS_USED, |_, state: &State| {
                !state.is_copy_ignored && (!state.is_idle() || state.served().count() > 0)
            }),
            Property::sometimes("a healthy cell's copy entered a new era", |_, state: &State| {
                state.running().any(|cell| cell.incarnation == 0 && cell.served().is_some_and(|rows| rows.era() > 0))
            }),
            Property::sometimes("every loss had a restore of its own", |model: &Self, state: &State| {
                state.is_idle() && state.running().any(|cell| cell.incarnation == model.losses_max)
            }),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Check;

    const ONE_LOSS: Restoring = Restoring {
        cells: 3,
        moves_max: 1,
        losses_max: 1,
        writes_max: 1,
        has_zombie: true,
        from_nothing: true,
        without: None,
    };
    const TWO_LOSSES: Restoring = Restoring { cells: 2, losses_max: 2, from_nothing: false, ..ONE_LOSS };
    const TWO_OF_THREE: Restoring = Restoring { cells: 3, has_zombie: false, from_nothing: true, ..TWO_LOSSES };

    #[test]
    fn a_range_survives_a_loss_at_any_step_of_two_moves() {
        Restoring { moves_max: 2, ..ONE_LOSS }.assert_safe(900_000);
    }

    #[test]
    fn a_range_survives_two_losses_and_a_zombie() {
        TWO_LOSSES.assert_safe(250_000);
    }

    #[test]
    fn a_range_survives_two_losses_among_three_cells() {
        TWO_OF_THREE.assert_safe(400_000);
    }

    #[test]
    fn each_safeguard_is_needed() {
        for safeguard in Safeguard::ALL {
            println!("without {safeguard:?}");
            let model = match safeguard {
                Safeguard::FencesAreLearned | Safeguard::NoOfferIsAccepted => Restoring { writes_max: 0, ..TWO_LOSSES },
                Safeguard::ReplacementNamesCellsAgain => TWO_OF_THREE,
                _ => ONE_LOSS,
            };
            Restoring { without: Some(safeguard), ..model }.assert_breaks(safeguard.broken_without());
        }
    }
}

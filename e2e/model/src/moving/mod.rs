//! Models moving a range between serving cells, while leaders change, messages are delayed, and moves are aborted.
//!
//! It follows `docs/concepts/sharding.md`: the core's commands that start and abort a move, offer a range, delete
//! leftover rows and decommission a cell, and how the leaders in `cell/server/src/cluster/mover` handle the answers. One range
//! represents all.

pub mod action;
pub mod cell;
pub mod fences;
mod properties;
pub mod recovery;
pub mod rows;

use action::{Action, Command};
use cell::{Answer, Attempt, Cell, CellId, StageRows, Term};
use fences::Fence;
use rows::{MESSAGES, MessageId, Omissions, Rows};
use stateright::{Model, Property};

/// One range and the cells that it may move between.
#[derive(Debug, Clone)]
pub struct Moving {
    pub cells: CellId,
    pub moves_max: usize,
    pub elections_max: u8,
    pub without: Option<Fence>,
}

/// The messages sent for an attempt. Each may arrive late, repeatedly, or never.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct AttemptMessages {
    attempt: Attempt,
    to: CellId,
    /// The term of the last leader that drove it.
    term: Term,
    /// The source's rows when it was frozen.
    frozen: Option<Rows>,
    /// All of the target's answers. There is only one unless a safeguard is missing.
    answers: [Option<Answer>; 2],
}

/// The progress of a source's leader. A successor asks the target for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Leader {
    term: Term,
    /// The next chunk number, and the rows that were already sent.
    sent: Option<(u8, Rows)>,
    /// A bit set of the epochs for which it or its predecessors delete rows. These commands may also arrive late.
    forgets: u8,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct State {
    cells: Vec<Cell>,
    leaders: Vec<Leader>,
    messages: Vec<AttemptMessages>,
    /// The sent chunks, sorted so that their send order does not matter.
    staged: Vec<StageRows>,
    elections: u8,
    /// A bit set of the numbers that were acknowledged for each message.
    answers: [u8; MESSAGES],
    is_deleted: bool,
    /// A bit set of the cells that ever owned the range at each epoch.
    owners: [u8; 8],
}

impl Moving {
    pub fn has(&self, fence: Fence) -> bool {
        self.without != Some(fence)
    }

    pub fn lacks(&self) -> Omissions {
        Omissions { dedupe: !self.has(Fence::DedupeMoves), tombstones: !self.has(Fence::Tombstones) }
    }

    /// Applies a command. Most arrive too late to change anything, and produce no new state.
    fn apply(&self, last: &State, cell: CellId, command: Command) -> Option<State> {
        let index = usize::from(cell);
        let mut cell = last.cells[index];
        let answer = command.apply(&mut cell, self);
        let is_new = answer.is_some_and(|(attempt, answer)| {
            last.messages
                .iter()
                .any(|messages| messages.attempt == attempt && !messages.answers.contains(&Some(answer)))
        });
        if cell == last.cells[index] && !is_new {
            return None;
        }
        let mut state = last.clone();
        state.cells[index] = cell;
        if let Some((attempt, answer)) = answer {
            let messages = state.messages.iter_mut().filter(|messages| messages.attempt == attempt);
            messages.for_each(|messages| messages.answers[answer as usize] = Some(answer));
        }
        Some(state)
    }

    fn commands(&self, messages: &AttemptMessages, actions: &mut Vec<Action>) {
        let AttemptMessages { attempt, to, .. } = *messages;
        let mut add = |cell, command| actions.push(Action::Apply { cell, command });
        add(attempt.source, Command::FreezeRange(attempt));
        add(attempt.source, Command::AbortMove(attempt, None));
        let [is_installed, is_refused] = messages.answers.map(|answer| answer.is_some());
        if is_refused {
            add(attempt.source, Command::AbortMove(attempt, Some(Answer::Refused)));
        }
        // The target also announces the owner that results from its answer.
        let is_announced = is_refused && !self.has(Fence::GossipNamesTheOwner);
        if is_installed || (messages.frozen.is_some() && (is_announced || !self.has(Fence::InstalledFirst))) {
            add(attempt.source, Command::ReleaseRange(attempt));
        }
        (1..=messages.term).for_each(|term| add(to, Command::OfferRange(attempt, term)));
        add(to, Command::RefuseRange(attempt));
        if let Some(rows) = messages.frozen {
            add(to, Command::InstallRange(attempt, rows));
        }
    }
}

impl State {
    fn start_move(&mut self, cell: CellId, to: CellId, model: &Moving) {
        let source = usize::from(cell);
        self.cells[source].start_move(to, model);
        let Some(outgoing) = self.cells[source].outgoing else { return };
        self.leaders[source].sent = Some((0, Rows::default()));
        let (attempt, term) = (outgoing.attempt, self.leaders[source].term);
        self.messages.push(AttemptMessages { attempt, to, term, frozen: None, answers: [None; 2] });
    }

    fn copy_rows(&mut self, cell: CellId) {
        let source = &self.cells[usize::from(cell)];
        let Leader { term, sent, .. } = self.leaders[usize::from(cell)];
        let Some(outgoing) = source.outgoing else { return };
        let attempt = outgoing.attempt;
        let target = self.cells[usize::from(outgoing.to)].incoming;
        let answered = target.filter(|incoming| incoming.attempt == attempt && incoming.term == term);
        let Some((number, since)) = sent.or(answered.map(|incoming| (incoming.next, incoming.copied))) else { return };
        if number == 0 || since != source.rows {
            let chunk = StageRows { attempt, term, number, since, now: source.rows };
            self.leaders[usize::from(cell)].sent = Some((number + 1, source.rows));
            if let Err(index) = self.staged.binary_search(&chunk) {
                self.staged.insert(index, chunk);
            }
        }
    }

    fn elect(&mut self, cell: CellId) {
        let leader = &mut self.leaders[usize::from(cell)];
        *leader = Leader { term: leader.term + 1, sent: None, ..*leader };
        self.elections += 1;
        if let Some(outgoing) = self.cells[usize::from(cell)].outgoing {
            let messages = self.messages.iter_mut().filter(|messages| messages.attempt == outgoing.attempt);
            messages.for_each(|messages| messages.term = leader.term);
        }
    }

    fn send(&mut self, cell: CellId, id: MessageId) {
        let cell = &mut self.cells[usize::from(cell)];
        if let Some(number) = cell.rows.send(id) {
            self.answers[usize::from(id) - 1] |= 1 << number;
        }
    }

    /// Updates the history variables from the cells' new state.
    fn record(&mut self) {
        for (index, cell) in self.cells.iter().enumerate() {
            if let Some(epoch) = cell.epoch {
                self.owners[usize::from(epoch)] |= 1 << index;
            }
            if let Some(epoch) = cell.deleting {
                self.leaders[index].forgets |= 1 << epoch;
            }
            match cell.outgoing {
                Some(outgoing) if outgoing.is_frozen => {
                    let messages = self.messages.iter_mut().filter(|messages| messages.attempt == outgoing.attempt);
                    messages.for_each(|messages| messages.frozen = messages.frozen.or(Some(cell.rows)));
                }
                Some(_) => {}
                None => self.leaders[index].sent = None,
            }
        }
    }
}

impl Model for Moving {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut state = State {
            cells: (0..self.cells).map(Cell::bootstrapped).collect(),
            leaders: vec![Leader { term: 1, sent: None, forgets: 0 }; self.cells.into()],
            messages: Vec::new(),
            staged: Vec::new(),
            elections: 0,
            answers: [0; MESSAGES],
            is_deleted: false,
            owners: [0; 8],
        };
        state.record();
        vec![state]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for cell in &state.cells {
            let id = cell.id;
            if cell.serves(self) {
                actions.extend((1..=MESSAGES as MessageId).map(|message| Action::Send { cell: id, id: message }));
                actions.push(Action::Delete { cell: id, id: 1 });
            }
            if cell.may_start(self) && state.messages.len() < self.moves_max {
                // Cells that have not taken part yet are symmetric, so one represents all of them.
                let others = (0..self.cells).filter(|to| *to != id && usize::from(*to) <= state.messages.len() + 1);
                actions.extend(others.map(|to| Action::StartMove { cell: id, to }));
            }
            if !cell.is_decommissioned {
                actions.push(Action::Apply { cell: id, command: Command::DecommissionCell });
            }
            if cell.outgoing.is_some() {
                actions.push(Action::CopyRows { cell: id });
                if state.elections < self.elections_max {
                    actions.push(Action::Elect { cell: id });
                }
            }
            let forgets = (1..8).filter(|epoch| state.leaders[usize::from(id)].forgets & 1 << epoch != 0);
            actions.extend(forgets.map(|epoch| Action::Apply { cell: id, command: Command::ForgetRows(epoch) }));
        }
        state.messages.iter().for_each(|messages| self.commands(messages, actions));
        let chunk = |chunk: &StageRows| {
            let messages = state.messages.iter().find(|messages| messages.attempt == chunk.attempt)?;
            Some(Action::Apply { cell: messages.to, command: Command::StageRows(*chunk) })
        };
        actions.extend(state.staged.iter().filter_map(chunk));
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = match action {
            Action::Apply { cell, command } => self.apply(last, cell, command)?,
            _ => last.clone(),
        };
        match action {
            Action::Send { cell, id } => state.send(cell, id),
            Action::Delete { cell, id } => state.is_deleted |= state.cells[usize::from(cell)].rows.delete(id),
            Action::StartMove { cell, to } => state.start_move(cell, to, self),
            Action::CopyRows { cell } => state.copy_rows(cell),
            Action::Elect { cell } => state.elect(cell),
            Action::Apply { .. } => {}
        }
        state.record();
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties::all()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Check;

    const TWO_CELLS: Moving = Moving { cells: 2, moves_max: 2, elections_max: 1, without: None };

    #[test]
    fn a_range_moves_intact_while_leaders_change() {
        TWO_CELLS.assert_safe(1_000_000);
    }

    #[test]
    fn a_range_moves_intact_among_three_cells() {
        Moving { cells: 3, elections_max: 0, ..TWO_CELLS }.assert_safe(400_000);
    }

    #[test]
    fn each_safeguard_is_needed() {
        for fence in Fence::ALL {
            println!("without {fence:?}");
            Moving { without: Some(*fence), ..TWO_CELLS }.assert_breaks(fence.broken_without());
        }
    }
}

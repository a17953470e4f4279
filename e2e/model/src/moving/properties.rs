//! The invariants of range moves, and the states that must be reachable.

use stateright::Property;

use super::cell::{Cell, Claim};
use super::recovery::can_move_on;
use super::rows::MessageId;
use super::{Moving, State};

pub(super) fn all() -> Vec<Property<Moving>> {
    vec![
        Property::always("one cell serves", |model: &Moving, state: &State| {
            state.cells.iter().filter(|cell| cell.serves(model)).count() <= 1
        }),
        Property::always("an epoch has one owner", |_, state: &State| {
            state.owners.iter().all(|cells| cells.count_ones() <= 1)
        }),
        Property::always("a message has one number", |_, state: &State| {
            let numbers: u32 = state.answers.iter().map(|numbers| numbers.count_ones()).sum();
            let distinct = state.answers.iter().fold(0, |all, numbers| all | numbers).count_ones();
            state.answers.iter().all(|numbers| numbers.count_ones() <= 1) && numbers == distinct
        }),
        Property::always("what was acknowledged stays", |_, state: &State| {
            let Some(owner) = state.owner() else { return false };
            state.answers.iter().zip(1..).filter(|(numbers, _)| **numbers != 0).all(|(numbers, id): (_, MessageId)| {
                let is_stored = |number| {
                    owner.rows.number(id) == Some(number)
                        && (owner.rows.has(id, number) || (id == 1 && state.is_deleted))
                };
                (1..8).filter(|number| numbers & 1 << number != 0).all(is_stored)
            })
        }),
        Property::always("what was deleted stays deleted", |_, state: &State| {
            let is_back = |owner: &Cell| owner.rows.number(1).is_some_and(|number| owner.rows.has(1, number));
            !state.is_deleted || !state.owner().is_some_and(is_back)
        }),
        Property::always("a whole copy can be installed", |model: &Moving, state: &State| {
            state.cells.iter().all(|cell| {
                cell.incoming.is_none_or(|incoming| {
                    let messages = state.messages.iter().find(|messages| messages.attempt == incoming.attempt);
                    let is_complete = messages.and_then(|messages| messages.frozen) == Some(incoming.copied);
                    !is_complete || incoming.digest == incoming.copied.digest(model.lacks())
                })
            })
        }),
        Property::always("the range can move on", |model: &Moving, state: &State| can_move_on(model, &state.cells)),
        Property::always("late news hides no owner", |model: &Moving, state: &State| {
            let mut merged = Claim::default();
            state.claims().for_each(|claim| merged.merge(claim, model));
            state.owner().is_some_and(|owner| owner.id == merged.cell)
        }),
        Property::always("a retired cell owns nothing", |_, state: &State| {
            state.cells.iter().all(|cell| !cell.is_decommissioned || cell.epoch.is_none())
        }),
        Property::sometimes("it moved away and back", |_, state: &State| state.owners.starts_with(&[0, 1, 2, 1])),
        Property::sometimes("it moved after it was taken back", |_, state: &State| {
            state.owners.starts_with(&[0, 1, 1, 2])
        }),
    ]
}

impl State {
    fn owner(&self) -> Option<&Cell> {
        self.cells.iter().filter(|cell| cell.epoch.is_some()).max_by_key(|cell| cell.epoch)
    }

    /// All ownership claims that cells have made, with the oldest last.
    fn claims(&self) -> impl Iterator<Item = Claim> {
        let owners = (0..8).zip(&self.owners).rev().flat_map(|(epoch, owners)| {
            let owners = (0..8).filter(move |cell| owners & 1 << cell != 0);
            owners.map(move |cell| Claim { epoch, cell })
        });
        self.cells.iter().map(|cell| cell.concluded).chain(owners)
    }
}

//! The planner that every executor uses, locally or on Kubernetes. It computes the next actions from the desired and
//! the observed state.
//!
//! The planner is pure and synchronous: it has no I/O, no clock, and no state between calls. An executor performs one
//! action at a time, idempotently, then observes and plans again. An empty plan means that the cluster has converged.

pub mod action;
pub mod asked;
pub mod autoscale;
mod backend;
mod backup;
mod balance;
pub mod capacity;
mod cell;
mod cells;
mod deleting;
pub mod desired;
mod drain;
mod ending;
mod founding;
pub mod health;
pub mod key_set;
mod ledger;
mod level;
mod merge;
mod moves;
pub mod names;
pub mod observed;
mod ownership;
mod pieces;
pub mod range_text;
pub mod recovery;
mod relief;
mod renew;
mod replace;
mod replicas;
pub mod restore;
mod room;
mod settings;
mod turns;
pub mod view;
mod voters;
mod weight;

pub use action::{Action, Object, Restart, Verb};
pub use backup::{Backup, RestoreFrom};
pub use desired::{Desired, Error, Limits, Policy, Retention, Tokens};
pub use health::{Condition, ConditionKind, Health, assess, assess_every_cell};
pub use level::{Levels, levels};
pub use observed::{Durability, FoundingRecord, Observed, ObservedCell, OwnedRange, Process, ReplicaStatus, Slot};
pub use recovery::Recovery;
pub use settings::{Environment, ReplicaFiles};

use std::cell::LazyCell;

use cell::{Cell, Purpose};
use cell_types::CellName;
use cells::Cells;
use ledger::Ledger;

/// The next actions, with their reasons. The actions of one plan may be performed in any order, or only in part.
pub fn plan(desired: &Desired, observed: &Observed) -> Vec<Action> {
    plan_following(desired, observed, desired.balance)
}

/// Like [`plan`]. If `moves` is [`Policy::Manual`], no move is aborted for the sake of balance.
fn plan_following(desired: &Desired, observed: &Observed, moves: Policy) -> Vec<Action> {
    let cells = Cells::of(desired, observed);
    let levels = levels(observed);
    if let Some(actions) = restore::plan(&cells, desired, observed, levels) {
        return actions;
    }
    if let Some(order) = restore::copied::new_era(&cells, observed) {
        return vec![order];
    }
    let mut actions = Vec::from_iter(restore::not_followed(desired, observed));
    actions.extend(cells.all.iter().flat_map(|cell| look_after(&cells, cell, levels)));
    actions.extend(cells.all.iter().filter_map(deleting::rebuild));
    actions.extend(level::activate(&cells, desired, observed, levels));
    let mut ledger = Ledger::of(&cells);
    actions.extend(moves::follow(&ledger, moves));
    actions.extend(relief::relieve(&mut ledger));
    actions.extend(drain::give_away(&mut ledger));
    actions.extend(room::stay_empty(&ledger));
    actions.extend(ending::retire(&ledger));
    match level::too_old(observed) {
        Some(blocked) => actions.push(blocked),
        None => actions.extend(renew::renew(&cells, desired.updates)),
    }
    actions.extend(even_out(&mut ledger, desired.balance));
    moves::prepared(actions, observed)
}

/// The next steps of a requested rebalance, as after [`Desired::begin_rebalancing`]. Moves in flight are awaited, so
/// here too an empty plan means that nothing is left to do.
pub fn rebalance(desired: &Desired, observed: &Observed) -> Vec<Action> {
    if let Some(restore) = observed.open_restore() {
        return restore.order.cells.keys().take(1).map(|cell| restore::hold(Object::Cell(cell.clone()))).collect();
    }
    let mut desired = desired.clone();
    desired.begin_rebalancing();
    let cells = Cells::of(&desired, observed);
    let mut ledger = Ledger::of(&cells);
    let wait = |cell: &Cell<'_>| Action {
        verb: Verb::Wait { object: Object::Cell(cell.name.clone()) },
        why: "the cell has no serving leader, so its load is unknown".to_owned(),
    };
    // A draining cell counts too, unless the other cells are known to own every key.
    let has_gap = LazyCell::new(|| !ownership::is_all_served(observed.cells.iter()));
    let may_carry = |cell: &Cell<'_>| cell.is_founded_and_down() && *has_gap;
    let mut actions: Vec<Action> =
        cells.all.iter().filter(|cell| cell.is_silent() || may_carry(cell)).map(wait).collect();
    actions.extend(moves::follow(&ledger, Policy::Automatic));
    // The balance can be judged only once the draining cells are empty.
    let draining = drain::give_away(&mut ledger).into_iter();
    actions.extend(draining.filter(|action| !matches!(action.verb, Verb::Blocked { .. })));
    actions.extend(even_out(&mut ledger, Policy::Automatic));
    if actions.is_empty() {
        actions.extend(ledger.carriers.iter().filter(|_| ledger.carriers.len() > 1).filter_map(balance::measuring));
    }
    moves::prepared(actions, observed)
}

/// The desired cells, ordered by number: those that stay, then new ones, whose names come from the counter.
pub fn cells(desired: &Desired, observed: &Observed) -> Vec<CellName> {
    let cells = Cells::of(desired, observed);
    // While an unresponsive cell may be decommissioned, no other cell is certainly surplus.
    let stays = |cell: &Cell<'_>| match cell.purpose {
        Purpose::Serves | Purpose::Offline => true,
        Purpose::Leaves => !cells.all_heard,
        Purpose::Over => false,
    };
    cells.all.iter().filter(|cell| stays(cell)).map(|cell| cell.name.clone()).collect()
}

/// The actions for one cell alone: its processes, its bootstrap and its voters.
fn look_after(cells: &Cells<'_>, cell: &Cell<'_>, levels: Levels) -> Vec<Action> {
    if cell.purpose == Purpose::Over {
        if let Some(questions) = ending::find_out(cell) {
            return questions;
        }
        if let Some(first) = ending::remember(cells, cell) {
            return vec![first];
        }
        return if cells.nobody_asks(cell) {
            backup::keep_pieces(cells, cell).unwrap_or_else(|| ending::clear_away(cell))
        } else if let Some(blocked) = ending::strands(cells, cell) {
            vec![blocked]
        } else {
            ending::stay(cell, cells.is_target(&cell.name))
        };
    }
    let (start, stop, wait) = (replicas::start(cell), replicas::stop(cell), replicas::wait(cell));
    let voters = backup::rolled_back(cell)
        .or_else(|| restore::copied::hold(cells, cell))
        .map_or_else(|| voters::change(cell), |blocked| vec![blocked]);
    let renounce = recovery::renounce(cell);
    [renounce, start, founding::found(cell, levels), voters, replace::replace(cell), stop, wait].concat()
}

fn even_out(ledger: &mut Ledger<'_>, balance: Policy) -> Vec<Action> {
    let mut actions = balance::even_out(ledger, balance);
    actions.extend(merge::merge(ledger, balance));
    actions
}

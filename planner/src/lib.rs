//! The planner that every executor uses, locally or on Kubernetes. It computes the next actions from the desired and
//! the observed state.
//!
//! The planner is pure and synchronous: it has no I/O, no clock, and no state between calls. An executor performs one
//! action at a time, idempotently, then observes and plans again. An empty plan means that the cluster has converged.

pub mod action;
pub mod autoscale;
mod backend;
mod backup;
mod balance;
mod bootstrap;
mod busy_cells;
pub mod capacity;
mod cell;
mod cells;
mod cold;
pub mod custody;
mod decommission;
mod deleting;
pub mod desired;
mod drain;
pub mod health;
pub mod key_set;
mod level;
mod load_map;
pub mod manual_moves;
mod merge;
mod moves;
pub mod names;
pub mod observed;
mod outage;
mod ownership;
mod pieces;
pub mod range_text;
pub mod recovery;
mod relief;
mod replace;
mod replicas;
pub mod restore;
mod rolling_update;
mod settings;
mod space;
pub mod view;
mod voters;
mod weight;

pub use action::{Action, Object, Restart, Verb};
pub use backup::{Backup, RestoreFrom};
pub use cold::ColdStorage;
pub use desired::{Desired, Error, Limits, Policy, Retention, Tokens};
pub use health::{Condition, ConditionKind, Health, assess, assess_every_cell};
pub use level::{Levels, levels};
pub use observed::{BootstrapRecord, Observed, ObservedCell, Process, Slot};
pub use recovery::Recovery;
pub use settings::{Environment, ReplicaFiles};

use std::cell::LazyCell;

use cell_types::CellName;

use cell::{Cell, Purpose};
use cells::Cells;
use load_map::LoadMap;

/// The next actions, with their reasons. The actions of one plan may be performed in any order, or only in part.
pub fn plan(desired: &Desired, observed: &Observed) -> Vec<Action> {
    plan_with_policy(desired, observed, desired.balance)
}

/// Like [`plan`]. If `moves` is [`Policy::Manual`], no move is aborted for the sake of balance.
fn plan_with_policy(desired: &Desired, observed: &Observed, moves: Policy) -> Vec<Action> {
    let cells = Cells::of(desired, observed);
    let levels = levels(observed);
    if let Some(actions) = restore::plan(&cells, desired, observed, levels) {
        return actions;
    }
    if let Some(order) = restore::copied::new_era(&cells, observed) {
        return vec![order];
    }
    let mut actions = Vec::from_iter(restore::not_followed(desired, observed));
    actions.extend(custody::spread_promotion(observed));
    actions.extend(cells.all.iter().flat_map(|cell| reconcile_cell(&cells, cell, levels)));
    actions.extend(cells.all.iter().filter_map(deleting::rebuild));
    actions.extend(level::activate(&cells, desired, observed, levels));
    let mut load_map = LoadMap::of(&cells);
    actions.extend(moves::track(&load_map, moves));
    actions.extend(relief::relieve(&mut load_map));
    actions.extend(drain::drain(&mut load_map));
    actions.extend(space::report_unfillable(&load_map));
    actions.extend(decommission::decommission(&load_map));
    match level::too_old(observed) {
        Some(blocked) => actions.push(blocked),
        None => actions.extend(rolling_update::update(&cells, desired.updates)),
    }
    actions.extend(balance_and_merge(&mut load_map, desired.balance));
    moves::with_prerequisites(actions, observed)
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
    let mut load_map = LoadMap::of(&cells);
    let wait = |cell: &Cell<'_>| Action {
        verb: Verb::Wait { object: Object::Cell(cell.name.clone()) },
        why: "the cell has no serving leader, so its load is unknown".to_owned(),
    };
    // A draining cell counts too, unless the other cells are known to own every key.
    let has_gap = LazyCell::new(|| !ownership::is_all_served(observed.cells.iter()));
    let may_carry = |cell: &Cell<'_>| cell.is_down() && *has_gap;
    let mut actions: Vec<Action> =
        cells.all.iter().filter(|cell| cell.is_unresponsive() || may_carry(cell)).map(wait).collect();
    actions.extend(moves::track(&load_map, Policy::Automatic));
    // The balance can be judged only once the draining cells are empty.
    let draining = drain::drain(&mut load_map).into_iter();
    actions.extend(draining.filter(|action| !matches!(action.verb, Verb::Blocked { .. })));
    actions.extend(balance_and_merge(&mut load_map, Policy::Automatic));
    if actions.is_empty() {
        actions.extend(
            load_map.entries.iter().filter(|_| load_map.entries.len() > 1).filter_map(balance::wait_if_measuring),
        );
    }
    moves::with_prerequisites(actions, observed)
}

/// The desired cells, ordered by number: those that stay, then new ones, whose names come from the counter.
pub fn cells(desired: &Desired, observed: &Observed) -> Vec<CellName> {
    let cells = Cells::of(desired, observed);
    // While an unresponsive cell may be decommissioned, no other cell is certainly surplus.
    let stays = |cell: &Cell<'_>| match cell.purpose {
        Purpose::Serving | Purpose::Offline => true,
        Purpose::Leaving => !cells.all_responded,
        Purpose::Obsolete => false,
    };
    cells.all.iter().filter(|cell| stays(cell)).map(|cell| cell.name.clone()).collect()
}

/// The actions for one cell alone: its processes, its bootstrap and its voters.
fn reconcile_cell(cells: &Cells<'_>, cell: &Cell<'_>, levels: Levels) -> Vec<Action> {
    if cell.purpose == Purpose::Obsolete {
        if let Some(inspections) = decommission::inspect_forgotten(cell) {
            return inspections;
        }
        if let Some(first) = decommission::confirm(cells, cell) {
            return vec![first];
        }
        return if cells.can_be_removed(cell) {
            backup::keep_pieces(cells, cell).unwrap_or_else(|| decommission::clean_up(cell))
        } else if let Some(blocked) = decommission::stranded_range(cells, cell) {
            vec![blocked]
        } else {
            decommission::retain(cell, cells.is_target(&cell.name))
        };
    }
    let (start, stop, wait) = (replicas::start(cell), replicas::stop(cell), replicas::wait(cell));
    let voters = backup::rolled_back(cell)
        .or_else(|| restore::copied::hold(cells, cell))
        .map_or_else(|| voters::change(cell), |blocked| vec![blocked]);
    let restarts = recovery::restart_stale(cell);
    [restarts, start, bootstrap::bootstrap(cell, levels), voters, replace::replace(cell), stop, wait].concat()
}

fn balance_and_merge(load_map: &mut LoadMap<'_>, balance: Policy) -> Vec<Action> {
    let mut actions = balance::rebalance(load_map, balance);
    actions.extend(merge::merge(load_map, balance));
    actions
}

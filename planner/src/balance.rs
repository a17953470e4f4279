//! Rebalancing: heavy cells move ranges to light ones, and new cells are filled.
//!
//! A range moves only if the difference is real: the source carries more than the target even if all measurements are
//! off by the error margin of [`crate::weight`], and the range weighs less than that difference. So each move is
//! certain to improve the balance, and moves stop while the load varies within that margin. The one exception is a cell
//! that is certainly heavier than the cluster's mean. No range moves because of a load that it hardly adds to (ADR
//! 0050).
//!
//! A larger swing is followed only once. The current load decides whether a cell sheds a range, but the peak load of
//! the last 30 to 60 minutes also decides where it goes: at its peak, the target with the range must not be heavier
//! than the source at its own. Otherwise ranges move back and forth beside a periodic load. In the planner's model (2
//! to 8 cells, 30 periodic loads; `a_periodic_load_is_rebalanced_only_once`), the last 15 of 30 periods started 990
//! moves without peaks and none with them. The cost is that a cell whose load has gone for good stays underused for 30
//! to 60 minutes.
//!
//! Two alternatives do worse: requiring a half-hour mean as well delays relief of a cell whose load has doubled by
//! about 25 minutes, and a cooldown after each move only slows the oscillation.

use cell_types::KeyRange;

use crate::cell::Purpose;
use crate::load_map::{CellLoad, LoadMap};
use crate::pieces::{self, Piece, TOLERANCE};
use crate::weight::Weight;
use crate::{Action, Object, Policy, Verb, space};

/// A cell with more than this multiple of the mean load sheds ranges.
const HEAVY: f64 = 1.2;

/// A cell with less than this fraction of the mean load is filled.
const LIGHT: f64 = 0.7;

/// While any cell is above this multiple of the mean, only load above the mean moves. Once none is, a new cell gets a
/// part of the others' load, because little is left above the mean.
const EVEN: f64 = 1.15;

/// The fraction of the mean that a cell keeps when it fills a new cell.
const KEPT_SHARE: f64 = 0.8;

/// A target above this fraction of the mean is nearly full. A heavy cell may fill it slightly above the mean, to avoid
/// splitting off tiny ranges.
const NEARLY_FULL: f64 = 0.9;

/// The multiple of the mean up to which a nearly full target is filled.
const FULL: f64 = 1.1;

/// Less than this fraction of the mean is not worth copying.
pub(crate) const MOVE_MIN: f64 = 0.05;

/// The relative error of the mean of several cells, times the square root of their number. It exceeds the error margin
/// of one measurement, because errors are sometimes correlated.
const MEAN_ERROR: f64 = 0.3;

/// How much load should move from one cell to another.
struct Transfer {
    amount: f64,
    /// A range that cannot be split may weigh this much and still improve the balance.
    most: f64,
}

impl Transfer {
    /// Limits the amount so that the target, whose peak is lower by `room`, stays below the source's peak. Otherwise it
    /// would move the range back. None if the result is less than `least`.
    fn within(self, room: f64, least: f64) -> Option<Self> {
        let amount = if self.amount <= room { self.amount } else { room / 2.0 };
        (amount >= least).then_some(Self { amount, most: self.most.min(room) })
    }
}

pub(crate) fn rebalance(load_map: &mut LoadMap<'_>, balance: Policy) -> Vec<Action> {
    let is_filled = |target: &usize| balance == Policy::Automatic || load_map.entries[*target].is_empty();
    let mut targets: Vec<usize> = load_map.targets().into_iter().filter(is_filled).collect();
    let mut heaviest = load_map.heaviest();
    let mut actions = Vec::new();
    for from in load_map.sources(|purpose| purpose == Purpose::Serving) {
        let mut transfers =
            targets.iter().map_while(|to| Some((*to, transfer(load_map, from, *to, heaviest)?))).peekable();
        // Later sources are lighter, and have even less to move.
        if load_map.moves_left == 0 || transfers.peek().is_none() {
            break;
        }
        let weight = |entry| load_map.weight_for_source(from, entry);
        let bytes = load_map.entries[from].worst_case_bytes(KeyRange::ALL).max(1);
        let fits = |to: usize| load_map.weight(from) * bytes_max(&load_map.entries[to]) as f64 / bytes as f64;
        let most = |to| (weight(from) - weight(to)).min(fits(to));
        let transfers =
            transfers.filter_map(|(to, transfer)| Some((to, transfer.within(most(to), MOVE_MIN * load_map.share)?)));
        let Some((to, transfer)) = transfers.min_by(|(a, _), (b, _)| weight(*a).total_cmp(&weight(*b))) else {
            continue;
        };
        if let Some(action) =
            wait(&load_map.entries[from], &load_map.entries[to]).or_else(|| send(load_map, from, to, &transfer))
        {
            actions.push(action);
            targets.retain(|target| *target != to);
        } else if load_map.weight(from) > HEAVY * load_map.share {
            // This cell raises the mean so much that no other cell would have load to spare for a new one.
            load_map.exclude(from);
            heaviest = load_map.heaviest();
        }
    }
    actions
}

/// The most that a balancing move may add to a cell: otherwise it would undo what [`crate::relief`] did. An empty cell has no users
/// that a full volume could hurt, and its volume may grow during the copy.
fn bytes_max(target: &CellLoad<'_>) -> u64 {
    space::spare_bytes(target.cell.observed).filter(|_| !target.is_empty()).unwrap_or(u64::MAX)
}

/// After a failover a cell seems far too light, and then far too heavy. Only an empty target is certainly the lighter
/// of the two.
fn wait(source: &CellLoad<'_>, target: &CellLoad<'_>) -> Option<Action> {
    [source, target].into_iter().find_map(wait_if_measuring).filter(|_| !target.is_empty())
}

/// Waits until a cell has measured its load.
pub(crate) fn wait_if_measuring(entry: &CellLoad<'_>) -> Option<Action> {
    entry.status.measuring.then(|| Action {
        verb: Verb::Wait { object: Object::Cell(entry.cell.name.clone()) },
        why: "the cell's new leader is still measuring its load".to_owned(),
    })
}

/// Whether a range in flight, which already counts at its target, would have to move back. That happens when the drain
/// of its source is cancelled. No move that this module starts leaves the target heavier than the source was.
pub(crate) fn would_move_back(load_map: &LoadMap<'_>, (from, to): (usize, usize), range: Weight) -> bool {
    let is_known = [from, to].iter().all(|entry| !load_map.entries[*entry].status.measuring);
    let (source, target) = (load_map.weight(from), load_map.weight(to));
    // One user in another cell may raise the cluster's mean far above these two cells.
    let mean = load_map.mean.min(f64::midpoint(source, target));
    let is_lopsided = source < LIGHT * mean && target > HEAVY * mean;
    let [source_peak, target_peak] = [from, to].map(|entry| load_map.entries[entry].weight.at_peak());
    // Otherwise the source is only briefly idle, and its next peak would start the copy again.
    let holds_at_peaks = target_peak > source_peak + range.at_peak();
    is_known && is_lopsided && holds_at_peaks && target - source - range.total() > MOVE_MIN * mean
}

/// The load to move between two cells. None if it is not worth a move.
fn transfer(load_map: &LoadMap<'_>, from: usize, to: usize, heaviest: f64) -> Option<Transfer> {
    let (source, target, mean) = (load_map.entries[from].weight, load_map.entries[to].weight, load_map.share);
    let is_heavy = source.total() > HEAVY * mean;
    if !is_heavy && target.total() > LIGHT * mean {
        return None;
    }
    let keeps = if heaviest > EVEN * mean { mean } else { KEPT_SHARE * mean };
    let spare = source.total() - keeps;
    let most = FULL * mean - target.total();
    let room = if target.total() > NEARLY_FULL * mean { most } else { mean - target.total() };
    let is_worthwhile = |amount: f64| amount >= MOVE_MIN * mean;
    let difference = source.at_least() - target.at_most();
    if is_worthwhile(spare.min(difference / 2.0)) {
        let amount = spare.min(difference / 2.0).min(room);
        // Moving the whole difference would only swap the two cells' weights, again and again.
        return is_worthwhile(amount).then_some(Transfer { amount, most: most.min(difference - MOVE_MIN * mean) });
    }
    // The target may be no lighter, while the source is certainly heavier than the cluster's mean.
    let cells = load_map.entries.len() as f64;
    let above = source.at_least() - mean * (1.0 + MEAN_ERROR / cells.sqrt());
    let amount = above.max(MOVE_MIN * mean).min(room);
    (is_heavy && above > 0.0 && is_worthwhile(amount)).then_some(Transfer { amount, most: most.min(spare) })
}

/// Moves a range of about the right weight, or splits one to create it. None if neither is possible.
fn send(load_map: &mut LoadMap<'_>, from: usize, to: usize, transfer: &Transfer) -> Option<Action> {
    let (source, target) = (&load_map.entries[from], &load_map.entries[to]);
    let (cell, leader) = (source.cell.name.clone(), source.leader.clone());
    let percent = |piece: &Piece| format!("{:.0} %", 100.0 * piece.weight.total() / source.weight.total());
    let (source_load, name) = (load_map.times_mean(from), &target.cell.name);
    // A hot user's bytes count for the neighbouring ranges in any cell, so the user would move back and forth forever.
    let improves = |piece: &&Piece| source.worst_case_weight(piece) <= transfer.most.max(transfer.amount * TOLERANCE);
    let relieves = |piece: &&Piece| piece.weight.relieves(source.weight, target.weight);
    let fits = |piece: &&Piece| source.worst_case_bytes(piece.range) <= bytes_max(target);
    let light: Vec<Piece> = source.pieces.iter().filter(improves).filter(relieves).filter(fits).cloned().collect();
    // Half of the amount is enough. A later move takes the rest, if that is still needed.
    let fitting = pieces::nearest(&light, transfer.amount, transfer.amount / 2.0..=transfer.amount * TOLERANCE);
    let has_movable_part =
        |piece: &Piece| piece.weight.certain_up_to(transfer.amount).relieves(source.weight, target.weight);
    if let (None, Some((piece, at))) = (fitting, pieces::too_heavy(&source.pieces, transfer.amount, has_movable_part)) {
        let why = format!(
            "{cell} carries {source_load}, and this range holds {} of its load: part of the range will move to {name}",
            percent(piece)
        );
        load_map.entries[from].is_changing = true;
        return Some(Action { verb: Verb::Split { cell, leader, at }, why });
    }
    let any = || pieces::nearest(&light, transfer.amount, MOVE_MIN * load_map.share / 2.0..=transfer.most);
    let piece = fitting.or_else(any)?;
    let (range, weight) = (piece.range, piece.weight);
    let target_load = if target.is_empty() { "no load yet".to_owned() } else { load_map.times_mean(to) };
    let why = format!(
        "{cell} carries {source_load} and {name} carries {target_load}; this range holds {} of the load of {cell}",
        percent(piece)
    );
    let verb = Verb::Move { cell, leader, range, to: name.clone() };
    load_map.begin_move(from, to, weight);
    Some(Action { verb, why })
}

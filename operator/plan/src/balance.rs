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
use crate::ledger::{Carrier, Ledger};
use crate::pieces::{self, Piece, TOLERANCE};
use crate::weight::Weight;
use crate::{Action, Object, Policy, Verb, room};

/// A cell with more than this multiple of the mean load sheds ranges.
const HEAVY: f64 = 1.2;

/// A cell with less than this fraction of the mean load is filled.
const LIGHT: f64 = 0.7;

/// While any cell is above this multiple of the mean, only load above the mean moves. Once none is, a new cell gets a
/// part of the others' load, because little is left above the mean.
const EVEN: f64 = 1.15;

/// The fraction of the mean that a cell keeps when it fills a new cell.
const KEEPS: f64 = 0.8;

/// A target above this fraction of the mean is nearly full. A heavy cell may fill it slightly above the mean, to avoid
/// splitting off tiny ranges.
const NEARLY_FULL: f64 = 0.9;

/// The multiple of the mean up to which a nearly full target is filled.
const FULL: f64 = 1.1;

/// Less than this fraction of the mean is not worth copying.
pub(crate) const WORTH: f64 = 0.05;

/// The relative error of the mean of several cells, times the square root of their number. It exceeds the error margin
/// of one measurement, because errors are sometimes correlated.
const MEAN_DOUBT: f64 = 0.3;

/// How much load should move from one cell to another.
struct Due {
    wish: f64,
    /// A range that cannot be split may weigh this much and still improve the balance.
    most: f64,
}

impl Due {
    /// Limits the amount so that the target, whose peak is lower by `room`, stays below the source's peak. Otherwise it
    /// would move the range back. None if the result is less than `least`.
    fn within(self, room: f64, least: f64) -> Option<Self> {
        let wish = if self.wish <= room { self.wish } else { room / 2.0 };
        (wish >= least).then_some(Self { wish, most: self.most.min(room) })
    }
}

pub(crate) fn even_out(ledger: &mut Ledger<'_>, balance: Policy) -> Vec<Action> {
    let is_filled = |taker: &usize| balance == Policy::Automatic || ledger.carriers[*taker].is_empty();
    let mut takers: Vec<usize> = ledger.takers().into_iter().filter(is_filled).collect();
    let mut heaviest = ledger.heaviest();
    let mut actions = Vec::new();
    for from in ledger.givers(|purpose| purpose == Purpose::Serves) {
        let mut dues = takers.iter().map_while(|to| Some((*to, due(ledger, from, *to, heaviest)?))).peekable();
        // Later sources are lighter, and have even less to move.
        if ledger.moves_left == 0 || dues.peek().is_none() {
            break;
        }
        let weight = |carrier| ledger.weight_beside(from, carrier);
        let bytes = ledger.carriers[from].bytes_at_worst(KeyRange::ALL).max(1);
        let fits = |to: usize| ledger.weight(from) * bytes_max(&ledger.carriers[to]) as f64 / bytes as f64;
        let most = |to| (weight(from) - weight(to)).min(fits(to));
        let dues = dues.filter_map(|(to, due)| Some((to, due.within(most(to), WORTH * ledger.share)?)));
        let Some((to, due)) = dues.min_by(|(a, _), (b, _)| weight(*a).total_cmp(&weight(*b))) else { continue };
        if let Some(action) =
            wait(&ledger.carriers[from], &ledger.carriers[to]).or_else(|| send(ledger, from, to, &due))
        {
            actions.push(action);
            takers.retain(|taker| *taker != to);
        } else if ledger.weight(from) > HEAVY * ledger.share {
            // This cell raises the mean so much that no other cell would have load to spare for a new one.
            ledger.set_apart(from);
            heaviest = ledger.heaviest();
        }
    }
    actions
}

/// The most that a balancing move may add to a cell: otherwise it would undo what [`crate::relief`] did. An empty cell has no users
/// that a full volume could hurt, and its volume may grow during the copy.
fn bytes_max(taker: &Carrier<'_>) -> u64 {
    room::spare_bytes(taker.cell.seen).filter(|_| !taker.is_empty()).unwrap_or(u64::MAX)
}

/// After a failover a cell seems far too light, and then far too heavy. Only an empty target is certainly the lighter
/// of the two.
fn wait(giver: &Carrier<'_>, taker: &Carrier<'_>) -> Option<Action> {
    [giver, taker].into_iter().find_map(measuring).filter(|_| !taker.is_empty())
}

/// Waits until a cell has measured its load.
pub(crate) fn measuring(carrier: &Carrier<'_>) -> Option<Action> {
    carrier.status.measuring.then(|| Action {
        verb: Verb::Wait { object: Object::Cell(carrier.cell.name.clone()) },
        why: "the cell's new leader is still measuring its load".to_owned(),
    })
}

/// Whether a range in flight, which already counts at its target, would have to move back. That happens when the drain
/// of its source is cancelled. No move that this module starts leaves the target heavier than the source was.
pub(crate) fn would_come_back(ledger: &Ledger<'_>, (from, to): (usize, usize), range: Weight) -> bool {
    let is_known = [from, to].iter().all(|carrier| !ledger.carriers[*carrier].status.measuring);
    let (source, target) = (ledger.weight(from), ledger.weight(to));
    // One user in another cell may raise the cluster's mean far above these two cells.
    let mean = ledger.mean.min(f64::midpoint(source, target));
    let is_lopsided = source < LIGHT * mean && target > HEAVY * mean;
    let [source_peak, target_peak] = [from, to].map(|carrier| ledger.carriers[carrier].weight.at_peak());
    // Otherwise the source is only briefly idle, and its next peak would start the copy again.
    let is_so_at_peaks = target_peak > source_peak + range.at_peak();
    is_known && is_lopsided && is_so_at_peaks && target - source - range.total() > WORTH * mean
}

/// The load to move between two cells. None if it is not worth a move.
fn due(ledger: &Ledger<'_>, from: usize, to: usize, heaviest: f64) -> Option<Due> {
    let (giver, taker, mean) = (ledger.carriers[from].weight, ledger.carriers[to].weight, ledger.share);
    let is_heavy = giver.total() > HEAVY * mean;
    if !is_heavy && taker.total() > LIGHT * mean {
        return None;
    }
    let keeps = if heaviest > EVEN * mean { mean } else { KEEPS * mean };
    let spare = giver.total() - keeps;
    let most = FULL * mean - taker.total();
    let room = if taker.total() > NEARLY_FULL * mean { most } else { mean - taker.total() };
    let worth = |wish: f64| wish >= WORTH * mean;
    let difference = giver.at_least() - taker.at_most();
    if worth(spare.min(difference / 2.0)) {
        let wish = spare.min(difference / 2.0).min(room);
        // Moving the whole difference would only swap the two cells' weights, again and again.
        return worth(wish).then_some(Due { wish, most: most.min(difference - WORTH * mean) });
    }
    // The target may be no lighter, while the source is certainly heavier than the cluster's mean.
    let cells = ledger.carriers.len() as f64;
    let above = giver.at_least() - mean * (1.0 + MEAN_DOUBT / cells.sqrt());
    let wish = above.max(WORTH * mean).min(room);
    (is_heavy && above > 0.0 && worth(wish)).then_some(Due { wish, most: most.min(spare) })
}

/// Moves a range of about the right weight, or splits one to create it. None if neither is possible.
fn send(ledger: &mut Ledger<'_>, from: usize, to: usize, due: &Due) -> Option<Action> {
    let (giver, taker) = (&ledger.carriers[from], &ledger.carriers[to]);
    let (cell, leader) = (giver.cell.name.clone(), giver.leader.clone());
    let percent = |piece: &Piece| format!("{:.0} %", 100.0 * piece.weight.total() / giver.weight.total());
    let (has, name) = (ledger.times_mean(from), &taker.cell.name);
    // A hot user's bytes count for the neighbouring ranges in any cell, so the user would move back and forth forever.
    let does_good = |piece: &&Piece| giver.at_worst(piece) <= due.most.max(due.wish * TOLERANCE);
    let relieves = |piece: &&Piece| piece.weight.relieves(giver.weight, taker.weight);
    let fits = |piece: &&Piece| giver.bytes_at_worst(piece.range) <= bytes_max(taker);
    let light: Vec<Piece> = giver.pieces.iter().filter(does_good).filter(relieves).filter(fits).cloned().collect();
    // Half of the amount is enough. A later move takes the rest, if that is still needed.
    let fitting = pieces::nearest(&light, due.wish, due.wish / 2.0..=due.wish * TOLERANCE);
    let has_a_part_to_go = |piece: &Piece| piece.weight.certain_up_to(due.wish).relieves(giver.weight, taker.weight);
    if let (None, Some((piece, at))) = (fitting, pieces::too_heavy(&giver.pieces, due.wish, has_a_part_to_go)) {
        let why = format!(
            "{cell} carries {has}, and this range holds {} of its load: part of the range will move to {name}",
            percent(piece)
        );
        ledger.carriers[from].changes = true;
        return Some(Action { verb: Verb::Split { cell, leader, at }, why });
    }
    let any = || pieces::nearest(&light, due.wish, WORTH * ledger.share / 2.0..=due.most);
    let piece = fitting.or_else(any)?;
    let (range, weight) = (piece.range, piece.weight);
    let other = if taker.is_empty() { "no load yet".to_owned() } else { ledger.times_mean(to) };
    let why = format!(
        "{cell} carries {has} and {name} carries {other}; this range holds {} of the load of {cell}",
        percent(piece)
    );
    let verb = Verb::Move { cell, leader, range, to: name.clone() };
    ledger.begin_move(from, to, weight);
    Some(Action { verb, why })
}

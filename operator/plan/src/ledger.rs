//! The load of each cell. A range in flight counts at its target, so that no cell is relieved or filled twice.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use cell_types::{CellName, KeyRange, MovePhase, MoveStatus, PlacementKey, RangeLoad, ReplicaName};

use crate::cell::{Cell, Purpose};
use crate::cells::Cells;
use crate::pieces::{Piece, share_bytes};
use crate::weight::Weight;
use crate::{ReplicaStatus, backup, ownership, room};

/// One in this many cells may send a range at a time. A move costs disk and network at both ends, and most of a cluster
/// should serve undisturbed.
const CELLS_PER_MOVE: usize = 4;

/// The load of a serving cell, which can be the source or the target of a move.
pub(crate) struct Carrier<'a> {
    pub(crate) cell: &'a Cell<'a>,
    pub(crate) leader: &'a ReplicaName,
    pub(crate) status: &'a ReplicaStatus,
    /// The ranges that are not moving, in key order.
    pub(crate) pieces: Vec<Piece>,
    /// Includes incoming ranges, and excludes outgoing ones.
    pub(crate) weight: Weight,
    /// The cell is sending a range. It sends one at a time, because two parallel copies are no faster and delay twice
    /// as many users.
    pub(crate) gives: bool,
    /// The cell is receiving a range. It receives one at a time, because the effect of a range's load is unknown until
    /// it has arrived.
    pub(crate) takes: bool,
    /// This plan splits or moves one of the cell's ranges.
    pub(crate) changes: bool,
    /// The cell keeps its load. See [`LoadMap::exclude`].
    is_apart: bool,
    /// The number of cells that serve or soon will. The weight of keys depends on it.
    serving: usize,
}

pub(crate) struct Ledger<'a> {
    pub(crate) cells: &'a Cells<'a>,
    /// Ordered by cell number.
    pub(crate) carriers: Vec<Carrier<'a>>,
    /// The mean load of the cells that serve or soon will.
    pub(crate) mean: f64,
    /// The load that each cell should carry: the mean of the cells that are not [excluded](Self::exclude).
    pub(crate) share: f64,
    /// The number of cells that are not excluded.
    sharing: usize,
    /// How many more moves may start.
    pub(crate) moves_left: usize,
    /// Whether targets are judged by their recent peak load, so that a briefly idle cell does not count as having spare capacity
    /// (see [`crate::balance`]). False during a requested rebalance while all cells serve. Drains ignore peaks, and so does a
    /// source that may be saturated, because its measured load understates the demand.
    pub(crate) heeds_peaks: bool,
}

impl<'a> Ledger<'a> {
    pub(crate) fn of(cells: &'a Cells<'a>) -> Self {
        // A new cell will soon carry its share. A cell without a leader keeps its load, which is unknown.
        let others_own_all =
            LazyCell::new(|| ownership::is_all_served(cells.all.iter().map(|cell| (&cell.name, cell.seen))));
        let serves = |cell: &&Cell<'_>| {
            cell.purpose == Purpose::Serves
                && (!cell.is_founded() || cell.serving_leader().is_some() || *others_own_all)
        };
        let serving = cells.all.iter().filter(serves).count().max(1);
        let living = cells.all.iter().filter(|cell| cell.purpose != Purpose::Over);
        let carriers: Vec<Carrier<'a>> = living.clone().filter_map(|cell| Carrier::of(cell, serving)).collect();
        let moves_left = living.count().div_ceil(CELLS_PER_MOVE);
        // A `rebalance` waits for an unresponsive cell, and would follow every load swing in the meantime.
        let heeds_peaks = cells.all.iter().any(|cell| cell.is_silent() || !cell.desired.is_rebalancing());
        let mut ledger = Self { cells, carriers, mean: 0.0, share: 0.0, sharing: serving, moves_left, heeds_peaks };
        ledger.settle_moves();
        let all: f64 = ledger.carriers.iter().map(|carrier| carrier.weight.total()).sum();
        // The mean is used as a divisor, even before any cell owns a range.
        ledger.mean = (all / serving as f64).max(f64::MIN_POSITIVE);
        ledger.share = ledger.mean;
        ledger
    }

    /// Excludes a cell that cannot shed any of its load. The other cells share the rest.
    pub(crate) fn set_apart(&mut self, carrier: usize) {
        self.carriers[carrier].is_apart = true;
        if self.sharing > 1 {
            let rest = self.share * self.sharing as f64 - self.weight(carrier);
            self.sharing -= 1;
            self.share = (rest / self.sharing as f64).max(f64::MIN_POSITIVE);
        }
    }

    /// The highest load of any cell that is not excluded.
    pub(crate) fn heaviest(&self) -> f64 {
        let sharing = self.carriers.iter().filter(|carrier| !carrier.is_apart);
        sharing.map(|carrier| carrier.weight.total()).fold(0.0, f64::max)
    }

    /// Accounts for moves in flight. A move lasts until the source has deleted its copy, so the target has been
    /// measured for a while before it may receive more.
    fn settle_moves(&mut self) {
        let indices: BTreeMap<&CellName, usize> =
            self.carriers.iter().enumerate().map(|(index, carrier)| (&carrier.cell.name, index)).collect();
        for from in 0..self.carriers.len() {
            let status = self.carriers[from].status;
            let source = self.carriers[from].cell;
            for under_way in status.moves.iter().filter(|of| !only_awaits_backup(source, of)) {
                self.carriers[from].gives = true;
                let to = indices.get(&under_way.to).copied();
                // Such a move copies nothing, and stays frozen for as long as its target is down.
                let is_stuck = to.is_none() && under_way.phase == MovePhase::HandingOver;
                self.moves_left = self.moves_left.saturating_sub(usize::from(!is_stuck));
                let Some(to) = to else { continue };
                self.carriers[to].takes = true;
                if under_way.phase == MovePhase::TakingBack {
                    continue;
                }
                let weight = self.carriers[from].weight_of(under_way.range);
                if owns(status, under_way.range) {
                    self.carriers[from].weight -= weight;
                }
                if !owns(self.carriers[to].status, under_way.range) {
                    self.carriers[to].weight += weight;
                }
            }
        }
    }

    /// The cells that may receive ranges and keep them, lightest first.
    pub(crate) fn takers(&self) -> Vec<usize> {
        let mut takers = self.indices(|carrier| {
            carrier.cell.purpose == Purpose::Serves && !carrier.takes && carrier.cell.seen.unfit().is_none()
        });
        takers.sort_by(|a, b| self.weight(*a).total_cmp(&self.weight(*b)));
        takers
    }

    /// The cells with a matching purpose that may send a range now, heaviest first.
    pub(crate) fn givers(&self, purpose: impl Fn(Purpose) -> bool) -> Vec<usize> {
        let mut givers = self.indices(|carrier| purpose(carrier.cell.purpose) && !carrier.gives && !carrier.changes);
        givers.sort_by(|a, b| self.weight(*b).total_cmp(&self.weight(*a)));
        givers
    }

    pub(crate) fn weight(&self, carrier: usize) -> f64 {
        self.carriers[carrier].weight.total()
    }

    /// A cell's weight when a source searches for a target: its peak, unless the source cannot wait.
    pub(crate) fn weight_beside(&self, giver: usize, carrier: usize) -> f64 {
        let weight = self.carriers[carrier].weight;
        if self.heeds_peaks && !self.carriers[giver].weight.may_be_saturated() {
            weight.at_peak()
        } else {
            weight.total()
        }
    }

    /// A cell's load as a multiple of the mean, for messages.
    pub(crate) fn times_mean(&self, carrier: usize) -> String {
        format!("{:.1} times the mean load", self.weight(carrier) / self.mean)
    }

    /// Accounts for a move that this plan starts.
    pub(crate) fn begin_move(&mut self, from: usize, to: usize, weight: Weight) {
        (self.carriers[from].gives, self.carriers[from].changes) = (true, true);
        self.carriers[to].takes = true;
        self.carriers[from].weight -= weight;
        self.carriers[to].weight += weight;
        self.moves_left = self.moves_left.saturating_sub(1);
    }

    fn indices(&self, is_one: impl Fn(&Carrier<'_>) -> bool) -> Vec<usize> {
        self.carriers.iter().enumerate().filter(|(_, carrier)| is_one(carrier)).map(|(index, _)| index).collect()
    }
}

impl<'a> Carrier<'a> {
    fn of(cell: &'a Cell<'a>, serving: usize) -> Option<Self> {
        let (leader, status) = cell.serving_leader()?;
        let loads = loads(status);
        let moves = |range: KeyRange| status.moves.iter().any(|under_way| under_way.range.overlaps(range));
        let mut pieces = Vec::new();
        let mut weight = Weight::default();
        for (range, _) in &status.ranges {
            let piece = Piece { range: *range, weight: weigh(*range, &loads, serving), middle: middle(*range, &loads) };
            weight += piece.weight;
            if !moves(*range) {
                pieces.push(piece);
            }
        }
        pieces.sort_by_key(|piece| piece.range);
        let takes = !status.receives.is_empty();
        Some(Self {
            cell,
            leader,
            status,
            pieces,
            weight,
            gives: false,
            takes,
            changes: false,
            is_apart: false,
            serving,
        })
    }

    /// A range's weight if it holds all the bytes that it shares with other ranges of this cell.
    pub(crate) fn at_worst(&self, piece: &Piece) -> f64 {
        let sharing = self.status.loads.iter().filter(|load| share_bytes(piece.range, load.range));
        (piece.weight + sharing.map(|load| Weight::of_bytes(load.bytes)).sum()).total()
    }

    /// The most bytes that a range may hold, including all that it shares with other ranges of this cell.
    pub(crate) fn bytes_at_worst(&self, range: KeyRange) -> u64 {
        let loads =
            self.status.loads.iter().filter(|load| load.range.overlaps(range) || share_bytes(range, load.range));
        loads.map(|load| load.bytes).sum()
    }

    /// The weight of a range that the cell owns, even while the range is moving away.
    pub(crate) fn weight_of(&self, range: KeyRange) -> Weight {
        weigh(range, &loads(self.status), self.serving)
    }

    /// Whether the cell owns no range and receives none.
    pub(crate) fn is_empty(&self) -> bool {
        self.status.ranges.is_empty() && !self.takes
    }
}

/// The move is over, and the source keeps its copy until the target's backup has the range. That takes 10 s, or as long as the store
/// is down, and costs only space. A nearly full source does wait, because it would otherwise give away more than it needs to.
fn only_awaits_backup(source: &Cell<'_>, of: &MoveStatus) -> bool {
    source.desired.backup.is_some() && backup::is_copy_kept(of) && room::excess_bytes(source.seen).is_none()
}

fn owns(status: &ReplicaStatus, range: KeyRange) -> bool {
    status.ranges.iter().any(|(owned, _)| owned.contains(range.start()))
}

/// Keyed by the start of the range.
type Loads<'a> = BTreeMap<PlacementKey, &'a RangeLoad>;

fn loads(status: &ReplicaStatus) -> Loads<'_> {
    status.loads.iter().map(|load| (load.range.start(), load)).collect()
}

/// A range that was just split or merged is weighed by the measurements of its former boundaries.
fn weigh(range: KeyRange, loads: &Loads<'_>, serving: usize) -> Weight {
    let first = loads.range(..=range.start()).next_back().map_or(range.start(), |(start, _)| *start);
    let load = loads.range(first..=range.last()).map(|(_, load)| Weight::of_load(load, range)).sum::<Weight>();
    load + Weight::of_keys(range, serving)
}

fn middle(range: KeyRange, loads: &Loads<'_>) -> Option<PlacementKey> {
    loads.get(&range.start()).filter(|load| load.range == range)?.middle
}

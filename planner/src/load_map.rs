//! The load of each cell. A range in flight counts at its target, so that no cell is relieved or filled twice.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use cell_types::{CellName, KeyRange, MovePhase, MoveStatus, PlacementKey, RangeLoad, ReplicaName, ReplicaStatus};

use crate::cell::{Cell, Purpose};
use crate::cells::Cells;
use crate::pieces::{Piece, share_bytes};
use crate::weight::Weight;
use crate::{backup, ownership, space};

/// One in this many cells may send a range at a time. A move costs disk and network at both ends, and most of a cluster
/// should serve undisturbed.
const CELLS_PER_MOVE: usize = 4;

/// The load of a serving cell, which can be the source or the target of a move.
pub(crate) struct CellLoad<'a> {
    pub(crate) cell: &'a Cell<'a>,
    pub(crate) leader: &'a ReplicaName,
    pub(crate) status: &'a ReplicaStatus,
    /// The ranges that are not moving, in key order.
    pub(crate) pieces: Vec<Piece>,
    /// Includes incoming ranges, and excludes outgoing ones.
    pub(crate) weight: Weight,
    /// The cell is sending a range. It sends one at a time, because two parallel copies are no faster and delay twice
    /// as many users.
    pub(crate) is_sending: bool,
    /// The cell is receiving a range. It receives one at a time, because the effect of a range's load is unknown until
    /// it has arrived.
    pub(crate) is_receiving: bool,
    /// This plan splits or moves one of the cell's ranges.
    pub(crate) is_changing: bool,
    /// The cell keeps its load. See [`LoadMap::exclude`].
    is_excluded: bool,
    /// The number of cells that serve or soon will. The weight of keys depends on it.
    serving: usize,
}

pub(crate) struct LoadMap<'a> {
    pub(crate) cells: &'a Cells<'a>,
    /// Ordered by cell number.
    pub(crate) entries: Vec<CellLoad<'a>>,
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
    pub(crate) uses_peaks: bool,
}

impl<'a> LoadMap<'a> {
    pub(crate) fn of(cells: &'a Cells<'a>) -> Self {
        // A new cell will soon carry its share. A cell without a leader keeps its load, which is unknown.
        let others_own_all =
            LazyCell::new(|| ownership::is_all_served(cells.all.iter().map(|cell| (&cell.name, cell.observed))));
        let serves = |cell: &&Cell<'_>| {
            cell.purpose == Purpose::Serving
                && (!cell.is_bootstrapped() || cell.serving_leader().is_some() || *others_own_all)
        };
        let serving = cells.all.iter().filter(serves).count().max(1);
        let live = cells.all.iter().filter(|cell| cell.purpose != Purpose::Obsolete);
        let entries: Vec<CellLoad<'a>> = live.clone().filter_map(|cell| CellLoad::of(cell, serving)).collect();
        let moves_left = live.count().div_ceil(CELLS_PER_MOVE);
        // A `rebalance` waits for an unresponsive cell, and would follow every load swing in the meantime.
        let uses_peaks = cells.all.iter().any(|cell| cell.is_unresponsive() || !cell.desired.is_rebalancing());
        let mut load_map = Self { cells, entries, mean: 0.0, share: 0.0, sharing: serving, moves_left, uses_peaks };
        load_map.account_for_moves();
        let all: f64 = load_map.entries.iter().map(|entry| entry.weight.total()).sum();
        // The mean is used as a divisor, even before any cell owns a range.
        load_map.mean = (all / serving as f64).max(f64::MIN_POSITIVE);
        load_map.share = load_map.mean;
        load_map
    }

    /// Excludes a cell that cannot shed any of its load. The other cells share the rest.
    pub(crate) fn exclude(&mut self, entry: usize) {
        self.entries[entry].is_excluded = true;
        if self.sharing > 1 {
            let rest = self.share * self.sharing as f64 - self.weight(entry);
            self.sharing -= 1;
            self.share = (rest / self.sharing as f64).max(f64::MIN_POSITIVE);
        }
    }

    /// The highest load of any cell that is not excluded.
    pub(crate) fn heaviest(&self) -> f64 {
        let sharing = self.entries.iter().filter(|entry| !entry.is_excluded);
        sharing.map(|entry| entry.weight.total()).fold(0.0, f64::max)
    }

    /// Accounts for moves in flight. A move lasts until the source has deleted its copy, so the target has been
    /// measured for a while before it may receive more.
    fn account_for_moves(&mut self) {
        let indices: BTreeMap<&CellName, usize> =
            self.entries.iter().enumerate().map(|(index, entry)| (&entry.cell.name, index)).collect();
        for from in 0..self.entries.len() {
            let status = self.entries[from].status;
            let source = self.entries[from].cell;
            for in_flight in status.moves.iter().filter(|outgoing| !only_awaits_backup(source, outgoing)) {
                self.entries[from].is_sending = true;
                let to = indices.get(&in_flight.to).copied();
                // Such a move copies nothing, and stays frozen for as long as its target is down.
                let is_stuck = to.is_none() && in_flight.phase == MovePhase::HandingOver;
                self.moves_left = self.moves_left.saturating_sub(usize::from(!is_stuck));
                let Some(to) = to else { continue };
                self.entries[to].is_receiving = true;
                if in_flight.phase == MovePhase::TakingBack {
                    continue;
                }
                let weight = self.entries[from].weight_of(in_flight.range);
                if owns(status, in_flight.range) {
                    self.entries[from].weight -= weight;
                }
                if !owns(self.entries[to].status, in_flight.range) {
                    self.entries[to].weight += weight;
                }
            }
        }
    }

    /// The cells that may receive ranges and keep them, lightest first.
    pub(crate) fn targets(&self) -> Vec<usize> {
        let mut targets = self.indices(|entry| {
            entry.cell.purpose == Purpose::Serving
                && !entry.is_receiving
                && entry.cell.observed.volume_obstacle().is_none()
        });
        targets.sort_by(|a, b| self.weight(*a).total_cmp(&self.weight(*b)));
        targets
    }

    /// The cells with a matching purpose that may send a range now, heaviest first.
    pub(crate) fn sources(&self, purpose: impl Fn(Purpose) -> bool) -> Vec<usize> {
        let mut sources = self.indices(|entry| purpose(entry.cell.purpose) && !entry.is_sending && !entry.is_changing);
        sources.sort_by(|a, b| self.weight(*b).total_cmp(&self.weight(*a)));
        sources
    }

    pub(crate) fn weight(&self, entry: usize) -> f64 {
        self.entries[entry].weight.total()
    }

    /// A cell's weight when a source searches for a target: its peak, unless the source cannot wait.
    pub(crate) fn weight_for_source(&self, source: usize, entry: usize) -> f64 {
        let weight = self.entries[entry].weight;
        if self.uses_peaks && !self.entries[source].weight.may_be_saturated() {
            weight.at_peak()
        } else {
            weight.total()
        }
    }

    /// A cell's load as a multiple of the mean, for messages.
    pub(crate) fn times_mean(&self, entry: usize) -> String {
        format!("{:.1} times the mean load", self.weight(entry) / self.mean)
    }

    /// Accounts for a move that this plan starts.
    pub(crate) fn begin_move(&mut self, from: usize, to: usize, weight: Weight) {
        (self.entries[from].is_sending, self.entries[from].is_changing) = (true, true);
        self.entries[to].is_receiving = true;
        self.entries[from].weight -= weight;
        self.entries[to].weight += weight;
        self.moves_left = self.moves_left.saturating_sub(1);
    }

    fn indices(&self, predicate: impl Fn(&CellLoad<'_>) -> bool) -> Vec<usize> {
        self.entries.iter().enumerate().filter(|(_, entry)| predicate(entry)).map(|(index, _)| index).collect()
    }
}

impl<'a> CellLoad<'a> {
    fn of(cell: &'a Cell<'a>, serving: usize) -> Option<Self> {
        let (leader, status) = cell.serving_leader()?;
        let loads = loads(status);
        let moves = |range: KeyRange| status.moves.iter().any(|in_flight| in_flight.range.overlaps(range));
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
        let is_receiving = !status.incoming.is_empty();
        Some(Self {
            cell,
            leader,
            status,
            pieces,
            weight,
            is_sending: false,
            is_receiving,
            is_changing: false,
            is_excluded: false,
            serving,
        })
    }

    /// A range's weight if it holds all the bytes that it shares with other ranges of this cell.
    pub(crate) fn worst_case_weight(&self, piece: &Piece) -> f64 {
        let sharing = self.status.loads.iter().filter(|load| share_bytes(piece.range, load.range));
        (piece.weight + sharing.map(|load| Weight::of_bytes(load.bytes)).sum()).total()
    }

    /// The most bytes that a range may hold, including all that it shares with other ranges of this cell.
    pub(crate) fn worst_case_bytes(&self, range: KeyRange) -> u64 {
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
        self.status.ranges.is_empty() && !self.is_receiving
    }
}

/// The move is over, and the source keeps its copy until the target's backup has the range. That takes 10 s, or as long as the store
/// is down, and costs only space. A nearly full source does wait, because it would otherwise give away more than it needs to.
fn only_awaits_backup(source: &Cell<'_>, in_flight: &MoveStatus) -> bool {
    source.desired.backup.is_some() && backup::is_copy_kept(in_flight) && space::excess_bytes(source.observed).is_none()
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

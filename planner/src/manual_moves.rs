//! Range moves that an administrator has requested. A requested range may span several cells, and may end inside an
//! owned range. The next steps follow from each observation, so only the request is stored.

use std::collections::BTreeSet;

use cell_types::moves::RANGES_MAX;
use cell_types::{
    CellName, Claim, CompletedMove, Directory, Epoch, KeyRange, MovePhase, MoveStatus, PlacementKey, RangeLoad,
    ReplicaName, ReplicaStatus,
};
use serde::{Deserialize, Serialize};

use crate::busy_cells::BusyCells;
use crate::{Action, Desired, Object, Observed, ObservedCell, Verb, cells, moves, ownership, range_text, space};

/// Full progress.
const PERMILLE: u32 = 1000;

/// A request to move a range to a cell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RequestedMove {
    #[serde(with = "range_text")]
    pub range: KeyRange,
    pub to: CellName,
}

/// One range of one cell, as the cell's leader reports it.
#[derive(Debug, Clone, Copy)]
pub struct Ownership<'a> {
    pub cell: &'a CellName,
    pub leader: &'a ReplicaName,
    pub status: &'a ReplicaStatus,
    pub range: KeyRange,
    pub epoch: Epoch,
}

impl<'a> Ownership<'a> {
    /// The range's load. None until it is measured.
    pub fn load(&self) -> Option<&'a RangeLoad> {
        self.status.loads.iter().find(|load| load.range == self.range)
    }
}

/// The owner of each range, in key order. During a cutover two cells may report a range, and the higher epoch wins.
pub fn owned(observed: &Observed) -> Vec<Ownership<'_>> {
    owned_by(observed.cells.iter().filter_map(|(cell, state)| Some((cell, state.leader()?))))
}

/// Like [`owned`], from the report of one replica of each cell. Only the reports of leaders may be acted on.
pub fn owned_by<'a>(
    cells: impl Iterator<Item = (&'a CellName, (&'a ReplicaName, &'a ReplicaStatus))>,
) -> Vec<Ownership<'a>> {
    let mut directory = Directory::default();
    let mut reported = Vec::new();
    for (cell, (leader, status)) in cells {
        for &(range, epoch) in &status.ranges {
            directory.merge(&Claim { range, cell: cell.clone(), epoch });
            reported.push(Ownership { cell, leader, status, range, epoch });
        }
    }
    reported.retain(|owned| directory.owner(owned.range.start()).is_some_and(|(cell, _)| cell == owned.cell));
    reported.sort_by_key(|owned| owned.range);
    reported
}

/// Whether ranges that move to a cell may stay there.
pub fn keeps_ranges(desired: &Desired, observed: &Observed, cell: &CellName) -> bool {
    !desired.offline.contains(cell) && cells(desired, observed).contains(cell)
}

/// The owner of each part of a range. None while one of the owners has no serving leader.
pub fn owners(observed: &Observed, range: KeyRange) -> Option<Vec<RequestedMove>> {
    let part =
        |owned: Ownership<'_>| Some(RequestedMove { range: owned.range.intersection(range)?, to: owned.cell.clone() });
    let owned = owned_by(observed.cells.iter().filter_map(|(cell, state)| Some((cell, state.serving_leader()?))));
    covers(&owned, range).then(|| owned.into_iter().filter_map(part).collect())
}

/// The statistics of the moves that brought a cell its current ranges, as far as the sources still report them.
pub fn arrivals(observed: &Observed, to: &CellName) -> Vec<CompletedMove> {
    let mut owned = owned(observed);
    owned.retain(|owned| owned.cell == to);
    let is_last = |arrived: &&CompletedMove| {
        owned.iter().any(|owned| owned.epoch == arrived.epoch && owned.range.overlaps(arrived.range))
    };
    let leaders = observed.cells.values().filter_map(ObservedCell::leader);
    leaders.flat_map(|(_, status)| &status.arrived).filter(is_last).copied().collect()
}

/// Whether a source still reports part of a moved range, because it has not learned yet that the target owns it.
pub fn have_two_owners(arrived: &[RequestedMove], observed: &Observed) -> bool {
    observed.cells.iter().filter_map(|(cell, state)| Some((cell, state.leader()?.1))).any(|(cell, status)| {
        let is_reported = |range: &KeyRange| arrived.iter().any(|goal| goal.to != *cell && goal.range.overlaps(*range));
        status.ranges.iter().any(|(range, _)| is_reported(range))
    })
}

/// Whether the responding cells own every key of this range.
pub fn has_owners(observed: &Observed, range: KeyRange) -> bool {
    covers(&owned(observed), range)
}

/// The gaps between ranges, which must be in key order.
pub fn unowned(owned: &[Ownership<'_>]) -> Vec<KeyRange> {
    ownership::between(owned.iter().map(|owned| owned.range))
}

fn covers(owned: &[Ownership<'_>], range: KeyRange) -> bool {
    owned.iter().filter_map(|owned| owned.range.intersection(range)).map(KeyRange::len).sum::<u128>() >= range.len()
}

/// The next steps for a group of moves. Across the group, a cell sends one range at a time and receives one.
pub fn next(requested: &[RequestedMove], observed: &Observed) -> Vec<Action> {
    ManualMoves::default().add(requested, observed).to_vec()
}

/// The progress of the least advanced move, in permille.
pub fn permille(requested: &[RequestedMove], observed: &Observed) -> u32 {
    let owned = owned(observed);
    requested.iter().map(|requested| requested.permille_among(&owned)).min().unwrap_or_default()
}

/// All requested moves of one reconcile pass. Across all of them, a cell sends one range at a time and receives one.
#[derive(Debug, Default)]
pub struct ManualMoves {
    requested: Vec<RequestedMove>,
    /// The requests whose targets can accept them now. The others must not keep a cell from being drained.
    possible: Vec<RequestedMove>,
    /// Ranges that are already moving to their requested targets.
    in_flight: Vec<KeyRange>,
    actions: Vec<Action>,
    busy_cells: BusyCells,
    /// A restore aborts all copies, including requested ones.
    is_restoring: bool,
}

impl ManualMoves {
    /// Adds a group of moves, and returns their next steps.
    pub fn add(&mut self, requested: &[RequestedMove], observed: &Observed) -> &[Action] {
        let owned = owned(observed);
        self.is_restoring = observed.open_restore().is_some();
        self.busy_cells.add_in_flight(observed);
        let next = requested
            .iter()
            .flat_map(|requested| requested.next_among(&owned, observed, &mut self.busy_cells))
            .collect();
        self.enqueue(requested);
        self.in_flight.extend(requested.iter().flat_map(|requested| requested.in_flight(&owned)));
        let is_eligible = |to: &CellName| observed.cells.get(to).and_then(ObservedCell::volume_obstacle).is_none();
        let is_possible = |requested: &&RequestedMove| {
            (requested.can_arrive(observed) && is_eligible(&requested.to))
                || requested.permille_among(&owned) == PERMILLE
        };
        self.possible.extend(requested.iter().filter(is_possible).cloned());
        let before = self.actions.len();
        self.actions.extend(moves::with_prerequisites(next, observed));
        &self.actions[before..]
    }

    /// Whether an earlier request sends some of these keys to another cell, so that the two would abort each other
    /// forever. In that case these moves must not be added yet, and they keep their place ahead of later requests.
    pub fn must_wait(&mut self, requested: &[RequestedMove]) -> bool {
        let differ = |a: &RequestedMove, b: &RequestedMove| a.to != b.to && a.range.overlaps(b.range);
        let waits = self.requested.iter().any(|earlier| requested.iter().any(|requested| differ(earlier, requested)));
        if waits {
            self.enqueue(requested);
        }
        waits
    }

    /// Queues moves that cannot be added yet. Later requests that send the same keys elsewhere wait for them.
    pub fn enqueue(&mut self, requested: &[RequestedMove]) {
        self.requested.extend(requested.iter().cloned());
    }

    /// Holds a move, so that no further part of it starts. Neither the planner nor a later request aborts the parts in
    /// flight, unless the target's volumes cannot keep them.
    pub fn hold(&mut self, requested: &RequestedMove, observed: &Observed) {
        if observed.open_restore().is_some()
            || observed.cells.get(&requested.to).and_then(space::abort_reason).is_some()
        {
            return;
        }
        let in_flight = requested.in_flight(&owned(observed));
        self.requested.extend(in_flight.iter().map(|range| RequestedMove { range: *range, to: requested.to.clone() }));
        self.in_flight.extend(in_flight);
    }

    /// Merges the requested moves into a plan. They override planned actions on the same ranges, sources or targets.
    pub fn merge_into(self, mut planned: Vec<Action>) -> Vec<Action> {
        let is_overridden = |verb: &Verb| match verb {
            _ if self.is_restoring => false,
            Verb::Move { cell, to, .. } if self.busy_cells.wait_reason(cell, to).is_some() => true,
            Verb::AbortMove { range, .. } if self.in_flight.contains(range) => true,
            verb => self.possible.iter().any(|requested| requested.conflicts_with(verb)),
        };
        planned.retain(|action| !is_overridden(&action.verb));
        planned.extend(self.actions);
        planned
    }
}

impl RequestedMove {
    /// The next steps. Empty when the target owns the whole range and no part of it is about to leave.
    pub fn next(&self, observed: &Observed) -> Vec<Action> {
        next(std::slice::from_ref(self), observed)
    }

    /// Whether the target can accept the range now.
    pub fn can_arrive(&self, observed: &Observed) -> bool {
        observed.serves(&self.to)
    }

    /// The parts of the range that are moving to the target.
    fn in_flight(&self, owned: &[Ownership<'_>]) -> Vec<KeyRange> {
        let is_moving =
            |owned: &&Ownership<'_>| owned.status.moves.iter().any(|one| one.range == owned.range && one.to == self.to);
        owned
            .iter()
            .filter(|owned| owned.range.overlaps(self.range))
            .filter(is_moving)
            .map(|owned| owned.range)
            .collect()
    }

    fn is_at(&self, phase: MovePhase, owned: &Ownership<'_>) -> bool {
        owned.status.moves.iter().any(|one| one.range == owned.range && one.to == self.to && one.phase == phase)
    }

    fn next_among(&self, owned: &[Ownership<'_>], observed: &Observed, busy_cells: &mut BusyCells) -> Vec<Action> {
        let (mut actions, target) = (Vec::new(), observed.cells.get(&self.to));
        let pieces = || owned.iter().filter(|owned| owned.range.overlaps(self.range));
        let copied = pieces().find(|owned| self.is_at(MovePhase::Copying, owned));
        if let Some((copied, why)) = copied.zip(target.and_then(space::abort_reason)) {
            let verb =
                Verb::AbortMove { cell: copied.cell.clone(), leader: copied.leader.clone(), range: copied.range };
            return vec![Action { verb, why }];
        }
        for owned in pieces() {
            if !self.can_arrive(observed) && *owned.cell == self.to {
                // A deposed or newly started leader may not know that the range is moving away.
                let why =
                    format!("the cell has no serving leader, so its ownership of {} cannot be confirmed", owned.range);
                return vec![Action { verb: Verb::Wait { object: Object::Cell(self.to.clone()) }, why }];
            } else if *owned.cell == self.to {
                actions.extend(keep_range(owned));
            } else if let Some(obstacle) = target.and_then(ObservedCell::volume_obstacle) {
                return vec![space::blocked(obstacle, &format!("{} cannot move to its cell", self.range))];
            } else if !self.can_arrive(observed) {
                // A copy would be retried a minute at a time, and the source could send nothing else.
                let why = match pieces().find(|owned| self.is_at(MovePhase::HandingOver, owned)) {
                    Some(Ownership { range, .. }) => {
                        format!(
                            "the target cell has no serving leader, and {range} is frozen for cutover: its users are not served"
                        )
                    }
                    None => format!("the target cell has no serving leader, so {} cannot move yet", self.range),
                };
                return vec![Action { verb: Verb::Wait { object: Object::Cell(self.to.clone()) }, why }];
            } else if observed.serves(owned.cell) {
                actions.extend(self.next_of(owned, observed, busy_cells));
            } else {
                // This move reserves no cells, because the target could then receive nothing from other sources.
                actions.push(wait(&owned.range, format!("{} has no serving leader", owned.cell)));
            }
        }
        if actions.is_empty() && !covers(owned, self.range) {
            actions.push(wait(&self.range, "a cell that owns part of the range is not responding".to_owned()));
        }
        actions
    }

    fn next_of(&self, owned: &Ownership<'_>, observed: &Observed, busy_cells: &mut BusyCells) -> Vec<Action> {
        let Ownership { cell, leader, status, range, .. } = *owned;
        let (cell, leader) = (cell.clone(), leader.clone());
        if let Some(in_flight) = status.moves.iter().find(|in_flight| in_flight.range.overlaps(range)) {
            if in_flight.phase == MovePhase::Copying && in_flight.to != self.to {
                let why = format!(
                    "the range was moving to {}, but a move of {} to {} was requested",
                    in_flight.to, self.range, self.to
                );
                return vec![Action { verb: Verb::AbortMove { cell, leader, range: in_flight.range }, why }];
            }
            return vec![wait(&range, format!("the range is moving from {cell} to {}", in_flight.to))];
        }
        let ends = [Some(self.range.start()), u64::try_from(self.range.end()).ok().map(PlacementKey::new)];
        let inside = ends.into_iter().flatten().filter(|at| range.split(*at).is_some());
        let split = |at| Action {
            verb: Verb::Split { cell: cell.clone(), leader: leader.clone(), at },
            why: format!("the requested move covers only part of {range}"),
        };
        let splits: Vec<Action> = inside.map(split).collect();
        if !splits.is_empty() {
            if status.ranges.len() + splits.len() <= RANGES_MAX {
                return splits;
            }
            let why = format!(
                "the range must be split, but {cell} can have no more than {RANGES_MAX} ranges; run `rebalance` to \
                 merge lightly loaded neighbours, or move whole ranges to other cells"
            );
            return vec![wait(&range, why)];
        }
        // The wait lasts as long as the outage, so this move reserves no cells.
        if let Some(MoveStatus { range: frozen, to, .. }) = status.moves.iter().find(|one| observed.is_stuck(one)) {
            return vec![wait(&range, format!("{cell} is cutting over {frozen} to {to}, which has no serving leader"))];
        }
        let wait_reason = busy_cells.wait_reason(&cell, &self.to);
        busy_cells.add(&cell, &self.to);
        if let Some(why) = wait_reason {
            return vec![wait(&range, why)];
        }
        let verb = Verb::Move { cell, leader, range, to: self.to.clone() };
        vec![Action { verb, why: "requested manually".to_owned() }]
    }

    /// The share of the range that the target owns or has copied, in permille.
    pub fn permille(&self, observed: &Observed) -> u32 {
        permille(std::slice::from_ref(self), observed)
    }

    fn permille_among(&self, owned: &[Ownership<'_>]) -> u32 {
        let part = |owned: &Ownership<'_>| {
            let keys = owned.range.intersection(self.range).map_or(0, KeyRange::len);
            let in_flight = owned.status.moves.iter().find(|in_flight| in_flight.range == owned.range);
            let copied = match in_flight {
                _ if *owned.cell == self.to => PERMILLE,
                Some(in_flight) if in_flight.to == self.to => in_flight.permille.min(PERMILLE),
                _ => 0,
            };
            keys * u128::from(copied)
        };
        let sum: u128 = owned.iter().map(part).sum();
        u32::try_from(sum / self.range.len()).unwrap_or(PERMILLE).min(PERMILLE)
    }

    /// The cells that this move leaves empty. The planner cannot distinguish them from new cells, and fills them under
    /// any policy.
    pub fn refilled(&self, desired: &Desired, observed: &Observed) -> Vec<CellName> {
        let owned = owned(observed);
        let keeps = |owned: &&Ownership<'_>| *owned.cell == self.to || !self.range.covers(owned.range);
        let keeping: BTreeSet<&CellName> = owned.iter().filter(keeps).map(|owned| owned.cell).collect();
        let owning: BTreeSet<&CellName> = owned.iter().map(|owned| owned.cell).collect();
        let emptied = owning.difference(&keeping).copied();
        emptied.filter(|cell| keeps_ranges(desired, observed, cell)).cloned().collect()
    }

    /// Whether a planned action would undo or disturb this move.
    pub fn conflicts_with(&self, verb: &Verb) -> bool {
        match verb {
            Verb::Split { at, .. } | Verb::Merge { at, .. } => {
                self.range.contains(*at) || self.range.end() == u128::from(at.get())
            }
            Verb::Move { range, .. } | Verb::AbortMove { range, .. } => self.range.overlaps(*range),
            _ => false,
        }
    }
}

/// The action that keeps an outgoing range in the cell that it was requested for.
fn keep_range(owned: &Ownership<'_>) -> Option<Action> {
    let Ownership { cell, leader, status, range, .. } = *owned;
    let leaving = status.moves.iter().find(|in_flight| in_flight.range == range)?;
    Some(match leaving.phase {
        MovePhase::Copying => Action {
            verb: Verb::AbortMove { cell: cell.clone(), leader: leader.clone(), range },
            why: format!("the range was moving to {}, but was requested to stay in {cell}", leaving.to),
        },
        // The owner is unknown until a later observation.
        MovePhase::HandingOver | MovePhase::TakingBack => moves::wait_for(cell, leaving),
        MovePhase::CleaningUp => return None,
    })
}

fn wait(range: &KeyRange, why: String) -> Action {
    Action { verb: Verb::Wait { object: Object::Range(*range) }, why }
}

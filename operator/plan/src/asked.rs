//! Range moves that an administrator has requested. A requested range may span several cells, and may end inside an
//! owned range. The next steps follow from each observation, so only the request is stored.

use std::collections::BTreeSet;

use cell_types::moves::RANGES_MAX;
use cell_types::{
    ArrivedMove, CellName, Claim, Directory, Epoch, KeyRange, MovePhase, MoveStatus, PlacementKey, RangeLoad,
    ReplicaName,
};
use serde::{Deserialize, Serialize};

use crate::turns::Turns;
use crate::{
    Action, Desired, Object, Observed, ObservedCell, ReplicaStatus, Verb, cells, moves, ownership, range_text, room,
};

/// Full progress.
const PERMILLE: u32 = 1000;

/// A request to move a range to a cell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WantedMove {
    #[serde(with = "range_text")]
    pub range: KeyRange,
    pub to: CellName,
}

/// One range of one cell, as the cell's leader reports it.
#[derive(Debug, Clone, Copy)]
pub struct Owned<'a> {
    pub cell: &'a CellName,
    pub leader: &'a ReplicaName,
    pub status: &'a ReplicaStatus,
    pub range: KeyRange,
    pub epoch: Epoch,
}

impl<'a> Owned<'a> {
    /// The range's load. None until it is measured.
    pub fn load(&self) -> Option<&'a RangeLoad> {
        self.status.loads.iter().find(|load| load.range == self.range)
    }
}

/// The owner of each range, in key order. During a cutover two cells may report a range, and the higher epoch wins.
pub fn owned(observed: &Observed) -> Vec<Owned<'_>> {
    owned_by(observed.cells.iter().filter_map(|(cell, seen)| Some((cell, seen.leader()?))))
}

/// Like [`owned`], from the report of one replica of each cell. Only the reports of leaders may be acted on.
pub fn owned_by<'a>(
    cells: impl Iterator<Item = (&'a CellName, (&'a ReplicaName, &'a ReplicaStatus))>,
) -> Vec<Owned<'a>> {
    let mut directory = Directory::default();
    let mut named = Vec::new();
    for (cell, (leader, status)) in cells {
        for &(range, epoch) in &status.ranges {
            directory.merge(&Claim { range, cell: cell.clone(), epoch });
            named.push(Owned { cell, leader, status, range, epoch });
        }
    }
    named.retain(|owned| directory.owner(owned.range.start()).is_some_and(|(cell, _)| cell == owned.cell));
    named.sort_by_key(|owned| owned.range);
    named
}

/// Whether ranges that move to a cell may stay there.
pub fn keeps_ranges(desired: &Desired, observed: &Observed, cell: &CellName) -> bool {
    !desired.offline.contains(cell) && cells(desired, observed).contains(cell)
}

/// The owner of each part of a range. None while one of the owners has no serving leader.
pub fn owners(observed: &Observed, range: KeyRange) -> Option<Vec<WantedMove>> {
    let part = |owned: Owned<'_>| Some(WantedMove { range: owned.range.intersection(range)?, to: owned.cell.clone() });
    let owned = owned_by(observed.cells.iter().filter_map(|(cell, seen)| Some((cell, seen.serving_leader()?))));
    covers(&owned, range).then(|| owned.into_iter().filter_map(part).collect())
}

/// The statistics of the moves that brought a cell its current ranges, as far as the sources still report them.
pub fn arrivals(observed: &Observed, to: &CellName) -> Vec<ArrivedMove> {
    let mut owned = owned(observed);
    owned.retain(|owned| owned.cell == to);
    let is_last = |arrived: &&ArrivedMove| {
        owned.iter().any(|owned| owned.epoch == arrived.epoch && owned.range.overlaps(arrived.range))
    };
    let leaders = observed.cells.values().filter_map(ObservedCell::leader);
    leaders.flat_map(|(_, status)| &status.arrived).filter(is_last).copied().collect()
}

/// Whether a source still reports part of a moved range, because it has not learned yet that the target owns it.
pub fn have_two_owners(arrived: &[WantedMove], observed: &Observed) -> bool {
    observed.cells.iter().filter_map(|(cell, seen)| Some((cell, seen.leader()?.1))).any(|(cell, status)| {
        let is_named = |range: &KeyRange| arrived.iter().any(|goal| goal.to != *cell && goal.range.overlaps(*range));
        status.ranges.iter().any(|(range, _)| is_named(range))
    })
}

/// Whether the responding cells own every key of this range.
pub fn has_owners(observed: &Observed, range: KeyRange) -> bool {
    covers(&owned(observed), range)
}

/// The gaps between ranges, which must be in key order.
pub fn unowned(owned: &[Owned<'_>]) -> Vec<KeyRange> {
    ownership::between(owned.iter().map(|owned| owned.range))
}

fn covers(owned: &[Owned<'_>], range: KeyRange) -> bool {
    owned.iter().filter_map(|owned| owned.range.intersection(range)).map(KeyRange::len).sum::<u128>() >= range.len()
}

/// The next steps for a group of moves. Across the group, a cell sends one range at a time and receives one.
pub fn next(wanted: &[WantedMove], observed: &Observed) -> Vec<Action> {
    ByHand::default().add(wanted, observed).to_vec()
}

/// The progress of the least advanced move, in permille.
pub fn permille(wanted: &[WantedMove], observed: &Observed) -> u32 {
    let owned = owned(observed);
    wanted.iter().map(|wanted| wanted.permille_among(&owned)).min().unwrap_or_default()
}

/// All requested moves of one reconcile pass. Across all of them, a cell sends one range at a time and receives one.
#[derive(Debug, Default)]
pub struct ByHand {
    wanted: Vec<WantedMove>,
    /// The requests whose targets can accept them now. The others must not keep a cell from being drained.
    possible: Vec<WantedMove>,
    /// Ranges that are already moving to their requested targets.
    under_way: Vec<KeyRange>,
    actions: Vec<Action>,
    turns: Turns,
    /// A restore aborts all copies, including requested ones.
    is_restoring: bool,
}

impl ByHand {
    /// Adds a group of moves, and returns their next steps.
    pub fn add(&mut self, wanted: &[WantedMove], observed: &Observed) -> &[Action] {
        let owned = owned(observed);
        self.is_restoring = observed.open_restore().is_some();
        self.turns.note_under_way(observed);
        let next = wanted.iter().flat_map(|wanted| wanted.next_among(&owned, observed, &mut self.turns)).collect();
        self.keep_place(wanted);
        self.under_way.extend(wanted.iter().flat_map(|wanted| wanted.under_way(&owned)));
        let is_fit = |to: &CellName| observed.cells.get(to).and_then(ObservedCell::unfit).is_none();
        let is_possible = |wanted: &&WantedMove| {
            (wanted.can_arrive(observed) && is_fit(&wanted.to)) || wanted.permille_among(&owned) == PERMILLE
        };
        self.possible.extend(wanted.iter().filter(is_possible).cloned());
        let before = self.actions.len();
        self.actions.extend(moves::prepared(next, observed));
        &self.actions[before..]
    }

    /// Whether an earlier request sends some of these keys to another cell, so that the two would abort each other
    /// forever. In that case these moves must not be added yet, and they keep their place ahead of later requests.
    pub fn must_wait(&mut self, wanted: &[WantedMove]) -> bool {
        let differ = |a: &WantedMove, b: &WantedMove| a.to != b.to && a.range.overlaps(b.range);
        let waits = self.wanted.iter().any(|earlier| wanted.iter().any(|wanted| differ(earlier, wanted)));
        if waits {
            self.keep_place(wanted);
        }
        waits
    }

    /// Queues moves that cannot be added yet. Later requests that send the same keys elsewhere wait for them.
    pub fn keep_place(&mut self, wanted: &[WantedMove]) {
        self.wanted.extend(wanted.iter().cloned());
    }

    /// Holds a move, so that no further part of it starts. Neither the planner nor a later request aborts the parts in
    /// flight, unless the target's volumes cannot keep them.
    pub fn hold(&mut self, wanted: &WantedMove, observed: &Observed) {
        if observed.open_restore().is_some() || observed.cells.get(&wanted.to).and_then(room::stops_copy).is_some() {
            return;
        }
        let under_way = wanted.under_way(&owned(observed));
        self.wanted.extend(under_way.iter().map(|range| WantedMove { range: *range, to: wanted.to.clone() }));
        self.under_way.extend(under_way);
    }

    /// Merges the requested moves into a plan. They override planned actions on the same ranges, sources or targets.
    pub fn over(self, mut planned: Vec<Action>) -> Vec<Action> {
        let gives_way = |verb: &Verb| match verb {
            _ if self.is_restoring => false,
            Verb::Move { cell, to, .. } if self.turns.why_not(cell, to).is_some() => true,
            Verb::TakeBack { range, .. } if self.under_way.contains(range) => true,
            verb => self.possible.iter().any(|wanted| wanted.minds(verb)),
        };
        planned.retain(|action| !gives_way(&action.verb));
        planned.extend(self.actions);
        planned
    }
}

impl WantedMove {
    /// The next steps. Empty when the target owns the whole range and no part of it is about to leave.
    pub fn next(&self, observed: &Observed) -> Vec<Action> {
        next(std::slice::from_ref(self), observed)
    }

    /// Whether the target can accept the range now.
    pub fn can_arrive(&self, observed: &Observed) -> bool {
        observed.serves(&self.to)
    }

    /// The parts of the range that are moving to the target.
    fn under_way(&self, owned: &[Owned<'_>]) -> Vec<KeyRange> {
        let goes =
            |owned: &&Owned<'_>| owned.status.moves.iter().any(|one| one.range == owned.range && one.to == self.to);
        owned.iter().filter(|owned| owned.range.overlaps(self.range)).filter(goes).map(|owned| owned.range).collect()
    }

    fn is_at(&self, phase: MovePhase, owned: &Owned<'_>) -> bool {
        owned.status.moves.iter().any(|one| one.range == owned.range && one.to == self.to && one.phase == phase)
    }

    fn next_among(&self, owned: &[Owned<'_>], observed: &Observed, turns: &mut Turns) -> Vec<Action> {
        let (mut actions, target) = (Vec::new(), observed.cells.get(&self.to));
        let pieces = || owned.iter().filter(|owned| owned.range.overlaps(self.range));
        let copied = pieces().find(|owned| self.is_at(MovePhase::Copying, owned));
        if let Some((copied, why)) = copied.zip(target.and_then(room::stops_copy)) {
            let verb = Verb::TakeBack { cell: copied.cell.clone(), leader: copied.leader.clone(), range: copied.range };
            return vec![Action { verb, why }];
        }
        for owned in pieces() {
            if !self.can_arrive(observed) && *owned.cell == self.to {
                // A deposed or newly started leader may not know that the range is moving away.
                let why =
                    format!("the cell has no serving leader, so its ownership of {} cannot be confirmed", owned.range);
                return vec![Action { verb: Verb::Wait { object: Object::Cell(self.to.clone()) }, why }];
            } else if *owned.cell == self.to {
                actions.extend(stay(owned));
            } else if let Some(unfit) = target.and_then(ObservedCell::unfit) {
                return vec![room::blocked(unfit, &format!("{} cannot move to its cell", self.range))];
            } else if !self.can_arrive(observed) {
                // A copy would be retried a minute at a time, and the source could send nothing else.
                let why = match pieces().find(|owned| self.is_at(MovePhase::HandingOver, owned)) {
                    Some(Owned { range, .. }) => {
                        format!(
                            "the target cell has no serving leader, and {range} is frozen for cutover: its users are not served"
                        )
                    }
                    None => format!("the target cell has no serving leader, so {} cannot move yet", self.range),
                };
                return vec![Action { verb: Verb::Wait { object: Object::Cell(self.to.clone()) }, why }];
            } else if observed.serves(owned.cell) {
                actions.extend(self.next_of(owned, observed, turns));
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

    fn next_of(&self, owned: &Owned<'_>, observed: &Observed, turns: &mut Turns) -> Vec<Action> {
        let Owned { cell, leader, status, range, .. } = *owned;
        let (cell, leader) = (cell.clone(), leader.clone());
        if let Some(under_way) = status.moves.iter().find(|under_way| under_way.range.overlaps(range)) {
            if under_way.phase == MovePhase::Copying && under_way.to != self.to {
                let why = format!(
                    "the range was moving to {}, but a move of {} to {} was requested",
                    under_way.to, self.range, self.to
                );
                return vec![Action { verb: Verb::TakeBack { cell, leader, range: under_way.range }, why }];
            }
            return vec![wait(&range, format!("the range is moving from {cell} to {}", under_way.to))];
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
        let why_not = turns.why_not(&cell, &self.to);
        turns.add(&cell, &self.to);
        if let Some(why) = why_not {
            return vec![wait(&range, why)];
        }
        let verb = Verb::Move { cell, leader, range, to: self.to.clone() };
        vec![Action { verb, why: "requested manually".to_owned() }]
    }

    /// The share of the range that the target owns or has copied, in permille.
    pub fn permille(&self, observed: &Observed) -> u32 {
        permille(std::slice::from_ref(self), observed)
    }

    fn permille_among(&self, owned: &[Owned<'_>]) -> u32 {
        let part = |owned: &Owned<'_>| {
            let keys = owned.range.intersection(self.range).map_or(0, KeyRange::len);
            let under_way = owned.status.moves.iter().find(|under_way| under_way.range == owned.range);
            let copied = match under_way {
                _ if *owned.cell == self.to => PERMILLE,
                Some(under_way) if under_way.to == self.to => under_way.permille.min(PERMILLE),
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
        let keeps = |owned: &&Owned<'_>| *owned.cell == self.to || !self.range.covers(owned.range);
        let keeping: BTreeSet<&CellName> = owned.iter().filter(keeps).map(|owned| owned.cell).collect();
        let owning: BTreeSet<&CellName> = owned.iter().map(|owned| owned.cell).collect();
        let emptied = owning.difference(&keeping).copied();
        emptied.filter(|cell| keeps_ranges(desired, observed, cell)).cloned().collect()
    }

    /// Whether a planned action would undo or disturb this move.
    pub fn minds(&self, verb: &Verb) -> bool {
        match verb {
            Verb::Split { at, .. } | Verb::Merge { at, .. } => {
                self.range.contains(*at) || self.range.end() == u128::from(at.get())
            }
            Verb::Move { range, .. } | Verb::TakeBack { range, .. } => self.range.overlaps(*range),
            _ => false,
        }
    }
}

/// The action that keeps an outgoing range in the cell that it was requested for.
fn stay(owned: &Owned<'_>) -> Option<Action> {
    let Owned { cell, leader, status, range, .. } = *owned;
    let leaving = status.moves.iter().find(|under_way| under_way.range == range)?;
    Some(match leaving.phase {
        MovePhase::Copying => Action {
            verb: Verb::TakeBack { cell: cell.clone(), leader: leader.clone(), range },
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

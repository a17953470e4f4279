//! Going on with a cell of which most volumes are lost for good, without what only they had: only when a person says so.

use std::collections::BTreeSet;

use cell_types::{CellName, Claim, Incarnation, KeyRange, MovePhase, MoveStatus, PlacementKey, ReplicaName, VolumeId};
use serde::{Deserialize, Serialize};

use crate::cell::Cell;
use crate::{Action, Observed, ObservedCell, OwnedRange, Process, ReplicaStatus, Restart, Verb, ownership};

/// Of a cell that was never recovered.
pub const FIRST_INCARNATION: Incarnation = Incarnation::new(1);

/// What executors remember of a cell's last recovery, for as long as its volumes live, and tell each of its replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Recovery {
    /// Replicas of an earlier one are strangers to the cell.
    pub incarnation: Incarnation,
    /// The volume that it went on from.
    pub from: VolumeId,
}

impl Recovery {
    /// Which cell of its name one is after its last recovery, if there was any.
    pub fn incarnation_after(last: Option<&Self>) -> Incarnation {
        last.map_or(FIRST_INCARNATION, |recovery| recovery.incarnation)
    }
}

/// Why a cell cannot be recovered, or need not.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("there is no cell {0}")]
    NoSuchCell(CellName),
    #[error("{cell} does not need it: {leader} leads, and most of its replicas answer")]
    Serves { cell: CellName, leader: ReplicaName },
    #[error("no replica of {0} that answers has a part of the cell: put back the files of one")]
    NothingIsLeft(CellName),
    #[error("{0} does not answer, or its volume is empty: name one that is left")]
    NotLeft(ReplicaName),
    #[error(
        "{silent} has a volume and does not answer: it may have more than others. Wait for it, or name the replica to go on from"
    )]
    Silent { silent: ReplicaName },
    #[error(
        "several replicas are left: name the one to go on from, which should be the one with the longest log ({0})"
    )]
    Several(String),
    #[error(
        "{0} does not say what it owns: every other cell has to, before this one goes on with what it knows. If most of its volumes are lost too, remove them, so that their replicas start empty"
    )]
    Unheard(CellName),
    #[error(
        "{range} has moved to {owner} since, and the replica that is left does not know: this cannot be recovered yet"
    )]
    MovedAway { range: KeyRange, owner: CellName },
    #[error("{range} was on its way to {to}, and may have arrived: recover {to} first")]
    MayHaveMoved { range: KeyRange, to: CellName },
    #[error(
        "nobody owns the key {0}: its range came to a cell, and no replica that is left of it ever had it; this cannot be recovered yet"
    )]
    NeverHad(PlacementKey),
}

/// What to write down, and to tell the cell's replicas, so that it goes on from one volume: the only one that is left, or that of the
/// replica that a person names. `before` is what was written down last.
///
/// # Errors
/// When that is not possible, or not needed.
pub fn recover(
    observed: &Observed,
    name: &CellName,
    before: Option<Recovery>,
    from: Option<&ReplicaName>,
) -> Result<Recovery, Refusal> {
    let seen = observed.cells.get(name).ok_or_else(|| Refusal::NoSuchCell(name.clone()))?;
    if let Some((leader, _)) = seen.leader().filter(|(_, status)| seen.has_quorum(&status.voters)) {
        return Err(Refusal::Serves { cell: name.clone(), leader: leader.clone() });
    }
    let left: Vec<_> =
        seen.answers().filter(|(_, status)| status.node.is_some() && status.has_seen_founding()).collect();
    let silent = seen.slots.iter().find(|(_, slot)| slot.volume_exists && slot.status.is_none());
    let (_, status) = match (from, left.as_slice(), silent) {
        (Some(from), ..) => {
            let named = left.iter().find(|(replica, _)| *replica == from);
            *named.ok_or_else(|| Refusal::NotLeft(from.clone()))?
        }
        (None, [], _) => return Err(Refusal::NothingIsLeft(name.clone())),
        (None, _, Some((silent, _))) => return Err(Refusal::Silent { silent: silent.clone() }),
        (None, [only], None) => *only,
        (None, several, None) => {
            let names: Vec<&str> = several.iter().map(|(replica, _)| replica.as_str()).collect();
            return Err(Refusal::Several(names.join(", ")));
        }
    };
    check_ranges(observed, name, status)?;
    let incarnation = Recovery::incarnation_after(before.as_ref());
    Ok(Recovery { incarnation: Incarnation::new(incarnation.get() + 1), from: status.volume })
}

/// Whoever is left may not know the last moves. Two owners of a range would be worse than none.
fn check_ranges(observed: &Observed, name: &CellName, status: &ReplicaStatus) -> Result<(), Refusal> {
    let ranges = &status.ranges;
    let others =
        || observed.cells.iter().filter(|(other, seen)| *other != name && seen.has_begun() && !seen.has_ended());
    let mut directory = ownership::directory(others());
    for (other, seen) in others().filter(|(_, seen)| seen.leader().is_none()) {
        if !seen.has_lost_most() {
            return Err(Refusal::Unheard(other.clone()));
        }
        // The log of that one may have the hand-over, and it is applied when its cell is recovered. Of two such, one has to begin.
        let sent = seen.answers().find_map(|(_, target)| may_have_gone(status, target));
        let is_mutual = seen.answers().any(|(_, source)| may_have_gone(source, status).is_some());
        if let Some(range) = sent.filter(|_| !is_mutual) {
            return Err(Refusal::MayHaveMoved { range, to: other.clone() });
        }
        // It will never have a leader before it is recovered itself, and nobody knows better than what is left of it.
        for (range, epoch) in seen.answers().flat_map(|(_, status)| &status.ranges) {
            directory.merge(&Claim { range: *range, cell: other.clone(), epoch: *epoch });
        }
    }
    for (range, epoch) in ranges {
        directory.merge(&Claim { range: *range, cell: name.clone(), epoch: *epoch });
    }
    // Its source has let go of it, and this volume does not know that it came.
    let is_lost = |of: &MoveStatus| of.to == *name && of.phase == MovePhase::CleaningUp;
    ownership::add_moving(&mut directory, others(), |under_way| !is_lost(under_way));
    // It serves nobody there, and will ask what came of it. No part of it must have moved on, or the answer would not hold for all.
    let is_handed_over = |(range, epoch): &&OwnedRange| {
        let mut claims = directory.claims().filter(|claim| claim.range.overlaps(*range));
        frozen_for(status, *range)
            .is_some_and(|to| claims.all(|claim| claim.cell == *to && claim.epoch == epoch.next()))
    };
    let served: Vec<_> = ranges.iter().filter(|owned| !is_handed_over(owned)).collect();
    let moved = directory.claims().filter(|claim| claim.cell != *name).find_map(|claim| {
        let range = served.iter().find_map(|(range, _)| range.intersection(claim.range))?;
        Some(Refusal::MovedAway { range, owner: claim.cell })
    });
    let gap = || ownership::first_gap(&directory).map(Refusal::NeverHad);
    moved.or_else(gap).map_or(Ok(()), Err)
}

/// To which cell a range is being handed over.
fn frozen_for(source: &ReplicaStatus, range: KeyRange) -> Option<&CellName> {
    source.moves.iter().find(|of| of.range == range && of.phase == MovePhase::HandingOver).map(|of| &of.to)
}

/// A range that the one would serve, and that the other one was being sent.
fn may_have_gone(source: &ReplicaStatus, target: &ReplicaStatus) -> Option<KeyRange> {
    let is_served = |range: &KeyRange| {
        source.ranges.iter().any(|(own, _)| own.overlaps(*range) && frozen_for(source, *own).is_none())
    };
    target.receives.iter().copied().find(is_served)
}

/// Processes that do not know of the recovery belong to a cell that is no more.
pub(crate) fn renounce(cell: &Cell<'_>) -> Vec<Action> {
    let is_of_before =
        |slot: &crate::Slot| slot.of_earlier_incarnation && !slot.ending && slot.process != Process::Absent;
    let of_before = cell.seen.slots.iter().filter(|(_, slot)| is_of_before(slot));
    let restart = |(replica, _): (&ReplicaName, _)| Action {
        verb: Verb::RestartReplica { replica: replica.clone(), restart: Restart::Now },
        why: format!("{} goes on without most of its volumes, and {replica} does not know", cell.name),
    };
    of_before.map(restart).collect()
}

impl ObservedCell {
    /// Every volume answers, most are empty, and some are not.
    fn has_lost_most(&self) -> bool {
        let left = self.answers().filter(|(_, status)| status.holds_a_part()).count();
        // Empty ones may be those that are to join.
        let can_elect = self.answers().any(|(_, status)| self.has_quorum(&status.voters));
        let all_answer = self.slots.values().all(|slot| slot.status.is_some() || !slot.volume_exists);
        all_answer && !can_elect && left > 0 && 2 * left < self.slots.len()
    }

    /// A majority of the voters answers: a leader without them goes on calling itself one, and can do nothing.
    pub(crate) fn has_quorum(&self, voters: &BTreeSet<ReplicaName>) -> bool {
        let runs = |replica: &&ReplicaName| {
            let status = self.slots.get(*replica).and_then(|slot| slot.status.as_ref());
            status.is_some_and(|status| status.lifecycle == cell_types::Lifecycle::Running)
        };
        2 * voters.iter().filter(runs).count() > voters.len()
    }
}

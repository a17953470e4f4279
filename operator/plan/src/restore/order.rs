//! An administrator's order, and the checks that need no store.

use std::collections::BTreeMap;

use cell_types::restore::{LoadSource, Loaded};
use cell_types::{CellName, Era, KeyRange, Level, Lifecycle, MovePhase, ReplicaName, Timestamp};
use serde::{Deserialize, Serialize};

use super::{Origin, Phase, Refusal, Restore, list};
use crate::{Observed, ObservedCell, ReplicaStatus, ownership, range_text, recovery};

/// Which cells to restore, and from what.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Order {
    pub cells: BTreeMap<CellName, Source>,
    /// Any range without a copy may begin empty.
    #[serde(default)]
    pub allow_empty: bool,
    /// These ranges may begin empty, and so may those of a cell that starts from [`Source::Nothing`].
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "range_text::list")]
    pub empty: Vec<KeyRange>,
    /// The restore continues even if the notes of later erasures and revocations cannot be read.
    #[serde(default)]
    pub skip_erasures: bool,
    /// For `recover` of a serving cell whose ranges contradict those of the others.
    #[serde(default)]
    pub even_if_serving: bool,
}

/// What one cell continues from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Source {
    Backup {
        at: Option<Timestamp>,
    },
    /// The store of `spec.restore`.
    OtherStore {
        at: Option<Timestamp>,
    },
    Replica(ReplicaName),
    Nothing,
}

impl From<&Source> for LoadSource {
    fn from(source: &Source) -> Self {
        match source {
            Source::Backup { at } => Self::Backup { at: *at },
            Source::OtherStore { at } => Self::OtherStore { at: *at },
            Source::Replica(_) => Self::Replica,
            Source::Nothing => Self::Nothing,
        }
    }
}

impl Order {
    /// The parts of `empty` (ranges without any copy) that this order does not allow to begin empty.
    pub(super) fn unconsented(&self, empty: &[KeyRange], loaded: &BTreeMap<CellName, Loaded>) -> Vec<KeyRange> {
        if self.allow_empty || self.cells.values().all(|source| *source == Source::Nothing) {
            return Vec::new();
        }
        let allowed = self.empty.iter().chain(loaded.values().flat_map(|loaded| &loaded.last_owned));
        allowed
            .fold(empty.to_vec(), |rest, allowed| rest.into_iter().flat_map(|range| range.without(*allowed)).collect())
    }

    /// Why a source must not be restored: erased users and revoked tokens could come back.
    pub fn lacks_notes(&self, loaded: &Loaded) -> Option<String> {
        let error = loaded.notes_error.as_ref().filter(|_| !self.skip_erasures)?;
        Some(format!(
            "failed to read the erasures and revocations from after the restore point ({error}). Repair the store, or add \
`--skip-erasures` and repeat them yourself"
        ))
    }

    /// The cells that keep their state, and take part in the restore.
    pub(super) fn others<'a>(&self, observed: &'a Observed) -> impl Iterator<Item = (&'a CellName, &'a ObservedCell)> {
        observed.cells.iter().filter(|(name, seen)| !self.cells.contains_key(*name) && seen.is_living())
    }
}

/// The record to store for an order, which replaces any open one. `now_s` is in Unix seconds.
///
/// # Errors
/// When the cluster's state does not allow the order.
pub fn begin(observed: &Observed, order: &Order, now_s: u64) -> Result<Restore, Refusal> {
    if order.cells.is_empty() {
        return Err(Refusal::NoCells);
    }
    let mut loaders = BTreeMap::new();
    for (name, source) in &order.cells {
        let seen = observed.cells.get(name).filter(|seen| seen.has_begun() || seen.forgotten || seen.has_ended());
        let seen = seen.ok_or_else(|| Refusal::NoSuchCell(name.clone()))?;
        if seen.has_ended() {
            let mut frozen = observed.cells.values().flat_map(frozen_for);
            frozen.find(|to| *to == name).ok_or_else(|| Refusal::Ended(name.clone()))?;
            continue;
        }
        if let Some((leader, _)) = serving(observed, name, seen).filter(|_| !order.even_if_serving) {
            return Err(Refusal::Serves { cell: name.clone(), leader: leader.clone() });
        }
        loaders.insert(name.clone(), loader(name, seen, source)?.clone());
    }
    check_others(observed, order)?;
    let origin = observed.restore.as_ref().map_or(Origin::Bootstrap, |earlier| earlier.origin.clone());
    let mut restore = Restore::new(order.clone(), Era::after(highest_era(observed), now_s), loaders, origin);
    if let Some(replaced) = observed.open_restore() {
        take_over(&mut restore, replaced);
    }
    Ok(restore)
}

/// Continues what a replaced order has left undone.
fn take_over(restore: &mut Restore, replaced: &Restore) {
    restore.since = replaced.since;
    restore.revocations.clone_from(&replaced.revocations);
    restore.erasures.clone_from(&replaced.erasures);
    restore.erased_at.clone_from(&replaced.erased_at);
    restore.warnings.clone_from(&replaced.warnings);
    restore.next_cell = restore.next_cell.max(replaced.next_cell);
    for (name, source) in &mut restore.order.cells {
        // A new cluster has no backup of its own before it has served.
        if let (Source::Backup { at }, Some(Source::OtherStore { at: before })) =
            (&*source, replaced.order.cells.get(name))
            && replaced.phase != Phase::Resyncing
        {
            *source = Source::OtherStore { at: at.or(*before) };
        }
    }
}

fn check_others(observed: &Observed, order: &Order) -> Result<(), Refusal> {
    let mut answers = observed.cells.values().filter(|seen| !seen.has_ended()).flat_map(ObservedCell::answers);
    if let Some((old, _)) = answers.find(|(_, status)| status.level_supported < Level::OLDEST) {
        return Err(Refusal::TooOld(old.clone()));
    }
    for (name, seen) in order.others(observed) {
        if needs_restore(observed, name, seen) {
            return Err(Refusal::AlsoNeedsRestore(name.clone()));
        }
        seen.elected_leader().ok_or_else(|| Refusal::NoLeader(name.clone()))?;
    }
    Ok(())
}

/// Whether the cell was rolled back, or the open order names it and not every cell has entered that era. In the second
/// case the other cells have fenced it, and a range that is frozen for it stays undecided only while the newest order
/// names it.
fn needs_restore(observed: &Observed, name: &CellName, seen: &ObservedCell) -> bool {
    let undecided = observed.open_restore().filter(|restore| restore.phase != Phase::Resyncing);
    seen.rolled_back().is_some() || undecided.is_some_and(|restore| restore.loaders.contains_key(name))
}

fn serving<'a>(
    observed: &Observed,
    name: &CellName,
    seen: &'a ObservedCell,
) -> Option<(&'a ReplicaName, &'a ReplicaStatus)> {
    seen.serving_leader().filter(|_| !needs_restore(observed, name, seen))
}

/// The targets of the ranges that a cell has frozen.
fn frozen_for(seen: &ObservedCell) -> impl Iterator<Item = &CellName> {
    let moves = seen.leader().into_iter().flat_map(|(_, status)| &status.moves);
    moves.filter(|of| of.phase == MovePhase::HandingOver).map(|of| &of.to)
}

fn highest_era(observed: &Observed) -> Era {
    let recorded = observed.cells.values().filter_map(|seen| Some(seen.recovery.as_ref()?.incarnation));
    let reported = observed.cells.values().flat_map(ObservedCell::answers).flat_map(|(_, status)| {
        let restore = status.durability.restore.iter().map(|restore| restore.era);
        let load = status.durability.load.iter().map(|load| load.era);
        status.ranges.iter().map(|(_, epoch)| Era::of_epoch(*epoch)).chain(restore).chain(load)
    });
    let ordered = observed.restore.iter().map(|restore| restore.era);
    recorded.map(Era::of_incarnation).chain(reported).chain(ordered).max().unwrap_or_default()
}

/// An empty replica is preferred, because it has room for the staged file.
fn loader<'a>(name: &CellName, seen: &'a ObservedCell, source: &'a Source) -> Result<&'a ReplicaName, Refusal> {
    let is_doomed = |replica: &ReplicaName| seen.slots.get(replica).is_some_and(|slot| slot.volume_ending);
    match source {
        Source::Replica(from) if !survivors(seen).any(|left| left == from) => Err(Refusal::NotLeft(from.clone())),
        Source::Replica(from) if is_doomed(from) => Err(Refusal::BeingDeleted(from.clone())),
        Source::Replica(from) => Ok(from),
        Source::Backup { .. } | Source::OtherStore { .. } | Source::Nothing => {
            let usable = seen.answers().filter(|(replica, _)| !is_doomed(replica));
            let best = usable.min_by_key(|(_, status)| (status.lifecycle == Lifecycle::Failed, status.holds_a_part()));
            best.map(|(replica, _)| replica).ok_or_else(|| Refusal::NoReplica(name.clone()))
        }
    }
}

fn survivors(seen: &ObservedCell) -> impl Iterator<Item = &ReplicaName> {
    seen.answers()
        .filter(|(_, status)| {
            status.node.is_some() && (status.has_seen_founding() || status.durability.log_end.index > 0)
        })
        .map(|(replica, _)| replica)
}

/// The order that `recover` stands for: the cell from its surviving replica, and the `--without` cells from nothing.
///
/// A serving cell is left out. Release 0.1.0 recovered it to take over from lost cells, which are now restored themselves.
///
/// # Errors
/// When there is nothing to recover, or the surviving replica is not clear.
pub fn order_of_recover(observed: &Observed, cell: &CellName, asked: &recovery::Order) -> Result<Order, Refusal> {
    let find = |name: &CellName| observed.cells.get(name).ok_or_else(|| Refusal::NoSuchCell(name.clone()));
    let seen = find(cell)?;
    if seen.has_ended() {
        return Err(Refusal::Ended(cell.clone()));
    }
    let mut order = Order { empty: asked.empty.clone(), ..Order::default() };
    for lost in &asked.without {
        if !find(lost)?.nothing_is_left() {
            return Err(Refusal::NotGone(lost.clone()));
        }
        order.cells.insert(lost.clone(), Source::Nothing);
    }
    let Some((leader, status)) = serving(observed, cell, seen) else {
        let from = asked.from.as_ref().map_or_else(|| only_survivor(cell, seen), Ok)?;
        order.cells.insert(cell.clone(), Source::Replica(from.clone()));
        return Ok(order);
    };
    if asked.from.as_ref() == Some(leader) {
        let is_gone = |to: &&CellName| observed.cells.get(*to).is_some_and(ObservedCell::nothing_is_left);
        order.cells.extend(frozen_for(seen).filter(is_gone).map(|to| (to.clone(), Source::Nothing)));
        if order.cells.is_empty() && is_inconsistent(observed, cell, status) {
            order.cells.insert(cell.clone(), Source::Replica(leader.clone()));
            order.even_if_serving = true;
        }
    }
    match order.cells.is_empty() {
        true => Err(Refusal::Serves { cell: cell.clone(), leader: leader.clone() }),
        false => Ok(order),
    }
}

fn only_survivor<'a>(name: &CellName, seen: &'a ObservedCell) -> Result<&'a ReplicaName, Refusal> {
    let silent = seen.slots.iter().find(|(_, slot)| slot.volume_exists && slot.status.is_none());
    match (survivors(seen).collect::<Vec<_>>().as_slice(), silent) {
        ([], _) => Err(Refusal::NothingIsLeft(name.clone())),
        (_, Some((silent, _))) => Err(Refusal::Silent { silent: silent.clone() }),
        ([only], None) => Ok(only),
        (several, None) => Err(Refusal::Several(list(several))),
    }
}

/// Whether some keys have no owner, or this cell's keys have a second one. Volumes were then rolled back before that
/// could be detected.
fn is_inconsistent(observed: &Observed, name: &CellName, status: &ReplicaStatus) -> bool {
    let living = || observed.cells.iter().filter(|(_, seen)| seen.is_living());
    let (mut all, others) =
        (ownership::directory(living()), ownership::directory(living().filter(|(it, _)| *it != name)));
    ownership::add_moving(&mut all, living(), |_| true);
    let is_moving = |range| status.moves.iter().any(|of| of.range == range);
    let is_contested =
        status.ranges.iter().any(|&(range, epoch)| !is_moving(range) && others.highest_epoch(range) >= Some(epoch));
    is_contested || !status.outranked.is_empty() || ownership::first_gap(&all).is_some()
}

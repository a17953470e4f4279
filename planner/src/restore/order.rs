//! An administrator's order, and the checks that need no store.

use std::collections::BTreeMap;

use cell_types::restore::{LoadSource, Loaded};
use cell_types::{CellName, Era, KeyRange, Level, Lifecycle, MovePhase, ReplicaName, ReplicaStatus, Timestamp};
use serde::{Deserialize, Serialize};

use super::{Origin, Phase, Refusal, Restore};
use crate::{Observed, ObservedCell, ownership, range_text};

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
    /// Set by [`begin`]: a named cell still serves, and must be fenced before its state is loaded.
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
    pub(super) fn not_allowed_empty(&self, empty: &[KeyRange], loaded: &BTreeMap<CellName, Loaded>) -> Vec<KeyRange> {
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
        observed.cells.iter().filter(|(name, state)| !self.cells.contains_key(*name) && state.is_live())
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
    let (mut loaders, mut even_if_serving) = (BTreeMap::new(), false);
    for (name, source) in &order.cells {
        let state =
            observed.cells.get(name).filter(|state| state.is_created() || state.forgotten || state.is_decommissioned());
        let state = state.ok_or_else(|| Refusal::NoSuchCell(name.clone()))?;
        if state.is_decommissioned() {
            let mut frozen = observed.cells.values().flat_map(frozen_for);
            frozen.find(|to| *to == name).ok_or_else(|| Refusal::Decommissioned(name.clone()))?;
            continue;
        }
        if let Some((leader, status)) = serving(observed, name, state) {
            // A restore from its own leader loses nothing but the ranges that it must not have.
            if *source != Source::Replica(leader.clone()) || !is_inconsistent(observed, name, status) {
                return Err(Refusal::Serving { cell: name.clone(), leader: leader.clone() });
            }
            even_if_serving = true;
        }
        loaders.insert(name.clone(), loader(name, state, source)?.clone());
    }
    check_others(observed, order)?;
    let origin = observed.restore.as_ref().map_or(Origin::Bootstrap, |earlier| earlier.origin.clone());
    let order = Order { even_if_serving, ..order.clone() };
    let mut restore = Restore::new(order, Era::after(highest_era(observed), now_s), loaders, origin);
    restore.custody = crate::custody::Custody::of(observed.restore.as_ref());
    if let Some(replaced) = observed.open_restore() {
        inherit(&mut restore, replaced);
    }
    Ok(restore)
}

/// Continues what a replaced order has left undone.
fn inherit(restore: &mut Restore, replaced: &Restore) {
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
    let mut statuses =
        observed.cells.values().filter(|state| !state.is_decommissioned()).flat_map(ObservedCell::statuses);
    if let Some((old, _)) = statuses.find(|(_, status)| status.level_supported < Level::OLDEST) {
        return Err(Refusal::TooOld(old.clone()));
    }
    for (name, state) in order.others(observed) {
        if needs_restore(observed, name, state) {
            return Err(Refusal::AlsoNeedsRestore(name.clone()));
        }
        if let Some(silence) = state.silence() {
            return Err(Refusal::NotAnswering { cell: name.clone(), silence });
        }
        state.elected_leader().ok_or_else(|| Refusal::NoLeader(name.clone()))?;
    }
    Ok(())
}

/// Whether the cell was rolled back, or the open order names it and not every cell has entered that era. In the second
/// case the other cells have fenced it, and a range that is frozen for it stays undecided only while the newest order
/// names it.
fn needs_restore(observed: &Observed, name: &CellName, state: &ObservedCell) -> bool {
    let undecided = observed.open_restore().filter(|restore| restore.phase != Phase::Resyncing);
    state.rolled_back().is_some() || undecided.is_some_and(|restore| restore.loaders.contains_key(name))
}

fn serving<'a>(
    observed: &Observed,
    name: &CellName,
    state: &'a ObservedCell,
) -> Option<(&'a ReplicaName, &'a ReplicaStatus)> {
    state.serving_leader().filter(|_| !needs_restore(observed, name, state))
}

/// The targets of the ranges that a cell has frozen.
fn frozen_for(state: &ObservedCell) -> impl Iterator<Item = &CellName> {
    let moves = state.leader().into_iter().flat_map(|(_, status)| &status.moves);
    moves.filter(|outgoing| outgoing.phase == MovePhase::HandingOver).map(|outgoing| &outgoing.to)
}

fn highest_era(observed: &Observed) -> Era {
    let recorded = observed.cells.values().filter_map(|state| Some(state.recovery.as_ref()?.incarnation));
    let reported = observed.cells.values().flat_map(ObservedCell::statuses).flat_map(|(_, status)| {
        let restore = status.durability.restore.iter().map(|restore| restore.era);
        let load = status.durability.load.iter().map(|load| load.era);
        status.ranges.iter().map(|(_, epoch)| Era::of_epoch(*epoch)).chain(restore).chain(load)
    });
    let ordered = observed.restore.iter().map(|restore| restore.era);
    recorded.map(Era::of_incarnation).chain(reported).chain(ordered).max().unwrap_or_default()
}

/// An empty replica is preferred, because it has room for the staged file.
fn loader<'a>(name: &CellName, state: &'a ObservedCell, source: &'a Source) -> Result<&'a ReplicaName, Refusal> {
    let is_deleting = |replica: &ReplicaName| state.slots.get(replica).is_some_and(|slot| slot.volume_deleting);
    match source {
        Source::Replica(from) if !survivors(state).any(|left| left == from) => Err(Refusal::NotASurvivor(from.clone())),
        Source::Replica(from) if is_deleting(from) => Err(Refusal::BeingDeleted(from.clone())),
        Source::Replica(from) => Ok(from),
        Source::Backup { .. } | Source::OtherStore { .. } | Source::Nothing => {
            let usable = state.statuses().filter(|(replica, _)| !is_deleting(replica));
            let best =
                usable.min_by_key(|(_, status)| (status.lifecycle == Lifecycle::Failed, status.has_cell_state()));
            best.map(|(replica, _)| replica).ok_or_else(|| Refusal::NoReplica(name.clone()))
        }
    }
}

fn survivors(state: &ObservedCell) -> impl Iterator<Item = &ReplicaName> {
    state
        .statuses()
        .filter(|(_, status)| status.node.is_some() && (status.has_applied_bootstrap() || status.log_index > 0))
        .map(|(replica, _)| replica)
}

/// Whether some keys have no owner, or this cell's keys have a second one. Volumes were then rolled back before that
/// could be detected.
fn is_inconsistent(observed: &Observed, name: &CellName, status: &ReplicaStatus) -> bool {
    let live = || observed.cells.iter().filter(|(_, state)| state.is_live());
    let (mut all, others) = (ownership::directory(live()), ownership::directory(live().filter(|(it, _)| *it != name)));
    ownership::add_moving(&mut all, live(), |_| true);
    let is_moving = |range| status.moves.iter().any(|outgoing| outgoing.range == range);
    let is_contested =
        status.ranges.iter().any(|&(range, epoch)| !is_moving(range) && others.highest_epoch(range) >= Some(epoch));
    is_contested || !status.superseding_claims.is_empty() || ownership::first_gap(&all).is_some()
}

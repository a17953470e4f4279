//! Feature levels: when a cell's level is raised, and at which level a new cell starts.
//!
//! Raising the first cell finalizes an upgrade, because older programs cannot run that cell afterwards. Only that step follows
//! [`Desired::finalize`]. From then on there is no rollback to protect, so the other cells follow as soon as they can.

use cell_types::{Level, ReplicaName};

use crate::cell::{Cell, Purpose};
use crate::cells::Cells;
use crate::{Action, BootstrapRecord, Desired, Object, Observed, ObservedCell, Policy, Process, Slot, Verb};

/// The feature levels of a cluster. An upgrade is waiting to be finalized while `supported` is above `active`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Levels {
    /// The highest level that a bootstrapped cell reports. None if no such cell responds.
    pub active: Option<Level>,
    /// The highest level that every replica supports, not counting decommissioned cells. None while a replica does not respond,
    /// is outdated or is terminating, because it may come back as an older program.
    pub supported: Option<Level>,
}

/// The levels that the replicas report.
pub fn levels(observed: &Observed) -> Levels {
    let statuses = observed.cells.values().flat_map(|state| state.statuses());
    let active = statuses.filter(|(_, status)| status.has_applied_bootstrap()).map(|(_, status)| status.level).max();
    let is_current = |state: &ObservedCell| state.slots.values().all(|slot| !slot.outdated && !slot.terminating);
    let live = observed.cells.values().filter(|state| !state.is_decommissioned());
    let supported = lowest(live.map(|state| supported_by(state).filter(|_| is_current(state))));
    Levels { active, supported }
}

/// Raises every cell that is below the cluster's level, or below the level that the upgrade is finalized to.
pub(crate) fn activate(cells: &Cells<'_>, desired: &Desired, observed: &Observed, levels: Levels) -> Vec<Action> {
    let finalizes = desired.finalize == Policy::Automatic && !observed.is_finalize_deferred;
    let Some(target) = levels.active.max(levels.supported.filter(|_| finalizes)) else { return Vec::new() };
    let raise = |cell: &Cell<'_>| {
        let (leader, status) = cell.serving_leader().filter(|(_, status)| status.level < target)?;
        let level = Some(supported_by(cell.observed)?.min(target)).filter(|level| *level > status.level)?;
        let why = match levels.active.filter(|active| level <= *active) {
            Some(active) => format!("another cell has reached feature level {active}"),
            None => "every replica supports this level, so the upgrade is being finalized".to_owned(),
        };
        Some(Action { verb: Verb::Activate { cell: cell.name.clone(), leader: leader.clone(), level }, why })
    };
    cells.all.iter().filter(|cell| cell.purpose != Purpose::Obsolete).filter_map(raise).collect()
}

/// Stops rolling updates of a cluster that is older than [`Level::OLDEST`], whose replicas could not talk to the new ones.
///
/// A replica that supports a higher level raises its cell by itself.
pub(crate) fn too_old(observed: &Observed) -> Option<Action> {
    let mut statuses =
        observed.cells.values().filter(|state| !state.is_decommissioned()).flat_map(ObservedCell::statuses);
    let is_unfinalized = |status: &cell_types::ReplicaStatus| {
        status.serving && status.level < Level::OLDEST && status.level_supported == Level::OLDEST
    };
    let (replica, status) =
        statuses.find(|(_, status)| status.level_supported < Level::OLDEST || is_unfinalized(status))?;
    let why = format!("{replica} is at feature level {}, and this release needs level {}", status.level, Level::OLDEST);
    let remedy = format!(
        "Upgrade to {} first, with its operator and its image, and finalize that upgrade",
        Level::OLDEST_RELEASE
    );
    Some(Action {
        verb: Verb::Blocked {
            gate: crate::action::Gate::ReleaseSkipped,
            object: Object::Replica(replica.clone()),
            remedy,
        },
        why,
    })
}

/// The level at which a cell is bootstrapped.
///
/// An added cell must not start above the cluster's level, which would finalize an upgrade. If that level is unknown, the cell starts
/// at the oldest one and is raised later.
pub(crate) fn initial(cell: &Cell<'_>, record: &BootstrapRecord, levels: Levels) -> Level {
    let members = lowest(record.initial_members.keys().map(|replica| supported_in(cell.observed, replica)));
    let is_first_cell = !record.ranges.is_empty();
    let level = if is_first_cell { members } else { members.min(levels.active) };
    level.unwrap_or(Level::OLDEST)
}

/// Replaces a move to a cell at a lower level than its source. That cell could not read the range's rows, and would refuse it.
pub(crate) fn wait_for_target(verb: &Verb, observed: &Observed) -> Option<Action> {
    let Verb::Move { cell, range, to, .. } = verb else { return None };
    let source = observed.cells.get(cell)?.leader()?.1.level;
    let target = observed.cells.get(to)?.leader()?.1.level;
    (target < source).then(|| Action {
        verb: Verb::Wait { object: Object::Range(*range) },
        why: format!("the target {to} is at feature level {target}, and must first reach level {source} like {cell}"),
    })
}

/// The highest level that every replica of a cell supports. A slot without a process or a volume counts only if it is a voter.
fn supported_by(state: &ObservedCell) -> Option<Level> {
    let is_used = |slot: &Slot| slot.volume_exists || slot.process != Process::Absent;
    let used = state.slots.iter().filter(|(_, slot)| is_used(slot)).map(|(replica, _)| replica);
    let voters = state.leader().into_iter().flat_map(|(_, leader)| &leader.voters);
    lowest(used.chain(voters).map(|replica| supported_in(state, replica)))
}

fn supported_in(state: &ObservedCell, replica: &ReplicaName) -> Option<Level> {
    Some(state.slots.get(replica)?.status.as_ref()?.level_supported)
}

/// None if there are no levels, or if one of them is unknown: `None` sorts below every level.
fn lowest(levels: impl Iterator<Item = Option<Level>>) -> Option<Level> {
    levels.min().flatten()
}

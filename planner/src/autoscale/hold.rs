//! The conditions that delay a due step of the autoscaler.

use std::collections::BTreeSet;

use crate::{ConditionKind, Desired, Observed, Policy, Slot, assess_every_cell, backup};

/// Why the cluster cannot take a step now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Hold {
    #[error("a restore is in progress")]
    Restoring,
    #[error("an upgrade or a rolling update is in progress")]
    Upgrading,
    #[error("a cell is degraded")]
    Degraded,
    #[error("the cluster is blocked")]
    Blocked,
    #[error("ranges are moving, or cells are being added or removed")]
    Changing,
    #[error("a volume is nearly full")]
    StorageLow,
}

/// `cells` is the number that the step would lead to.
pub(super) fn of(desired: &Desired, observed: &Observed, cells: u32) -> Option<Hold> {
    let health = assess_every_cell(desired, observed);
    let holds = |kind| health.conditions.iter().any(|condition| condition.kind == kind && condition.holds);
    let causes = [
        (Hold::Restoring, observed.open_restore().is_some()),
        (Hold::Upgrading, is_upgrading(desired, observed)),
        (Hold::Degraded, holds(ConditionKind::Degraded) || !health.is_ready()),
        (Hold::Blocked, holds(ConditionKind::Blocked)),
        (Hold::Changing, holds(ConditionKind::Progressing) || has_moves(observed)),
        (Hold::StorageLow, holds(ConditionKind::StorageLow) && cells < desired.cells()),
    ];
    causes.into_iter().find_map(|(hold, applies)| applies.then_some(hold))
}

/// An update that waits for an administrator or a maintenance window has not begun, and may wait for days.
fn is_upgrading(desired: &Desired, observed: &Observed) -> bool {
    let live = || observed.cells.values().filter(|state| !state.is_decommissioned());
    let restarts = |slot: &Slot| slot.terminating || (slot.outdated && desired.updates == Policy::Automatic);
    let versions: BTreeSet<_> =
        live().flat_map(|state| state.statuses()).map(|(_, status)| status.level_supported).collect();
    let finalizes_soon = observed.is_finalize_deferred && desired.finalize == Policy::Automatic;
    live().flat_map(|state| state.slots.values()).any(restarts) || versions.len() > 1 || finalizes_soon
}

/// A source that only keeps its copy for the backup has finished its move.
fn has_moves(observed: &Observed) -> bool {
    let mut leaders = observed.cells.values().filter_map(|state| state.leader());
    leaders.any(|(_, leader)| leader.moves.iter().any(|in_flight| !backup::is_copy_kept(in_flight)))
}

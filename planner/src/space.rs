//! Disk space rules. A cell with a nearly full volume accepts no ranges, because a full volume would stop it for its
//! own users too. Nor does a cell in which most volumes are being deleted.
//!
//! The cells themselves handle a copy that fills the target's leader: it pauses while the volume may grow, and is then
//! abandoned and retried in smaller parts. The planner aborts a copy that fills a follower.

use cell_types::{ReplicaName, Space};

use crate::action::Gate;
use crate::cell::Purpose;
use crate::load_map::{CellLoad, LoadMap};
use crate::observed::VolumeObstacle;
use crate::{Action, Object, ObservedCell, Verb};

/// The free space that the planner aims for: this part of a small volume, and so many bytes of a large one. It is twice the reserve
/// below which a volume is nearly full, and the gap keeps ranges from moving back and forth.
const HEADROOM_PERCENT: u64 = 30;
const HEADROOM_BYTES_MAX: u64 = 2 << 30;

/// The most that a volume holds while it keeps its headroom.
fn used_bytes_max(space: Space) -> u64 {
    space.size_bytes - (space.size_bytes / 100 * HEADROOM_PERCENT).min(HEADROOM_BYTES_MAX)
}

/// The bytes that every volume of a cell can take and keep its headroom. None if no replica reports its space.
pub(crate) fn spare_bytes(cell: &ObservedCell) -> Option<u64> {
    let spaces = cell.statuses().filter_map(|(_, status)| status.space);
    spaces.map(|space| used_bytes_max(space).saturating_sub(space.used_bytes)).min()
}

/// The bytes that a cell must lose for its nearly full volumes to regain their headroom. None if it has no such volume.
pub(crate) fn excess_bytes(cell: &ObservedCell) -> Option<u64> {
    let spaces = cell.statuses().filter(|(_, status)| status.lacks_room()).filter_map(|(_, status)| status.space);
    spaces.map(|space| space.used_bytes.saturating_sub(used_bytes_max(space))).max()
}

/// Advice on keeping a volume whose PVC is being deleted.
pub(crate) fn how_to_keep(replica: &ReplicaName) -> String {
    format!(
        "Set the reclaim policy of its PersistentVolume to Retain. Only then delete the pod of {replica}, and \
         reattach the volume as described in docs/operations/disaster-recovery.md"
    )
}

/// Reports why an added cell receives no ranges.
pub(crate) fn report_unfillable(load_map: &LoadMap<'_>) -> Vec<Action> {
    let stays_empty = |entry: &CellLoad<'_>| {
        let cell = entry.cell;
        let obstacle =
            cell.observed.volume_obstacle().filter(|_| cell.purpose == Purpose::Serving && entry.is_empty())?;
        Some(blocked(obstacle, &format!("{} stays empty", cell.name)))
    };
    load_map.entries.iter().filter_map(stays_empty).collect()
}

/// `consequence` describes what the obstacle prevents.
pub(crate) fn blocked(obstacle: VolumeObstacle<'_>, consequence: &str) -> Action {
    let (replica, condition, remedy) = match obstacle {
        VolumeObstacle::Full(replica) => {
            (replica, "nearly full", "Free up space on that disk, or expand the volume".to_owned())
        }
        VolumeObstacle::Deleted(replica) => (replica, "being deleted", how_to_keep(replica)),
    };
    let verb = Verb::Blocked { gate: Gate::NoTarget, object: Object::Replica(replica.clone()), remedy };
    Action { verb, why: format!("the volume of {replica} is {condition}, so {consequence}") }
}

/// The reason to abort a copy to this cell, if any. A copy pauses by itself only for the leader's own volume.
pub(crate) fn abort_reason(target: &ObservedCell) -> Option<String> {
    match target.volume_obstacle()? {
        VolumeObstacle::Deleted(replica) => Some(format!("the volume of {replica} is being deleted")),
        VolumeObstacle::Full(_) if target.leader().is_none_or(|(_, leader)| leader.lacks_room()) => None,
        VolumeObstacle::Full(follower) => {
            Some(format!("the volume of {follower} is nearly full, and the copy would fill it"))
        }
    }
}

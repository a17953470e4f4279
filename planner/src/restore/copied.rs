//! A cell that needs copied volumes for a quorum continues in a new era.
//!
//! A copy may lack acknowledged writes. In the same era, their sequence numbers would be used again, and devices would skip the new
//! messages. Copies never vote, so such a cell has no leader until it is restored from the replica with the longest log.

use cell_types::restore::CopiedVolume;
use cell_types::{ReplicaName, ReplicaStatus};

use super::{Order, Source, begin, list};
use crate::action::Gate;
use crate::cell::Cell;
use crate::cells::Cells;
use crate::{Action, Backup, Object, Observed, Verb, backup};

/// One order for all such cells, once every other cell has a leader.
pub(crate) fn new_era(cells: &Cells<'_>, observed: &Observed) -> Option<Action> {
    let (mut order, mut now_s) = (Order::default(), 0);
    for cell in &cells.all {
        if let Some(Ok((replica, copied))) = judge(cell) {
            order.cells.insert(cell.name.clone(), Source::Replica(replica.clone()));
            now_s = now_s.max(copied.now.as_millis() / 1000);
        }
    }
    let first = cells.all.first()?;
    if is_in_cells(first) && order.others(observed).next().is_some() {
        return None;
    }
    // The store `cells` is on these same volumes, so it holds nothing newer.
    order.skip_erasures = is_in_cells(first);
    let restore = begin(observed, &order, now_s).ok()?;
    let why = format!("the volumes of {} are copies, so a new era begins", list(order.cells.keys()));
    Some(Action { verb: Verb::RecordRestore(Box::new(restore)), why })
}

/// Why a cell that needs copies or foreign volumes for a quorum has not begun a new era yet.
pub(crate) fn hold(cells: &Cells<'_>, cell: &Cell<'_>) -> Option<Action> {
    let name = &cell.name;
    let has_original = cells.all.iter().any(|other| other.observed.elected_leader().is_some());
    Some(judge(cell)?.err().unwrap_or_else(|| {
        if is_in_cells(cell) && has_original {
            let why = format!("the volumes of {name} are copies, and its backup on the other cells may be newer");
            return backup::choose_source(name, why);
        }
        wait(cell, format!("the volumes of {name} are copies, and a new era needs a leader in every other cell"))
    }))
}

fn is_in_cells(cell: &Cell<'_>) -> bool {
    cell.desired.backup.as_ref().is_some_and(Backup::is_in_cells)
}

/// The replica to continue from. `None` if the cell has no such volume, or a quorum without them.
fn judge<'a>(cell: &Cell<'a>) -> Option<Result<(&'a ReplicaName, &'a CopiedVolume), Action>> {
    let copy = |status: &'a ReplicaStatus| status.durability.copied.as_ref();
    let unusable: Vec<_> = cell.statuses().filter_map(|(replica, status)| Some((replica, copy(status)?))).collect();
    if unusable.is_empty() || !cell.observed.is_live() || cell.observed.elected_leader().is_some() {
        return None;
    }
    let name = &cell.name;
    let is_own = |status| copy(status).is_none_or(|copied| !copied.is_foreign);
    let own: Vec<_> = cell.statuses().filter(|(_, status)| status.node.is_some() && is_own(status)).collect();
    let best = own.iter().max_by_key(|(_, status)| (status.log_end(), copy(status).is_none()));
    let voters = best.and_then(|(_, status)| status.desired_voters).unwrap_or(cell.desired.replicas).get() as usize;
    if 2 * own.iter().filter(|(_, status)| copy(status).is_none()).count() > voters {
        return None;
    }
    if let Some(unresponsive) = cell.must_run().into_iter().find(|replica| cell.status(replica).is_none()) {
        let unusable = list(unusable.iter().map(|(replica, _)| replica));
        let why = format!("{unresponsive} may hold data that the copied or foreign volumes of {unusable} lack");
        return Some(Err(if cell.is_unreachable(&unresponsive) { quorum_lost(cell, why) } else { wait(cell, why) }));
    }
    let copied = unusable.iter().map(|(_, copied)| *copied).filter(|copied| !copied.is_foreign);
    let (Some((best, status)), Some(copied), true) =
        (best, copied.min_by_key(|copied| copied.backup_end.is_err()), 2 * own.len() > voters)
    else {
        let foreign = list(unusable.iter().filter(|(_, copied)| copied.is_foreign).map(|(replica, _)| replica));
        let why = match foreign.is_empty() {
            true => {
                format!("{name} has lost quorum: only {} of {voters} volumes are left, even with copies", own.len())
            }
            false => format!("{name} has lost quorum: the volumes of {foreign} belong to another cluster"),
        };
        return Some(Err(quorum_lost(cell, why)));
    };
    Some(match &copied.backup_end {
        Ok(end) if *end <= status.log_index => Ok((best, copied)),
        Ok(_) => {
            Err(backup::choose_source(name, format!("the volumes of {name} are copies that are older than its backup")))
        }
        Err(why) => Err(wait(cell, format!("the volumes of {name} are copies, and its backup may be newer: {why}"))),
    })
}

fn quorum_lost(cell: &Cell<'_>, why: String) -> Action {
    let remedy = format!(
        "Bring back the original volumes. If they are permanently lost, run `restore {} --accept-loss` to use the backup, or add \
         `--from REPLICA` to continue from a volume",
        cell.name
    );
    Action { verb: Verb::Blocked { gate: Gate::QuorumLost, object: Object::Cell(cell.name.clone()), remedy }, why }
}

fn wait(cell: &Cell<'_>, why: String) -> Action {
    Action { verb: Verb::Wait { object: Object::Cell(cell.name.clone()) }, why }
}

//! The restore steps that the planner requests. Each is idempotent, and takes effect only in the right order.

use std::collections::BTreeSet;

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::restore::{RestoreStage, RestoreStep, Revocation};
use cell_types::{CellName, Era, KeyRange};

use crate::cell::restore::{Restore, adopt, disown};
use crate::ranges::actions::AbortMove;
use crate::ranges::command::finish_move::abort_move;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;
use crate::users::command::revoke_tokens::revoke_before;

pub(crate) fn step(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    era: Era,
    step: &RestoreStep,
) -> Result<Reply, Error> {
    let known = tables.cell.restore.as_ref().map(|restore| (restore.era, restore.stage));
    let (from, to) = match step {
        RestoreStep::Fence { cells } if known.is_none_or(|known| known <= (era, RestoreStage::Fenced)) => {
            fence(tables, effects, era, cells);
            return Ok(Reply::Done);
        }
        RestoreStep::Fence { .. } => (RestoreStage::Fenced, RestoreStage::Fenced),
        RestoreStep::Enter { .. } => (RestoreStage::Fenced, RestoreStage::Entered),
        RestoreStep::Resync { .. } => (RestoreStage::Entered, RestoreStage::Resyncing),
        RestoreStep::Sweep => (RestoreStage::Resynced, RestoreStage::Sweeping),
        RestoreStep::Finish => (RestoreStage::Swept, RestoreStage::Done),
    };
    match known.filter(|(known, _)| *known == era).map(|(_, stage)| stage) {
        Some(stage) if stage >= to => return Ok(Reply::Done),
        Some(stage) if stage == from => {}
        _ => return Ok(Reply::Rejected(Rejection::RestoreOutOfTurn)),
    }
    if let RestoreStep::Enter { ranges, .. } = step
        && !enter(tables, effects, era, ranges)
    {
        return Ok(Reply::Rejected(Rejection::NoSuchRange));
    }
    let restore = tables.cell.restore.as_mut().expect("its stage was just read");
    (restore.stage, restore.after) = (to, Vec::new());
    let closed_since = restore.since;
    match step {
        RestoreStep::Enter { revocations, .. } => revoke_again(tables, effects, closed_since, revocations)?,
        RestoreStep::Resync { since, eras } => {
            (restore.since, restore.eras) = (*since, eras.clone());
            restore.eras.sort();
        }
        RestoreStep::Finish => restore.eras = Vec::new(),
        RestoreStep::Fence { .. } | RestoreStep::Sweep => {}
    }
    effects.push(Effect::CellChanged);
    Ok(Reply::Done)
}

/// A range that is frozen for a move to one of these cells stays frozen, because that cell may have served it.
fn fence(tables: &mut Tables, effects: &mut Vec<Effect>, era: Era, cells: &BTreeSet<CellName>) {
    let unfrozen = tables.transfers.outgoing.iter().filter(|of| cells.contains(&of.to) && !of.is_frozen);
    for attempt in unfrozen.map(|of| of.attempt).collect::<Vec<_>>() {
        abort_move(tables, effects, &AbortMove { attempt, is_refused: false });
    }
    while let Some(index) = tables.transfers.incoming.iter().position(|incoming| cells.contains(&incoming.source)) {
        tables.transfers.drop_incoming(index);
    }
    let undecided = tables.cell.restore.clone().filter(|earlier| earlier.stage == RestoreStage::Fenced);
    let mut restore = Restore::begin(era, tables.cell.restore.take());
    if let Some(replaced) = undecided {
        // Ranges that the replaced restore has closed or left frozen stay so until this one is entered.
        (restore.cells, restore.since) = (replaced.cells, replaced.since);
    }
    restore.cells.extend(cells.iter().cloned());
    if !is_planted(Planted::NoFence) {
        restore.fences.extend(cells.iter().map(|cell| (cell.clone(), era)));
    }
    tables.cell.restore = Some(restore);
    effects.push(Effect::CellChanged);
}

/// Releases the frozen ranges, and takes ownership of `ranges` from the cell's complete copies. Returns false and
/// changes nothing if a part has no complete copy.
fn enter(tables: &mut Tables, effects: &mut Vec<Effect>, era: Era, ranges: &[KeyRange]) -> bool {
    let undecided = tables.transfers.outgoing.iter().filter(|of| tables.cell.is_fenced(&of.to));
    let undecided: Vec<_> = undecided.map(|of| (of.range, of.epoch)).collect();
    let without = |ranges: Vec<KeyRange>, (known, _): &(KeyRange, _)| {
        ranges.into_iter().flat_map(|range| range.without(*known)).collect()
    };
    // A restored cell owns its ranges already.
    let entered = tables.cell.ranges.iter().filter(|owned| !undecided.contains(owned));
    let new = entered.fold(ranges.to_vec(), without);
    if !undecided.iter().chain(&tables.transfers.kept).fold(new.clone(), without).is_empty() {
        return false;
    }
    undecided.into_iter().for_each(|owned| disown(tables, owned));
    new.into_iter().for_each(|range| drop(adopt(tables, range, era.epoch())));
    let opened = tables.cell.ranges.iter().filter(|(range, _)| tables.cell.is_closed(range.start()));
    effects.extend(opened.map(|(range, _)| Effect::RangeArrived { range: *range, load: 0 }));
    true
}

fn revoke_again(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    since: Era,
    revocations: &[Revocation],
) -> Result<(), Error> {
    for Revocation { user, device, before } in revocations {
        // If too many devices are revoked, all of the user's tokens are revoked instead.
        if tables.cell.era(user.placement()) >= since
            && !revoke_before(tables, effects, user, device.as_ref(), *before)?
        {
            revoke_before(tables, effects, user, None, *before)?;
        }
    }
    Ok(())
}

//! Removes, in batches, the leftover rows of a range that moved away or whose move was aborted.

use cell_store::{Entity, Error};
use cell_types::planted::{Planted, is_planted};

use crate::ranges::actions::ForgetRows;
use crate::ranges::transfer::Leftover;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;

/// Rows per command, at one to five microseconds each, so that `apply` does not stall.
const ROWS_MAX: u32 = 2_000;

/// Does nothing unless the cell has leftovers of exactly that range at that epoch.
pub(crate) fn forget_rows(tables: &mut Tables, effects: &mut Vec<Effect>, forget: &ForgetRows) -> Result<Reply, Error> {
    let named = (forget.range, forget.epoch);
    if tables.transfers.kept.contains(&named) && tables.cell.open_restore().is_some() {
        // The restore may still choose this copy.
        return Ok(Reply::Rejected(Rejection::RangeBusy));
    }
    tables.transfers.kept.retain(|kept| *kept != named);
    let leftovers = &tables.transfers.leftovers;
    let index = leftovers.iter().position(|leftover| leftover.range == forget.range && leftover.epoch == forget.epoch);
    let mut leftover = match index {
        Some(index) => leftovers[index].clone(),
        None if is_planted(Planted::DeleteEatsReturnedRange) => {
            Leftover { range: forget.range, epoch: forget.epoch, after: Vec::new() }
        }
        None => return Ok(Reply::Done),
    };
    let mut rows_left = forget.rows_max.min(ROWS_MAX);
    let mut last = Entity::of_key(&leftover.after).unwrap_or(Entity::CLUSTER);
    let mut visited = last.max(Entity::before(leftover.range.start()));
    let is_done = loop {
        // Checks rows of every kind, because an aborted copy may have brought rows without their user or conversation
        // row.
        let Some(entity) = tables.next_candidate(visited)?.filter(|next| leftover.range.contains(next.placement()))
        else {
            break true;
        };
        let before = rows_left;
        tables.forget_pending(entity)?;
        if !tables.remove_all(entity, &mut rows_left)? {
            break false;
        }
        visited = entity;
        // An entity without rows is a candidate on some replicas only, so it must not affect the result.
        if rows_left < before {
            last = entity;
        }
    };
    tables.decisions.push(rows_left.into());
    tables.rows_forgotten += u64::from(forget.rows_max.min(ROWS_MAX) - rows_left);
    leftover.after = last.as_bytes().to_vec();
    match index {
        Some(index) if is_done => {
            tables.transfers.leftovers.remove(index);
            effects.push(Effect::CellChanged);
        }
        Some(index) => tables.transfers.leftovers[index] = leftover,
        None => {}
    }
    Ok(Reply::Done)
}

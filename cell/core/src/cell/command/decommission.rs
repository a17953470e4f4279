//! Decommissions a cell by an entry in its own log. Afterwards the cell never accepts a range again.

use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;

/// Only an empty cell can be decommissioned. Idempotent.
pub(crate) fn decommission(tables: &mut Tables, effects: &mut Vec<Effect>) -> Reply {
    let transfers = &mut tables.transfers;
    if transfers.is_decommissioned {
        return Reply::Done;
    }
    let is_empty = tables.cell.ranges.is_empty()
        && transfers.outgoing.is_empty()
        && transfers.incoming.is_empty()
        && transfers.leftovers.is_empty();
    if !is_empty {
        return Reply::Rejected(Rejection::CellInUse);
    }
    transfers.is_decommissioned = true;
    effects.push(Effect::CellChanged);
    Reply::Done
}

//! A cell with a volume that is nearly full takes no ranges: a full one would stop it, for its own users too.
//!
//! A copy under way is left to the cells: it pauses while the volume may grow, and then is given up, to go in smaller parts.

use cell_types::ReplicaName;

use crate::action::Gate;
use crate::cell::Purpose;
use crate::ledger::{Carrier, Ledger};
use crate::{Action, Object, Verb};

/// Whoever has asked for one more cell must hear why it gets nothing.
pub(crate) fn stay_empty(ledger: &Ledger<'_>) -> Vec<Action> {
    let stays_empty = |carrier: &Carrier<'_>| {
        let cell = carrier.cell;
        let full = cell.seen.lacking_room().filter(|_| cell.purpose == Purpose::Serves && carrier.is_empty())?;
        Some(blocked(full, &format!("{} stays empty", cell.name)))
    };
    ledger.carriers.iter().filter_map(stays_empty).collect()
}

/// `waits`: what cannot be done for want of room there.
pub(crate) fn blocked(full: &ReplicaName, waits: &str) -> Action {
    let clears = "Make room on that disk, or let the volume grow".to_owned();
    let verb = Verb::Blocked { gate: Gate::NobodyTakes, object: Object::Replica(full.clone()), clears };
    Action { verb, why: format!("the volume of {full} is nearly full, so {waits}") }
}

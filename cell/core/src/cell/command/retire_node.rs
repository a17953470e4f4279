//! Records that a node has permanently left the Raft membership.

use crate::record::RetireNode;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;

/// Idempotent. Later requests from the node's volume are rejected as coming from a replaced replica.
pub(crate) fn retire_node(tables: &mut Tables, effects: &mut Vec<Effect>, retire: &RetireNode) -> Reply {
    match tables.cell.registry.iter_mut().find(|registered| registered.node == retire.node) {
        None => Reply::Rejected(Rejection::NoSuchNode),
        Some(registered) => {
            if !registered.retired {
                registered.retired = true;
                effects.push(Effect::CellChanged);
            }
            Reply::Done
        }
    }
}

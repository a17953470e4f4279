//! Replaces a replica whose volume is unreachable. This is done cautiously, because the volume's data is abandoned.

use crate::cell::Cell;
use crate::{Action, Object, Verb};

/// Replaces one replica at a time, and only while a majority serves and all other voters run. No data is then held by
/// lost replicas alone.
pub(crate) fn replace(cell: &Cell<'_>) -> Vec<Action> {
    let wanted = cell.needed();
    let Some(lost) = wanted.iter().find(|replica| cell.is_lost(replica)) else { return Vec::new() };
    // Replicas that have yet to join hold no data, and may be waiting for a restart that waits for this replacement.
    let others_run = cell.serving_leader().is_some_and(|(_, leader)| {
        wanted.intersection(&leader.voters).all(|replica| cell.runs(replica) || cell.is_lost(replica))
    });
    let replica = lost.clone();
    if !others_run {
        let why = format!(
            "{lost} is unreachable, but cannot be replaced until the other replicas of {} are serving",
            cell.name
        );
        return vec![Action { verb: Verb::Wait { object: Object::Replica(replica.clone()) }, why }];
    }
    let why = format!("{lost} has been unreachable for too long and is being re-created on an empty volume");
    vec![Action { verb: Verb::ReplaceReplica { replica }, why }]
}

//! Logs each action once, with its object and reason. The planner repeats an action until it sees the effect, so an
//! action is logged again only after a plan without it.

use std::collections::BTreeSet;

use planner::{Action, Verb};

use crate::cluster::context::Scope;

/// Logs a change that the operator has made outside the planner's actions.
pub(crate) fn performed(scope: Scope<'_>, action: &str, object: &str, reason: &str) {
    tracing::info!(namespace = scope.namespace(), cluster = scope.name(), action, object, reason, "{action} {object}");
}

/// Logs and returns those of a plan's actions that are done and have not been logged yet.
pub(crate) fn planned<'a>(scope: Scope<'_>, actions: &'a [Action], is_done: impl Fn(&Verb) -> bool) -> Vec<&'a Action> {
    let new = scope.notes(|notes| first_time(&mut notes.logged, actions, is_done));
    let (namespace, cluster) = (scope.namespace(), scope.name());
    for Action { verb, why: reason } in &new {
        let (action, object) = (verb.kind(), object_of(verb).unwrap_or_else(|| cluster.to_owned()));
        match verb {
            Verb::Wait { .. } => tracing::debug!(namespace, cluster, action, object, reason, "{verb}"),
            // The event of the `Blocked` condition is the warning.
            _ => tracing::info!(namespace, cluster, action, object, reason, "{verb}"),
        }
    }
    new
}

fn first_time<'a>(
    logged: &mut BTreeSet<String>,
    actions: &'a [Action],
    is_done: impl Fn(&Verb) -> bool,
) -> Vec<&'a Action> {
    let (before, mut new) = (std::mem::take(logged), Vec::new());
    for action in actions {
        let key = action.verb.to_string();
        if before.contains(&key) {
            logged.insert(key);
        } else if is_done(&action.verb) && logged.insert(key) {
            new.push(action);
        }
    }
    new
}

/// The replica, cell or range. None for an action on the whole cluster.
fn object_of(verb: &Verb) -> Option<String> {
    match verb {
        Verb::StartReplica { replica }
        | Verb::StopReplica { replica }
        | Verb::RestartReplica { replica, .. }
        | Verb::ReplaceReplica { replica, .. }
        | Verb::ReleaseVolume { replica }
        | Verb::Bootstrap { replica, .. }
        | Verb::Promote { replica }
        | Verb::Load { replica, .. } => Some(replica.to_string()),
        Verb::ConfirmBootstrap { cell }
        | Verb::ConfirmDecommission { cell }
        | Verb::TransferLeadership { cell, .. }
        | Verb::SetVoters { cell, .. }
        | Verb::Split { cell, .. }
        | Verb::Merge { cell, .. }
        | Verb::Move { cell, .. }
        | Verb::AbortMove { cell, .. }
        | Verb::Activate { cell, .. }
        | Verb::Decommission { cell, .. }
        | Verb::ForgetCell { cell }
        | Verb::RestoreStep { cell, .. } => Some(cell.to_string()),
        Verb::RecordInitialMembers(bootstrap) => Some(bootstrap.cell.to_string()),
        Verb::Wait { object } | Verb::Blocked { object, .. } => Some(object.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_action_is_logged_when_it_first_succeeds_and_again_only_after_a_plan_without_it() {
        let plan = [Action { verb: Verb::StartReplica { replica: "c0-1".parse().unwrap() }, why: String::new() }];
        let mut logged = BTreeSet::new();
        let rounds = [(&plan[..], false), (&plan, true), (&plan, false), (&plan, true), (&[], true), (&plan, true)];
        let lines = rounds.map(|(actions, is_done)| first_time(&mut logged, actions, |_| is_done).len());
        assert_eq!(lines, [0, 1, 0, 0, 0, 1]);
    }
}

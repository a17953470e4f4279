//! Kubernetes events of a `ChatCluster`, for `kubectl describe` and event collectors.

use std::collections::BTreeMap;

use cell_types::{CellName, Level};
use crds::chat_cluster::{API_VERSION, KIND};
use crds::status::{Reason, RestoreStatus, Status};
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, MicroTime, ObjectMeta};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::Resource;
use kube::api::PostParams;
use planner::{Action, Verb};

use crate::cluster::context::Scope;
use crate::cluster::names::{MANAGER, Names};
use crate::cluster::update_status::disruptions::Disruption;

/// The longest note that Kubernetes accepts, in bytes.
const NOTE_LEN_MAX: usize = 1_024;

/// A new leader reports no base until it has read the store, so a backup may seem to be behind for this long.
const BACKUP_GRACE: SignedDuration = SignedDuration::from_secs(30);

/// The subject of `Available`, `Degraded` and `Ready`.
const HEALTH: &str = "health";

/// Status and reason, by subject.
type Announced = BTreeMap<String, (String, String)>;

/// Creates one event for each change of the conditions since the last call.
pub(crate) async fn conditions_changed(scope: Scope<'_>, before: &Status, after: &Status, disruption: Disruption) {
    let now = scope.now();
    let changed =
        scope.notes(|notes| announce(notes.announced.get_or_insert_with(|| announced(before)), after, disruption, now));
    for condition @ Condition { type_, reason, message, .. } in changed {
        if is_bad(condition) {
            warning(scope, type_, reason, message).await;
        } else {
            normal(scope, type_, reason, message).await;
        }
    }
}

/// Whether an event is due for a status that has not changed, because an expected state has lasted too long.
pub(crate) fn are_due(scope: Scope<'_>, status: &Status, disruption: Disruption) -> bool {
    let announced = scope.notes(|notes| notes.announced.clone());
    announced.is_some_and(|mut announced| !announce(&mut announced, status, disruption, scope.now()).is_empty())
}

fn announced(status: &Status) -> Announced {
    reported(status).map(|(subject, condition)| (subject.to_owned(), state(condition))).collect()
}

/// The conditions that events report, each with its subject. One failure changes `Available`, `Degraded`, `Ready`,
/// `Progressing` and `BackedUp` together, so the worst of the first three speaks for all.
fn reported(status: &Status) -> impl Iterator<Item = (&str, &Condition)> {
    let find = |kind: &str| status.conditions.iter().find(|condition| condition.type_ == kind);
    let outage = find("Available").filter(|condition| is_bad(condition));
    let health = outage.or_else(|| find("Degraded").filter(|condition| is_bad(condition))).or_else(|| find("Ready"));
    let others = status.conditions.iter().filter(move |condition| match condition.type_.as_str() {
        // `Balanced` follows the daily load.
        "Available" | "Degraded" | "Ready" | "Balanced" => false,
        kind if is_hibernation(condition) => kind == "Hibernated",
        "BackedUp" | "BackendActive" | "ColdStorageHealthy" => outage.is_none(),
        _ => true,
    });
    health.map(|condition| (HEALTH, condition)).into_iter().chain(others.map(|it| (it.type_.as_str(), it)))
}

/// The causes of an outage alternate during elections, and count as one state.
fn state(condition: &Condition) -> (String, String) {
    let reason = if is_outage(condition) { "" } else { &condition.reason };
    (condition.status.clone(), reason.to_owned())
}

fn is_outage(condition: &Condition) -> bool {
    use Reason::{NoLeader, NoOwner, NoQuorum, NotAnswering, NotServing};
    matches!(Reason::parse(&condition.reason), Some(NoLeader | NotAnswering | NotServing | NoQuorum | NoOwner))
}

/// Notes the changed conditions as announced, and returns those that get an event.
fn announce<'a>(
    announced: &mut Announced,
    status: &'a Status,
    disruption: Disruption,
    now: Timestamp,
) -> Vec<&'a Condition> {
    let is_expected = |condition: &Condition| match Reason::parse(&condition.reason) {
        Some(Reason::NoBase | Reason::Lagging) => now.duration_since(condition.last_transition_time.0) < BACKUP_GRACE,
        reason => disruption == Disruption::Planned && (is_outage(condition) || reason == Some(Reason::ReplicasDown)),
    };
    let mut changed = Vec::new();
    for (subject, condition) in reported(status).filter(|(_, condition)| !is_expected(condition)) {
        let has_changed = match announced.insert(subject.to_owned(), state(condition)) {
            Some(old) => old != state(condition),
            None => {
                (condition.status == "True" && condition.reason != Reason::KeysLoaded.as_str()) || is_bad(condition)
            }
        };
        // The health's own event tells when work begins and ends.
        let is_implied = matches!(
            Reason::parse(&condition.reason),
            Some(Reason::Acting | Reason::Converged | Reason::WaitsForBudget | Reason::NotBlocked)
        );
        if has_changed && !is_implied && !is_duplicate(condition, &status.conditions) {
            changed.push(condition);
        }
    }
    changed
}

/// Whether another condition reports the same cause. The one that warns gets the event, and `Ready` comes last.
fn is_duplicate(condition: &Condition, all: &[Condition]) -> bool {
    if is_hibernation(condition) {
        return condition.type_ != "Hibernated";
    }
    let same = all.iter().filter(|other| other.reason == condition.reason && other.message == condition.message);
    same.min_by_key(|it| (!is_bad(it), it.type_ == "Ready")).is_some_and(|first| first.type_ != condition.type_)
}

fn is_hibernation(condition: &Condition) -> bool {
    matches!(Reason::parse(&condition.reason), Some(Reason::Hibernated | Reason::Hibernating | Reason::WakingUp))
}

fn is_bad(condition: &Condition) -> bool {
    let Condition { type_, status, reason, .. } = condition;
    let is_bad = match type_.as_str() {
        "Available" | "BackendActive" | "AttachmentsOwned" | "ColdStorageHealthy" | "Owner" | "Wiped" => {
            status == "False"
        }
        "Degraded" | "Blocked" | "Fragile" | "TokenWarning" | "StorageLow" => status == "True",
        "BackedUp" => status == "False" && reason != Reason::Off.as_str(),
        "MutualTls" => status == "False" && reason != Reason::TlsSwitching.as_str(),
        "GatewaysReady" => *reason == Reason::GatewaysFailing.as_str(),
        "Progressing" => reason == Reason::Failing.as_str(),
        _ => false,
    };
    is_bad && !is_hibernation(condition)
}

/// Creates an event when a restore has entered another phase.
pub(crate) async fn restore_changed(scope: Scope<'_>, before: &Status, after: &Status) {
    let Some(RestoreStatus { era, cells, phase, message, .. }) = &after.restore else { return };
    if before.restore.as_ref().is_some_and(|old| old.era == *era && old.phase == *phase) {
        return;
    }
    let note = format!("{message} (era {era}, cells {})", cells.join(", "));
    if phase == "Failed" {
        warning(scope, "Restore", "RestoreFailed", &note).await;
    } else {
        normal(scope, "Restore", &format!("Restore{phase}"), &note).await;
    }
}

/// Creates and logs an event of the type `Normal`.
pub(crate) async fn normal(scope: Scope<'_>, action: &str, reason: &str, note: &str) {
    tracing::info!(namespace = scope.namespace(), cluster = scope.name(), event = action, reason, "{note}");
    create(scope, &about_cluster(scope, "Normal", action, reason, note)).await;
}

/// Creates and logs an event of the type `Warning`.
pub(crate) async fn warning(scope: Scope<'_>, action: &str, reason: &str, note: &str) {
    tracing::warn!(namespace = scope.namespace(), cluster = scope.name(), event = action, reason, "{note}");
    create(scope, &about_cluster(scope, "Warning", action, reason, note)).await;
}

/// Warns unless this process's last such warning for the cluster had the same reason and note.
pub(crate) async fn warn_once(scope: Scope<'_>, reason: &'static str, note: &str) {
    if scope.notes(|notes| notes.warned.insert(reason, note.to_owned())).is_none_or(|last| last != note) {
        warning(scope, "Reconcile", reason, note).await;
    }
}

/// The event for an action of the planner, if it has one. The action itself is logged.
pub(crate) fn of_action(scope: Scope<'_>, names: &Names, action: &Action) -> Option<Event> {
    match &action.verb {
        Verb::Activate { cell, level, .. } => Some(level_raised(scope, names, cell, *level)),
        Verb::RestartReplica { .. } => {
            Some(about_cluster(scope, "Normal", action.verb.kind(), "RestartingReplica", &action.to_string()))
        }
        _ => None,
    }
}

fn about_cluster(scope: Scope<'_>, type_: &str, action: &str, reason: &str, note: &str) -> Event {
    Event {
        type_: Some(type_.to_owned()),
        action: Some(action.to_owned()),
        reason: Some(reason.to_owned()),
        note: Some(note[..note.floor_char_boundary(NOTE_LEN_MAX)].to_owned()),
        ..blank(scope, scope.name())
    }
}

fn level_raised(scope: Scope<'_>, names: &Names, cell: &CellName, level: Level) -> Event {
    Event {
        type_: Some("Normal".to_owned()),
        action: Some("Activate".to_owned()),
        reason: Some("LevelRaised".to_owned()),
        note: Some(format!("raised {cell} to feature level {level}; images that do not support it can no longer run")),
        ..blank(scope, &names.cell(cell))
    }
}

/// An event about the cluster, with a random name that begins with `prefix`.
fn blank(scope: Scope<'_>, prefix: &str) -> Event {
    let (cluster, name) = (scope.cluster.meta(), format!("{prefix}.{:.16}", (scope.context.secret)()));
    Event {
        metadata: ObjectMeta { name: Some(name), ..ObjectMeta::default() },
        event_time: Some(MicroTime(scope.now())),
        regarding: Some(ObjectReference {
            api_version: Some(API_VERSION.to_owned()),
            kind: Some(KIND.to_owned()),
            namespace: cluster.namespace.clone(),
            name: cluster.name.clone(),
            uid: cluster.uid.clone(),
            resource_version: cluster.resource_version.clone(),
            field_path: None,
        }),
        reporting_controller: Some(MANAGER.to_owned()),
        reporting_instance: Some(MANAGER.to_owned()),
        ..Event::default()
    }
}

pub(crate) async fn create(scope: Scope<'_>, event: &Event) {
    if let Err(error) = scope.api::<Event>().create(&PostParams::default(), event).await {
        // The status has the same information, and keeps it.
        tracing::debug!(cluster = scope.name(), %error, "failed to create an event");
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn status(conditions: Value) -> Status {
        let conditions = conditions.as_array().unwrap().iter().map(|fields| {
            json!({ "type": fields[0], "status": fields[1], "reason": fields[2], "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z" })
        });
        serde_json::from_value(json!({ "conditions": conditions.collect::<Vec<_>>(), "members": [] })).unwrap()
    }

    fn changed(announced: &mut Announced, after: &Status, disruption: Disruption) -> Vec<String> {
        let now = after.conditions[0].last_transition_time.0;
        announce(announced, after, disruption, now).into_iter().map(|condition| condition.type_.clone()).collect()
    }

    #[test]
    fn a_backup_that_is_behind_is_a_warning_only_if_that_lasts() {
        let mut announced = announced(&status(json!([["BackedUp", "True", "Current"]])));
        let behind = status(json!([["BackedUp", "False", "NoBase"]]));
        assert_eq!(changed(&mut announced, &behind, Disruption::Unplanned), [""; 0]);
        let later = behind.conditions[0].last_transition_time.0 + BACKUP_GRACE;
        assert_eq!(announce(&mut announced, &behind, Disruption::Unplanned, later).len(), 1);
    }

    #[test]
    fn waking_up_repeats_no_earlier_finding() {
        let awake = status(json!([["StorageLow", "False", "EnoughSpace"]]));
        let (mut announced, asleep) = (announced(&awake), status(json!([["StorageLow", "False", "Hibernated"]])));
        for step in [asleep, awake] {
            assert_eq!(changed(&mut announced, &step, Disruption::Unplanned), [""; 0]);
        }
    }

    #[test]
    fn only_changed_conditions_get_an_event() {
        let before = status(json!([["Ready", "False", "CellsChanging"], ["Degraded", "False", "AllRun"]]));
        let after = status(json!([
            ["Ready", "True", "AsWished"],
            ["Degraded", "False", "AllRun"],
            ["Blocked", "False", "Free"],
            ["Balanced", "True", "Even"],
        ]));
        assert_eq!(changed(&mut announced(&before), &after, Disruption::Unplanned), ["Ready"]);
    }

    #[test]
    fn a_replica_that_is_down_gets_one_warning_when_that_is_no_longer_planned() {
        let mut announced =
            announced(&status(json!([["Ready", "True", "AsWished"], ["Degraded", "False", "AllWell"]])));
        let down = status(json!([["Ready", "False", "ReplicasDown"], ["Degraded", "True", "ReplicasDown"]]));
        assert_eq!(changed(&mut announced, &down, Disruption::Planned), [""; 0]);
        assert_eq!(changed(&mut announced, &down, Disruption::Unplanned), ["Degraded"]);
        assert_eq!(changed(&mut announced, &down, Disruption::Unplanned), [""; 0]);
    }

    #[test]
    fn an_outage_and_its_end_are_one_event_each() {
        let cluster = |available: [&str; 2], degraded: [&str; 2], ready: [&str; 2], work, backup: [&str; 2]| {
            let of = |kind: &str, [status, reason]: [&str; 2]| json!([kind, status, reason]);
            let all = [
                ("Ready", ready),
                ("Available", available),
                ("Progressing", work),
                ("Degraded", degraded),
                ("BackedUp", backup),
            ];
            status(all.map(|(kind, state)| of(kind, state)).into())
        };
        let well = cluster(
            ["True", "Serving"],
            ["False", "AllWell"],
            ["True", "AsWished"],
            ["False", "Converged"],
            ["True", "Current"],
        );
        let down = |why| {
            cluster(["False", why], ["True", "ReplicasDown"], ["False", why], ["True", "Acting"], ["False", "Lagging"])
        };
        let mut announced = announced(&well);
        let steps = [down("NotAnswering"), down("NoLeader"), down("NotServing"), well];
        let events = steps.map(|step| changed(&mut announced, &step, Disruption::Unplanned).join(" "));
        assert_eq!(events, ["Available", "", "", "Ready"]);
    }

    #[test]
    fn a_planned_restart_hides_no_other_warning() {
        let deleting = status(json!([["Degraded", "True", "VolumeDeleting"]]));
        assert_eq!(changed(&mut Announced::new(), &deleting, Disruption::Planned), ["Degraded"]);
    }
}

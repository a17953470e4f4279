//! A restored or copied cluster is a guest until it is promoted, and one that has a successor has stopped (ADR 0068).

use cell_types::custody::Standing;
use cell_types::{Durability, ReplicaName};
use serde::{Deserialize, Serialize};

use crate::restore::{Restore, Source};
use crate::{Action, Condition, ConditionKind, Desired, Observed, ObservedCell, Verb};

/// What every replica is told when it starts. It is a part of the restore record, and every later order keeps it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Custody {
    pub standing: Standing,
    /// For a copy of volumes: the Unix time in milliseconds at which it started. Together with the uid, it is the copy's identity.
    pub copy: u64,
}

impl Custody {
    pub fn of(restore: Option<&Restore>) -> Self {
        restore.map(|restore| restore.custody).unwrap_or_default()
    }

    /// The replicas' variables. An original cluster has none.
    pub fn variables(self) -> impl Iterator<Item = (&'static str, String)> {
        let standing = self.standing.is_guest().then(|| ("CHATCELLS_STANDING", self.standing.to_string()));
        standing.into_iter().chain((self.copy > 0).then(|| ("CHATCELLS_COPY", self.copy.to_string())))
    }

    /// The custody with which the cells of a loaded order start.
    pub(crate) fn after(restore: &Restore, desired: &Desired, observed: &Observed) -> Self {
        if restore.order.cells.values().any(|source| matches!(source, Source::OtherStore { .. })) {
            let is_own_store = desired.backup.as_ref().zip(desired.restore.as_ref()).is_some_and(|(own, from)| {
                let trim = |url: &str| url.trim_end_matches('/').to_owned();
                trim(&own.store) == trim(&from.store)
                    && own.endpoint.as_deref().map(trim) == from.endpoint.as_deref().map(trim)
            });
            return Self { standing: if is_own_store { Standing::Heir } else { Standing::Guest }, copy: 0 };
        }
        let volumes = || observed.cells.values().flat_map(ObservedCell::statuses).filter(|(_, it)| it.node.is_some());
        let has_original = volumes().any(|(_, status)| status.durability.copied.is_none());
        let copied_at = volumes().filter_map(|(_, status)| Some(status.durability.copied.as_ref()?.now)).max();
        match copied_at.filter(|_| !has_original && has_outside_store(desired)) {
            Some(time) => Self { standing: Standing::Guest, copy: time.as_millis() },
            None => restore.custody,
        }
    }
}

fn has_outside_store(desired: &Desired) -> bool {
    desired.backup.as_ref().is_some_and(|backup| !backup.is_in_cells())
        || desired.cold_storage.as_ref().is_some_and(|cold| !cold.is_in_cells())
        || desired.environment.get::<String>(FILES_BUCKET_VARIABLE).is_some()
}

/// It is set if the attachments are in a bucket.
pub const FILES_BUCKET_VARIABLE: &str = "CHATCELLS_FILES_BUCKET";

fn reports(observed: &Observed) -> impl Iterator<Item = (&ReplicaName, &Durability)> {
    observed.cells.values().flat_map(ObservedCell::statuses).map(|(replica, status)| (replica, &status.durability))
}

/// Records that a replica was promoted, and then tells the others.
pub(crate) fn spread_promotion(observed: &Observed) -> Vec<Action> {
    let Some(restore) = &observed.restore else { return Vec::new() };
    if !restore.custody.standing.is_guest() {
        let guests = reports(observed).filter(|(_, report)| report.standing.is_guest());
        let promote = |(replica, _): (&ReplicaName, _)| Action {
            verb: Verb::Promote { replica: replica.clone() },
            why: "the cluster owns its stores now".to_owned(),
        };
        return guests.map(promote).collect();
    }
    let promoted = reports(observed).find(|(_, report)| report.standing == Standing::Promoted);
    let record = Restore { custody: Custody { standing: Standing::Owner, ..restore.custody }, ..restore.clone() };
    let why = |(replica, _)| format!("{replica} has taken over the stores");
    Vec::from_iter(promoted.map(why).map(|why| Action { verb: Verb::RecordRestore(Box::new(record)), why }))
}

/// Why the cluster has stopped serving, if it has a successor.
pub(crate) fn replaced(observed: &Observed) -> Option<String> {
    let successor = reports(observed).find_map(|(_, report)| report.successor.as_ref())?;
    Some(format!("this cluster was replaced by {successor}, and has stopped serving"))
}

/// `Owner`, while it is false.
pub(crate) fn condition(observed: &Observed) -> Option<Condition> {
    let condition = |reason, message| Condition { kind: ConditionKind::Owner, holds: false, reason, message };
    if let Some(why) = replaced(observed) {
        return Some(condition("Replaced", why));
    }
    let standing = reports(observed).map(|(_, report)| report.standing).find(|standing| standing.is_guest())?;
    let next = match standing {
        Standing::Heir => "It takes over by itself once the original has stopped writing its backup, or with `promote`",
        _ => "Run `promote` to make it replace the original",
    };
    let what = "this cluster is a guest: it changes nothing in the original's stores, and calls no push provider, hook or webhook";
    Some(condition("Guest", format!("{what}. {next}")))
}

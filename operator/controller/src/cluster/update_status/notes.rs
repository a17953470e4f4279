//! What this operator process has reported about a cluster, and when. Notes keep logs, events and retries from
//! repeating. No safety rule depends on them, so a new process starts without any.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Mutex;

use cell_types::ReplicaName;
use k8s_openapi::jiff::{SignedDuration, Timestamp};

/// A cluster that was not reconciled for this long has been deleted.
const KEPT_FOR: SignedDuration = SignedDuration::from_hours(1);

/// The notes on one cluster.
#[derive(Default)]
pub(crate) struct Notes {
    /// When the status was last written.
    pub(crate) heartbeat_at: Option<Timestamp>,
    /// The actions of the current plan that have been logged.
    pub(crate) logged: BTreeSet<String>,
    /// Status and reason of each condition, as far as events have announced them. None before the first report.
    pub(crate) announced: Option<BTreeMap<String, (String, String)>>,
    /// The last note of each warning that is given only once, by reason.
    pub(crate) warned: BTreeMap<&'static str, String>,
    /// Replicas that the operator has started or stopped, until their cell is healthy again.
    pub(crate) disrupted: BTreeMap<ReplicaName, Timestamp>,
    /// Since when a StatefulSet has lacked each of these pods.
    pub(crate) missing: BTreeMap<ReplicaName, Timestamp>,
    /// The missing pods that the API server has refused.
    pub(crate) refused: BTreeSet<ReplicaName>,
    /// When a patch of pod metadata was last refused.
    pub(crate) patch_refused_at: Option<Timestamp>,
}

/// The notes on all clusters, by UID, each with the time of their last use.
#[derive(Default)]
pub(crate) struct NotesByCluster(Mutex<HashMap<String, (Timestamp, Notes)>>);

impl NotesByCluster {
    /// How many clusters this process reconciles. Deleted ones are dropped when a new one appears.
    pub(crate) fn count(&self) -> usize {
        self.0.lock().expect("no panic happens under this lock").len()
    }

    pub(crate) fn with<T>(&self, uid: &str, now: Timestamp, access: impl FnOnce(&mut Notes) -> T) -> T {
        let mut all = self.0.lock().expect("no panic happens under this lock");
        if !all.contains_key(uid) {
            all.retain(|_, (used_at, _)| now.duration_since(*used_at) < KEPT_FOR);
        }
        let (used_at, notes) = all.entry(uid.to_owned()).or_default();
        *used_at = now;
        access(notes)
    }
}

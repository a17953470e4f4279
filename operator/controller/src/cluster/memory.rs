//! Caches each cluster's objects as they were last read, so that reconciling an idle cluster costs the API server
//! nothing.
//!
//! The cache is used only to decide that nothing needs doing. A reconciliation that finds work starts again with
//! current objects. So a late or lost watch event delays a step, but never causes a wrong one.

use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, MutexGuard};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::{Resource, ResourceExt};

use super::dereference::{Found, Guarded, Version, version};
use super::notes::Notebook;

/// After this time an idle cluster is read again, because Secrets and ConfigMaps are not watched, and a deletion event
/// can get lost.
pub const KNOWN_FOR: SignedDuration = SignedDuration::from_mins(10);

/// The cached objects of all clusters, by namespace and name.
#[derive(Default)]
pub struct Memory {
    clusters: Mutex<HashMap<(String, String), Known>>,
    pub(super) notebook: Notebook,
}

enum Known {
    /// The cluster is being read or reconciled. Watch events for these versions arrived in the meantime.
    Reading(Vec<Version>),
    Found {
        /// The version of the `ChatCluster`.
        cluster: Version,
        versions: HashSet<Version>,
        /// The objects as JSON, which takes a fifth of the memory.
        text: Box<[u8]>,
    },
}

impl Memory {
    fn clusters(&self) -> MutexGuard<'_, HashMap<(String, String), Known>> {
        self.clusters.lock().expect("no panic happens under this lock")
    }

    /// Handles a watch event for one of a cluster's objects. False if the version is cached, as it is for most of the
    /// operator's own writes.
    pub fn heard(&self, namespace: &str, cluster: &str, object: &ObjectMeta) -> bool {
        let (mut clusters, key) = (self.clusters(), (namespace.to_owned(), cluster.to_owned()));
        match clusters.get_mut(&key) {
            None => true,
            Some(Known::Reading(news)) => {
                news.push(version(object));
                true
            }
            Some(Known::Found { versions, .. }) if versions.contains(&version(object)) => false,
            Some(Known::Found { .. }) => {
                clusters.remove(&key);
                true
            }
        }
    }

    /// The cached objects, if no change is known since they were read.
    pub(super) fn recall(&self, cluster: &Guarded, now: Timestamp) -> Option<Found> {
        let before = self.clusters().insert(key(cluster), Known::Reading(Vec::new()))?;
        let Known::Found { cluster: seen, text, .. } = before else { return None };
        let found: Found = serde_json::from_slice(&text).expect("it was written here");
        (seen == version(cluster.meta()) && now.duration_since(found.read_at.0) < KNOWN_FOR).then_some(found)
    }

    /// Call it before a cluster's objects are read.
    pub(super) fn begin(&self, cluster: &Guarded) {
        self.clusters().insert(key(cluster), Known::Reading(Vec::new()));
    }

    /// Caches the objects, unless a watch event has reported another version in the meantime.
    pub(super) fn keep(&self, cluster: &Guarded, found: &Found) {
        // No watch reports that a kind was installed or permitted.
        if found.unreadable_routes.message().is_some() {
            return self.forget(cluster);
        }
        let text = serde_json::to_vec(found).expect("what was read as JSON is JSON").into_boxed_slice();
        let (versions, mut clusters) = (found.versions(), self.clusters());
        if let Some(Known::Reading(news)) = clusters.remove(&key(cluster))
            && news.iter().all(|version| versions.contains(version))
        {
            clusters.insert(key(cluster), Known::Found { cluster: version(cluster.meta()), versions, text });
        }
    }

    /// Removes a cluster from the cache.
    pub(super) fn forget(&self, cluster: &Guarded) {
        self.clusters().remove(&key(cluster));
    }
}

fn key(cluster: &Guarded) -> (String, String) {
    (cluster.meta().namespace.clone().unwrap_or_default(), cluster.name_any())
}

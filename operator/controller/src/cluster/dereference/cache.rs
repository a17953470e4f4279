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

use crate::cluster::dereference::{ClusterObjects, Guarded, Version, version};
use crate::cluster::update_status::notes::NotesByCluster;

/// After this time an idle cluster is read again, because Secrets and ConfigMaps are not watched, and a deletion event
/// can get lost.
pub const CACHE_TTL: SignedDuration = SignedDuration::from_mins(10);

/// The cached objects of all clusters, by namespace and name.
#[derive(Default)]
pub struct ObjectCache {
    clusters: Mutex<HashMap<(String, String), CacheEntry>>,
    pub(in crate::cluster) notes: NotesByCluster,
}

enum CacheEntry {
    /// The cluster is being read or reconciled. Watch events for these versions arrived in the meantime.
    Reading(Vec<Version>),
    Cached {
        /// The version of the `ChatCluster`.
        cluster: Version,
        versions: HashSet<Version>,
        /// The objects as JSON, which takes a fifth of the memory.
        text: Box<[u8]>,
    },
}

impl ObjectCache {
    fn clusters(&self) -> MutexGuard<'_, HashMap<(String, String), CacheEntry>> {
        self.clusters.lock().expect("no panic happens under this lock")
    }

    /// Handles a watch event for one of a cluster's objects. False if the version is cached, as it is for most of the
    /// operator's own writes.
    pub fn on_event(&self, namespace: &str, cluster: &str, object: &ObjectMeta) -> bool {
        let (mut clusters, key) = (self.clusters(), (namespace.to_owned(), cluster.to_owned()));
        match clusters.get_mut(&key) {
            None => true,
            Some(CacheEntry::Reading(events)) => {
                events.push(version(object));
                true
            }
            Some(CacheEntry::Cached { versions, .. }) if versions.contains(&version(object)) => false,
            Some(CacheEntry::Cached { .. }) => {
                clusters.remove(&key);
                true
            }
        }
    }

    /// The cached objects, if no change is known since they were read.
    pub(in crate::cluster) fn take(&self, cluster: &Guarded, now: Timestamp) -> Option<ClusterObjects> {
        let before = self.clusters().insert(key(cluster), CacheEntry::Reading(Vec::new()))?;
        let CacheEntry::Cached { cluster: cached_version, text, .. } = before else { return None };
        let existing: ClusterObjects = serde_json::from_slice(&text).expect("it was written here");
        (cached_version == version(cluster.meta()) && now.duration_since(existing.read_at.0) < CACHE_TTL)
            .then_some(existing)
    }

    /// Call it before a cluster's objects are read.
    pub(in crate::cluster) fn begin_read(&self, cluster: &Guarded) {
        self.clusters().insert(key(cluster), CacheEntry::Reading(Vec::new()));
    }

    /// Caches the objects, unless a watch event has reported another version in the meantime.
    pub(in crate::cluster) fn store(&self, cluster: &Guarded, existing: &ClusterObjects) {
        // No watch reports that a kind was installed or permitted.
        if existing.unreadable_routes.message().is_some() {
            return self.remove(cluster);
        }
        let text = serde_json::to_vec(existing).expect("what was read as JSON is JSON").into_boxed_slice();
        let (versions, mut clusters) = (existing.versions(), self.clusters());
        if let Some(CacheEntry::Reading(events)) = clusters.remove(&key(cluster))
            && events.iter().all(|version| versions.contains(version))
        {
            clusters.insert(key(cluster), CacheEntry::Cached { cluster: version(cluster.meta()), versions, text });
        }
    }

    /// Removes a cluster from the cache.
    pub(in crate::cluster) fn remove(&self, cluster: &Guarded) {
        self.clusters().remove(&key(cluster));
    }
}

fn key(cluster: &Guarded) -> (String, String) {
    (cluster.meta().namespace.clone().unwrap_or_default(), cluster.name_any())
}

//! The delay before a cluster is reconciled again after consecutive failures.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use kube::runtime::reflector::ObjectRef;

use crate::cluster::Guarded;

const FIRST: Duration = Duration::from_secs(1);

/// Changes inside cells are noticed only by polling, which must continue while Kubernetes refuses another request.
const LONGEST: Duration = Duration::from_secs(10);

/// The number of consecutive failures of each cluster.
#[derive(Default)]
pub(crate) struct Backoff(Mutex<HashMap<ObjectRef<Guarded>, u32>>);

impl Backoff {
    fn failures(&self) -> MutexGuard<'_, HashMap<ObjectRef<Guarded>, u32>> {
        self.0.lock().expect("no panic happens under this lock")
    }

    /// Records a failure, and returns the delay until the next reconciliation.
    pub(crate) fn failed(&self, cluster: ObjectRef<Guarded>) -> Duration {
        let mut failures = self.failures();
        let before = failures.entry(cluster).or_default();
        let wait = cell_types::Backoff { first: FIRST, max: LONGEST }.delay(*before);
        *before += 1;
        wait
    }

    /// Call it after a successful reconciliation.
    pub(crate) fn reset(&self, cluster: &ObjectRef<Guarded>) {
        self.failures().remove(cluster);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_grows_for_each_cluster_until_a_reconciliation_succeeds() {
        let (backoff, one, other) = (Backoff::default(), ObjectRef::new("one"), ObjectRef::new("other"));
        let waits: Vec<u64> = (0..6).map(|_| backoff.failed(one.clone()).as_secs()).collect();
        assert_eq!(waits, [1, 2, 4, 8, 10, 10]);
        assert_eq!(backoff.failed(other), FIRST);
        backoff.reset(&one);
        assert_eq!(backoff.failed(one), FIRST);
    }
}

//! Limits how many clusters the tests of one process run at a time. Tests mostly wait, but two cores are soon
//! saturated.

use tokio::sync::{Mutex, MutexGuard, Semaphore, SemaphorePermit};

/// More than three clusters with their chats would slow each other down beyond the limits of the tests.
const CLUSTERS_MAX: u32 = 3;

static CLUSTERS: Semaphore = Semaphore::const_new(CLUSTERS_MAX as usize);

static STARTS: Mutex<()> = Mutex::const_new(());

/// Held while a cluster runs.
#[derive(Debug)]
pub(crate) struct ClusterPermit(
    #[expect(dead_code, reason = "gives the turn back when dropped")] SemaphorePermit<'static>,
);

impl ClusterPermit {
    pub(crate) async fn acquire() -> Self {
        Self::acquire_many(1).await
    }

    /// Waits until no other cluster runs.
    pub(crate) async fn acquire_all() -> Self {
        Self::acquire_many(CLUSTERS_MAX).await
    }

    async fn acquire_many(count: u32) -> Self {
        Self(CLUSTERS.acquire_many(count).await.expect("the semaphore is never closed"))
    }
}

/// Held while a cluster starts, because a start uses all the CPU time that the running clusters leave.
pub(crate) async fn lock_start() -> MutexGuard<'static, ()> {
    STARTS.lock().await
}

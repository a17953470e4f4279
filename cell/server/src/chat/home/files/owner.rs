//! Whether this cluster owns its attachment store. Only the owner deletes, because another cluster's files look like
//! orphans.

use std::sync::Arc;
use std::time::Duration;

use cell_backup::files::Trash;
use cell_backup::files::owner::{self, Role};
use cell_backup::{ClusterFile, cluster};
use tokio::time::{Instant, sleep};

use super::Attachments;
use crate::common::application::Files;
use crate::durability::trash::{self, Error};

const TICK: Duration = Duration::from_millis(500);

/// The interval between checks for the status. A deletion makes its own check.
const CHECK_PERIOD: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_secs(5);
const TRASH_PERIOD: Duration = Duration::from_secs(3_600);

/// The number of objects sampled to decide who owns an unclaimed store. Their names are random.
const SAMPLE_LEN: usize = 100;

impl Attachments {
    /// Why this cluster may not delete from the store, for a leader's status.
    pub(crate) fn why_files_are_foreign(&self) -> Option<String> {
        let custody = &self.leader.application.files.as_ref().filter(|_| self.leader.is_leader())?.lifecycle;
        custody.foreign.lock().expect("no panic under this lock").clone()
    }

    /// Claims the store, and deletes files that have been in its trash for long enough.
    pub(super) async fn maintain_file_store(self: Arc<Self>, files: Files) {
        let mut trash_due_at = Instant::now();
        loop {
            let was_guest = files.lifecycle.standing.is_guest();
            let pass = async {
                self.require_owner(&files).await?;
                if files.bucket.is_some() && Instant::now() >= trash_due_at {
                    let delay = files.lifecycle.backup_retention.unwrap_or_default();
                    trash::empty(&self.leader.replica, &self.leader.router, Trash::new(files.store.records()), delay)
                        .await?;
                    trash_due_at = Instant::now() + TRASH_PERIOD;
                }
                Ok(())
            };
            let pause = match pass.await {
                Err(Error::Foreign(_)) if was_guest => RETRY_PAUSE,
                Ok(()) | Err(Error::Foreign(_)) => CHECK_PERIOD,
                Err(error @ Error::Cell(_)) => {
                    tracing::debug!(%error, "failed to check the attachment store; will retry");
                    TICK
                }
                Err(error) => {
                    tracing::warn!(%error, "failed to check the attachment store; will retry");
                    RETRY_PAUSE
                }
            };
            sleep(pause).await;
        }
    }

    /// Succeeds if this cluster currently owns the store.
    pub(super) async fn require_owner(&self, files: &Files) -> Result<(), Error> {
        let foreign = match self.role(files).await? {
            Role::Owner | Role::Undecided => None,
            Role::Guest(Some(ClusterFile { cluster, uid })) => {
                Some(format!("the cluster {cluster} with uid {uid:032x}"))
            }
            Role::Guest(None) => Some("an earlier cluster".to_owned()),
        };
        let foreign = foreign.map(Error::Foreign);
        *files.lifecycle.foreign.lock().expect("no panic under this lock") = foreign.as_ref().map(Error::to_string);
        foreign.map_or(Ok(()), Err)
    }

    pub(super) async fn adopt(&self, files: &Files) -> Result<(), Error> {
        files.lifecycle.cluster().ok_or(Error::NoUid)?.take_over(files.store.records()).await?;
        self.require_owner(files).await
    }

    /// A store without an owner goes to the cluster that knows its files. Only a cluster without a uid stays undecided.
    async fn role(&self, files: &Files) -> Result<Role, Error> {
        let records = files.store.records();
        let Some(cluster) = files.lifecycle.cluster() else {
            return match ClusterFile::read(records).await {
                Err(cluster::Error::NoBackup) => Ok(Role::Undecided),
                owner => Ok(Role::Guest(Some(owner?))),
            };
        };
        let role = owner::role(records, &cluster).await?;
        if role != Role::Undecided {
            return Ok(role);
        }
        let sample = files.store.list(None, SAMPLE_LEN).await?;
        if files.lifecycle.standing.is_guest() && !sample.is_empty() {
            return Ok(Role::Guest(None));
        }
        if 2 * self.orphans(&sample).await?.len() > sample.len() {
            owner::become_guest(records, &cluster).await?;
            return Ok(Role::Guest(None));
        }
        cluster.claim(records).await?;
        Ok(Role::Owner)
    }
}

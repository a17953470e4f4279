//! One cluster at a time owns the stores outside it (ADR 0068). A guest becomes the owner by writing their `cluster.json`, and the
//! cluster that it has succeeded stops serving.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cell_backup::{ClusterFile, Listed, Store, catalog, cluster, store};
use cell_types::custody::{Promotion, Standing};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::backup::{self, HEARTBEAT_PERIOD, Heartbeat, Stores};
use super::cold;
use crate::cluster::peers::FencingState;
use crate::common::application::Files;
use crate::common::standing::SharedStanding;
use crate::common::workers::Worker;

/// A process waits this long for its stores before it serves.
const FIRST_CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// The interval between the checks of a leader. Any other replica checks when it is elected.
const PERIOD: Duration = Duration::from_secs(5);
pub struct Custody {
    standing: SharedStanding,
    fencing: Arc<FencingState>,
    /// The folder or bucket, this cluster's identity, and the longest time between two writes of a running owner.
    backup: Option<(Arc<dyn Store>, ClusterFile, Duration)>,
    cold: Option<(Arc<dyn Store>, ClusterFile)>,
    files: Option<Files>,
    successor: OnceLock<String>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("failed to take over a store: {0}")]
    Store(#[from] cluster::Error),
    #[error("this cluster was replaced by {0}; restore a new cluster from that one's backup instead")]
    Replaced(String),
}

async fn newest_of_all_cells(store: &dyn Store) -> Result<Vec<Listed>, store::Error> {
    let (folders, mut newest) = (store.folders("").await?, Vec::new());
    let cells: Vec<_> = folders.iter().filter_map(|folder| folder.trim_end_matches('/').parse().ok()).collect();
    for cell in cells {
        newest.extend(catalog::list_newest(store, &cell).await?);
    }
    Ok(newest)
}

impl Custody {
    /// Halts the process at once if a store names a successor.
    pub(crate) async fn open(
        stores: &Stores,
        cluster: &cell_types::ClusterId,
        files: Option<Files>,
        fencing: Arc<FencingState>,
    ) -> Arc<Self> {
        let backup = stores.backup.as_ref().and_then(|settings| {
            let backup::Destination::External { store, uid } = &settings.store else { return None };
            let own = ClusterFile { cluster: cluster.clone(), uid: *uid };
            Some((store.clone(), own, settings.interval.max(HEARTBEAT_PERIOD)))
        });
        let cold = stores.cold.as_ref().and_then(|settings| {
            let cold::Destination::External { store, cluster } = &settings.store else { return None };
            Some((store.clone(), cluster.clone()))
        });
        let custody =
            Self { standing: stores.standing.clone(), fencing, backup, cold, files, successor: OnceLock::new() };
        if timeout(FIRST_CHECK_TIMEOUT, custody.check()).await.is_err() {
            tracing::warn!("starting before the stores have confirmed that this cluster has no successor");
        }
        Arc::new(custody)
    }

    pub(crate) fn standing(&self) -> Standing {
        self.standing.get()
    }

    pub(crate) fn backup_store(&self) -> Option<(Arc<dyn Store>, ClusterFile)> {
        self.backup.clone().map(|(store, own, _)| (store, own))
    }

    pub(crate) fn successor(&self) -> Option<String> {
        self.successor.get().cloned()
    }

    pub(crate) async fn promote(&self, promotion: Promotion) -> Result<(), Error> {
        if promotion == Promotion::TakeStores {
            self.check().await;
            self.successor().map_or(Ok(()), |successor| Err(Error::Replaced(successor)))?;
            for (store, own) in self.stores() {
                own.succeed(store).await?;
            }
            if let Some(folder) = self.files.as_ref().filter(|files| files.bucket.is_none())
                && let Some(own) = folder.lifecycle.cluster()
            {
                own.take_over(folder.store.records()).await?;
            }
        }
        self.standing.promote();
        Ok(())
    }

    pub(crate) fn worker(self: &Arc<Self>) -> Worker {
        Worker::for_term("custody", self, |custody, _| custody.watch())
    }

    async fn watch(self: Arc<Self>) {
        let mut heartbeat = Heartbeat::default();
        while self.successor.get().is_none() {
            self.check().await;
            if self.standing() == Standing::Heir
                && let Err(error) = self.inherit(&mut heartbeat).await
            {
                tracing::warn!(%error, "failed to take over the stores; will retry");
            }
            sleep(if self.standing() == Standing::Heir { PERIOD / 2 } else { PERIOD }).await;
        }
    }

    /// The stores that another cluster can reach. The backup is the last, so that it names only an owner that has all.
    fn stores(&self) -> impl Iterator<Item = (&dyn Store, ClusterFile)> {
        let bucket = self.files.as_ref().filter(|files| files.bucket.is_some());
        let files = bucket.and_then(|files| Some((files.store.records(), files.lifecycle.cluster()?)));
        let cold = self.cold.as_ref().map(|(store, own)| (&**store, own.clone()));
        [files, cold, self.backup.as_ref().map(|(store, own, _)| (&**store, own.clone()))].into_iter().flatten()
    }

    /// Each store's own task reports that it is unreachable.
    async fn check(&self) {
        let check = async |(store, own): (&dyn Store, ClusterFile)| match own.successor(store).await {
            Ok(Some(ClusterFile { cluster, uid })) => {
                let successor = self.successor.get_or_init(|| format!("the cluster {cluster} with uid {uid:032x}"));
                self.fencing.roll_back(format!("{successor} has replaced this one"));
            }
            Ok(None) => {}
            Err(error) => tracing::debug!(%error, "failed to read the owner of a store"),
        };
        join_all(self.stores().map(check).collect::<Vec<_>>()).await;
    }

    /// Takes the stores of the backup's owner, once that has missed two heartbeats.
    async fn inherit(&self, heartbeat: &mut Heartbeat) -> Result<(), cluster::Error> {
        let Some((backup, own, period)) = &self.backup else { return Ok(()) };
        let owner = ClusterFile::read(&**backup).await?;
        if owner.uid != own.uid {
            if heartbeat.observe(newest_of_all_cells(&**backup).await?) < 2 * *period {
                return Ok(());
            }
            for (store, own) in self.stores().collect::<Vec<_>>() {
                match owner.check(store).await {
                    Ok(()) | Err(cluster::Error::NoBackup) => own.succeed(store).await?,
                    // The lost cluster was itself a guest there.
                    Err(cluster::Error::StoreInUse(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        self.standing.promote();
        Ok(())
    }
}

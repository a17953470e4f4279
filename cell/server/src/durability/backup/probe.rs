//! Polls the store for a replica that is empty or a copy. The planner must not start a cell that would hide its own
//! backup.

use std::sync::Arc;
use std::time::Duration;

use cell_backup::{Catalog, ClusterFile, Listed, Store, catalog, cluster};
use cell_raft::{Lifecycle, Provenance};
use cell_types::CellName;
use cell_types::restore::StoreUse;
use tokio::time::{Instant, sleep};

use super::Backups;
use super::error::Error;

/// The poll interval. An administrator may be repairing the store, or emptying it.
const PERIOD: Duration = Duration::from_secs(2);

/// At most one of the fields is set.
#[derive(Default)]
pub(super) struct Observation {
    pub(super) store_use: Option<StoreUse>,
    pub(super) stored_end: Option<Result<u64, String>>,
}

/// Notices whether anything writes to a backup store. It compares no clocks.
#[derive(Default)]
pub(crate) struct Heartbeat {
    newest: Option<(Vec<Listed>, Instant)>,
    has_changed: bool,
}

impl Heartbeat {
    /// Returns for how long the newest objects have been the same.
    pub(crate) fn observe(&mut self, newest: Vec<Listed>) -> Duration {
        if let Some((_, since)) = self.newest.as_ref().filter(|(known, _)| *known == newest) {
            return since.elapsed();
        }
        self.has_changed = self.newest.replace((newest, Instant::now())).is_some();
        Duration::ZERO
    }
}

/// Runs for as long as the replica does.
pub(super) async fn run(backups: Arc<Backups>, store: Arc<dyn Store>, cluster: ClusterFile) {
    let (mut statuses, mut heartbeat) = (backups.parts.replica.status(), Heartbeat::default());
    let is_needed = |status: &cell_raft::Status| {
        status.lifecycle == Lifecycle::Empty || matches!(status.provenance, Provenance::Copy | Provenance::Foreign)
    };
    loop {
        if !is_needed(&statuses.borrow()) {
            *backups.observation() = Observation::default();
        }
        let Ok(is_empty) = statuses.wait_for(is_needed).await.map(|status| status.lifecycle == Lifecycle::Empty) else {
            return;
        };
        let observation = if is_empty {
            Observation { store_use: Some(store_use(&*store).await), stored_end: None }
        } else {
            let end = stored_end(&*store, &cluster, &backups.parts.cell, &mut heartbeat).await;
            Observation { store_use: None, stored_end: Some(end.map_err(|error| error.to_string())) }
        };
        *backups.observation() = observation;
        sleep(PERIOD).await;
    }
}

pub(crate) async fn store_use(store: &dyn Store) -> StoreUse {
    match ClusterFile::read(store).await {
        Ok(ClusterFile { cluster, .. }) => StoreUse::Occupied(cluster.to_string()),
        Err(cluster::Error::NoBackup) => StoreUse::Vacant,
        Err(error) => StoreUse::Unknown(error.to_string()),
    }
}

/// The last log index in the store. The log of a later era begins after every entry of earlier eras.
///
/// It is zero if another cluster writes the backup, which is then no reason to keep a copy from starting as a guest.
async fn stored_end(
    store: &dyn Store,
    cluster: &ClusterFile,
    cell: &CellName,
    heartbeat: &mut Heartbeat,
) -> Result<u64, Error> {
    match cluster.check(store).await {
        Err(cluster::Error::StoreInUse(_)) => return Ok(0),
        checked => checked?,
    }
    let listing = catalog::list_newest(store, cell).await?;
    let catalog = Catalog::new(&listing);
    let end = catalog.highest_era(cell).and_then(|era| catalog.tip(cell, era)).map_or(0, |tip| tip.index());
    heartbeat.observe(listing);
    Ok(if heartbeat.has_changed { 0 } else { end })
}

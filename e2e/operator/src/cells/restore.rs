//! The cells' part in a restore. Every step completes at once, and a cell's backup always holds its present ranges.

use std::collections::BTreeSet;

use cell_admin::{Refusal, StoredCluster};
use cell_types::restore::{BackupStatus, CellRestore, Load, LoadSource, LoadState, Loaded, RestoreStage, RestoreStep};
use cell_types::{CellName, ClusterId, Durability, Era, Incarnation, Level, ReplicaName, Timestamp};

use super::{Cell, Cells, pod, volume, volume_id};
use crate::api::{Api, text};

/// The log time of everything that is stored.
const STORED_UNTIL: Option<Timestamp> = Some(Timestamp::from_millis(1_000));

/// The incarnation that a replica's pod was started with.
pub(super) fn started_as(api: &Api, cluster: &ClusterId, replica: &ReplicaName) -> Incarnation {
    let label = pod(api, cluster, replica).map(|pod| text(&pod["metadata"]["labels"]["chatcells.dev/incarnation"]));
    label.and_then(|label| label.parse().ok()).map_or(Incarnation::FIRST, Incarnation::new)
}

/// Whether a replica's arguments or variables contain this text.
fn was_given(api: &Api, cluster: &ClusterId, replica: &ReplicaName, setting: &str) -> bool {
    pod(api, cluster, replica).is_some_and(|pod| pod["spec"]["containers"][0].to_string().contains(setting))
}

impl Cell {
    pub(super) fn incarnation(&self) -> Incarnation {
        self.eras.last().map_or(Incarnation::FIRST, |era| era.incarnation())
    }

    /// A restored cell does not serve until it has entered its era.
    pub(super) fn awaits_enter(&self) -> bool {
        let restore = self.restore.as_ref();
        restore.is_some_and(|restore| self.eras.last() == Some(&restore.era) && restore.stage == RestoreStage::Fenced)
    }

    /// The replica that has loaded the state becomes the only voter when it runs with the flags of the new era.
    pub(super) fn begin_era(&mut self, api: &Api, cluster: &ClusterId) {
        let mut newer = self.loads.iter().filter(|(_, (_, load))| load.era.incarnation() > self.incarnation());
        let started = newer.find(|(replica, (uid, load))| {
            volume(api, cluster, replica).as_ref() == Some(uid)
                && started_as(api, cluster, replica) == load.era.incarnation()
                && was_given(api, cluster, replica, &format!("--recover={}", volume_id(uid)))
        });
        let Some((replica, (uid, Load { era, state: LoadState::Loaded(loaded) }))) = started else { return };
        self.eras.push(*era);
        self.voters = [(replica.clone(), uid.clone())].into();
        self.leader = Some(replica.clone());
        (self.wanted, self.level) = (self.wanted.max(1), Level::NEWEST);
        self.ranges.clear();
        let copies = loaded.copies.clone();
        self.restore = Some(CellRestore { era: *era, cells: BTreeSet::new(), stage: RestoreStage::Fenced, copies });
    }

    pub(super) fn take_step(&mut self, era: Era, step: &RestoreStep) -> Result<(), Refusal> {
        if matches!(step, RestoreStep::Fence { .. }) && self.restore.as_ref().is_none_or(|restore| restore.era < era) {
            self.restore =
                Some(CellRestore { era, cells: BTreeSet::new(), stage: RestoreStage::Fenced, copies: Vec::new() });
        }
        let restore = self.restore.as_mut().filter(|restore| restore.era == era);
        let restore = restore.ok_or_else(|| Refusal::Conflict(format!("the cell is not in era {era}")))?;
        let reached = match step {
            RestoreStep::Fence { cells } => {
                restore.cells.clone_from(cells);
                RestoreStage::Fenced
            }
            RestoreStep::Enter { ranges, .. } => {
                if restore.stage == RestoreStage::Fenced {
                    restore.copies.clear();
                    self.ranges.extend(ranges.iter().map(|range| (*range, era.epoch())));
                }
                RestoreStage::Entered
            }
            RestoreStep::Resync { .. } => RestoreStage::Resynced,
            RestoreStep::Sweep => RestoreStage::Swept,
            RestoreStep::Finish => RestoreStage::Done,
        };
        restore.stage = restore.stage.max(reached);
        Ok(())
    }

    pub(super) fn durability(&self, api: &Api, cluster: &ClusterId, replica: &ReplicaName, uid: &str) -> Durability {
        let is_voter = self.voters.get(replica).is_some_and(|voter| voter == uid);
        let leads = is_voter && self.leader.as_ref() == Some(replica);
        let backup = || BackupStatus {
            stored_until: STORED_UNTIL,
            base_at: STORED_UNTIL,
            restorable_from: STORED_UNTIL,
            ..BackupStatus::default()
        };
        Durability {
            restore: self.restore.clone().filter(|_| is_voter),
            load: self.loads.get(replica).filter(|(volume, _)| volume == uid).map(|(_, load)| load.clone()),
            backup: (leads && was_given(api, cluster, replica, "CHATCELLS_BACKUP_STORE")).then(backup),
            ..Durability::default()
        }
    }
}

impl Cells {
    /// What a replica would load.
    ///
    /// # Errors
    /// If its pod was not given the store.
    pub fn inspect(&self, api: &Api, replica: &ReplicaName, source: LoadSource) -> Result<Loaded, Refusal> {
        let cell = replica.cell();
        let own = cell.as_ref().and_then(|cell| self.cells.get(cell)).map(|cell| &cell.ranges);
        let (ranges, erasures) = match source {
            LoadSource::Nothing => return Ok(Loaded::default()),
            LoadSource::Replica => (own, Vec::new()),
            LoadSource::Backup { .. } => {
                self.require(api, replica, "CHATCELLS_BACKUP_KEY_FILE")?;
                (own, self.noted_erasures.clone())
            }
            LoadSource::OtherStore { .. } => {
                self.require(api, replica, "CHATCELLS_RESTORE_KEY_FILE")?;
                (cell.and_then(|cell| self.other_store.get(&cell)), self.noted_erasures.clone())
            }
        };
        let copies = ranges.into_iter().flatten().map(|(range, epoch)| (*range, *epoch)).collect();
        Ok(Loaded { until: STORED_UNTIL, copies, erasures, ..Loaded::default() })
    }

    /// What the store of `spec.restore` holds.
    ///
    /// # Errors
    /// If the replica's pod was not given that store, or it is empty.
    pub fn stored_cluster(&self, api: &Api, replica: &ReplicaName) -> Result<StoredCluster, Refusal> {
        self.require(api, replica, "CHATCELLS_RESTORE_STORE")?;
        if self.other_store.is_empty() {
            return Err(Refusal::Conflict("the store has no cluster.json".to_owned()));
        }
        Ok(StoredCluster {
            cells: self.other_store.keys().cloned().collect(),
            highest_era: Era::ZERO,
            names_used: self.other_store.keys().cloned().collect(),
            settings: self.other_settings.clone(),
        })
    }

    pub(super) fn load(
        &mut self,
        api: &Api,
        name: &CellName,
        replica: &ReplicaName,
        era: Era,
        source: LoadSource,
    ) -> Result<(), Refusal> {
        let load = Load { era, state: LoadState::Loaded(self.inspect(api, replica, source)?) };
        let uid = volume(api, &self.cluster, replica).ok_or_else(|| Refusal::Unavailable("it does not run".into()))?;
        self.cells.entry(name.clone()).or_default().loads.insert(replica.clone(), (uid, load));
        Ok(())
    }

    fn require(&self, api: &Api, replica: &ReplicaName, variable: &str) -> Result<(), Refusal> {
        let is_set = was_given(api, &self.cluster, replica, variable);
        if is_set { Ok(()) } else { Err(Refusal::Conflict(format!("{variable} is not set"))) }
    }
}

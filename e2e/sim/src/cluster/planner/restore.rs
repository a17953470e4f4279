//! The executor's part in a restore: it accepts an order, stores the restore record, restarts replicas and repeats
//! erasures.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_admin::Admin;
use cell_server::durability::backup::{Destination, Settings};
use cell_types::{CellName, Era, KeyRange, UserId};
use operator_admin_bridge::check_order;
use planner::restore::{Order, Restore};
use planner::{Backup, Recovery, Verb};

use super::{Planner, call_admin};
use crate::cluster::Cluster;
use crate::cluster::control_plane::ControlPlane;
use crate::network::cell_name;

/// The timeout of the real admin client.
const INSPECTED_WITHIN: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Records {
    pub(super) record: Option<Restore>,
    pub(super) recoveries: BTreeMap<CellName, Recovery>,
    /// The erasures that were started.
    erasures: BTreeSet<(Era, UserId)>,
}

impl Cluster {
    /// Turns backups on, before the machines start.
    pub fn back_up(&self, settings: &Settings) {
        let store = if matches!(settings.store, Destination::Cells) { "cells" } else { "s3://simulated" };
        let interval_s = u32::try_from(settings.interval.as_secs()).expect("an interval has a few seconds");
        self.planner().inner().desired.backup = Some(Backup { interval_s, ..Backup::new(store.to_owned()) });
        self.replicas().for_each(|replica| replica.set_backup(settings.clone()));
    }

    /// Turns cold storage on, for the processes that start from now on.
    pub fn seal_into(&self, settings: &cell_server::durability::cold::Settings) {
        let cold = planner::ColdStorage {
            store: settings.name.clone(),
            endpoint: None,
            region: None,
            secret: None,
            after_days: 1,
        };
        self.planner().inner().desired.cold_storage = Some(cold);
        self.replicas().for_each(|replica| replica.set_cold(settings.clone()));
    }

    /// The record of the newest order.
    pub fn restore(&self) -> Option<Restore> {
        self.planner().inner().restores.record.clone()
    }

    /// Describes the actions of the planner's last plan.
    pub fn planned(&self) -> String {
        self.planner().describe()
    }

    /// Does what `chatctl restore --no-wait` does.
    ///
    /// # Errors
    /// If the order is refused.
    pub async fn order_restore(&self, order: &Order, now_s: u64) -> Result<(), String> {
        let planner = self.planner();
        let observed = self.observe(planner).await;
        let desired = planner.inner().desired.clone();
        let inspect = |replica, source| async move {
            let machine = self.named(&replica).ok_or_else(|| format!("{replica} does not exist"))?;
            let answer =
                call_admin(machine, INSPECTED_WITHIN, |admin| async move { admin.inspect(source).await }).await;
            answer.ok_or_else(|| format!("{replica} does not respond"))?.map_err(|refusal| refusal.to_string())
        };
        let checked = check_order(&desired, &observed, order, now_s, inspect).await;
        self.record(checked.map_err(|refusal| refusal.to_string())?.record);
        Ok(())
    }

    /// Returns whether the verb was handled here.
    pub(super) async fn perform_restore(&self, planner: &Planner, verb: &Verb) -> bool {
        match verb {
            Verb::StopReplica { replica } | Verb::RestartReplica { replica, .. } | Verb::ReleaseVolume { replica }
                if self.named(replica).is_some_and(|machine| !machine.is_managed()) => {}
            // The next plan starts it again.
            Verb::RestartReplica { replica, .. } => self.stop_replica(planner, replica).await,
            Verb::RecordRestore(record) => self.record(Restore::clone(record)),
            Verb::RepeatErasure { era, user, ranges, .. } => {
                if planner.inner().restores.erasures.insert((*era, user.clone())) {
                    tokio::spawn(self.clone().repeat_erasure(*era, user.clone(), ranges.clone()));
                }
            }
            _ => return false,
        }
        true
    }

    async fn repeat_erasure(self, era: Era, user: UserId, ranges: Vec<KeyRange>) {
        self.erase_in(&user, &ranges).await;
        let mut inner = self.planner().inner();
        inner.restores.record.iter_mut().for_each(|record| record.note_erased(era, &user));
        // A plan that was made before this moment may overwrite the record.
        inner.restores.erasures.remove(&(era, user));
    }

    fn record(&self, record: Restore) {
        let mut inner = self.planner().inner();
        if inner.restores.record.as_ref().is_some_and(|stored| stored.era > record.era) {
            return;
        }
        for replica in self.replicas() {
            if let Some(recovery) = record.recoveries.get(&cell_name(replica.slot.cell)) {
                replica.set_recovery(recovery.clone());
            }
        }
        inner.restores.recoveries.extend(record.recoveries.clone());
        (inner.restores.record, inner.idle_since) = (Some(record), None);
    }

    fn planner(&self) -> &Planner {
        let Some(ControlPlane::Planner(planner)) = &self.control_plane else {
            panic!("a run with restores has a planner")
        };
        planner
    }
}

//! Settings that affect `apply`: the leader's values become those of the whole cell.

use std::num::NonZeroU32;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cell_core::cell::{Setting, Settings};
use cell_core::{Command, State};
use cell_protocol::Failure;
use cell_types::{KeepDays, Level};
use tokio::time::sleep;

use super::leader::Leader;
use crate::cluster::calls::records_all;
use crate::common::workers::{Worker, Workers};

/// The intervals between comparisons of the cell's settings with this process's: normally, and while requests wait for
/// the result.
const POLL_PERIOD: Duration = Duration::from_secs(1);
const AWAITED_PERIOD: Duration = Duration::from_millis(20);

/// The retention periods, and the limit of the backlog.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Wanted {
    pub(crate) direct: KeepDays,
    pub(crate) group: KeepDays,
    pub(crate) backlog_rows: NonZeroU32,
}

pub(crate) struct CellSettings {
    leader: Arc<Leader>,
    wanted: OnceLock<Wanted>,
    /// Lets requests skip a read of the state while the settings are in force.
    may_differ: AtomicBool,
}

impl CellSettings {
    pub(super) fn new(leader: Arc<Leader>) -> Arc<Self> {
        Arc::new(Self { leader, wanted: OnceLock::new(), may_differ: AtomicBool::new(false) })
    }

    /// From this call on, a leader serves no request before the cell has these periods and records the events of all subscriptions.
    pub(crate) fn replicate(self: &Arc<Self>, wanted: Wanted, workers: &Workers) {
        self.wanted.set(wanted).expect("a process has one set of settings");
        self.note_cell_change();
        workers.add(Worker::for_term(
            "settings",
            &(self.clone(), wanted),
            async |(settings, wanted): (Arc<Self>, _), _| {
                loop {
                    settings.propose(wanted).await;
                    settings.note_cell_change();
                    sleep(if settings.check().is_err() { AWAITED_PERIOD } else { POLL_PERIOD }).await;
                }
            },
        ));
    }

    pub(super) fn note_cell_change(&self) {
        self.may_differ.store(true, Ordering::Relaxed);
    }

    /// Fails if this replica leads a cell whose settings are not in force yet.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        let Some(wanted) = self.wanted.get().filter(|_| self.may_differ.load(Ordering::Relaxed)) else { return Ok(()) };
        // The flag is cleared under the state's lock, and thus before a later change sets it.
        let differs = |state: &State| {
            let differs = state.identity().is_none()
                || state.level() < Level::OLDEST
                || !records_all(state, &self.leader.application.subscriptions)
                || changes(&state.settings(), wanted.direct, wanted.group).next().is_some();
            self.may_differ.store(differs, Ordering::Relaxed);
            differs
        };
        if self.leader.is_leader() && self.leader.replica.read(differs) != Some(false) {
            return Err(Failure::misrouted("the cell is applying its settings"));
        }
        Ok(())
    }

    async fn propose(&self, Wanted { direct, group, backlog_rows: rows }: Wanted) {
        let replica = &self.leader.replica;
        let Some(settings) = replica.read(|state| state.identity().map(|_| state.settings())).flatten() else { return };
        // Data of an earlier release opens at its own level, at which this program does not serve.
        if replica.level() < Level::OLDEST
            && let Err(error) = replica.activate(Level::OLDEST).await
        {
            tracing::debug!(%error, "failed to raise the cell to the oldest supported feature level; will retry");
        }
        for setting in changes(&settings, direct, group) {
            match replica.propose(Command::ChangeSetting(setting)).await {
                Ok(_) => tracing::info!(?setting, "changed the message retention period"),
                Err(error) => tracing::debug!(%error, "failed to change the retention period; will retry"),
            }
        }
        if replica.read(|state| state.backlog_limit() != rows.get() as usize) == Some(true) {
            match replica.propose(Command::LimitBacklog(rows)).await {
                Ok(_) => tracing::info!(rows, "changed the limit of the delivery backlog"),
                Err(error) => tracing::debug!(%error, "failed to change the limit of the delivery backlog; will retry"),
            }
        }
    }
}

fn changes(settings: &Settings, direct: KeepDays, group: KeepDays) -> impl Iterator<Item = Setting> + use<> {
    let direct = (settings.direct_keep_millis, Setting::DirectKeepMillis(direct.as_millis()), direct);
    let group = (settings.group_keep_millis, Setting::GroupKeepMillis(group.as_millis()), group);
    [direct, group].into_iter().filter(|(is, _, wanted)| *is != wanted.as_millis()).map(|(_, setting, _)| setting)
}

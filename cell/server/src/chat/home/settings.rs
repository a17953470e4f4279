//! Settings that affect `apply`: the leader's values become those of the whole cell.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cell_core::Command;
use cell_core::stored::{Setting, Settings};
use cell_types::{KeepDays, Level};

use super::service::Home;

/// The intervals between comparisons of the cell's settings with this process's: normally, and while requests wait for
/// the result.
const POLL_PERIOD: Duration = Duration::from_secs(1);
const AWAITED_PERIOD: Duration = Duration::from_millis(20);

pub(crate) const AWAITED: &str = "the cell is applying its settings";

impl Home {
    /// Sets the retention periods and the limit of the backlog while this replica leads. From this call on, it serves
    /// no request before the cell has these periods and records the events of all subscriptions. The future runs until
    /// the process exits.
    pub fn replicate_settings(
        self: Arc<Self>,
        direct: KeepDays,
        group: KeepDays,
        backlog_rows: NonZeroU32,
    ) -> impl Future<Output = ()> {
        self.awaits_settings.store(true, Ordering::Relaxed);
        let differs = move |home: &Self, state: &cell_core::State| {
            let lacks_subscription = !crate::cluster::calls::records_all(state, &home.application.subscriptions);
            state.level() < Level::OLDEST
                || lacks_subscription
                || changes(&state.settings(), direct, group).next().is_some()
        };
        async move {
            loop {
                if let Some(settings) = self
                    .replica
                    .read(|state| state.identity().map(|_| state.settings()))
                    .flatten()
                    .filter(|_| self.is_leader())
                {
                    self.raise_to_oldest_level().await;
                    for setting in changes(&settings, direct, group) {
                        match self.replica.propose(Command::ChangeSetting(setting)).await {
                            Ok(_) => tracing::info!(?setting, "changed the message retention period"),
                            Err(error) => tracing::debug!(%error, "failed to change the retention period; will retry"),
                        }
                    }
                    self.limit_backlog(backlog_rows).await;
                }
                let is_awaited =
                    self.replica.read(|state| state.identity().is_none() || differs(&self, state)) != Some(false);
                self.awaits_settings.store(is_awaited, Ordering::Relaxed);
                tokio::time::sleep(if is_awaited { AWAITED_PERIOD } else { POLL_PERIOD }).await;
            }
        }
    }

    /// Whether this replica leads a cell whose settings are not in force yet.
    pub(crate) fn awaits_settings(&self) -> bool {
        self.awaits_settings.load(Ordering::Relaxed) && self.is_leader()
    }

    /// Data of an earlier release opens at its own level, at which this program does not serve.
    async fn raise_to_oldest_level(&self) {
        if self.replica.level() < Level::OLDEST
            && let Err(error) = self.replica.activate(Level::OLDEST).await
        {
            tracing::debug!(%error, "failed to raise the cell to the oldest supported feature level; will retry");
        }
    }

    async fn limit_backlog(&self, rows: NonZeroU32) {
        let differs = self.replica.read(|state| state.backlog_limit() != rows.get() as usize);
        if differs == Some(true) {
            match self.replica.propose(Command::LimitBacklog(rows)).await {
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

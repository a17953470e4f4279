//! Admission checks for data from another cell: rows for which there is no space, an implausible log time, and a range
//! whose events this cell would not record.

use std::time::Duration;

use cell_core::record::EventTypes;
use cell_core::{Command, State};
use cell_raft::{Replica, Role, Status};
use cell_types::{Space, Timestamp};
use tokio::time::{sleep, timeout};

use crate::common::application::Subscription;

/// How long rows wait for space before their source has to retry. It is shorter than the caller's timeout.
const SPACE_WAIT_MAX: Duration = Duration::from_secs(2);

/// The interval between checks for space.
const SPACE_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// An incoming range's log time is adopted if it is at most this far ahead. This cell's log time then stalls for as
/// long.
const AHEAD_MAX: Duration = Duration::from_secs(300);

/// Admission control for the rows of a range that is being copied to this cell.
#[derive(Clone)]
pub(crate) struct CopyAdmission {
    /// Each checkpoint shortens the log, but a fast copy can outpace the checkpoints.
    pub(crate) log_bytes_max: u64,
}

impl CopyAdmission {
    /// Whether rows may be appended to the log, immediately or after a short wait.
    pub(super) async fn admit(&self, replica: &Replica) -> bool {
        let status = replica.status();
        let is_full = || {
            let (role, is_too_long) = {
                let status = status.borrow();
                (status.role, is_log_too_long(&status, self.log_bytes_max))
            };
            role == Role::Leader && (is_too_long || is_nearly_full(replica))
        };
        let space = async {
            while is_full() {
                sleep(SPACE_POLL_INTERVAL).await;
            }
        };
        timeout(SPACE_WAIT_MAX, space).await.is_ok()
    }
}

/// A full volume would stop this cell, for its own users too.
pub(super) fn is_nearly_full(replica: &Replica) -> bool {
    replica.space().is_some_and(Space::is_nearly_full)
}

/// Whether subscriptions would miss the events of a range that arrived now. The leader of a new cell sets its list
/// within moments.
pub(super) fn would_miss_events(replica: &Replica, configured: &[Subscription]) -> bool {
    replica.read(|state| !records_all(state, configured)).unwrap_or(false)
}

/// Whether the cell's list has all these subscriptions, with all their event types.
pub(crate) fn records_all(state: &State, configured: &[Subscription]) -> bool {
    configured.iter().all(|subscription| {
        let types = subscription.types.as_deref().map_or(EventTypes::ALL, EventTypes::of);
        state.subscriptions().iter().any(|it| it.name == subscription.name && it.types.union(types) == it.types)
    })
}

/// Checkpoints cannot truncate the log behind a snapshot that is being sent, so the limit grows by the snapshot bytes
/// sent so far. The leader abandons a silent receiver before the log reaches that limit, so a stalled snapshot cannot
/// block moves into this cell. For a live receiver, a move at worst doubles the data to transfer. Without any limit, a
/// fast copy could outrun that receiver.
fn is_log_too_long(status: &Status, bytes_max: u64) -> bool {
    status.log_bytes > bytes_max + status.snapshot_bytes_sent
}

/// Log time never goes backwards. Without this check, a cell whose clocks were wrong once would spread that time with
/// every range it sends, to all data of the target cell (ADR 0037).
pub(super) fn clamp_log_time(commands: &mut [Command], now: Timestamp) {
    if let Some(Command::InstallRange(install)) = commands.last_mut()
        && install.log_time > now.plus(AHEAD_MAX)
    {
        let (range, source, seconds) = (install.range, &install.source, install.log_time.since(now).as_secs());
        tracing::error!(%range, %source, seconds, "the source cell of an incoming range has a log time far in the future; keeping this cell's time");
        install.log_time = now;
    }
}

#[cfg(test)]
mod tests {
    use cell_core::record::InstallRange;
    use cell_types::{Attempt, Epoch, KeyRange};

    use super::*;

    #[test]
    fn the_log_may_be_longer_by_what_was_sent_of_a_snapshot() {
        let is_too_long = |(log_bytes, snapshot_bytes_sent)| {
            is_log_too_long(&Status { log_bytes, snapshot_bytes_sent, ..Status::default() }, 100)
        };
        assert_eq!([(100, 0), (101, 0), (600, 500), (601, 500)].map(is_too_long), [false, true, false, true]);
    }

    #[test]
    fn a_time_far_ahead_is_not_adopted() {
        let install = |log_time| {
            let (source, attempt, epoch) = ("c1".parse().unwrap(), Attempt::new(1), Epoch::new(1));
            let (range, digest) = (KeyRange::ALL, Default::default());
            [Command::InstallRange(InstallRange { source, attempt, range, epoch, term: 1, digest, log_time, load: 0 })]
        };
        let now = Timestamp::from_millis(1_000);
        for (incoming, adopted) in [(now.plus(AHEAD_MAX), now.plus(AHEAD_MAX)), (now.plus(2 * AHEAD_MAX), now)] {
            let mut commands = install(incoming);
            clamp_log_time(&mut commands, now);
            assert_eq!(commands, install(adopted));
        }
    }
}

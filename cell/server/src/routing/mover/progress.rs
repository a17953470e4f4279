//! The progress and cost of moves, for the status. Only the leader that drives the moves knows them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use cell_core::ranges::{Outgoing, Transfers};
use cell_types::{Attempt, Claim, CompletedMove, KeyRange, MovePhase, MoveStatus};
use tokio::time::Instant;

/// An observer polls every few seconds, and tracks at most a thousand ranges at once.
const ARRIVED_MAX: usize = 1_000;

/// A range whose cutover timed out within this period is split before it moves again.
const TOO_LONG_KEPT: Duration = Duration::from_secs(600);

/// The progress of the moves that this process drives or has driven.
#[derive(Debug, Default)]
pub struct Progress(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    in_progress: BTreeMap<Attempt, Copied>,
    arrived: VecDeque<CompletedMove>,
    took_too_long: Vec<(KeyRange, Instant)>,
}

/// The copied part of one range.
#[derive(Debug, Default)]
struct Copied {
    permille: u32,
    bytes: u64,
}

impl Progress {
    pub(super) fn set(&self, attempt: Attempt, permille: u32) {
        self.inner().in_progress.entry(attempt).or_default().permille = permille;
    }

    pub(super) fn add_bytes(&self, attempt: Attempt, bytes: usize) {
        self.inner().in_progress.entry(attempt).or_default().bytes += bytes as u64;
    }

    pub(super) fn end(&self, attempt: Attempt) {
        self.inner().in_progress.remove(&attempt);
    }

    /// Call this before the range is released, so that an observer that sees the release also sees this record.
    pub(super) fn record_completed(&self, outgoing: &Outgoing, pause: Duration) {
        let mut inner = self.inner();
        inner.arrived.truncate(ARRIVED_MAX - 1);
        let bytes = inner.in_progress.get(&outgoing.attempt).map_or(0, |copied| copied.bytes);
        let pause_ms = u32::try_from(pause.as_millis()).unwrap_or(u32::MAX);
        let arrived = CompletedMove { range: outgoing.range, epoch: outgoing.epoch.next(), bytes, pause_ms };
        inner.arrived.push_front(arrived);
    }

    pub(super) fn record_too_slow(&self, range: KeyRange) {
        self.inner().took_too_long.push((range, Instant::now()));
    }

    /// The ranges whose cutover has recently timed out.
    pub fn took_too_long(&self) -> Vec<KeyRange> {
        let mut inner = self.inner();
        inner.took_too_long.retain(|(_, at)| at.elapsed() < TOO_LONG_KEPT);
        inner.took_too_long.iter().map(|(range, _)| *range).collect()
    }

    /// The last completed moves, newest first.
    pub fn arrived(&self) -> Vec<CompletedMove> {
        self.inner().arrived.iter().copied().collect()
    }

    /// Every unfinished move out of a cell. A move is finished when the last row of its range is removed.
    pub fn of(&self, transfers: &Transfers) -> Vec<MoveStatus> {
        let inner = self.inner();
        let status = |outgoing: &Outgoing| MoveStatus {
            range: outgoing.range,
            to: outgoing.to.clone(),
            phase: if outgoing.is_frozen { MovePhase::HandingOver } else { MovePhase::Copying },
            permille: match inner.in_progress.get(&outgoing.attempt) {
                _ if outgoing.is_frozen => 1_000,
                copied => copied.map_or(0, |copied| copied.permille),
            },
        };
        let cleaning = transfers.leftovers.iter().filter_map(|leftover| {
            // If a later copy has displaced this one, only the keys of the later one have a concluded claim.
            let owner = |claim: &&Claim| claim.range.overlaps(leftover.range);
            let to = transfers.claims().iter().find(owner)?.cell.clone();
            // No row is removed yet while the copy is kept for the owner's backup or for a restore.
            let permille = if transfers.kept.contains(&(leftover.range, leftover.epoch)) { 0 } else { 1_000 };
            Some(MoveStatus { range: leftover.range, to, phase: MovePhase::CleaningUp, permille })
        });
        transfers.outgoing.iter().map(status).chain(cleaning).collect()
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

#[cfg(test)]
mod tests {
    use cell_core::ranges::Leftover;
    use cell_types::Epoch;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_copy_that_was_displaced_by_one_of_its_upper_half_is_shown_while_it_is_removed() {
        let (whole, epoch) = ("0-100".parse().unwrap(), Epoch::new(2));
        let mut transfers = serde_json::to_value(Transfers::default()).unwrap();
        transfers["leftovers"] = json!([Leftover { range: whole, epoch, after: Vec::new() }]);
        transfers["concluded"] =
            json!([Claim { range: "80-100".parse().unwrap(), cell: "c1".parse().unwrap(), epoch }]);
        let statuses = Progress::default().of(&serde_json::from_value(transfers).unwrap());
        assert_eq!(
            statuses.iter().map(|one| (one.range, one.phase)).collect::<Vec<_>>(),
            [(whole, MovePhase::CleaningUp)]
        );
    }
}

//! Detects steps in a cell's replicated state, so that a fault can be injected at the exact moment of a step.

use std::time::Duration;

use cell_core::State;
use cell_core::cell::Registered;
use cell_core::ranges::Transfers;
use cell_types::OwnedRange;
use cell_types::PlacementKey;
use futures_util::future::{FutureExt, select_all};
use tokio::time::timeout;

use super::{Cell, Cluster};
use crate::machine::next_poll;
use crate::plan::Step;

/// The longest wait for a change, so that processes that start meanwhile are watched soon.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A cell's replicas, ranges and moves at one log index.
#[derive(Debug)]
pub(super) struct Topology {
    index: u64,
    registry: Vec<Registered>,
    pub(super) ranges: Vec<OwnedRange>,
    pub(super) transfers: Transfers,
}

impl Topology {
    fn of(state: &State) -> Self {
        let index = state.applied_index();
        let (registry, ranges) = (state.registry().to_vec(), state.ranges().to_vec());
        Self { index, registry, ranges, transfers: state.transfers().clone() }
    }

    fn owns(&self, key: PlacementKey) -> bool {
        self.ranges.iter().any(|(range, _)| range.contains(key))
    }

    /// Whether one of these ranges starts inside one of the ranges of `others`.
    fn splits(&self, others: &Self) -> bool {
        let is_part = |(whole, _): &OwnedRange| {
            self.ranges.iter().any(|(range, _)| range.start() != whole.start() && whole.contains(range.start()))
        };
        others.ranges.iter().any(is_part)
    }

    /// Whether the entries since `before` performed this step.
    pub(super) fn has_performed(&self, step: Step, before: &Self) -> bool {
        let highest_node = |rows: &Self, is: fn(&Registered) -> bool| {
            rows.registry.iter().filter(|known| is(known)).map(|known| known.node).max()
        };
        let (then, now) = (&before.transfers, &self.transfers);
        match step {
            Step::RangeSplit => self.splits(before),
            Step::RangesMerged => before.splits(self),
            Step::MoveStarted => {
                let is_new = |at| then.outgoing.iter().all(|known| known.attempt != at);
                now.outgoing.iter().any(|outgoing| is_new(outgoing.attempt))
            }
            Step::RangeOffered => {
                let is_new = |at| then.incoming.iter().all(|known| known.attempt != at);
                now.incoming.iter().any(|incoming| is_new(incoming.attempt))
            }
            Step::RowsStaged => {
                let had =
                    |at| then.incoming.iter().find(|known| known.attempt == at).map_or(0, |had| had.progress.next);
                now.incoming.iter().any(|incoming| incoming.progress.next > had(incoming.attempt))
            }
            Step::RangeFrozen => {
                let was = |at| then.outgoing.iter().any(|known| known.attempt == at && known.is_frozen);
                now.outgoing.iter().any(|outgoing| outgoing.is_frozen && !was(outgoing.attempt))
            }
            Step::RangeInstalled => self.ranges.iter().any(|(range, _)| !before.owns(range.start())),
            Step::RangeRefused => {
                let is_open = |at| now.incoming.iter().any(|known| known.attempt == at);
                then.incoming.iter().any(|was| !is_open(was.attempt) && !self.owns(was.range.start()))
            }
            Step::RangeReleased => before.ranges.iter().any(|(range, _)| !self.owns(range.start())),
            Step::MoveAborted => {
                let was = |range| before.ranges.iter().find(|(known, _)| *known == range).map(|(_, epoch)| *epoch);
                self.ranges.iter().any(|(range, epoch)| was(*range).is_some_and(|before| before < *epoch))
            }
            Step::RowsForgotten => then.leftovers.iter().any(|left| !now.leftovers.contains(left)),
            Step::CellDecommissioned => now.is_decommissioned && !then.is_decommissioned,
            Step::VolumeRegistered => highest_node(self, |_| true) > highest_node(before, |_| true),
            Step::NodeRetired => {
                highest_node(self, |known| known.retired) > highest_node(before, |known| known.retired)
            }
        }
    }
}

impl Cell {
    /// The topology according to the most advanced replica.
    pub(super) fn topology(&self) -> Option<Topology> {
        let assemblies = self.replicas.iter().filter_map(|replica| replica.assembly());
        assemblies.filter_map(|assembly| assembly.replica.read(Topology::of)).max_by_key(|made| made.index)
    }
}

impl Cluster {
    /// Waits until any cell has performed this step for the `nth` time from now, on the first replica that applies it.
    pub(crate) async fn wait_for_step(&self, step: Step, nth: Option<u32>) {
        // Replicas send no notification when rows are staged or deleted, so counting these steps requires a check after
        // every task poll.
        let needs_polling = nth.is_some() && matches!(step, Step::RowsStaged | Step::RowsForgotten);
        let mut left = nth.unwrap_or(1);
        let mut topologies: Vec<_> = self.cells.iter().map(Cell::topology).collect();
        loop {
            if needs_polling {
                next_poll().await;
            } else {
                self.wait_for_change().await;
            }
            for (cell, before) in self.cells.iter().zip(&mut topologies) {
                let Some(now) = cell.topology() else { continue };
                match before {
                    Some(before) if before.index >= now.index => continue,
                    Some(before) if now.has_performed(step, before) => match left {
                        0 | 1 => return,
                        _ => left -= 1,
                    },
                    _ => {}
                }
                *before = Some(now);
            }
        }
    }

    /// Waits until a replica signals a change of its cell. The signal precedes any response about that change.
    async fn wait_for_change(&self) {
        let assemblies = self.replicas().filter_map(|replica| replica.assembly());
        let changes = assemblies.map(|assembly| {
            let mut changes = assembly.home.leader.cell_changes();
            async move { changes.changed().await.is_ok() }.boxed()
        });
        let changes: Vec<_> = changes.collect();
        if changes.is_empty() {
            return tokio::time::sleep(POLL_INTERVAL).await;
        }
        // A timeout is treated like a change.
        drop(timeout(POLL_INTERVAL, select_all(changes)).await);
    }
}

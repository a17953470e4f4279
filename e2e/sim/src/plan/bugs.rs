//! Adapts plans so that a planted bug can be detected.

use cell_core::cell::Setting;
use cell_types::planted::Planted;

use super::{Behaviors, Fault, FaultKind, FaultTarget, Moves, Plan, Sizes, Step, Trigger};
use crate::backend::BACKEND_BUGS;

/// Planted bugs that need more than one cell.
pub const MOVE_BUGS: [Planted; 19] = [
    Planted::NoEpochFence,
    Planted::DedupeLeftBehind,
    Planted::OutboxDroppedAtFreeze,
    Planted::TwoOwnersAfterAbort,
    Planted::UseqRestartedAtTarget,
    Planted::WritesWhileFrozen,
    Planted::GatewayKeepsOldOwner,
    Planted::MergeForgetsTombstone,
    Planted::LateChunkAfterInstall,
    Planted::DirectoryTakesLowerEpoch,
    Planted::ReleaseBeforeInstall,
    Planted::ChunkOfEarlierAttempt,
    Planted::DeleteEatsReturnedRange,
    Planted::TakenTwiceAfterTrim,
    Planted::DeliveredWhenSent,
    Planted::BlocksLeftBehind,
    Planted::PushLeftBehind,
    Planted::CopyLacksRows,
    Planted::SubscriptionsLeftBehind,
];

/// Planted bugs that need the optional client behaviors.
const BEHAVIOR_BUGS: [Planted; 8] = [
    Planted::BlocksLeftBehind,
    Planted::DecisionBeforeConversation,
    Planted::SnapshotShowsHidden,
    Planted::ArchiveEndsMute,
    Planted::EndsForgottenAtStart,
    Planted::PushLeftBehind,
    Planted::OfflineAfterFailover,
    Planted::WatchersStay,
];

impl Plan {
    /// Adds a planted bug. A bug in range moves gets at least two cells. A bug that needs rare timing gets a plan that
    /// repeats that timing and has no other faults.
    #[must_use]
    pub fn with_bug(mut self, bug: Planted) -> Self {
        let cells_min = match bug {
            // With two cells, both take part in every move. Only a third cell can learn of one late.
            Planted::DirectoryTakesLowerEpoch => 3,
            _ if MOVE_BUGS.contains(&bug) => 2,
            _ => 1,
        };
        if self.sizes.cells < cells_min {
            self = self.with_cells(cells_min);
        }
        if BEHAVIOR_BUGS.contains(&bug) {
            self.sizes.behaviors = Behaviors::ALL;
        }
        self = match bug {
            Planted::LateChunkAfterInstall | Planted::ChunkOfEarlierAttempt => self.with_late_chunks(),
            Planted::OutboxDroppedAtFreeze => self.with_backlog(),
            Planted::ReleaseBeforeInstall => self.with_lost_installs(),
            Planted::TakenTwiceAfterTrim => self.with_repeated_deliveries(),
            _ => self,
        };
        self.sizes.backend |= BACKEND_BUGS.contains(&bug);
        self.bug = Some(bug.name().to_owned());
        self
    }

    /// Ranges move between two cells while a third is down, so that they have a backlog that is not in flight yet.
    /// There are many users, because a later message in the same conversation would also deliver the lost one.
    fn with_backlog(self) -> Self {
        let sizes = Sizes { cells: 3, users: 40, chaos_ms: 12_000, ..busy_pair() };
        let kill = |second: u32| Fault {
            at_ms: u64::from(second) * 1_000,
            trigger: None,
            for_ms: 700,
            cell: second % sizes.cells,
            what: FaultKind::Kill(FaultTarget::Leader),
        };
        let faults = (2..12).map(kill).collect();
        Self { sizes, faults, ..self }
    }

    /// The cells have high latency, and in-flight frames are repeatedly delayed past the end of their connection.
    fn with_late_chunks(self) -> Self {
        let mut sizes = busy_pair();
        sizes.link_quality.latency_us = (40_000, 50_000);
        let what = FaultKind::BreakConnections { of: FaultTarget::Leader, ghosts: true };
        let delay = |at_ms| Fault { at_ms, trigger: None, for_ms: 1, cell: 0, what: what.clone() };
        let faults = (2_000..sizes.chaos_ms).step_by(700).map(delay).collect();
        Self { sizes, faults, ..self }
    }

    /// Disks are slow, and the power fails while the command to install a range is being written.
    fn with_lost_installs(self) -> Self {
        let sizes = Sizes { disk_us: (10_000, 20_000), chaos_ms: 20_000, ..busy_pair() };
        let trigger = Some(Trigger { step: Step::RangeFrozen, nth: None, after_us: 5_000 });
        let what = FaultKind::PowerLoss(FaultTarget::Leader);
        let lose = |turn: u32| Fault {
            at_ms: u64::from(turn) * 3_000,
            trigger,
            for_ms: 500,
            cell: turn % 2,
            what: what.clone(),
        };
        Self { sizes, faults: (1..6).map(lose).collect(), ..self }
    }

    /// Cells have high latency and are killed before they learn that a delivery was accepted. Mailboxes are trimmed
    /// while they are down.
    fn with_repeated_deliveries(self) -> Self {
        let moves = Some(Moves { interval_ms: 1_000, rate_kib: Some(20_000) });
        let mut sizes = Sizes { moves, keep_entries: Setting::KEEP_ENTRIES_MIN, sends_ms: 200, ..busy_pair() };
        sizes.link_quality.latency_us = (40_000, 50_000);
        let what = FaultKind::Kill(FaultTarget::Leader);
        let kill = |turn: u32| Fault {
            at_ms: u64::from(turn) * 18_000 - 10_000,
            trigger: None,
            for_ms: 12_000,
            cell: (turn - 1) % 2,
            what: what.clone(),
        };
        Self { sizes, faults: (1..4).map(kill).collect(), ..self }
    }
}

/// Two cells of one replica each, with continuous moves between them.
fn busy_pair() -> Sizes {
    let moves = Some(Moves { interval_ms: 200, rate_kib: Some(20_000) });
    Sizes { cells: 2, replicas: 1, moves, users: 10, sends_ms: 1_000, ..Sizes::typical() }
}

//! Adapts plans so that a planted bug can be detected.

use cell_core::stored::Setting;
use cell_types::planted::Planted;

use super::{Aim, Customs, Fault, Moves, Plan, Sizes, Step, Upon, What};
use crate::backend::BUGS_OF_BACKENDS;

/// Planted bugs that need more than one cell.
pub const BUGS_OF_MOVES: [Planted; 19] = [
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
const BUGS_OF_CUSTOMS: [Planted; 8] = [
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
            _ if BUGS_OF_MOVES.contains(&bug) => 2,
            _ => 1,
        };
        if self.sizes.cells < cells_min {
            self = self.over_cells(cells_min);
        }
        if BUGS_OF_CUSTOMS.contains(&bug) {
            self.sizes.customs = Customs::LIVELY;
        }
        self = match bug {
            Planted::LateChunkAfterInstall | Planted::ChunkOfEarlierAttempt => {
                self.with_pieces_that_outlive_their_attempt()
            }
            Planted::OutboxDroppedAtFreeze => self.with_deliveries_that_wait(),
            Planted::ReleaseBeforeInstall => self.with_installs_that_are_lost(),
            Planted::TakenTwiceAfterTrim => self.with_deliveries_that_come_again(),
            _ => self,
        };
        self.sizes.backend |= BUGS_OF_BACKENDS.contains(&bug);
        self.bug = Some(bug.name().to_owned());
        self
    }

    /// Ranges move between two cells while a third is down, so that they have a backlog that is not in flight yet.
    /// There are many users, because a later message in the same conversation would also deliver the lost one.
    fn with_deliveries_that_wait(self) -> Self {
        let sizes = Sizes { cells: 3, users: 40, chaos_ms: 12_000, ..busy_pair() };
        let kill = |second: u32| Fault {
            at_ms: u64::from(second) * 1_000,
            upon: None,
            for_ms: 700,
            cell: second % sizes.cells,
            what: What::Kill(Aim::Leader),
        };
        let faults = (2..12).map(kill).collect();
        Self { sizes, faults, ..self }
    }

    /// The cells have high latency, and in-flight frames are repeatedly delayed past the end of their connection.
    fn with_pieces_that_outlive_their_attempt(self) -> Self {
        let mut sizes = busy_pair();
        sizes.weather.latency_us = (40_000, 50_000);
        let what = What::BreakConnections { of: Aim::Leader, ghosts: true };
        let hold_up = |at_ms| Fault { at_ms, upon: None, for_ms: 1, cell: 0, what: what.clone() };
        let faults = (2_000..sizes.chaos_ms).step_by(700).map(hold_up).collect();
        Self { sizes, faults, ..self }
    }

    /// Disks are slow, and the power fails while the command to install a range is being written.
    fn with_installs_that_are_lost(self) -> Self {
        let sizes = Sizes { disk_us: (10_000, 20_000), chaos_ms: 20_000, ..busy_pair() };
        let upon = Some(Upon { step: Step::RangeFrozen, nth: None, after_us: 5_000 });
        let what = What::PowerLoss(Aim::Leader);
        let lose =
            |turn: u32| Fault { at_ms: u64::from(turn) * 3_000, upon, for_ms: 500, cell: turn % 2, what: what.clone() };
        Self { sizes, faults: (1..6).map(lose).collect(), ..self }
    }

    /// Cells have high latency and are killed before they learn that a delivery was accepted. Mailboxes are trimmed
    /// while they are down.
    fn with_deliveries_that_come_again(self) -> Self {
        let moves = Some(Moves { wishes_ms: 1_000, rate_kib: Some(20_000) });
        let mut sizes = Sizes { moves, keep_entries: Setting::KEEP_ENTRIES_MIN, sends_ms: 200, ..busy_pair() };
        sizes.weather.latency_us = (40_000, 50_000);
        let what = What::Kill(Aim::Leader);
        let kill = |turn: u32| Fault {
            at_ms: u64::from(turn) * 18_000 - 10_000,
            upon: None,
            for_ms: 12_000,
            cell: (turn - 1) % 2,
            what: what.clone(),
        };
        Self { sizes, faults: (1..4).map(kill).collect(), ..self }
    }
}

/// Two cells of one replica each, with continuous moves between them.
fn busy_pair() -> Sizes {
    let moves = Some(Moves { wishes_ms: 200, rate_kib: Some(20_000) });
    Sizes { cells: 2, replicas: 1, moves, users: 10, sends_ms: 1_000, ..Sizes::usual() }
}

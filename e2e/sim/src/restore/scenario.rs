//! The events of a run with a restore, as data derived from a seed.

use cell_backup::Fault;
use cell_types::planted::Planted;
use planner::restore::Phase;
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;

use crate::machine::Seed;
use crate::plan::{GatewayPlan, Moves, Scale, Sizes, Step};

pub const RESTORE_BUGS: [Planted; 8] = [
    COLD_BUGS[0],
    COLD_BUGS[1],
    Planted::NoFence,
    Planted::EraNotRaised,
    Planted::NoResync,
    Planted::SourceReleasedEarly,
    Planted::ErasureNotRepeated,
    Planted::PieceNotChecked,
];

/// Those that need cold storage.
pub const COLD_BUGS: [Planted; 2] = [Planted::SealDropsChangedBlock, Planted::GarbageIgnoresOtherCells];

/// The phases of a restore, in order.
pub(super) const PHASES: [Phase; 5] = [Phase::Fencing, Phase::Loading, Phase::Starting, Phase::Resyncing, Phase::Done];

const STEPS: [Step; 7] = [
    Step::MoveStarted,
    Step::RangeOffered,
    Step::RowsStaged,
    Step::RangeFrozen,
    Step::RangeInstalled,
    Step::RangeReleased,
    Step::RowsForgotten,
];

#[derive(Debug, Clone)]
pub struct Scenario {
    pub seed: u64,
    pub loss: Loss,
    pub(super) cells: u32,
    pub(super) replicas: u32,
    pub(super) has_groups: bool,
    /// Whether backups use the store `cells` instead of a bucket.
    pub(super) has_pieces: bool,
    pub(super) interval_s: u64,
    /// How long users chat before anything else happens.
    pub(super) chat_ms: u64,
    pub(super) lost: Vec<u32>,
    /// The events before the loss, in this order: a user is erased and tokens are revoked, the bucket fails, a range
    /// moves, and pieces are damaged.
    pub(super) erases: bool,
    pub(super) outage: Option<Fault>,
    pub(super) during: Option<Move>,
    pub(super) damages_pieces: bool,
    /// Users start nothing new after the loss, so only the resync can repair their lists.
    pub(super) is_quiet: bool,
    /// A cell's leader is killed, or a cell loses its volumes, during the restore.
    pub(super) kills: Vec<Moment>,
    pub(super) second_loss: Option<Moment>,
    /// After the restore, one replica gets the volume that it had before the loss.
    pub(super) volume_returns: bool,
    /// An application's backend uses the server API.
    pub(super) has_backend: bool,
    /// Some users connect through gateways without storage.
    pub(super) has_gateways: bool,
    /// Old history is sealed.
    pub(super) has_cold: bool,
    pub(super) bug: Option<Planted>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    /// The cell loses all volumes, and is restored from its backup.
    Volumes,
    /// The cell loses all volumes, and is restored from nothing.
    Everything,
    /// The cell loses two of three volumes, and is restored from the third.
    Majority,
    /// Two of three replicas are cut off and continue as the old incarnation. They return after the restore.
    Partition,
    /// One replica starts on an old copy of its volume, and the cell loses committed entries. The run ends when it has stopped.
    StaleVolume,
}

/// A move, and the step of it at which the loss happens.
#[derive(Debug, Clone, Copy)]
pub(super) struct Move {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) step: Step,
    pub(super) after_us: u64,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Moment {
    /// An index of [`PHASES`].
    pub(super) phase: usize,
    pub(super) after_ms: u64,
    pub(super) cell: u32,
}

impl Scenario {
    pub fn of(seed: u64) -> Self {
        let random = &mut Seed(seed).fork("restore", 0).rng();
        let loss = match random.random_range(0..50) {
            0..36 => Loss::Volumes,
            36..39 => Loss::Everything,
            39..43 => Loss::Majority,
            43..48 => Loss::Partition,
            _ => Loss::StaleVolume,
        };
        // Most runs have single replicas, which are much faster to simulate.
        let is_single = matches!(loss, Loss::Volumes | Loss::Everything) && random.random_bool(0.8);
        let (cells, replicas) =
            if is_single { (random.random_range(2..=4), 1) } else { (random.random_range(2..=3), 3) };
        let (first, has_pieces) = (random.random_range(0..cells), random.random_bool(0.3));
        let other = (first + random.random_range(1..cells)) % cells;
        // The store `cells` guarantees nothing about the loss of a second cell.
        let may_lose_two = loss == Loss::Volumes && !has_pieces;
        let (from, to) = if random.random_bool(0.5) { (first, other) } else { (other, first) };
        let step = *STEPS.choose(random).expect("there are some");
        let after_us = if random.random_bool(0.5) { 0 } else { random.random_range(0..20_000) };
        let second = Moment::draw(random, cells);
        let second =
            Moment { cell: if may_lose_two && random.random_bool(0.5) { second.cell } else { first }, ..second };
        let fault = *[Fault::Unreachable, Fault::Full, Fault::LostResponse].choose(random).expect("there are some");
        let kills = if random.random_bool(0.4) { random.random_range(1..=3) } else { 0 };
        Self {
            seed,
            loss,
            cells,
            replicas,
            has_groups: random.random_bool(0.4),
            has_pieces,
            interval_s: *[1, 1, 2, 5].choose(random).expect("there are some"),
            chat_ms: random.random_range(1_500..4_000),
            lost: if may_lose_two && random.random_bool(0.2) { vec![first, other] } else { vec![first] },
            erases: loss != Loss::Everything && random.random_bool(0.3),
            outage: (!has_pieces && random.random_bool(0.2)).then_some(fault),
            during: random.random_bool(0.5).then_some(Move { from, to, step, after_us }),
            damages_pieces: has_pieces && (cells - 1) * replicas > 1 && random.random_bool(0.5),
            is_quiet: random.random_bool(0.6),
            kills: (0..kills).map(|_| Moment::draw(random, cells)).collect(),
            second_loss: (loss == Loss::Volumes && random.random_bool(0.3)).then_some(second),
            volume_returns: replicas == 3 && random.random_bool(0.3),
            has_backend: false,
            has_gateways: false,
            has_cold: false,
            bug: None,
        }
    }

    /// The same with an application's backend, unless the run ends with a stopped cell.
    #[must_use]
    pub fn with_backend(self) -> Self {
        Self { has_backend: self.loss != Loss::StaleVolume, ..self }
    }

    /// The same with two gateways without storage, unless the run ends with a stopped cell.
    #[must_use]
    pub fn with_gateways(self) -> Self {
        Self { has_gateways: self.loss != Loss::StaleVolume, ..self }
    }

    /// The same with cold storage, unless the run ends with a stopped cell.
    #[must_use]
    pub fn with_cold(self) -> Self {
        Self { has_cold: self.loss != Loss::StaleVolume, ..self }
    }

    /// The same seed with a planted bug, and only the events in which that bug can show.
    #[must_use]
    pub fn with_bug(self, bug: Planted) -> Self {
        let step = Move::between(1, 0);
        Self {
            loss: if bug == Planted::NoFence { Loss::Partition } else { Loss::Volumes },
            cells: 3,
            replicas: if bug == Planted::NoFence { 3 } else { 1 },
            has_pieces: bug == Planted::PieceNotChecked,
            damages_pieces: bug == Planted::PieceNotChecked,
            interval_s: 5,
            lost: vec![0],
            erases: bug == Planted::ErasureNotRepeated,
            outage: None,
            during: (bug == Planted::SourceReleasedEarly).then_some(step),
            is_quiet: true,
            kills: Vec::new(),
            second_loss: None,
            volume_returns: false,
            has_cold: COLD_BUGS.contains(&bug),
            bug: Some(bug),
            ..self
        }
    }

    pub(super) fn sizes(&self) -> Sizes {
        let sizes = Sizes { users: 8, sends_ms: 800, replicas: self.replicas, ..Sizes::typical() };
        if self.loss == Loss::StaleVolume {
            return sizes;
        }
        let (scales, moves) =
            (vec![Scale { at_ms: 0, cells: self.cells }], Moves { interval_ms: 0, rate_kib: Some(20_000) });
        let gateways = vec![GatewayPlan::default(); if self.has_gateways { 2 } else { 0 }];
        Sizes { cells: self.cells, scales, moves: Some(moves), groups: self.has_groups, gateways, ..sizes }
    }
}

impl Move {
    /// A move that no loss interrupts.
    pub(super) const fn between(from: u32, to: u32) -> Self {
        Self { from, to, step: Step::RowsForgotten, after_us: 0 }
    }
}

impl Moment {
    fn draw(random: &mut SmallRng, cells: u32) -> Self {
        let phase = random.random_range(0..PHASES.len());
        Self { phase, after_ms: random.random_range(0..900), cell: random.random_range(0..cells) }
    }
}

//! A run's plan: all data that determines the run, in a form that can be saved, read and shrunk.

mod admin_action;
mod behaviors;
mod bugs;
mod fault;
mod gateways;
mod rates;
mod saved;
mod scale;
mod sizes;

use std::time::Duration;

use cell_types::planted::Planted;
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, SliceRandom};
use serde::{Deserialize, Serialize};

use crate::machine::Seed;
use crate::network::Direction;
pub use admin_action::{AdminAction, AdminActionKind};
pub use behaviors::{Behaviors, TTL_MS_MIN};
pub use bugs::MOVE_BUGS;
pub use fault::{Fault, FaultKind, FaultTarget, Step, Trigger};
pub use gateways::{GatewayFault, GatewayFaultKind, GatewayPlan};
pub use rates::Rates;
pub use saved::SavedPlan;
pub use scale::Scale;
pub use sizes::{Moves, Sizes};

/// The most faults in one run. With more, the cluster would never be up.
const FAULTS_MAX: usize = 16;

/// The most kinds of faults in one run. The limit makes rare combinations frequent in some runs.
const KINDS_MAX: usize = 6;

/// A triggered fault begins within this time after its step, which is enough for a few messages.
const TRIGGER_DELAY_US_MAX: u64 = 5_000;

/// The input of a run. The same plan always produces the same run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    /// The seed for everything that the plan does not specify.
    pub seed: u64,
    pub sizes: Sizes,
    pub faults: Vec<Fault>,
    /// The name of a planted bug.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bug: Option<String>,
}

impl Plan {
    /// Generates the plan of a seed, with its own mix of faults, sizes and configuration.
    pub fn of(seed: u64) -> Self {
        let mut random = Seed(seed).fork("plan", 0).rng();
        let sizes = Sizes::draw(&mut random);
        let mut kinds: Vec<usize> = (0..KINDS).collect();
        kinds.shuffle(&mut random);
        kinds.truncate(random.random_range(1..=KINDS_MAX));
        let count = random.random_range(1..=FAULTS_MAX);
        let mut faults: Vec<_> = (0..count)
            .map(|_| {
                let kind = *kinds.choose(&mut random).expect("there is at least one");
                fault(&mut random, kind, &sizes)
            })
            .collect();
        faults.sort_by_key(|fault| fault.at_ms);
        let mut plan = Self { seed, sizes, faults, bug: None };
        // These use separate random streams, so that they do not change the rest of the plan.
        plan.sizes.groups = Seed(seed).fork("groups", 0).rng().random_bool(0.4);
        plan.sizes.behaviors = Behaviors::draw(&mut Seed(seed).fork("customs", 0).rng());
        let mut random = Seed(seed).fork("big groups", 0).rng();
        if plan.sizes.groups && random.random_bool(0.4) {
            plan.sizes.inline_members_max = Some(random.random_range(1..=6));
        }
        let mut random = Seed(seed).fork("rates", 0).rng();
        plan.sizes.rates = random.random_bool(0.15).then(|| Rates::draw(&mut random));
        plan.sizes.omits_after = Seed(seed).fork("after", 0).rng().random_bool(0.25);
        if Seed(seed).fork("planner", 0).rng().random_bool(0.125) {
            let is_operated = Seed(seed).fork("operator", 0).rng().random_bool(0.5);
            return if is_operated { plan.with_operator() } else { plan.with_planner() };
        }
        match Seed(seed).fork("how many cells", 0).rng().random_range(0..6) {
            0..3 => plan,
            3..5 => plan.with_cells(2),
            _ => plan.with_cells(3),
        }
    }

    /// Adapts the plan to this many cells of at most three replicas, with ranges moving between them. The faults are
    /// distributed among the cells, and many are triggered by a step of a move.
    #[must_use]
    pub fn with_cells(mut self, cells: u32) -> Self {
        let mut random = Seed(self.seed).fork("cells", cells.into()).rng();
        self.sizes.cells = cells;
        self.sizes.scales.clear();
        self.sizes.admin_actions = None;
        self.sizes.replicas = self.sizes.replicas.min(3);
        self.sizes.moves = Some(Moves::draw(&mut random, self.sizes.body_len_max));
        for fault in &mut self.faults {
            fault.cell = random.random_range(0..cells);
            if random.random_bool(0.1) {
                fault.what = FaultKind::CutCell(direction(&mut random));
            }
            if random.random_bool(0.4) {
                let step = *Step::RANGE_STEPS.choose(&mut random).expect("there are some");
                let after_us = if random.random_bool(0.5) { 0 } else { random.random_range(0..=TRIGGER_DELAY_US_MAX) };
                fault.trigger = Some(Trigger { step, nth: None, after_us });
                // While chunks of a copy are in flight, the worst fault is a chunk that arrives late.
                if matches!(step, Step::RangeOffered | Step::RowsStaged) && random.random_bool(0.5) {
                    fault.what = FaultKind::BreakConnections { of: FaultTarget::Leader, ghosts: true };
                }
            }
        }
        self
    }

    /// Adapts the plan so that the desired number of cells changes occasionally, and the planner implements the
    /// changes.
    #[must_use]
    pub fn with_planner(self) -> Self {
        let mut random = Seed(self.seed).fork("scales", 0).rng();
        let scales = Scale::draw(&mut random, self.sizes.chaos_ms);
        let mut plan = self.with_cells(Scale::cells_ever(&scales).max(2));
        plan.sizes.scales = scales;
        for fault in &mut plan.faults {
            if random.random_bool(0.1) {
                let step =
                    *[Step::CellDecommissioned, Step::VolumeRegistered].choose(&mut random).expect("there are some");
                fault.trigger =
                    Some(Trigger { step, nth: None, after_us: random.random_range(0..=TRIGGER_DELAY_US_MAX) });
            }
        }
        plan
    }

    /// The same run with an application's backend.
    #[must_use]
    pub fn with_backend(mut self) -> Self {
        self.sizes.backend = true;
        self
    }

    /// The same run with two gateways without storage, which have faults of their own.
    #[must_use]
    pub fn with_gateways(mut self) -> Self {
        let mut random = Seed(self.seed).fork("gateways", 0).rng();
        self.sizes.gateways = (0..2).map(|_| GatewayPlan::draw(&mut random, self.sizes.chaos_ms)).collect();
        self
    }

    /// As under a planner, during a rolling upgrade from the previous release.
    #[must_use]
    pub fn with_rollout(self) -> Self {
        let mut plan = self.with_planner();
        plan.sizes.rollout_ms = Some(plan.sizes.chaos_ms / 2);
        plan
    }

    /// Like [`Self::with_planner`], but with the operator on Kubernetes and additional administrative actions.
    #[must_use]
    pub fn with_operator(self) -> Self {
        let mut plan = self.with_planner();
        let mut random = Seed(plan.seed).fork("errands", 0).rng();
        plan.sizes.admin_actions = Some(AdminAction::draw(&mut random, plan.sizes.chaos_ms));
        plan
    }

    /// Returns the planted bug, if the plan has one.
    ///
    /// # Errors
    /// If this version has no bug of that name.
    pub fn planted(&self) -> Result<Option<Planted>, String> {
        let Some(name) = &self.bug else { return Ok(None) };
        let known = Planted::ALL.iter().copied().find(|bug| bug.name() == name);
        known.map(Some).ok_or_else(|| format!("there is no planted bug called {name}"))
    }

    /// The largest possible clock skew between two cells. A cell of one replica has only that replica's clock.
    pub fn skew_between_cells(&self) -> Duration {
        let can_differ = self.sizes.replicas == 1 && (self.sizes.cells > 1 || self.sizes.moves.is_some());
        let jump_ms = |fault: &Fault| match fault.what {
            FaultKind::ClockJumps(_, ms) if can_differ => ms.unsigned_abs(),
            _ => 0,
        };
        Duration::from_millis(self.faults.iter().map(jump_ms).sum())
    }

    /// Creates a plan without faults.
    pub fn without_faults(seed: u64, sizes: Sizes) -> Self {
        Self { seed, sizes, faults: Vec::new(), bug: None }
    }
}

/// The number of fault kinds that are drawn directly.
const KINDS: usize = 19;

fn fault(random: &mut SmallRng, kind: usize, sizes: &Sizes) -> Fault {
    let draw_target = |random: &mut SmallRng| match random.random_range(0..4) {
        0 | 1 => FaultTarget::Leader,
        2 => FaultTarget::Follower,
        _ => FaultTarget::Replica(random.random_range(0..sizes.replicas)),
    };
    let target = draw_target(random);
    let what = match kind {
        0 => FaultKind::Kill(target),
        1 => FaultKind::Terminate(target),
        2 => FaultKind::PowerLoss(target),
        3 => FaultKind::PowerLossInWrite(target, random.random_range(0..60)),
        4 => FaultKind::PowerLossOfAll,
        5 => FaultKind::Pause(target),
        6 => FaultKind::LoseVolume(target),
        7 => FaultKind::BitRot(target),
        8 => FaultKind::Isolate(target, direction(random)),
        9 => FaultKind::PartitionPair(target, FaultTarget::Follower, direction(random)),
        10 => FaultKind::CutClients(target),
        11 => FaultKind::SlowLinks(target, random.random_range(5..=400)),
        12 => FaultKind::BreakConnections { of: target, ghosts: random.random_bool(0.5) },
        13 => FaultKind::DiskFull(target),
        14 => FaultKind::SyncFails(target),
        15 => FaultKind::DiskStalls(target, random.random_range(20..=1_500)),
        17 => FaultKind::RestoreVolume(target),
        16 => FaultKind::ClockJumps(target, random.random_range(-60_000..=60_000)),
        _ => FaultKind::TransferLeadership,
    };
    let for_ms =
        if random.random_bool(0.5) { random.random_range(10..=1_500) } else { random.random_range(1_500..=10_000) };
    Fault { at_ms: random.random_range(0..sizes.chaos_ms), trigger: None, for_ms, cell: 0, what }
}

fn direction(random: &mut SmallRng) -> Direction {
    *[Direction::Both, Direction::Outgoing, Direction::Incoming].choose(random).expect("there are some")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_plan_is_deterministic_and_survives_serialization() {
        let plan = Plan::of(7);
        assert_eq!(plan, Plan::of(7));
        assert_ne!(plan, Plan::of(8));
        assert_eq!(serde_json::from_str::<Plan>(&serde_json::to_string(&plan).unwrap()).unwrap(), plan);
    }

    #[test]
    fn a_plan_defaults_to_one_cell() {
        let text = serde_json::to_string(&Plan::without_faults(7, Sizes::typical())).unwrap();
        assert!(!text.contains("cell"), "{text}");
        let two = Plan::of(7).with_cells(2);
        assert_eq!(serde_json::from_str::<Plan>(&serde_json::to_string(&two).unwrap()).unwrap(), two);
        assert!(two.faults.iter().any(|fault| fault.cell == 1));
    }

    #[test]
    fn every_kind_of_fault_is_drawn() {
        let drawn: BTreeSet<_> =
            (0..300).flat_map(|seed| Plan::of(seed).faults).map(|fault| fault.what.kind()).collect();
        assert_eq!(drawn, BTreeSet::from(FaultKind::KINDS));
    }
}

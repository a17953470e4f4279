//! A run's plan: all data that determines the run, in a form that can be saved, read and shrunk.

mod bugs;
mod customs;
mod errand;
mod fault;
mod gateways;
mod kept;
mod rates;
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
pub use bugs::BUGS_OF_MOVES;
pub use customs::{Customs, STAY_MS_MIN};
pub use errand::{Errand, Task};
pub use fault::{Aim, Fault, Step, Upon, What};
pub use gateways::{GatewayFault, GatewayHarm, GatewayPlan};
pub use kept::Kept;
pub use rates::Rates;
pub use scale::Scale;
pub use sizes::{Moves, Sizes};

/// The most faults in one run. With more, the cluster would never be up.
const FAULTS_MAX: usize = 16;

/// The most kinds of faults in one run. The limit makes rare combinations frequent in some runs.
const KINDS_MAX: usize = 6;

/// A triggered fault begins within this time after its step, which is enough for a few messages.
const UPON_WITHIN_US: u64 = 5_000;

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
        let mut random = Seed(seed).fork("plan", 0).numbers();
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
        plan.sizes.groups = Seed(seed).fork("groups", 0).numbers().random_bool(0.4);
        plan.sizes.customs = Customs::draw(&mut Seed(seed).fork("customs", 0).numbers());
        let mut random = Seed(seed).fork("big groups", 0).numbers();
        if plan.sizes.groups && random.random_bool(0.4) {
            plan.sizes.inline_members_max = Some(random.random_range(1..=6));
        }
        let mut random = Seed(seed).fork("rates", 0).numbers();
        plan.sizes.rates = random.random_bool(0.15).then(|| Rates::draw(&mut random));
        plan.sizes.omits_after = Seed(seed).fork("after", 0).numbers().random_bool(0.25);
        if Seed(seed).fork("planner", 0).numbers().random_bool(0.125) {
            let is_operated = Seed(seed).fork("operator", 0).numbers().random_bool(0.5);
            return if is_operated { plan.under_an_operator() } else { plan.under_a_planner() };
        }
        match Seed(seed).fork("how many cells", 0).numbers().random_range(0..6) {
            0..3 => plan,
            3..5 => plan.over_cells(2),
            _ => plan.over_cells(3),
        }
    }

    /// Adapts the plan to this many cells of at most three replicas, with ranges moving between them. The faults are
    /// distributed among the cells, and many are triggered by a step of a move.
    #[must_use]
    pub fn over_cells(mut self, cells: u32) -> Self {
        let mut random = Seed(self.seed).fork("cells", cells.into()).numbers();
        self.sizes.cells = cells;
        self.sizes.scales.clear();
        self.sizes.errands = None;
        self.sizes.replicas = self.sizes.replicas.min(3);
        self.sizes.moves = Some(Moves::draw(&mut random, self.sizes.body_len_max));
        for fault in &mut self.faults {
            fault.cell = random.random_range(0..cells);
            if random.random_bool(0.1) {
                fault.what = What::CutCell(direction(&mut random));
            }
            if random.random_bool(0.4) {
                let step = *Step::OF_RANGES.choose(&mut random).expect("there are some");
                let after_us = if random.random_bool(0.5) { 0 } else { random.random_range(0..=UPON_WITHIN_US) };
                fault.upon = Some(Upon { step, nth: None, after_us });
                // While chunks of a copy are in flight, the worst fault is a chunk that arrives late.
                if matches!(step, Step::RangeOffered | Step::RowsStaged) && random.random_bool(0.5) {
                    fault.what = What::BreakConnections { of: Aim::Leader, ghosts: true };
                }
            }
        }
        self
    }

    /// Adapts the plan so that the desired number of cells changes occasionally, and the planner implements the
    /// changes.
    #[must_use]
    pub fn under_a_planner(self) -> Self {
        let mut random = Seed(self.seed).fork("scales", 0).numbers();
        let scales = Scale::draw(&mut random, self.sizes.chaos_ms);
        let mut plan = self.over_cells(Scale::cells_ever(&scales).max(2));
        plan.sizes.scales = scales;
        for fault in &mut plan.faults {
            if random.random_bool(0.1) {
                let step = *[Step::CellRetired, Step::VolumeRegistered].choose(&mut random).expect("there are some");
                fault.upon = Some(Upon { step, nth: None, after_us: random.random_range(0..=UPON_WITHIN_US) });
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
        let mut random = Seed(self.seed).fork("gateways", 0).numbers();
        self.sizes.gateways = (0..2).map(|_| GatewayPlan::draw(&mut random, self.sizes.chaos_ms)).collect();
        self
    }

    /// As under a planner, during a rolling upgrade from the previous release.
    #[must_use]
    pub fn with_rollout(self) -> Self {
        let mut plan = self.under_a_planner();
        plan.sizes.rollout_ms = Some(plan.sizes.chaos_ms / 2);
        plan
    }

    /// Like [`Self::with_planner`], but with the operator on Kubernetes and additional administrative actions.
    #[must_use]
    pub fn under_an_operator(self) -> Self {
        let mut plan = self.under_a_planner();
        let mut random = Seed(plan.seed).fork("errands", 0).numbers();
        plan.sizes.errands = Some(Errand::draw(&mut random, plan.sizes.chaos_ms));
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
            What::ClockJumps(_, ms) if can_differ => ms.unsigned_abs(),
            _ => 0,
        };
        Duration::from_millis(self.faults.iter().map(jump_ms).sum())
    }

    /// Creates a plan without faults.
    pub fn calm(seed: u64, sizes: Sizes) -> Self {
        Self { seed, sizes, faults: Vec::new(), bug: None }
    }
}

/// The number of fault kinds that are drawn directly.
const KINDS: usize = 19;

fn fault(random: &mut SmallRng, kind: usize, sizes: &Sizes) -> Fault {
    let aim = |random: &mut SmallRng| match random.random_range(0..4) {
        0 | 1 => Aim::Leader,
        2 => Aim::Follower,
        _ => Aim::Replica(random.random_range(0..sizes.replicas)),
    };
    let hit = aim(random);
    let what = match kind {
        0 => What::Kill(hit),
        1 => What::Terminate(hit),
        2 => What::PowerLoss(hit),
        3 => What::PowerLossInWrite(hit, random.random_range(0..60)),
        4 => What::PowerLossOfAll,
        5 => What::Pause(hit),
        6 => What::LoseVolume(hit),
        7 => What::BitRot(hit),
        8 => What::Isolate(hit, direction(random)),
        9 => What::Part(hit, Aim::Follower, direction(random)),
        10 => What::CutClients(hit),
        11 => What::SlowLinks(hit, random.random_range(5..=400)),
        12 => What::BreakConnections { of: hit, ghosts: random.random_bool(0.5) },
        13 => What::DiskFull(hit),
        14 => What::SyncFails(hit),
        15 => What::DiskStalls(hit, random.random_range(20..=1_500)),
        17 => What::RestoreVolume(hit),
        16 => What::ClockJumps(hit, random.random_range(-60_000..=60_000)),
        _ => What::HandOver,
    };
    let for_ms =
        if random.random_bool(0.5) { random.random_range(10..=1_500) } else { random.random_range(1_500..=10_000) };
    Fault { at_ms: random.random_range(0..sizes.chaos_ms), upon: None, for_ms, cell: 0, what }
}

fn direction(random: &mut SmallRng) -> Direction {
    *[Direction::Both, Direction::Outgoing, Direction::Incoming].choose(random).expect("there are some")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_seed_has_one_plan_and_it_survives_being_written_down() {
        let plan = Plan::of(7);
        assert_eq!(plan, Plan::of(7));
        assert_ne!(plan, Plan::of(8));
        assert_eq!(serde_json::from_str::<Plan>(&serde_json::to_string(&plan).unwrap()).unwrap(), plan);
    }

    #[test]
    fn a_plan_that_says_nothing_of_cells_has_one() {
        let text = serde_json::to_string(&Plan::calm(7, Sizes::usual())).unwrap();
        assert!(!text.contains("cell"), "{text}");
        let two = Plan::of(7).over_cells(2);
        assert_eq!(serde_json::from_str::<Plan>(&serde_json::to_string(&two).unwrap()).unwrap(), two);
        assert!(two.faults.iter().any(|fault| fault.cell == 1));
    }

    #[test]
    fn every_kind_of_fault_is_drawn() {
        let drawn: BTreeSet<_> =
            (0..300).flat_map(|seed| Plan::of(seed).faults).map(|fault| fault.what.kind()).collect();
        assert_eq!(drawn, BTreeSet::from(What::KINDS));
    }
}

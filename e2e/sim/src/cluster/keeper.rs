//! The control plane of runs in which the number of cells changes: the planner with a simulated executor, or the
//! operator on Kubernetes.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::operator::Operator;
use super::planner::Planner;
use super::{Cell, Cluster, LOOK};
use crate::machine::Seed;
use crate::plan::{Scale, Sizes};
use crate::story;

/// The time from healing until the cluster has the desired number of balanced cells. Cells are drained one range at a
/// time.
const DONE_WITHIN: Duration = Duration::from_secs(240);

/// The most data that must be copied in that time. Some runs copy slowly.
const COPIED_KIB_MAX: u64 = 16 << 10;

/// Clones share the same control plane.
#[derive(Clone)]
pub(super) enum Keeper {
    Planner(Planner),
    Operator(Operator),
}

impl Keeper {
    /// Returns `None` for a run with a fixed set of cells.
    pub(super) fn new(sizes: &Sizes, seed: Seed) -> Option<Self> {
        let first = sizes.scales.first()?;
        Some(match &sizes.errands {
            None => Self::Planner(Planner::new(first.cells, sizes.replicas, seed)),
            Some(errands) => Self::Operator(Operator::new(first.cells, sizes.replicas, errands.len(), seed)),
        })
    }

    /// Starts the control plane, which runs until the simulation ends.
    pub(super) fn start(&self, cluster: &Cluster) {
        match self {
            Self::Planner(planner) => drop(tokio::spawn(cluster.clone().plan(planner.clone()))),
            Self::Operator(operator) => cluster.start_kubernetes(operator),
        }
    }

    /// Changes the desired number of cells at the planned times, and schedules the planned administrative actions.
    pub(super) async fn follow(self, cluster: Cluster, Sizes { scales, errands, replicas, .. }: Sizes) {
        let began = Instant::now();
        if let Self::Operator(operator) = &self {
            for errand in errands.into_iter().flatten() {
                tokio::spawn(cluster.clone().run_errand(operator.clone(), errand, began));
            }
        }
        for Scale { at_ms, cells } in scales.into_iter().skip(1) {
            sleep_until(began + Duration::from_millis(at_ms)).await;
            story::tell(|| format!("somebody wishes for {cells} cells"));
            match &self {
                Self::Planner(planner) => planner.wish(cells, replicas),
                Self::Operator(operator) => operator.wish(cells),
            }
        }
    }

    /// Stops dropping responses.
    pub(super) fn heal(&self) {
        match self {
            Self::Planner(planner) => planner.heal(),
            Self::Operator(operator) => operator.heal(),
        }
    }

    /// Whether it has had nothing to do for a while.
    pub(super) fn rests(&self) -> bool {
        match self {
            Self::Planner(planner) => planner.rests(),
            Self::Operator(operator) => operator.rests(),
        }
    }

    /// Whether this cell is provisioned.
    pub(super) fn knows(&self, cell: u32) -> bool {
        match self {
            Self::Planner(planner) => planner.knows(cell),
            Self::Operator(operator) => operator.knows(cell),
        }
    }

    fn wished(&self) -> u32 {
        match self {
            Self::Planner(planner) => planner.wished(),
            Self::Operator(operator) => operator.wished(),
        }
    }

    /// Describes its current work, for a finding.
    fn says(&self) -> String {
        match self {
            Self::Planner(planner) => planner.says(),
            Self::Operator(operator) => operator.says(),
        }
    }
}

impl Cluster {
    /// Waits until the control plane has nothing left to do.
    ///
    /// # Errors
    /// If that takes too long, or the result differs from the desired state.
    pub async fn comes_to_rest(&self) -> Result<(), String> {
        let Some(keeper) = &self.keeper else { return Ok(()) };
        let copies = self.cells[0].sizes.moves.and_then(|moves| moves.rate_kib).map_or(0, |rate| COPIED_KIB_MAX / rate);
        let within = DONE_WITHIN + Duration::from_secs(copies);
        let rests = timeout(within, async {
            while !keeper.rests() {
                sleep(LOOK).await;
            }
        });
        if rests.await.is_err() {
            return Err(format!("there is no rest after {within:?}: {}", keeper.says()));
        }
        let runs = |cell: &&Cell| cell.replicas.iter().any(|replica| replica.process().is_some());
        let (count, wished) = (self.cells.iter().filter(runs).count(), keeper.wished());
        if u32::try_from(count) != Ok(wished) {
            return Err(format!("there are {count} cells, and {wished} are wished for"));
        }
        if let Keeper::Operator(operator) = keeper { operator.check(self.cells[0].sizes.replicas) } else { Ok(()) }
    }
}

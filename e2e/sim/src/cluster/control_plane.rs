//! The control plane of runs in which the number of cells changes: the planner with a simulated executor, or the
//! operator on Kubernetes.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::operator::Operator;
use super::planner::Planner;
use super::{Cell, Cluster, POLL_INTERVAL};
use crate::machine::Seed;
use crate::plan::{Scale, Sizes};
use crate::trace;

/// The time from healing until the cluster has the desired number of balanced cells. Cells are drained one range at a
/// time.
const DONE_WITHIN: Duration = Duration::from_secs(240);

/// The most data that must be copied in that time. Some runs copy slowly.
const COPIED_KIB_MAX: u64 = 16 << 10;

/// Clones share the same control plane.
#[derive(Clone)]
pub(super) enum ControlPlane {
    Planner(Planner),
    Operator(Operator),
}

impl ControlPlane {
    /// Returns `None` for a run with a fixed set of cells.
    pub(super) fn new(sizes: &Sizes, seed: Seed) -> Option<Self> {
        let first = sizes.scales.first()?;
        Some(match &sizes.admin_actions {
            None => Self::Planner(Planner::new(first.cells, sizes.replicas, seed)),
            Some(admin_actions) => {
                Self::Operator(Operator::new(first.cells, sizes.replicas, admin_actions.len(), seed))
            }
        })
    }

    /// Starts the control plane, which runs until the simulation ends.
    pub(super) fn start(&self, cluster: &Cluster) {
        match self {
            Self::Planner(planner) => drop(tokio::spawn(cluster.clone().run_planner(planner.clone()))),
            Self::Operator(operator) => cluster.start_kubernetes(operator),
        }
    }

    /// Changes the desired number of cells at the planned times, and schedules the planned administrative actions.
    pub(super) async fn run_schedule(self, cluster: Cluster, Sizes { scales, admin_actions, replicas, .. }: Sizes) {
        let began = Instant::now();
        if let Self::Operator(operator) = &self {
            for action in admin_actions.into_iter().flatten() {
                tokio::spawn(cluster.clone().run_admin_action(operator.clone(), action, began));
            }
        }
        for Scale { at_ms, cells } in scales.into_iter().skip(1) {
            sleep_until(began + Duration::from_millis(at_ms)).await;
            trace::log(|| format!("somebody wishes for {cells} cells"));
            match &self {
                Self::Planner(planner) => planner.set_cells(cells, replicas),
                Self::Operator(operator) => operator.set_cells(cells),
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
    pub(super) fn is_idle(&self) -> bool {
        match self {
            Self::Planner(planner) => planner.is_idle(),
            Self::Operator(operator) => operator.is_idle(),
        }
    }

    /// Whether this cell is provisioned.
    pub(super) fn has_cell(&self, cell: u32) -> bool {
        match self {
            Self::Planner(planner) => planner.has_cell(cell),
            Self::Operator(operator) => operator.has_cell(cell),
        }
    }

    fn desired_cells(&self) -> u32 {
        match self {
            Self::Planner(planner) => planner.desired_cells(),
            Self::Operator(operator) => operator.desired_cells(),
        }
    }

    /// Describes its current work, for a finding.
    fn describe(&self) -> String {
        match self {
            Self::Planner(planner) => planner.describe(),
            Self::Operator(operator) => operator.describe(),
        }
    }
}

impl Cluster {
    /// Waits until the control plane has nothing left to do.
    ///
    /// # Errors
    /// If that takes too long, or the result differs from the desired state.
    pub async fn wait_until_converged(&self) -> Result<(), String> {
        let Some(control_plane) = &self.control_plane else { return Ok(()) };
        let copies = self.cells[0].sizes.moves.and_then(|moves| moves.rate_kib).map_or(0, |rate| COPIED_KIB_MAX / rate);
        let within = DONE_WITHIN + Duration::from_secs(copies);
        let idle = timeout(within, async {
            while !control_plane.is_idle() {
                sleep(POLL_INTERVAL).await;
            }
        });
        if idle.await.is_err() {
            return Err(format!("there is no rest after {within:?}: {}", control_plane.describe()));
        }
        let runs = |cell: &&Cell| cell.replicas.iter().any(|replica| replica.process().is_some());
        let (count, desired_cells) = (self.cells.iter().filter(runs).count(), control_plane.desired_cells());
        if u32::try_from(count) != Ok(desired_cells) {
            return Err(format!("there are {count} cells, and {desired_cells} are wished for"));
        }
        if let ControlPlane::Operator(operator) = control_plane {
            operator.check(self.cells[0].sizes.replicas)
        } else {
            Ok(())
        }
    }
}

//! Measures the traffic of an idle cluster, and the traffic that one range move adds to it.

use std::time::Duration;

use ::planner::manual_moves::RequestedMove;
use anyhow::ensure;
use tokio::task::LocalSet;
use tokio::time::{Instant, sleep};

use super::fleet::Fleet;
use super::user::Users;
use super::{WAIT_MAX, keys, planner};
use crate::machine::{self, Seed};
use crate::network::{Traffic, Window, cell_name};
use crate::trace;

const IDLE_WINDOW: Duration = Duration::from_secs(30);

/// The wait for the last effects of opened sessions or a completed move.
const AFTERMATH: Duration = Duration::from_secs(5);

/// Every window is a multiple of this, and thus of the periods of keepalives and gossip. Otherwise the subtraction of the idle
/// traffic would leave part of a period, which at 1,000 cells is far more than a move causes.
const WINDOW_UNIT_S: u64 = 10;

const RECONCILE_INTERVAL: Duration = Duration::from_secs(1);

/// The delay between the sessions that one process opens, so that no peer port is flooded.
const CONNECT_INTERVAL: Duration = Duration::from_millis(20);

/// The cell whose first range moves to the last cell.
const SOURCE: u32 = 1;

/// The result of [`control`].
#[derive(Debug, Clone)]
pub struct Control {
    pub cells: u32,
    /// The traffic without clients.
    pub idle: Window,
    /// The number of session links of each process, with one session on each.
    pub links: u32,
    /// The traffic with those sessions connected and silent.
    pub linked: Window,
    /// The traffic from the move request until shortly after the planner is done and every process knows the new owner.
    pub moving: Window,
}

impl Control {
    /// What the move added to the traffic of the idle cluster with its sessions.
    pub fn caused_by_move(&self) -> Traffic {
        self.moving.above(&self.linked)
    }
}

/// During the move, each process has sessions at `linked_percent` of the cells. The number of links thus grows with the square of
/// the number of cells, as in production, where every gateway has sessions at every cell.
///
/// # Errors
/// If a process or session fails, or the cluster does not converge.
pub fn control(cells: u32, linked_percent: u32, seed: Seed) -> anyhow::Result<Control> {
    let links = (cells * linked_percent).div_ceil(100).clamp(1, cells - 1);
    machine::run(seed, || async move { LocalSet::new().run_until(Box::pin(measure(cells, links, seed))).await })
}

async fn measure(cells: u32, links: u32, seed: Seed) -> anyhow::Result<Control> {
    trace::begin(false);
    let fleet = Fleet::start(cells, seed).await?;
    let idle = fleet.network.measure(sleep(IDLE_WINDOW)).await.0;

    let (homes, mut users) = (keys::users(cells, links as usize), Users::new(fleet.network.clone()));
    for link in 0..links {
        for (home, residents) in (0..).zip(&homes) {
            users.connect(residents[link as usize].clone(), (home + 1 + link) % cells);
        }
        sleep(CONNECT_INTERVAL).await;
    }
    users.settle().await?;
    sleep(AFTERMATH).await;
    let linked = fleet.network.measure(sleep(IDLE_WINDOW)).await.0;

    let wanted = RequestedMove { range: keys::ranges(SOURCE, cells)[0], to: cell_name(cells - 1) };
    let (moving, moved) = fleet.network.measure(move_range(&fleet, wanted)).await;
    moved?;

    // The sessions of the moved range must have followed it. The first user has another home cell.
    for resident in &homes[SOURCE as usize] {
        users.send(0, resident)?;
        sleep(CONNECT_INTERVAL).await;
    }
    users.settle().await?;
    fleet.check()?;
    Ok(Control { cells, idle, links, linked, moving })
}

async fn move_range(fleet: &Fleet, wanted: RequestedMove) -> anyhow::Result<()> {
    let began = Instant::now();
    let is_known = || fleet.nodes.iter().all(|node| node.assembly.descriptors.owns(&wanted.to, wanted.range.start()));
    while !(planner::reconcile(fleet, std::slice::from_ref(&wanted)).await? && is_known()) {
        ensure!(began.elapsed() < WAIT_MAX, "timed out waiting until every process knows the range's new owner");
        sleep(RECONCILE_INTERVAL).await;
    }
    let length = Duration::from_secs((began.elapsed() + AFTERMATH).as_secs().next_multiple_of(WINDOW_UNIT_S));
    tokio::time::sleep_until(began + length).await;
    Ok(())
}

//! A cluster of cells on simulated machines and one network, bootstrapped and managed as a planner would.

mod cell;
mod control_plane;
mod faults;
mod gateway;
mod monitor;
mod nodes;
mod operator;
mod planner;
mod push_provider;
mod ranges;
mod replica;
mod rollout;
mod steps;
mod users;

use std::sync::Arc;
use std::time::Duration;

use cell_server::cluster::gossip::DescriptorSet;
use cell_types::UserId;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::check::Checks;
use crate::client::RunPhase;
use crate::machine::Seed;
use crate::network::{Host, Network, cell_name};
use crate::plan::{Moves, Sizes};
pub use cell::Cell;
use control_plane::ControlPlane;
pub use gateway::Gateway;
pub use push_provider::PUSH_PROVIDER;
pub use replica::Replica;

const CLUSTER: &str = "sim";

const PEER_TOKEN: &str = "the cluster's secret";

/// Signs users' tokens.
pub const TOKEN_KEY: &[u8] = b"the issuer's secret";

/// The interval for polling slow conditions.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// All cells and gateways of a run.
#[derive(Clone)]
pub struct Cluster {
    /// The cells, indexed by number.
    pub cells: Vec<Cell>,
    /// The gateways without storage.
    pub gateways: Vec<Arc<Gateway>>,
    pub network: Network,
    moves: Option<Moves>,
    control_plane: Option<ControlPlane>,
    checks: Checks,
}

impl Cluster {
    /// Creates the machines without starting them.
    pub fn new(sizes: &Sizes, seed: Seed, began: Instant, checks: &Checks) -> Self {
        let network = Network::new(seed.fork("network", 0), sizes.link_quality);
        let cell = |number| {
            // The first cell's seed does not depend on the number of cells.
            let seed = if number == 0 { seed } else { seed.fork("cell", u64::from(number)) };
            Cell::new(number, sizes, seed, began, &network, checks)
        };
        let cells = (0..sizes.cells).map(cell).collect();
        let control_plane = ControlPlane::new(sizes, seed);
        let gateways = Gateway::all(sizes, seed, began, &network, checks);
        Self { cells, gateways, network, moves: sizes.moves, control_plane, checks: checks.clone() }
    }

    pub fn replicas(&self) -> impl Iterator<Item = &Arc<Replica>> {
        self.cells.iter().flat_map(|cell| &cell.replicas)
    }

    /// A random replica, preferably a running one.
    pub fn random_replica(&self, random: &mut SmallRng) -> Arc<Replica> {
        let running: Vec<_> = self.replicas().filter(|replica| replica.assembly().is_some()).collect();
        running.choose(random).copied().unwrap_or(&self.cells[0].replicas[0]).clone()
    }

    /// The existing cells: all of them, unless a control plane bootstraps and decommissions cells.
    pub fn present(&self) -> impl Iterator<Item = &Cell> {
        self.cells
            .iter()
            .filter(|cell| self.control_plane.as_ref().is_none_or(|control_plane| control_plane.has_cell(cell.number)))
    }

    /// The cells that exist for the whole run. A planner never decommissions the first cell.
    pub fn permanent(&self) -> &[Cell] {
        if self.control_plane.is_some() { &self.cells[..1] } else { &self.cells }
    }

    /// The hosts that the device with this number connects to. Adjacent replicas in the list belong to different cells.
    pub fn addresses(&self, device: u32) -> Vec<Host> {
        let mut slots: Vec<_> = self.replicas().map(|replica| replica.slot).collect();
        slots.sort_by_key(|slot| (slot.number, slot.cell));
        let replicas = slots.into_iter().map(Host::Replica);
        let gateways = self.gateways.iter().map(|gateway| gateway.host);
        match device % 3 {
            0 if !self.gateways.is_empty() => gateways.collect(),
            1 => gateways.chain(replicas).collect(),
            _ => replicas.collect(),
        }
    }

    /// Stops all machines.
    pub fn stop(&self) {
        self.replicas().for_each(|replica| replica.hold());
        self.gateways.iter().for_each(|gateway| gateway.kill());
    }

    /// Starts the machines, or leaves that to the control plane.
    pub fn start(&self) {
        if let Some(control_plane) = &self.control_plane {
            self.replicas().for_each(|replica| replica.hold());
            control_plane.start(self);
        }
        self.cells.iter().for_each(Cell::start);
        self.gateways.iter().for_each(|gateway| gateway.start());
    }

    /// Bootstraps the cells one by one, unless a control plane does so.
    pub async fn bootstrap(&self) {
        if self.control_plane.is_some() {
            return;
        }
        for cell in &self.cells {
            cell.bootstrap().await;
        }
    }

    /// Spawns the background tasks: monitoring until the run ends, and maintenance and planned changes while users
    /// chat.
    pub fn spawn_background_tasks(
        &self,
        users: &[UserId],
        checks: &Checks,
        run_phase: &watch::Receiver<RunPhase>,
        seed: Seed,
    ) {
        if let Some(control_plane) = self.control_plane.clone() {
            tokio::spawn(control_plane.run_schedule(self.clone(), self.cells[0].sizes.clone()));
        } else if let Some(moves) = self.moves {
            let random = seed.fork("ranges", 0).rng();
            tokio::spawn(self.clone().rearrange(random, moves.interval_ms, run_phase.clone()));
        }
        if let Some(within_ms) = self.cells[0].sizes.rollout_ms {
            tokio::spawn(self.clone().roll_out(Duration::from_millis(within_ms), seed.fork("rollout", 0).rng()));
        }
        for cell in &self.cells {
            tokio::spawn(cell.clone().monitor(users.to_vec(), checks.clone()));
            tokio::spawn(cell.clone().maintain(run_phase.clone()));
        }
    }

    pub fn is_healthy(&self) -> bool {
        self.permanent().iter().all(Cell::is_healthy)
    }

    /// Whether no range, row or message is in transit between cells, and no move is planned.
    pub fn is_idle(&self) -> bool {
        self.control_plane.as_ref().is_none_or(ControlPlane::is_idle)
            && (self.cells.len() == 1 || self.present().all(Cell::is_idle))
    }

    /// Lists the processes that lack the owner of a range or that cell's address, each with one such range. Replicas of
    /// decommissioned cells are exempt.
    pub fn stale_directories(&self) -> Vec<String> {
        let owned = self.cells.iter().filter_map(|cell| Some((cell_name(cell.number), cell.topology()?.ranges)));
        let owned: Vec<_> = owned.collect();
        let unknown = |descriptors: &DescriptorSet| {
            let mut all = owned.iter().flat_map(|(cell, ranges)| ranges.iter().map(move |(range, _)| (cell, range)));
            all.find(|(cell, range)| !descriptors.owns(cell, range.start()) || !descriptors.knows(cell))
                .map(|(cell, range)| format!("{range} of {cell}"))
        };
        let process = |replica: &Arc<Replica>| {
            let assembly =
                replica.assembly().filter(|at| !at.descriptors.is_decommissioned(&cell_name(replica.slot.cell)))?;
            let descriptors = &assembly.descriptors;
            Some(format!("{}: {}, with news of {:?}", replica.slot, unknown(descriptors)?, descriptors.versions()))
        };
        let gateway = |gateway: &Arc<Gateway>| {
            let lacks = gateway.why_not_ready().or_else(|| unknown(&gateway.assembly()?.descriptors))?;
            Some(format!("{}: {lacks}", gateway.host))
        };
        self.replicas().filter_map(process).chain(self.gateways.iter().filter_map(gateway)).collect()
    }

    /// Waits until every permanent cell has served a read.
    pub async fn wait_until_serving(&self) {
        for cell in self.permanent() {
            while !cell.serves().await {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
    }

    /// Reverts all faults of the machines and the network.
    pub fn heal(&self) {
        self.network.heal();
        self.control_plane.iter().for_each(ControlPlane::heal);
        self.replicas().for_each(|replica| replica.heal());
    }
}

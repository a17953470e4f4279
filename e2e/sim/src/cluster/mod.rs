//! A cluster of cells on simulated machines and one network, bootstrapped and managed as a planner would.

mod carrier;
mod cell;
mod gateway;
mod hurt;
mod keeper;
mod nodes;
mod notes;
mod operator;
mod planner;
mod ranges;
mod replica;
mod rollout;
mod steps;
mod users;

use std::sync::Arc;
use std::time::Duration;

use cell_server::gossip::Board;
use cell_types::UserId;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::check::Checks;
use crate::client::Mood;
use crate::machine::Seed;
use crate::network::{Host, Network, cell_name};
use crate::plan::{Moves, Sizes};
pub use carrier::PUSH_PROVIDER;
pub use cell::Cell;
pub use gateway::Gateway;
use keeper::Keeper;
pub use replica::Replica;

const CLUSTER: &str = "sim";

const PEER_TOKEN: &str = "the cluster's secret";

/// Signs users' tokens.
pub const TOKEN_KEY: &[u8] = b"the issuer's secret";

/// The interval for polling slow conditions.
const LOOK: Duration = Duration::from_millis(50);

/// All cells and gateways of a run.
#[derive(Clone)]
pub struct Cluster {
    /// The cells, indexed by number.
    pub cells: Vec<Cell>,
    /// The gateways without storage.
    pub gateways: Vec<Arc<Gateway>>,
    pub network: Network,
    moves: Option<Moves>,
    keeper: Option<Keeper>,
    checks: Checks,
}

impl Cluster {
    /// Creates the machines without starting them.
    pub fn new(sizes: &Sizes, seed: Seed, began: Instant, checks: &Checks) -> Self {
        let network = Network::new(seed.fork("network", 0), sizes.weather);
        let cell = |number| {
            // The first cell's seed does not depend on the number of cells.
            let seed = if number == 0 { seed } else { seed.fork("cell", u64::from(number)) };
            Cell::new(number, sizes, seed, began, &network, checks)
        };
        let cells = (0..sizes.cells).map(cell).collect();
        let keeper = Keeper::new(sizes, seed);
        let gateways = Gateway::all(sizes, seed, began, &network, checks);
        Self { cells, gateways, network, moves: sizes.moves, keeper, checks: checks.clone() }
    }

    pub fn replicas(&self) -> impl Iterator<Item = &Arc<Replica>> {
        self.cells.iter().flat_map(|cell| &cell.replicas)
    }

    /// A random replica, preferably a running one.
    pub fn some_replica(&self, random: &mut SmallRng) -> Arc<Replica> {
        let running: Vec<_> = self.replicas().filter(|replica| replica.assembly().is_some()).collect();
        running.choose(random).copied().unwrap_or(&self.cells[0].replicas[0]).clone()
    }

    /// The existing cells: all of them, unless a control plane bootstraps and decommissions cells.
    pub fn present(&self) -> impl Iterator<Item = &Cell> {
        self.cells.iter().filter(|cell| self.keeper.as_ref().is_none_or(|keeper| keeper.knows(cell.number)))
    }

    /// The cells that exist for the whole run. A planner never decommissions the first cell.
    pub fn lasting(&self) -> &[Cell] {
        if self.keeper.is_some() { &self.cells[..1] } else { &self.cells }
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
    pub fn end(&self) {
        self.replicas().for_each(|replica| replica.hold());
        self.gateways.iter().for_each(|gateway| gateway.kill());
    }

    /// Starts the machines, or leaves that to the control plane.
    pub fn start(&self) {
        if let Some(keeper) = &self.keeper {
            self.replicas().for_each(|replica| replica.hold());
            keeper.start(self);
        }
        self.cells.iter().for_each(Cell::start);
        self.gateways.iter().for_each(|gateway| gateway.start());
    }

    /// Bootstraps the cells one by one, unless a control plane does so.
    pub async fn found(&self) {
        if self.keeper.is_some() {
            return;
        }
        for cell in &self.cells {
            cell.found().await;
        }
    }

    /// Spawns the background tasks: monitoring until the run ends, and maintenance and planned changes while users
    /// chat.
    pub fn attend(&self, users: &[UserId], checks: &Checks, mood: &watch::Receiver<Mood>, seed: Seed) {
        if let Some(keeper) = self.keeper.clone() {
            tokio::spawn(keeper.follow(self.clone(), self.cells[0].sizes.clone()));
        } else if let Some(moves) = self.moves {
            let random = seed.fork("ranges", 0).numbers();
            tokio::spawn(self.clone().rearrange(random, moves.wishes_ms, mood.clone()));
        }
        if let Some(within_ms) = self.cells[0].sizes.rollout_ms {
            tokio::spawn(self.clone().roll_out(Duration::from_millis(within_ms), seed.fork("rollout", 0).numbers()));
        }
        for cell in &self.cells {
            tokio::spawn(cell.clone().take_notes(users.to_vec(), checks.clone()));
            tokio::spawn(cell.clone().look_after(mood.clone()));
        }
    }

    pub fn is_whole(&self) -> bool {
        self.lasting().iter().all(Cell::is_whole)
    }

    /// Whether no range, row or message is in transit between cells, and no move is planned.
    pub fn is_at_rest(&self) -> bool {
        self.keeper.as_ref().is_none_or(Keeper::rests)
            && (self.cells.len() == 1 || self.present().all(Cell::is_at_rest))
    }

    /// Lists the processes that lack the owner of a range or that cell's address, each with one such range. Replicas of
    /// decommissioned cells are exempt.
    pub fn ignorant(&self) -> Vec<String> {
        let owned = self.cells.iter().filter_map(|cell| Some((cell_name(cell.number), cell.made()?.ranges)));
        let owned: Vec<_> = owned.collect();
        let unknown = |board: &Board| {
            let mut all = owned.iter().flat_map(|(cell, ranges)| ranges.iter().map(move |(range, _)| (cell, range)));
            all.find(|(cell, range)| !board.owns(cell, range.start()) || !board.knows(cell))
                .map(|(cell, range)| format!("{range} of {cell}"))
        };
        let process = |replica: &Arc<Replica>| {
            let assembly = replica.assembly().filter(|at| !at.board.has_ended(&cell_name(replica.slot.cell)))?;
            let board = &assembly.board;
            Some(format!("{}: {}, with news of {:?}", replica.slot, unknown(board)?, board.versions()))
        };
        let gateway = |gateway: &Arc<Gateway>| {
            let lacks = gateway.why_not_ready().or_else(|| unknown(&gateway.assembly()?.board))?;
            Some(format!("{}: {lacks}", gateway.host))
        };
        self.replicas().filter_map(process).chain(self.gateways.iter().filter_map(gateway)).collect()
    }

    /// Waits until every permanent cell has served a read.
    pub async fn serves(&self) {
        for cell in self.lasting() {
            while !cell.serves().await {
                tokio::time::sleep(LOOK).await;
            }
        }
    }

    /// Reverts all faults of the machines and the network.
    pub fn heal(&self) {
        self.network.heal();
        self.keeper.iter().for_each(Keeper::heal);
        self.replicas().for_each(|replica| replica.heal());
    }
}

//! Starts and bootstraps many cells of one replica each.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use cell_gateway::token::{JwtKey, JwtKeys, JwtRules};
use cell_server::cluster::peers::LocalIdentity;
use cell_server::common::application::Application;
use cell_server::durability::backup::Stores;
use cell_server::process::assembly::{Assembly, CrossCellOptions, Limits, Machine};
use cell_server::routing::mover::MoveRate;
use cell_types::{ClusterId, Epoch, Incarnation, Level, ReplicaCount};
use futures_util::future::try_join_all;
use planner::BootstrapRecord;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::{keys, wait_until};
use crate::cluster::TOKEN_KEY;
use crate::disk::Disk;
use crate::machine::{Process, Seed, SeededEntropy, Timing, WallClock};
use crate::network::{Host, LinkQuality, Network, Port, SimulatedWire, Slot, cell_name, socket};

/// The latency within one data center.
const LINK_QUALITY: LinkQuality = LinkQuality { latency_us: (200, 2_000), loss: 0.0 };
const TIMING: Timing = Timing { yields: 0.0, disk_us: (50, 500) };

/// Processes start at different times within this period, so that their timers are not in step.
const STARTS_WITHIN_MS: u64 = 1_000;

/// Each process knows the addresses of the first few cells, and learns of the others by gossip.
const SEEDS: u32 = 4;

/// The wait until descriptor changes after bootstrap, such as a cell's first signing key, have reached every process.
const SETTLING: Duration = Duration::from_secs(20);

pub(super) const INCARNATION: Incarnation = Incarnation::new(1);

/// The cells of one run. Dropping it kills their processes.
pub(super) struct Fleet {
    pub(super) network: Network,
    /// The nodes, indexed by cell number.
    pub(super) nodes: Vec<Node>,
}

/// The only replica of a cell.
pub(super) struct Node {
    pub(super) slot: Slot,
    pub(super) process: Process,
    pub(super) assembly: Assembly,
    pub(super) record: BootstrapRecord,
}

pub(super) fn cluster() -> ClusterId {
    "many".parse().expect("a cluster's name")
}

pub(super) fn slot(cell: u32) -> Slot {
    Slot { cell, number: 0 }
}

impl Fleet {
    /// Returns when every process knows every cell and the cluster is idle.
    pub(super) async fn start(cells: u32, seed: Seed) -> anyhow::Result<Self> {
        let (network, began) = (Network::new(seed.fork("network", 0), LINK_QUALITY), Instant::now());
        let start = |cell| Node::start(slot(cell), cells, seed.fork("cell", cell.into()), &network, began);
        let nodes = try_join_all((0..cells).map(|cell| Box::pin(start(cell)))).await?;
        let fleet = Self { network, nodes };
        let knows_all = |node: &Node| node.assembly.descriptors.cells().len() == fleet.nodes.len();
        wait_until("every process knows every cell", || fleet.nodes.iter().all(knows_all)).await?;
        sleep(SETTLING).await;
        fleet.check()?;
        Ok(fleet)
    }

    /// Fails if a process has stopped, because it would be missing from the figures.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        for node in &self.nodes {
            let fatal = node.assembly.replica.status().borrow().fatal.clone();
            if let Some(why) = node.process.take_panic().or(fatal) {
                bail!("{} has stopped: {why}", node.slot);
            }
        }
        Ok(())
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        for node in &self.nodes {
            node.process.kill();
            self.network.close(Host::Replica(node.slot));
        }
    }
}

impl Node {
    async fn start(slot: Slot, cells: u32, seed: Seed, network: &Network, began: Instant) -> anyhow::Result<Self> {
        sleep(Duration::from_millis(seed.fork("start", 0).0 % STARTS_WITHIN_MS)).await;
        let process = Process::new(slot.to_string(), seed.fork("process", 0), TIMING);
        let machine = Machine {
            wire: Arc::new(SimulatedWire::new(network.clone(), Host::Replica(slot))),
            volume: Disk::new(seed.fork("disk", 0).0).mount(),
            clock: Arc::new(WallClock::new(began)),
            entropy: Arc::new(SeededEntropy::new(seed.fork("entropy", 0))),
            push_transport: None,
            stores: Stores::default(),
            application: Application::default(),
        };
        let assembly = inside(&process, assemble(slot, machine)).await??;
        let (gateway, serving) = (assembly.gateway.clone(), process.clone());
        network.listen(Host::Replica(slot), Port::Clients, move |_, connection| {
            serving.enter(|| gateway.serve(socket(connection), SocketAddr::from(([127, 0, 0, 1], 1))));
        });
        let record = inside(&process, bootstrap(slot, cells, assembly.replica.clone())).await??;
        Ok(Self { slot, process, assembly, record })
    }
}

/// Runs a future as a task of a process.
pub(super) async fn inside<T: Send + 'static>(
    process: &Process,
    work: impl Future<Output = T> + Send + 'static,
) -> anyhow::Result<T> {
    let (sender, result) = oneshot::channel();
    process.spawn(async move {
        // The receiver is dropped only if the run has already failed.
        drop(sender.send(work.await));
    });
    result.await.with_context(|| format!("{} has stopped: {:?}", process.name(), process.take_panic()))
}

async fn assemble(own: Slot, machine: Machine) -> Result<Assembly, cell_raft::Error> {
    let (cell, replica) = (cell_name(own.cell), own.name());
    let options = cell_raft::Options::new((cluster(), cell.clone(), INCARNATION), replica.clone(), vec![own.name()]);
    let local_identity =
        LocalIdentity { cluster: cluster(), cell, incarnation: INCARNATION, replica, token: "secret".into() };
    let rules =
        JwtRules::new(JwtKeys::fixed(JwtKey::shared_secret(TOKEN_KEY).expect("the key is not empty")), None, None);
    let seeds = (0..SEEDS.min(own.cell)).map(|cell| slot(cell).name()).collect();
    let neighbours = CrossCellOptions { seeds, move_rate: MoveRate::Adaptive };
    Box::pin(Assembly::start(options, Limits::default(), local_identity, rules, neighbours, machine)).await
}

/// Bootstraps a cell with its share of the keys, which saves a move per cell.
async fn bootstrap(slot: Slot, cells: u32, replica: cell_raft::Replica) -> anyhow::Result<BootstrapRecord> {
    let mut status = replica.status();
    let volume = status.wait_for(|status| status.volume.is_some()).await?.volume.expect("it was awaited");
    let record = BootstrapRecord {
        cluster: cluster(),
        cell: cell_name(slot.cell),
        incarnation: INCARNATION,
        initial_members: [(slot.name(), volume)].into(),
        voters: ReplicaCount::One,
        ranges: keys::ranges(slot.cell, cells).map(|range| (range, Epoch::new(1))).into(),
    };
    let for_raft = cell_raft::BootstrapRecord {
        cluster: cluster(),
        cell: record.cell.clone(),
        incarnation: INCARNATION,
        initial_members: vec![(slot.name(), volume)],
        voters: 1,
        ranges: record.ranges.clone(),
    };
    replica.bootstrap(for_raft, Level::NEWEST).await.with_context(|| format!("failed to bootstrap {slot}"))?;
    Ok(record)
}

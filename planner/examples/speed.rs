//! How long one plan takes for 1,000 cells with 10,000 ranges, or for another number of cells: `cargo run --release -p planner
//! --example speed 10000`.

use std::time::Duration;

use cell_types::{
    CellName, Epoch, KeyRange, Level, Lifecycle, NodeId, PlacementKey, RangeLoad, ReplicaCount, ReplicaName,
    ReplicaStatus, Role, VolumeId,
};
use planner::{BootstrapRecord, Desired, Limits, Observed, ObservedCell, Process, Slot, Tokens, assess, plan};

pub(crate) const CELLS: u32 = 1_000;
const RANGES_PER_CELL: u32 = 10;

/// Enough runs for a stable median.
const RUNS: usize = 11;

#[allow(dead_code, reason = "a test uses this file as a module")]
fn main() {
    let cells = std::env::args().nth(1).map_or(CELLS, |cells| cells.parse().expect("a number of cells"));
    let (desired, observed) = large_cluster(cells);
    let median = |run: &dyn Fn()| {
        let mut times: Vec<Duration> = (0..RUNS).map(|_| time(run)).collect();
        times.sort();
        times[RUNS / 2]
    };
    println!("{cells} cells, {} ranges, {} actions", cells * RANGES_PER_CELL, plan(&desired, &observed).len());
    println!("plan:   {:?}", median(&|| drop(plan(&desired, &observed))));
    println!("assess: {:?}", median(&|| drop(assess(&desired, &observed))));
}

#[expect(clippy::disallowed_methods, reason = "a benchmark measures real time")]
pub(crate) fn time(run: impl Fn()) -> Duration {
    let start = std::time::Instant::now();
    run();
    start.elapsed()
}

/// Cells of three replicas with uneven loads, so that the planner has a decision to make for every cell.
pub(crate) fn large_cluster(count: u32) -> (Desired, Observed) {
    let cluster = "large".parse().expect("a valid name");
    let desired = Desired::new(cluster, count, ReplicaCount::Three, Tokens::default(), Limits::default());
    let cells = (0..count).map(|number| {
        let name: CellName = format!("c{number}").parse().expect("a valid name");
        let cell = cell(&name, number, count);
        (name, cell)
    });
    let observed = Observed { cells: cells.collect(), next_cell: count, ..Observed::default() };
    (desired.expect("a possible number of cells"), observed)
}

fn cell(name: &CellName, number: u32, count: u32) -> ObservedCell {
    let replicas: Vec<ReplicaName> = (0..3).map(|ordinal| ReplicaName::in_cell(name, ordinal)).collect();
    let slots = replicas.iter().enumerate().map(|(ordinal, replica)| {
        let leads = ordinal == 0;
        let status = ReplicaStatus {
            volume: VolumeId::new(u128::from(number) * 3 + ordinal as u128),
            node: Some(NodeId::new(ordinal as u64 + 1)),
            lifecycle: Lifecycle::Running,
            role: if leads { Role::Leader } else { Role::Follower },
            raft_term: 1,
            level: Level::NEWEST,
            level_supported: Level::NEWEST,
            voters: replicas.iter().cloned().collect(),
            desired_voters: Some(ReplicaCount::Three),
            ranges: ranges(number, count).map(|range| (range, Epoch::new(1))).collect(),
            loads: ranges(number, count).filter(|_| leads).map(|range| load(range, number)).collect(),
            serving: leads,
            ..ReplicaStatus::new(
                cell_types::CellIdentity {
                    cluster: "chat".parse().expect("a name"),
                    cell: "c0".parse().expect("a name"),
                    incarnation: cell_types::Incarnation::FIRST,
                },
                "c0-0".parse().expect("a name"),
            )
        };
        (
            replica.clone(),
            Slot { volume_exists: true, process: Process::Running, status: Some(status), ..Slot::default() },
        )
    });
    let bootstrap = BootstrapRecord {
        cluster: "large".parse().expect("a valid name"),
        cell: name.clone(),
        incarnation: cell_types::Incarnation::new(1),
        initial_members: Default::default(),
        voters: ReplicaCount::Three,
        ranges: Vec::new(),
    };
    ObservedCell {
        bootstrap: Some(bootstrap),
        bootstrap_confirmed: true,
        slots: slots.collect(),
        ..ObservedCell::default()
    }
}

/// Each cell owns one range in each tenth of the key space.
fn ranges(cell: u32, cells: u32) -> impl Iterator<Item = KeyRange> {
    let count = u128::from(cells * RANGES_PER_CELL);
    (0..RANGES_PER_CELL).map(move |tenth| {
        let index = u128::from(tenth * cells + cell);
        let at = |index: u128| KeyRange::ALL.len() * index / count;
        let start = u64::try_from(at(index)).expect("below the end of the key space");
        KeyRange::new(PlacementKey::new(start), at(index + 1)).expect("not empty")
    })
}

/// Some cells carry ten times as much as others.
fn load(range: KeyRange, cell: u32) -> RangeLoad {
    let messages_per_s = u64::from(cell % 10 + 1) * 50;
    RangeLoad {
        range,
        epoch: Epoch::new(1),
        millimessages_per_s: messages_per_s * 1_000,
        peak_millimessages_per_s: messages_per_s * 1_000,
        bytes: messages_per_s * 1_000_000,
        sessions: 100,
        middle: None,
    }
}

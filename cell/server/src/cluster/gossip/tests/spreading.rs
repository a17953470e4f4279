//! How descriptors and marks spread, and what that costs.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cell_types::{Era, Incarnation, Level, ReplicaName};
use tokio::time::sleep;

use super::cluster::{Network, Process, descriptor};
use crate::cluster::gossip::exchange::exchange_with;
use crate::cluster::gossip::{CommitMark, Descriptor, Version, witnesses};

fn mark(index: u64) -> CommitMark {
    CommitMark { incarnation: Incarnation::new(1), index, term: 2, author: 3 }
}

fn changed(number: usize) -> Descriptor {
    Descriptor { version: Version(1, 2), ..descriptor(number) }
}

/// Publishes a mark as the leader of the process's cell, after the known mark has passed its check.
fn publish(process: &Process, index: u64) -> bool {
    let cell = &process.mesh.identity().cell;
    process.descriptors.publish_mark(cell, process.descriptors.mark(cell), mark(index));
    process.descriptors.mark(cell) == Some(mark(index))
}

/// The processes of `c0` and `c1`, which know the descriptors and marks of `cells` cells, and gossip only on request.
fn pair(network: &Arc<Network>, cells: usize, level: Level) -> [Process; 2] {
    [0, 1].map(|number| {
        let process = network.process(descriptor(number).leader, level);
        process.descriptors.merge_descriptors((0..cells).map(descriptor).collect());
        process.descriptors.marks.merge((0..cells).map(|number| (descriptor(number).cell, mark(9))).collect());
        process
    })
}

async fn exchange(network: &Network, caller: &Process, callee: &Process) -> Vec<Bytes> {
    exchange_with(caller.descriptors.clone(), caller.mesh.clone(), callee.mesh.identity().replica.clone()).await;
    network.take_frames()
}

fn len(frames: &[Bytes]) -> usize {
    frames.iter().map(Bytes::len).sum()
}

async fn seconds(count: f64) {
    sleep(Duration::from_secs_f64(count)).await;
}

#[tokio::test(start_paused = true)]
async fn an_exchange_among_a_thousand_cells_is_small_when_idle_and_after_a_change_at_either_end() {
    let network = Arc::default();
    let [caller, callee] = pair(&network, 10, Level::OLDEST);
    let among_ten = len(&exchange(&network, &caller, &callee).await);
    drop((caller, callee));
    let [caller, callee] = pair(&network, 1_000, Level::OLDEST);
    let idle = exchange(&network, &caller, &callee).await;
    assert!(idle.len() == 2 && len(&idle) < among_ten * 3 / 2, "{} bytes against {among_ten}", len(&idle));
    for (number, writer, frames) in [(500, &callee, 4), (501, &caller, 5)] {
        writer.descriptors.merge_descriptors(vec![changed(number)]);
        let sent = exchange(&network, &caller, &callee).await;
        assert_eq!((sent.len(), caller.descriptors.versions()), (frames, callee.descriptors.versions()));
        assert!(len(&sent) < 1_000, "{} bytes", len(&sent));
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_process_fetches_all_descriptors_at_once() {
    let network = Arc::default();
    let [_, callee] = pair(&network, 1_500, Level::OLDEST);
    let new = network.process(descriptor(7).leader, Level::OLDEST);
    exchange(&network, &new, &callee).await;
    assert_eq!(new.descriptors.versions(), callee.descriptors.versions());
}

#[tokio::test(start_paused = true)]
async fn a_fenced_process_learns_descriptors_and_passes_on_nothing() {
    for is_caller in [false, true] {
        let network = Arc::default();
        let [fenced, healthy] = pair(&network, 4, Level::OLDEST);
        healthy.mesh.fencing().fence(&descriptor(0).cell, Era::new(1_800_000_000));
        fenced.descriptors.merge_descriptors(vec![changed(2)]);
        fenced.descriptors.marks.merge(vec![(descriptor(2).cell, mark(50))]);
        healthy.descriptors.merge_descriptors(vec![changed(3)]);
        let (caller, callee) = if is_caller { (&fenced, &healthy) } else { (&healthy, &fenced) };
        exchange(&network, caller, callee).await;
        assert_eq!(fenced.descriptors.get(&descriptor(3).cell), Some(changed(3)));
        assert_eq!(
            (healthy.descriptors.get(&descriptor(2).cell), healthy.descriptors.mark(&descriptor(2).cell)),
            (Some(descriptor(2)), Some(mark(9)))
        );
        assert!(!publish(&healthy, 10), "no other cell was heard");
    }
}

#[tokio::test(start_paused = true)]
async fn a_gateway_fetches_descriptors_and_the_level_and_does_not_count_as_another_cell() {
    for level in [Level::OLDEST, Level::NEWEST] {
        let network = Arc::default();
        let [_, replica] = pair(&network, 3, level);
        let gateway = network.process("gateway-0".parse::<ReplicaName>().unwrap(), Level::default());
        gateway.descriptors.merge_descriptors(vec![changed(2)]);
        exchange(&network, &gateway, &replica).await;
        assert_eq!((gateway.descriptors.count(), gateway.descriptors.level()), (3, level));
        assert_eq!(replica.descriptors.get(&descriptor(2).cell), Some(descriptor(2)));
        assert!(!publish(&replica, 10));
    }
}

#[tokio::test(start_paused = true)]
async fn changes_reach_every_cell_while_levels_are_mixed() {
    let cells = Arc::<Network>::default().cells(40, Level::OLDEST);
    cells.iter().step_by(2).for_each(|cell| cell.descriptors.raise_level(Level::NEWEST));
    cells.iter().enumerate().for_each(|(number, cell)| drop(cell.descriptors.merge_descriptors(vec![changed(number)])));
    seconds(10.0).await;
    let versions: Vec<_> = (0..40).map(|number| (descriptor(number).cell, Version(1, 2))).collect();
    assert!(cells.iter().all(|cell| cell.descriptors.versions() == versions));
}

#[tokio::test(start_paused = true)]
async fn a_restarted_cell_receives_its_latest_mark_at_once_and_before_it_can_overwrite_it() {
    for count in [5, 120] {
        let network = Arc::<Network>::default();
        let mut cells = network.cells(count, Level::OLDEST);
        seconds(0.5).await;
        for index in 1..=3 {
            assert!(publish(&cells[0], index));
            seconds(if index < 3 { 1.0 } else { 2.0 }).await;
        }
        drop(cells.remove(0));
        let seed = cells.iter().min_by_key(|cell| cell.descriptors.mark(&descriptor(0).cell)).unwrap();
        assert!(
            count == 5 || seed.descriptors.mark(&descriptor(0).cell).is_none(),
            "among many cells, the seed cannot help"
        );
        let restarted =
            network.process(descriptor(0).leader, Level::OLDEST).gossiping(vec![seed.mesh.identity().replica.clone()]);
        for _ in 0..25 {
            let known = restarted.descriptors.mark(&descriptor(0).cell);
            assert!(
                known == Some(mark(3)) || !publish(&restarted, 900),
                "{count} cells: it has checked only {known:?}"
            );
            seconds(0.05).await;
        }
        assert_eq!(restarted.descriptors.mark(&descriptor(0).cell), Some(mark(3)), "{count} cells");
        assert!(publish(&restarted, 4));
    }
}

#[tokio::test(start_paused = true)]
async fn a_mark_outlives_its_cell_and_all_its_witnesses() {
    let mut cells = Arc::<Network>::default().cells(40, Level::OLDEST);
    seconds(0.5).await;
    assert!(publish(&cells[0], 7));
    seconds(1.0).await;
    let witnesses = witnesses::of(&cells.remove(0).descriptors, &descriptor(0).cell);
    seconds(10.0).await;
    cells.retain(|cell| !witnesses.contains(&cell.mesh.identity().replica));
    seconds(20.0).await;
    assert_eq!(cells.iter().filter(|cell| cell.descriptors.mark(&descriptor(0).cell) == Some(mark(7))).count(), 35);
}

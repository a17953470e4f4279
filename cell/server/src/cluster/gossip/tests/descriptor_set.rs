//! Tests how the descriptor set merges descriptors and claims.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use cell_types::{CellName, Claim, Epoch, Incarnation, PlacementKey, ReplicaName};
use futures_util::FutureExt;
use tokio::time::sleep;

use crate::cluster::gossip::descriptor_set::ANNOUNCED_WITHIN;
use crate::cluster::gossip::{Descriptor, DescriptorSet, Version};

fn claim(range: &str, cell: &str, epoch: u64) -> Claim {
    Claim { range: range.parse().unwrap(), cell: cell.parse().unwrap(), epoch: Epoch::new(epoch) }
}

fn descriptor(cell: &str, version: Version, claims: Vec<Claim>) -> Descriptor {
    let cell: CellName = cell.parse().unwrap();
    let replica = |ordinal| (ReplicaName::in_cell(&cell, ordinal), None);
    Descriptor {
        incarnation: Incarnation::new(1),
        version,
        leader: ReplicaName::in_cell(&cell, 1),
        replicas: (0..3).map(replica).collect(),
        claims,
        keys: Vec::new(),
        is_retired: false,
        cell,
    }
}

#[test]
fn a_new_owner_is_reported_once_and_the_later_epoch_wins() {
    let (descriptors, notified) = (DescriptorSet::default(), Arc::new(AtomicUsize::new(0)));
    let counting = notified.clone();
    descriptors.listen(move |moved| {
        counting.fetch_add(moved.len(), Ordering::Relaxed);
    });
    let (old, new) = (claim("0-64", "c0", 1), claim("0-64", "c1", 2));
    assert!(descriptors.merge_claims(std::slice::from_ref(&old)));
    assert!(!descriptors.merge_claims(std::slice::from_ref(&old)));
    assert!(descriptors.merge_claims(&[new]));
    assert!(!descriptors.merge_claims(std::slice::from_ref(&old)));
    assert!(descriptors.owns(&"c1".parse().unwrap(), PlacementKey::new(7)));
    assert_eq!(notified.load(Ordering::Relaxed), 2);
    assert_eq!(descriptors.successors(&old), ["c1".parse().unwrap()].into());
    descriptors.merge_claims(&[claim("0-10", "c0", 3)]);
    assert!(
        descriptors.is_superseded(&old) && !descriptors.is_superseded(&claim("0-10", "c0", 1)),
        "whichever part comes first"
    );
}

#[test]
fn an_epoch_bump_is_reported_once_by_claim_or_by_descriptor() {
    let descriptors = DescriptorSet::default();
    let stays = descriptors.epoch_bumps();
    for (cell, epoch, times) in [("c0", 1, 0), ("c0", 2, 1), ("c0", 2, 1), ("c0", 1, 1), ("c1", 3, 1)] {
        descriptors.merge_claims(&[claim("0-64", cell, epoch)]);
        assert_eq!(*stays.borrow(), times, "{cell} at {epoch}");
    }
    descriptors.merge_descriptors(vec![descriptor("c1", Version(1, 1), vec![claim("0-64", "c1", 4)])]);
    assert_eq!(*stays.borrow(), 2);
}

#[test]
fn the_later_descriptor_of_a_cell_wins_in_any_order() {
    let (one, other) = (DescriptorSet::default(), DescriptorSet::default());
    one.merge_descriptors(vec![descriptor("c0", Version(2, 1), Vec::new())]);
    assert!(one.merge_descriptors(vec![descriptor("c0", Version(1, 9), Vec::new())]).is_empty());
    assert_eq!(one.newer_than(&other.versions()).len(), 1);
    other.merge_descriptors(one.newer_than(&other.versions()));
    assert!(one.newer_than(&other.versions()).is_empty());
}

#[test]
fn an_owner_is_awaited_until_its_descriptor_arrives_or_it_is_superseded() {
    let endings: [fn(&DescriptorSet); 2] = [
        |descriptors| drop(descriptors.merge_descriptors(vec![descriptor("c1", Version(1, 1), Vec::new())])),
        |descriptors| assert!(descriptors.merge_claims(&[claim("0-64", "c2", 2)])),
    ];
    for ending in endings {
        let (descriptors, cell) = (DescriptorSet::default(), "c1".parse().unwrap());
        descriptors.merge_claims(&[claim("0-64", "c1", 1)]);
        let mut discovered = pin!(descriptors.discovered(&cell));
        descriptors.merge_descriptors(vec![descriptor("c0", Version(1, 1), Vec::new())]);
        assert!(discovered.as_mut().now_or_never().is_none());
        ending(&descriptors);
        assert!(discovered.now_or_never().is_some());
    }
}

#[test]
fn a_leader_is_replaced_only_by_a_later_one() {
    let (descriptors, cell) = (DescriptorSet::default(), "c0".parse().unwrap());
    let receive = |ordinal, version| {
        descriptors.merge_descriptors(vec![Descriptor {
            leader: ReplicaName::in_cell(&cell, ordinal),
            ..descriptor("c0", version, Vec::new())
        }])
    };
    receive(0, Version(1, 1));
    let presumed = descriptors.presume_leader(&cell, &ReplicaName::in_cell(&cell, 1));
    let mut replaced = pin!(descriptors.replaced(&presumed));
    for (ordinal, version, is_replaced) in
        [(0, Version(1, 2), false), (1, Version(2, 1), false), (2, Version(3, 1), true)]
    {
        receive(ordinal, version);
        assert_eq!(replaced.as_mut().now_or_never().is_some(), is_replaced, "{version:?}");
    }
    let presumed = descriptors.presume_leader(&cell, &ReplicaName::in_cell(&cell, 2));
    receive(0, Version::of_leader(3, cell_types::NodeId::new(4)));
    assert!(descriptors.is_replaced(&presumed), "also in the same term");
}

#[tokio::test(start_paused = true)]
async fn a_presumed_leader_is_stale_unless_it_announces_a_later_term() {
    let (descriptors, cell) = (DescriptorSet::default(), "c0".parse().unwrap());
    descriptors.merge_descriptors(vec![descriptor("c0", Version(2, 1), Vec::new())]);
    let [deposed, later] =
        [0, 2].map(|ordinal| descriptors.presume_leader(&cell, &ReplicaName::in_cell(&cell, ordinal)));
    let is_stale =
        async |presumed| tokio::time::timeout(ANNOUNCED_WITHIN * 9, descriptors.proven_stale(presumed)).await.is_ok();
    assert!(is_stale(&deposed).await);
    let announces = async {
        sleep(ANNOUNCED_WITHIN / 2).await;
        descriptors.merge_descriptors(vec![Descriptor {
            leader: ReplicaName::in_cell(&cell, 2),
            ..descriptor("c0", Version(3, 1), Vec::new())
        }]);
    };
    assert!(!tokio::join!(is_stale(&later), announces).0);
}

#[test]
fn the_leader_is_contacted_first_and_then_the_others() {
    let descriptors = DescriptorSet::default();
    descriptors.merge_descriptors(vec![descriptor("c0", Version(1, 1), Vec::new())]);
    let contacted: Vec<_> =
        (0..4).map(|attempt| descriptors.replica(&"c0".parse().unwrap(), attempt).unwrap().0).collect();
    assert_eq!(contacted.iter().map(ReplicaName::as_str).collect::<Vec<_>>(), ["c0-1", "c0-0", "c0-2", "c0-1"]);
}

#[test]
fn changed_since_returns_the_latest_descriptors_since_the_last_call() {
    let (descriptors, mut seen) = (DescriptorSet::default(), 0);
    descriptors.merge_descriptors((0..3).map(Descriptor::example).collect());
    assert_eq!(descriptors.changed_since(&mut seen).len(), 3);
    assert_eq!(descriptors.changed_since(&mut seen), []);
    let [second, third] = [2, 3].map(|count| Descriptor { version: Version(1, count), ..Descriptor::example(2) });
    descriptors.merge_descriptors(vec![second, third.clone(), Descriptor::example(0)]);
    assert_eq!(descriptors.changed_since(&mut seen), [third]);
}

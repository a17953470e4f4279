//! Derives the descriptor of this process's own cell from the replicated state, before any other process learns of it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cell_core::State;
use cell_core::cell::SigningKey;
use cell_raft::{Replica, Role};
use cell_types::restore::RestoreStage;
use cell_types::{CellName, Claim, Era, KeyRange, ReplicaName};
use tokio::sync::watch;
use tokio::time::timeout;

use super::DescriptorSet;
use super::descriptor::{Descriptor, PublicKey, Version};
use super::rounds::announce;
use crate::cluster::peers::Mesh;
use crate::common::meters::Meters;
use crate::common::vital;

/// The state is also polled, because a snapshot installs ranges whose effects this process has not seen.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Keeps the descriptor set and the fences up to date until the process exits. The leader writes its cell's descriptor.
pub(crate) fn follow(
    replica: Replica,
    slots: Vec<ReplicaName>,
    descriptors: Arc<DescriptorSet>,
    mesh: Arc<Mesh>,
    meters: Arc<Meters>,
    mut changes: watch::Receiver<u64>,
) {
    vital::spawn(async move {
        let mut status = replica.status();
        let mut written: Option<Descriptor> = None;
        let (mut contested, mut finished) = (BTreeSet::new(), None);
        loop {
            let (role, term, node) = {
                let status = status.borrow_and_update();
                (status.role, status.term, status.node)
            };
            let version = node.map_or_else(Version::default, |node| Version::of_leader(term, node));
            let version = version.in_era(Era::of_incarnation(mesh.identity().incarnation));
            descriptors.raise_level(replica.level());
            // The fences may name every cell, and do not change between restores.
            let restore = replica.read(State::restore_stage).flatten();
            if restore != finished
                && let Some(fences) = replica.read(State::fences)
            {
                fences.iter().for_each(|(cell, era)| mesh.fencing().fence(cell, *era));
                finished = restore.filter(|(_, stage)| *stage == RestoreStage::Done);
            }
            if let Some(descriptor) = describe(&replica, &slots, &mesh, version) {
                descriptors.merge_claims(&descriptor.claims);
                if role == Role::Leader && has_applied_earlier_terms(&replica, term) {
                    report_contested(&replica, &descriptors, &descriptor.cell, &mut contested);
                } else {
                    contested.clear();
                }
                meters.set_ranges_contested(contested.len());
                if role == Role::Leader
                    && let Some(descriptor) = successor(written.as_ref(), descriptor)
                {
                    descriptors.merge_descriptors(vec![descriptor.clone()]);
                    if written.as_ref().is_none_or(|before| is_urgent(before, &descriptor)) {
                        announce(&descriptors, &mesh);
                    }
                    written = Some(descriptor);
                }
            }
            // A timeout is treated like a change.
            let is_closed = timeout(POLL_INTERVAL, async {
                tokio::select! {
                    changed = changes.changed() => changed.is_err(),
                    changed = status.changed() => changed.is_err(),
                }
            });
            if is_closed.await == Ok(true) {
                return;
            }
        }
    });
}

/// The descriptor with its next version, unless it equals the last one. A new term always counts as a change, because
/// another leader may have written a descriptor in between.
fn successor(written: Option<&Descriptor>, descriptor: Descriptor) -> Option<Descriptor> {
    let Version(term, first) = descriptor.version;
    match written.filter(|before| before.version.0 == term) {
        Some(before) if *before == (Descriptor { version: before.version, ..descriptor.clone() }) => None,
        before => Some(Descriptor {
            version: Version(term, before.map_or(first, |before| before.version.1) + 1),
            ..descriptor
        }),
    }
}

/// Whether the gossip rounds would be too slow: for a new leader, a key that is about to sign, a cell that is about to
/// be removed, or ranges that enter a new era.
fn is_urgent(before: &Descriptor, descriptor: &Descriptor) -> bool {
    let era = |descriptor: &Descriptor| descriptor.claims.iter().map(|claim| Era::of_epoch(claim.epoch)).max();
    before.version.0 != descriptor.version.0
        || before.keys != descriptor.keys
        || before.is_retired != descriptor.is_retired
        || era(before).unwrap_or_default() != era(descriptor).unwrap_or_default()
}

/// The era of the ranges that a restored cell holds and does not serve yet.
pub(crate) fn unserved_era(state: &State) -> Option<Era> {
    state.restore_stage().filter(|(_, stage)| *stage == RestoreStage::Fenced).map(|(era, _)| era)
}

/// Whether all entries committed before this term are applied. Until then, a replica may list ranges that moved away
/// long ago.
fn has_applied_earlier_terms(replica: &Replica, term: u64) -> bool {
    replica.read(|state| state.applied().0.is_some_and(|at| at.term == term)) == Some(true)
}

/// A key must never have two owners. Each conflicting range is logged as an error once.
fn report_contested(replica: &Replica, descriptors: &DescriptorSet, cell: &CellName, known: &mut BTreeSet<KeyRange>) {
    // A range in a cutover already has its next owner, so it is skipped.
    let served = |state: &State| {
        let served = state.ranges().iter().filter(|(range, _)| state.owns(range.start()));
        served.map(|(range, epoch)| Claim { range: *range, cell: cell.clone(), epoch: *epoch }).collect::<Vec<_>>()
    };
    let served = replica.read(served).unwrap_or_default().into_iter().filter(|own| descriptors.is_superseded(own));
    let contested: BTreeSet<_> = served.map(|claim| claim.range).collect();
    for range in contested.difference(known) {
        tracing::error!(%range, "range ownership conflict: another cell claims this range at a later epoch");
    }
    *known = contested;
}

/// Builds the current descriptor. `None` before the cell is bootstrapped.
fn describe(replica: &Replica, slots: &[ReplicaName], mesh: &Mesh, version: Version) -> Option<Descriptor> {
    let identity = mesh.identity();
    let keys = replica.query(|state| state.signing_keys()).unwrap_or_default();
    replica.read(|state| {
        state.identity()?;
        let own = |(range, epoch): &_| Claim { range: *range, cell: identity.cell.clone(), epoch: *epoch };
        let transfers = state.transfers();
        // Ranges are claimed only once they are served, because the claim makes their waiting sessions retry.
        let unserved = unserved_era(state);
        let claims = state.ranges().iter().map(own).chain(transfers.claims().iter().cloned());
        Some(Descriptor {
            cell: identity.cell.clone(),
            incarnation: identity.incarnation,
            version,
            leader: identity.replica.clone(),
            replicas: slots.iter().map(|slot| (slot.clone(), mesh.wire().address(slot))).collect(),
            claims: claims.filter(|claim| Some(Era::of_epoch(claim.epoch)) != unserved).collect(),
            keys: keys.iter().map(public).collect(),
            is_retired: transfers.is_decommissioned,
        })
    })?
}

fn public(key: &SigningKey) -> PublicKey {
    PublicKey { id: key.id, public: key.public, until: key.until }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_descriptor_is_written_for_each_change_and_in_each_term() {
        let descriptor =
            |term, is_retired| Descriptor { version: Version(term, 0), is_retired, ..Descriptor::example(0) };
        let first = successor(None, descriptor(1, false)).unwrap();
        let next = |descriptor| successor(Some(&first), descriptor).map(|descriptor| descriptor.version);
        assert!(is_urgent(&first, &descriptor(1, true)) && !is_urgent(&first, &descriptor(1, false)));
        assert_eq!(next(descriptor(1, false)), None);
        assert_eq!(next(descriptor(1, true)), Some(Version(1, 2)));
        assert_eq!(next(descriptor(3, false)), Some(Version(3, 1)));
    }

    #[test]
    fn the_later_of_two_leaders_in_one_term_wins() {
        let descriptor = |node, is_retired| Descriptor {
            version: Version::of_leader(7, cell_types::NodeId::new(node)),
            is_retired,
            ..Descriptor::example(0)
        };
        let (descriptors, first) = (DescriptorSet::default(), successor(None, descriptor(1, false)).unwrap());
        let (second, later) =
            (successor(Some(&first), descriptor(1, true)).unwrap(), successor(None, descriptor(3, false)).unwrap());
        assert_eq!(
            descriptors.merge_descriptors(vec![first, second.clone(), later.clone(), second]).last(),
            Some(&later)
        );
    }
}

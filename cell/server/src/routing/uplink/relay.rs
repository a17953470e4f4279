//! Decides which new cell descriptors a leader sends to gateways outside its cell. They get all others from their own
//! leader or by gossip. If every leader relayed every descriptor, a move would cost a message on every link of the
//! cluster. It performs no I/O.

use std::collections::BTreeMap;

use cell_types::{CellName, Claim, KeyRange};

use crate::cluster::gossip::Descriptor;

/// Up to this many cells, every leader relays another cell's new leader, keys or decommissioning, which then reaches
/// gateways sooner than by gossip.
const CELLS_FEW: usize = 100;

/// The links that get a descriptor.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Recipients {
    All,
    /// The links that use one of these ranges.
    Users(Vec<KeyRange>),
}

/// The last descriptors of this cell and, in a small cluster, of the others.
pub(super) struct Relay {
    own: CellName,
    last: BTreeMap<CellName, Descriptor>,
}

impl Relay {
    pub(super) fn new(own: CellName) -> Self {
        Self { own, last: BTreeMap::new() }
    }

    /// The links that get a new descriptor in a cluster of `cells` cells. `None` means only followers.
    pub(super) fn recipients(&mut self, descriptor: &Descriptor, cells: usize) -> Option<Recipients> {
        let is_own = descriptor.cell == self.own;
        if !is_own && cells > CELLS_FEW {
            return None;
        }
        let before = self.last.insert(descriptor.cell.clone(), descriptor.clone());
        match before.filter(|before| differs_only_in_claims(before, descriptor)) {
            None => Some(Recipients::All),
            Some(before) => is_own.then(|| recipients_of_claims(&before, descriptor)),
        }
    }
}

fn differs_only_in_claims(before: &Descriptor, descriptor: &Descriptor) -> bool {
    let Descriptor { cell: _, claims: _, incarnation, version, leader, replicas, keys, is_retired } = before;
    (*incarnation, version.0, leader, replicas, keys, *is_retired)
        == (
            descriptor.incarnation,
            descriptor.version.0,
            &descriptor.leader,
            &descriptor.replicas,
            &descriptor.keys,
            descriptor.is_retired,
        )
}

/// The users of a range that has just arrived have not used it here yet, and learn of it here first. So all links are
/// notified.
fn recipients_of_claims(before: &Descriptor, descriptor: &Descriptor) -> Recipients {
    let earlier = |claim: &Claim| -> Vec<&Claim> {
        before.claims.iter().filter(|old| old.cell == claim.cell && old.range.overlaps(claim.range)).collect()
    };
    let mut changed = Vec::new();
    for claim in &descriptor.claims {
        let earlier = earlier(claim);
        if claim.cell == descriptor.cell
            && earlier.iter().map(|old| overlap(old, claim)).sum::<u128>() < claim.range.len()
        {
            return Recipients::All;
        }
        if !earlier.iter().any(|old| old.epoch == claim.epoch && old.range.covers(claim.range)) {
            changed.push(claim.range);
        }
    }
    Recipients::Users(changed)
}

fn overlap(one: &Claim, other: &Claim) -> u128 {
    one.range.intersection(other.range).map_or(0, KeyRange::len)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::gossip::Version;

    fn descriptor(cell: &str, term: u64, claims: &[&str]) -> Descriptor {
        let claims = claims.iter().map(|claim| claim.parse().unwrap()).collect();
        Descriptor { cell: cell.parse().unwrap(), version: Version(term, 1), claims, ..Descriptor::example(0) }
    }

    #[test]
    fn the_own_descriptor_goes_to_the_users_of_what_has_changed() {
        let mut relay = Relay::new("c0".parse().unwrap());
        let users = |ranges: &[&str]| Recipients::Users(ranges.iter().map(|range| range.parse().unwrap()).collect());
        for (what, term, claims, recipients) in [
            ("first", 1, &["0-64=c0@1"][..], Recipients::All),
            ("split", 1, &["0-32=c0@1", "32-64=c0@1"], users(&[])),
            ("aborted", 1, &["0-32=c0@1", "32-64=c0@2"], users(&["32-64"])),
            ("left", 1, &["0-32=c0@1", "32-64=c1@3"], users(&["32-64"])),
            ("arrived", 1, &["0-32=c0@1", "32-64=c0@4"], Recipients::All),
            ("merged", 1, &["0-64=c0@4"], users(&["0-64"])),
            ("failover", 2, &["0-64=c0@4"], Recipients::All),
        ] {
            assert_eq!(relay.recipients(&descriptor("c0", term, claims), 1_000), Some(recipients), "{what}");
        }
    }

    #[test]
    fn another_cells_moves_are_not_relayed_and_its_failovers_only_in_a_small_cluster() {
        let mut relay = Relay::new("c0".parse().unwrap());
        assert_eq!(relay.recipients(&descriptor("c1", 1, &[]), CELLS_FEW), Some(Recipients::All));
        assert_eq!(relay.recipients(&descriptor("c1", 1, &["0-64=c1@2"]), CELLS_FEW), None);
        assert_eq!(relay.recipients(&descriptor("c1", 2, &["0-64=c1@2"]), CELLS_FEW), Some(Recipients::All));
        assert_eq!(relay.recipients(&descriptor("c1", 3, &["0-64=c1@2"]), CELLS_FEW + 1), None);
    }
}

//! When a process gossips, and with whom: once a second with one process of another cell, chosen at random.

use std::sync::Arc;
use std::time::Duration;

use cell_raft::runtime::spawn;
use cell_raft::seams::Entropy;
use cell_types::{CellName, ReplicaName};
use tokio::time::sleep;

use super::exchange::exchange_with;
use super::{DescriptorSet, witnesses};
use crate::cluster::peers::Mesh;

/// An update reaches a thousand cells in about ten rounds.
const PERIOD: Duration = Duration::from_secs(1);

/// The shorter period while no other cell is known, or an owner has no descriptor, because a session may be waiting for
/// it.
const DISCOVERY_PERIOD: Duration = Duration::from_millis(200);

/// The number of cells that a leader notifies at once. In a larger cluster, the others learn of the change in the
/// rounds.
const ANNOUNCED_TO_MAX: usize = 16;

/// The replicas that a process can contact before it has any descriptor.
pub struct Contacts {
    /// Replicas of other cells.
    pub seeds: Vec<ReplicaName>,
    /// The other replicas of its own cell.
    pub siblings: Vec<ReplicaName>,
}

/// Gossips for a replica until the process exits.
pub async fn run(descriptors: Arc<DescriptorSet>, mesh: Arc<Mesh>, contacts: Contacts, entropy: Arc<dyn Entropy>) {
    tokio::select! {
        biased;
        () = rounds(&descriptors, &mesh, &contacts, &*entropy) => {}
        () = witnesses::sync(&descriptors, &mesh) => {}
    }
}

/// Gossips for a gateway until the process exits. A gateway has no cell and no peer can dial it, so it only fetches descriptors.
pub async fn pull(
    descriptors: Arc<DescriptorSet>,
    mesh: Arc<Mesh>,
    seeds: Vec<ReplicaName>,
    entropy: Arc<dyn Entropy>,
) {
    rounds(&descriptors, &mesh, &Contacts { seeds, siblings: Vec::new() }, &*entropy).await;
}

/// Sends an urgent change of this cell to the leaders of other cells at once. Each passes it on to its followers.
pub fn announce(descriptors: &Arc<DescriptorSet>, mesh: &Arc<Mesh>) {
    let others = descriptors.next_cells(&mesh.identity().cell, ANNOUNCED_TO_MAX);
    for (leader, _) in others.iter().filter_map(|cell| descriptors.replica(cell, 0)) {
        spawn(exchange_with(descriptors.clone(), mesh.clone(), leader));
    }
}

async fn rounds(descriptors: &Arc<DescriptorSet>, mesh: &Arc<Mesh>, contacts: &Contacts, entropy: &dyn Entropy) {
    let own = &mesh.identity().cell;
    let random = || usize::try_from(entropy.u64() >> u32::BITS).unwrap_or_default();
    loop {
        let (to, period) = contacts.round(descriptors, own, random(), random());
        if let Some(to) = to {
            // Spawned, so that a hung exchange does not delay the next round. Timeouts end it within seconds.
            spawn(exchange_with(descriptors.clone(), mesh.clone(), to));
        }
        sleep(period).await;
    }
}

impl Contacts {
    /// The peer for one round, and the time until the next round. `choice` selects a candidate, and `attempt` one of
    /// its cell's replicas.
    ///
    /// Every other cell is a candidate. So are seeds whose cells are unknown, because cells that know only each other
    /// would otherwise stay isolated. A gateway keeps its seeds, because no peer will ever dial it. Siblings are
    /// candidates while an owner has no descriptor: the first cell may have no seeds, and each of its processes would
    /// have to wait until a peer chooses it.
    fn round(
        &self,
        descriptors: &DescriptorSet,
        own: &CellName,
        choice: usize,
        attempt: usize,
    ) -> (Option<ReplicaName>, Duration) {
        let others = descriptors.others(own);
        let is_alone = others == 0 && !self.seeds.is_empty();
        let misses_owner = descriptors.undiscovered_owners().iter().any(|cell| cell != own);
        let is_gateway = *own == CellName::gateways();
        let is_needed =
            |cell: CellName| if is_gateway { !descriptors.is_decommissioned(&cell) } else { !descriptors.knows(&cell) };
        let seeds = self.seeds.iter().filter(|seed| seed.cell().is_some_and(is_needed));
        let contacts: Vec<_> = seeds.chain(if misses_owner { &self.siblings[..] } else { &[] }).collect();
        let to = choice.checked_rem(others + contacts.len()).and_then(|index| match index.checked_sub(others) {
            Some(index) => Some(contacts[index].clone()),
            None => Some(descriptors.replica(&descriptors.other(own, index)?, attempt)?.0),
        });
        (to, if is_alone || misses_owner { DISCOVERY_PERIOD } else { PERIOD })
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Claim, Epoch};

    use super::*;
    use crate::cluster::gossip::Descriptor;

    #[test]
    fn siblings_are_contacted_only_while_an_owner_has_no_descriptor() {
        let (descriptors, own) = (DescriptorSet::default(), Descriptor::example(0).cell);
        let sibling = ReplicaName::in_cell(&own, 1);
        let contacts = Contacts { seeds: Vec::new(), siblings: vec![sibling.clone()] };
        let claim = |range: &str, number| Claim {
            range: range.parse().unwrap(),
            cell: Descriptor::example(number).cell,
            epoch: Epoch::new(1),
        };
        let plan = |choice| contacts.round(&descriptors, &own, choice, 0);
        descriptors.merge_claims(&[claim("0-64", 0)]);
        assert_eq!(plan(0), (None, PERIOD));
        descriptors.merge_claims(&[claim("64-80", 1)]);
        assert_eq!(plan(0), (Some(sibling), DISCOVERY_PERIOD));
        descriptors.merge_descriptors(vec![Descriptor::example(1)]);
        assert_eq!([0, 1].map(plan), [0, 1].map(|_| (Some(Descriptor::example(1).leader), PERIOD)));
    }

    #[test]
    fn only_a_gateway_still_asks_a_seed_whose_cell_it_knows() {
        let (descriptors, known) = (DescriptorSet::default(), Descriptor::example(1));
        let seed = ReplicaName::in_cell(&known.cell, 2);
        let contacts = Contacts { seeds: vec![seed.clone()], siblings: Vec::new() };
        let asks_seed =
            |own| (0..2).any(|choice| contacts.round(&descriptors, own, choice, 0).0.as_ref() == Some(&seed));
        let (own, gateways) = (Descriptor::example(0).cell, CellName::gateways());
        descriptors.merge_descriptors(vec![known.clone()]);
        assert!(asks_seed(&gateways) && !asks_seed(&own));
        descriptors.merge_descriptors(vec![Descriptor {
            version: crate::cluster::gossip::Version(1, 2),
            is_retired: true,
            ..known
        }]);
        assert!(!asks_seed(&gateways));
    }
}

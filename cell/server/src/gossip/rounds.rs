//! When a process gossips, and with whom: once a second with one process of another cell, chosen at random.

use std::sync::Arc;
use std::time::Duration;

use cell_raft::runtime::spawn;
use cell_raft::seams::Entropy;
use cell_types::{CellName, ReplicaName};
use tokio::time::sleep;

use super::exchange::talk;
use super::{Board, witnesses};
use crate::peers::Mesh;

/// An update reaches a thousand cells in about ten rounds.
const PERIOD: Duration = Duration::from_secs(1);

/// The shorter period while no other cell is known, or an owner has no descriptor, because a session may be waiting for
/// it.
const PERIOD_WANTING: Duration = Duration::from_millis(200);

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
pub async fn run(board: Arc<Board>, mesh: Arc<Mesh>, contacts: Contacts, entropy: Arc<dyn Entropy>) {
    tokio::select! {
        biased;
        () = rounds(&board, &mesh, &contacts, &*entropy) => {}
        () = witnesses::visit(&board, &mesh) => {}
    }
}

/// Gossips for a gateway until the process exits. A gateway has no cell and no peer can dial it, so it only fetches descriptors.
pub async fn pull(board: Arc<Board>, mesh: Arc<Mesh>, seeds: Vec<ReplicaName>, entropy: Arc<dyn Entropy>) {
    rounds(&board, &mesh, &Contacts { seeds, siblings: Vec::new() }, &*entropy).await;
}

/// Sends an urgent change of this cell to the leaders of other cells at once. Each passes it on to its followers.
pub fn announce(board: &Arc<Board>, mesh: &Arc<Mesh>) {
    let others = board.next_cells(&mesh.belonging().cell, ANNOUNCED_TO_MAX);
    for (leader, _) in others.iter().filter_map(|cell| board.replica(cell, 0)) {
        spawn(talk(board.clone(), mesh.clone(), leader));
    }
}

async fn rounds(board: &Arc<Board>, mesh: &Arc<Mesh>, contacts: &Contacts, entropy: &dyn Entropy) {
    let own = &mesh.belonging().cell;
    let random = || usize::try_from(entropy.u64() >> u32::BITS).unwrap_or_default();
    loop {
        let (to, period) = contacts.round(board, own, random(), random());
        if let Some(to) = to {
            // Spawned, so that a hung exchange does not delay the next round. Timeouts end it within seconds.
            spawn(talk(board.clone(), mesh.clone(), to));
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
    fn round(&self, board: &Board, own: &CellName, choice: usize, attempt: usize) -> (Option<ReplicaName>, Duration) {
        let others = board.others(own);
        let is_alone = others == 0 && !self.seeds.is_empty();
        let misses_owner = board.unheard_owners().iter().any(|cell| cell != own);
        let is_gateway = *own == CellName::gateways();
        let is_needed = |cell: CellName| if is_gateway { !board.has_ended(&cell) } else { !board.knows(&cell) };
        let seeds = self.seeds.iter().filter(|seed| seed.cell().is_some_and(is_needed));
        let contacts: Vec<_> = seeds.chain(if misses_owner { &self.siblings[..] } else { &[] }).collect();
        let to = choice.checked_rem(others + contacts.len()).and_then(|place| match place.checked_sub(others) {
            Some(place) => Some(contacts[place].clone()),
            None => Some(board.replica(&board.other(own, place)?, attempt)?.0),
        });
        (to, if is_alone || misses_owner { PERIOD_WANTING } else { PERIOD })
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Claim, Epoch};

    use super::*;
    use crate::gossip::Card;

    #[test]
    fn siblings_are_asked_only_while_an_owner_is_unheard_of() {
        let (board, own) = (Board::default(), Card::example(0).cell);
        let sibling = ReplicaName::in_cell(&own, 1);
        let contacts = Contacts { seeds: Vec::new(), siblings: vec![sibling.clone()] };
        let claim = |range: &str, number| Claim {
            range: range.parse().unwrap(),
            cell: Card::example(number).cell,
            epoch: Epoch::new(1),
        };
        let plan = |choice| contacts.round(&board, &own, choice, 0);
        board.take_claims(&[claim("0-64", 0)]);
        assert_eq!(plan(0), (None, PERIOD));
        board.take_claims(&[claim("64-80", 1)]);
        assert_eq!(plan(0), (Some(sibling), PERIOD_WANTING));
        board.take_cards(vec![Card::example(1)]);
        assert_eq!([0, 1].map(plan), [0, 1].map(|_| (Some(Card::example(1).leader), PERIOD)));
    }

    #[test]
    fn only_a_gateway_still_asks_a_seed_whose_cell_it_knows() {
        let (board, known) = (Board::default(), Card::example(1));
        let seed = ReplicaName::in_cell(&known.cell, 2);
        let contacts = Contacts { seeds: vec![seed.clone()], siblings: Vec::new() };
        let asks_seed = |own| (0..2).any(|choice| contacts.round(&board, own, choice, 0).0.as_ref() == Some(&seed));
        let (own, gateways) = (Card::example(0).cell, CellName::gateways());
        board.take_cards(vec![known.clone()]);
        assert!(asks_seed(&gateways) && !asks_seed(&own));
        board.take_cards(vec![Card { version: crate::gossip::Version(1, 2), is_retired: true, ..known }]);
        assert!(!asks_seed(&gateways));
    }
}

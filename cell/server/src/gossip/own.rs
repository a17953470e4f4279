//! Derives the descriptor of this process's own cell from the replicated state, before any other process learns of it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cell_core::State;
use cell_core::stored::SigningKey;
use cell_raft::{Replica, Role};
use cell_types::restore::RestoreStage;
use cell_types::{CellName, Claim, Era, KeyRange, ReplicaName};
use tokio::sync::watch;
use tokio::time::timeout;

use super::Board;
use super::card::{Card, PublicKey, Version};
use super::rounds::announce;
use crate::meters::Meters;
use crate::peers::Mesh;
use crate::vital;

/// The state is also polled, because a snapshot installs ranges whose effects this process has not seen.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Keeps the descriptor set and the fences up to date until the process exits. The leader writes its cell's descriptor.
pub(crate) fn follow(
    replica: Replica,
    slots: Vec<ReplicaName>,
    board: Arc<Board>,
    mesh: Arc<Mesh>,
    meters: Arc<Meters>,
    mut changes: watch::Receiver<u64>,
) {
    vital::spawn(async move {
        let mut status = replica.status();
        let mut written: Option<Card> = None;
        let (mut contested, mut finished) = (BTreeSet::new(), None);
        loop {
            let (role, term, node) = {
                let status = status.borrow_and_update();
                (status.role, status.term, status.node)
            };
            let version = node.map_or_else(Version::default, |node| Version::of_leader(term, node));
            let version = version.in_era(Era::of_incarnation(mesh.belonging().incarnation));
            board.note_level(replica.level());
            // The fences may name every cell, and do not change between restores.
            let restore = replica.read(State::restore_stage).flatten();
            if restore != finished
                && let Some(fences) = replica.read(State::fences)
            {
                fences.iter().for_each(|(cell, era)| mesh.standing().fence(cell, *era));
                finished = restore.filter(|(_, stage)| *stage == RestoreStage::Done);
            }
            if let Some(card) = look(&replica, &slots, &mesh, version) {
                board.take_claims(&card.claims);
                if role == Role::Leader && knows_its_term(&replica, term) {
                    report_contested(&replica, &board, &card.cell, &mut contested);
                } else {
                    contested.clear();
                }
                meters.set_ranges_contested(contested.len());
                if role == Role::Leader
                    && let Some(card) = successor(written.as_ref(), card)
                {
                    board.take_cards(vec![card.clone()]);
                    if written.as_ref().is_none_or(|before| is_urgent(before, &card)) {
                        announce(&board, &mesh);
                    }
                    written = Some(card);
                }
            }
            // A timeout is treated like a change.
            let ended = timeout(LOOK_INTERVAL, async {
                tokio::select! {
                    changed = changes.changed() => changed.is_err(),
                    changed = status.changed() => changed.is_err(),
                }
            });
            if ended.await == Ok(true) {
                return;
            }
        }
    });
}

/// The descriptor with its next version, unless it equals the last one. A new term always counts as a change, because
/// another leader may have written a descriptor in between.
fn successor(written: Option<&Card>, card: Card) -> Option<Card> {
    let Version(term, first) = card.version;
    match written.filter(|before| before.version.0 == term) {
        Some(before) if *before == (Card { version: before.version, ..card.clone() }) => None,
        before => Some(Card { version: Version(term, before.map_or(first, |before| before.version.1) + 1), ..card }),
    }
}

/// Whether the gossip rounds would be too slow: for a new leader, a key that is about to sign, a cell that is about to
/// be removed, or ranges that enter a new era.
fn is_urgent(before: &Card, card: &Card) -> bool {
    let era = |card: &Card| card.claims.iter().map(|claim| Era::of_epoch(claim.epoch)).max();
    before.version.0 != card.version.0
        || before.keys != card.keys
        || before.is_retired != card.is_retired
        || era(before).unwrap_or_default() != era(card).unwrap_or_default()
}

/// The era of the ranges that a restored cell holds and does not serve yet.
pub(crate) fn unserved_era(state: &State) -> Option<Era> {
    state.restore_stage().filter(|(_, stage)| *stage == RestoreStage::Fenced).map(|(era, _)| era)
}

/// Whether all entries committed before this term are applied. Until then, a replica may list ranges that moved away
/// long ago.
fn knows_its_term(replica: &Replica, term: u64) -> bool {
    replica.read(|state| state.applied().0.is_some_and(|at| at.term == term)) == Some(true)
}

/// A key must never have two owners. Each conflicting range is logged as an error once.
fn report_contested(replica: &Replica, board: &Board, cell: &CellName, known: &mut BTreeSet<KeyRange>) {
    // A range in a cutover already has its next owner, so it is skipped.
    let served = |state: &State| {
        let served = state.ranges().iter().filter(|(range, _)| state.owns(range.start()));
        served.map(|(range, epoch)| Claim { range: *range, cell: cell.clone(), epoch: *epoch }).collect::<Vec<_>>()
    };
    let served = replica.read(served).unwrap_or_default().into_iter().filter(|own| board.contests(own));
    let contested: BTreeSet<_> = served.map(|claim| claim.range).collect();
    for range in contested.difference(known) {
        tracing::error!(%range, "range ownership conflict: another cell claims this range at a later epoch");
    }
    *known = contested;
}

/// Builds the current descriptor. `None` before the cell is bootstrapped.
fn look(replica: &Replica, slots: &[ReplicaName], mesh: &Mesh, version: Version) -> Option<Card> {
    let belonging = mesh.belonging();
    let keys = replica.query(|state| state.signing_keys()).unwrap_or_default();
    replica.read(|state| {
        state.identity()?;
        let own = |(range, epoch): &_| Claim { range: *range, cell: belonging.cell.clone(), epoch: *epoch };
        let transfers = state.transfers();
        // Ranges are claimed only once they are served, because the claim makes their waiting sessions retry.
        let unserved = unserved_era(state);
        let claims = state.ranges().iter().map(own).chain(transfers.claims().iter().cloned());
        Some(Card {
            cell: belonging.cell.clone(),
            incarnation: belonging.incarnation,
            version,
            leader: belonging.replica.clone(),
            replicas: slots.iter().map(|slot| (slot.clone(), mesh.wire().address(slot))).collect(),
            claims: claims.filter(|claim| Some(Era::of_epoch(claim.epoch)) != unserved).collect(),
            keys: keys.iter().map(public).collect(),
            is_retired: transfers.is_retired,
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
    fn a_card_is_written_for_each_change_and_in_each_term() {
        let card = |term, is_retired| Card { version: Version(term, 0), is_retired, ..Card::example(0) };
        let first = successor(None, card(1, false)).unwrap();
        let next = |card| successor(Some(&first), card).map(|card| card.version);
        assert!(is_urgent(&first, &card(1, true)) && !is_urgent(&first, &card(1, false)));
        assert_eq!(next(card(1, false)), None);
        assert_eq!(next(card(1, true)), Some(Version(1, 2)));
        assert_eq!(next(card(3, false)), Some(Version(3, 1)));
    }

    #[test]
    fn of_two_who_lead_in_one_term_the_later_one_is_believed() {
        let card = |node, is_retired| Card {
            version: Version::of_leader(7, cell_types::NodeId::new(node)),
            is_retired,
            ..Card::example(0)
        };
        let (board, first) = (Board::default(), successor(None, card(1, false)).unwrap());
        let (second, later) =
            (successor(Some(&first), card(1, true)).unwrap(), successor(None, card(3, false)).unwrap());
        assert_eq!(board.take_cards(vec![first, second.clone(), later.clone(), second]).last(), Some(&later));
    }
}

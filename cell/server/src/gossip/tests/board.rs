//! Tests how the descriptor set merges descriptors and claims.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use cell_types::{CellName, Claim, Epoch, Incarnation, PlacementKey, ReplicaName};
use futures_util::FutureExt;
use tokio::time::sleep;

use crate::gossip::board::TOLD_WITHIN;
use crate::gossip::{Board, Card, Version};

fn claim(range: &str, cell: &str, epoch: u64) -> Claim {
    Claim { range: range.parse().unwrap(), cell: cell.parse().unwrap(), epoch: Epoch::new(epoch) }
}

fn card(cell: &str, version: Version, claims: Vec<Claim>) -> Card {
    let cell: CellName = cell.parse().unwrap();
    let replica = |ordinal| (ReplicaName::in_cell(&cell, ordinal), None);
    Card {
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
fn an_owner_is_news_once_and_the_later_epoch_counts() {
    let (board, told) = (Board::default(), Arc::new(AtomicUsize::new(0)));
    let counting = told.clone();
    board.listen(move |moved| {
        counting.fetch_add(moved.len(), Ordering::Relaxed);
    });
    let (old, new) = (claim("0-64", "c0", 1), claim("0-64", "c1", 2));
    assert!(board.take_claims(std::slice::from_ref(&old)));
    assert!(!board.take_claims(std::slice::from_ref(&old)));
    assert!(board.take_claims(&[new]));
    assert!(!board.take_claims(std::slice::from_ref(&old)));
    assert!(board.owns(&"c1".parse().unwrap(), PlacementKey::new(7)));
    assert_eq!(told.load(Ordering::Relaxed), 2);
    assert_eq!(board.successors(&old), ["c1".parse().unwrap()].into());
    board.take_claims(&[claim("0-10", "c0", 3)]);
    assert!(board.contests(&old) && !board.contests(&claim("0-10", "c0", 1)), "whichever part comes first");
}

#[test]
fn that_a_range_has_stayed_is_news_once_by_claim_or_by_card() {
    let board = Board::default();
    let stays = board.stays();
    for (cell, epoch, times) in [("c0", 1, 0), ("c0", 2, 1), ("c0", 2, 1), ("c0", 1, 1), ("c1", 3, 1)] {
        board.take_claims(&[claim("0-64", cell, epoch)]);
        assert_eq!(*stays.borrow(), times, "{cell} at {epoch}");
    }
    board.take_cards(vec![card("c1", Version(1, 1), vec![claim("0-64", "c1", 4)])]);
    assert_eq!(*stays.borrow(), 2);
}

#[test]
fn of_two_cards_of_a_cell_the_later_one_counts_whenever_it_comes() {
    let (one, other) = (Board::default(), Board::default());
    one.take_cards(vec![card("c0", Version(2, 1), Vec::new())]);
    assert!(one.take_cards(vec![card("c0", Version(1, 9), Vec::new())]).is_empty());
    assert_eq!(one.newer_than(&other.versions()).len(), 1);
    other.take_cards(one.newer_than(&other.versions()));
    assert!(one.newer_than(&other.versions()).is_empty());
}

#[test]
fn an_owner_is_waited_for_until_its_card_comes_or_another_takes_its_place() {
    let endings: [fn(&Board); 2] = [
        |board| drop(board.take_cards(vec![card("c1", Version(1, 1), Vec::new())])),
        |board| assert!(board.take_claims(&[claim("0-64", "c2", 2)])),
    ];
    for ending in endings {
        let (board, cell) = (Board::default(), "c1".parse().unwrap());
        board.take_claims(&[claim("0-64", "c1", 1)]);
        let mut heard = pin!(board.hears_of(&cell));
        board.take_cards(vec![card("c0", Version(1, 1), Vec::new())]);
        assert!(heard.as_mut().now_or_never().is_none());
        ending(&board);
        assert!(heard.now_or_never().is_some());
    }
}

#[test]
fn a_leader_is_replaced_only_by_a_later_one() {
    let (board, cell) = (Board::default(), "c0".parse().unwrap());
    let hear = |ordinal, version| {
        board.take_cards(vec![Card { leader: ReplicaName::in_cell(&cell, ordinal), ..card("c0", version, Vec::new()) }])
    };
    hear(0, Version(1, 1));
    let lead = board.lead(&cell, &ReplicaName::in_cell(&cell, 1));
    let mut replaced = pin!(board.replaced(&lead));
    for (ordinal, version, is_replaced) in
        [(0, Version(1, 2), false), (1, Version(2, 1), false), (2, Version(3, 1), true)]
    {
        hear(ordinal, version);
        assert_eq!(replaced.as_mut().now_or_never().is_some(), is_replaced, "{version:?}");
    }
    let lead = board.lead(&cell, &ReplicaName::in_cell(&cell, 2));
    hear(0, Version::of_leader(3, cell_types::NodeId::new(4)));
    assert!(board.is_replaced(&lead), "also in the same term");
}

#[tokio::test(start_paused = true)]
async fn who_is_asked_in_place_of_the_leader_is_left_unless_it_tells_of_a_later_term() {
    let (board, cell) = (Board::default(), "c0".parse().unwrap());
    board.take_cards(vec![card("c0", Version(2, 1), Vec::new())]);
    let [deposed, later] = [0, 2].map(|ordinal| board.lead(&cell, &ReplicaName::in_cell(&cell, ordinal)));
    let is_left = async |lead| tokio::time::timeout(TOLD_WITHIN * 9, board.disowned(lead)).await.is_ok();
    assert!(is_left(&deposed).await);
    let tells = async {
        sleep(TOLD_WITHIN / 2).await;
        board
            .take_cards(vec![Card { leader: ReplicaName::in_cell(&cell, 2), ..card("c0", Version(3, 1), Vec::new()) }]);
    };
    assert!(!tokio::join!(is_left(&later), tells).0);
}

#[test]
fn the_leader_is_asked_first_and_then_the_others() {
    let board = Board::default();
    board.take_cards(vec![card("c0", Version(1, 1), Vec::new())]);
    let asked: Vec<_> = (0..4).map(|attempt| board.replica(&"c0".parse().unwrap(), attempt).unwrap().0).collect();
    assert_eq!(asked.iter().map(ReplicaName::as_str).collect::<Vec<_>>(), ["c0-1", "c0-0", "c0-2", "c0-1"]);
}

#[test]
fn the_news_are_the_latest_descriptors_that_changed_since_the_last_call() {
    let (board, mut seen) = (Board::default(), 0);
    board.take_cards((0..3).map(Card::example).collect());
    assert_eq!(board.news_since(&mut seen).len(), 3);
    assert_eq!(board.news_since(&mut seen), []);
    let [second, third] = [2, 3].map(|count| Card { version: Version(1, count), ..Card::example(2) });
    board.take_cards(vec![second, third.clone(), Card::example(0)]);
    assert_eq!(board.news_since(&mut seen), [third]);
}

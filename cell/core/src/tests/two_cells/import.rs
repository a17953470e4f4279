//! Imported messages reach members in another cell as heads, and survive moves, restores and erasures.

use super::erasing::{erase, holds};
use super::retention::mailbox;
use super::*;
use crate::record::*;
use crate::tests::import::{appended, batch, imported_into};

const USERS: [&str; 4] = ["alice", "bob", "carol", "dave"];

fn two() -> TwoCells {
    let mut two = TwoCells::new();
    two.cells.iter_mut().for_each(|cell| drop(cell.apply(Activate { level: Level::SERVER_API })));
    two
}

fn import(two: &mut TwoCells, import: Import) -> Reply {
    two.home(import.conversation.home()).apply(import)
}

/// Creates a group of the four users and `others` more.
fn group(two: &mut TwoCells, others: usize) -> ConversationId {
    let (maker, mid, history) = (user("alice"), MessageId::from_u128(1), GroupHistory::Join);
    let id = ConversationId::group(&maker, mid);
    let users = USERS[1..].iter().map(|id| user(id)).chain((0..others).map(|n| user(&format!("u{n}")))).collect();
    two.home(id.home()).apply(client(maker, MakeGroup::new(mid, "trip".to_owned(), history, users)));
    id
}

/// The head and the unread count of the only conversation in the user's list.
fn listed(two: &mut TwoCells, who: &str) -> (u64, u64) {
    let state = &two.home(user(who).placement()).state;
    let list = state.conversations(&user(who), None, 9, usize::MAX).unwrap().unwrap().conversations;
    let [only] = list.as_slice() else { panic!("{who} has {list:?}") };
    (only.head.get(), only.unread)
}

#[test]
fn a_member_in_another_cell_gets_one_head_for_many_batches_and_then_live_messages() {
    let mut two = two();
    let (near, far) = users_in_different_cells(&two);
    for start in [0, 200, 400] {
        import(&mut two, batch(near, far, start..start + 200));
    }
    two.send(near, far, "live");
    two.deliver(2);
    let (own, peer) = (format!("{far} read 600"), format!("{near} read 600"));
    assert_eq!(mailbox(&mut two, far)[1..], ["head 600", &own, &peer, "message 601 live"]);
    assert_eq!(listed(&mut two, far), (601, 1));
}

#[test]
fn changes_between_batches_keep_their_place_in_every_cell() {
    let mut two = two();
    let id = group(&mut two, 1);
    import(&mut two, imported_into(id, "u0", 0..70));
    two.home(id.home()).apply(members("alice", id, MemberChange::Remove, &["u0"]));
    import(&mut two, imported_into(id, "bob", 70..200));
    two.send_to_group(id, "alice", "live");
    two.deliver(1);
    for who in USERS {
        let (first, second) = (format!("{who} read 70"), format!("{who} read 200"));
        let expected =
            ["group trip of 5", "head 70", &first, "Remove u0 by alice", "head 200", &second, "message 201 live"];
        assert_eq!(mailbox(&mut two, who), expected);
    }
}

#[test]
fn in_a_large_group_only_live_messages_are_unread() {
    let mut two = two();
    let id = group(&mut two, 300);
    import(&mut two, imported_into(id, "bob", 0..50));
    two.deliver(1);
    assert_eq!(USERS.map(|who| listed(&mut two, who)), [(50, 0); 4]);
    import(&mut two, imported_into(id, "bob", 50..90));
    two.send_to_group(id, "u1", "live");
    two.deliver(1);
    assert_eq!(USERS.map(|who| listed(&mut two, who)), [(91, 1); 4]);
}

#[test]
fn an_import_continues_and_knows_its_repeats_after_a_move() {
    let mut two = two();
    let (near, far) = users_in_different_cells(&two);
    import(&mut two, batch(near, far, 0..20));
    let from = usize::from(two.cells[1].state.owns(direct(near, far).home()));
    let moved = two.move_range(&halves()[from], from, |two| drop(import(two, batch(near, far, 20..30))));
    assert_eq!(moved, Reply::Installed);
    two.forget_all(from);
    let repeated = Reply::Import(ImportOutcome::Repeated { head: Cseq::new(30) });
    assert_eq!(import(&mut two, batch(near, far, 0..30)), repeated);
    assert_eq!(import(&mut two, batch(near, far, 30..40)), appended(40));
    two.deliver(0);
    assert_eq!([near, far].map(|who| listed(&mut two, who)), [(40, 0); 2]);
}

#[test]
fn a_restored_mailbox_misses_no_event_before_the_newest_head() {
    let mut two = two();
    let id = group(&mut two, 1);
    two.deliver(0);
    let far = USERS.into_iter().find(|who| !two.home(id.home()).state.owns(user(who).placement())).unwrap();
    let entries = two.home(user(far).placement()).log.len();
    two.home(id.home()).apply(members("alice", id, MemberChange::Remove, &["u0"]));
    import(&mut two, imported_into(id, "bob", 0..9));
    two.deliver(0);
    let before = mailbox(&mut two, far);

    two.start_restore(user(far).placement(), entries);
    two.finish_restore();

    assert_eq!(mailbox(&mut two, far), before);
}

#[test]
fn batches_that_a_restore_has_lost_can_be_imported_again() {
    let mut two = two();
    let (near, far) = users_in_different_cells(&two);
    let id = direct(near, far);
    import(&mut two, batch(near, far, 0..10));
    let entries = two.home(id.home()).log.len();
    import(&mut two, batch(near, far, 10..30));
    two.deliver(0);

    two.start_restore(id.home(), entries);
    two.finish_restore();

    assert_eq!([near, far].map(|who| listed(&mut two, who)), [(10, 0); 2]);
    assert_eq!(import(&mut two, batch(near, far, 10..20)), appended(20));
    two.send(near, far, "live");
    two.deliver(0);
    assert_eq!(listed(&mut two, far), (21, 1));
    two.assert_list_agrees(far, &[id]);
}

#[test]
fn an_erasure_removes_imported_messages_and_their_hashes() {
    let mut two = two();
    let (near, far) = users_in_different_cells(&two);
    import(&mut two, batch(far, near, 0..20));
    assert_eq!(erase(&mut two, far), (20, 0));
    two.deliver(0);
    assert!(!holds(&mut two, "old 1"));
    let conflict = Reply::Import(ImportOutcome::Misplaced { head: Cseq::new(20) });
    assert_eq!(import(&mut two, batch(far, near, 0..20)), conflict);
}

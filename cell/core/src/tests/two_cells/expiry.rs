//! Messages that expire during their delivery to another cell, or during a move of their range.

use crate::record::*;
use std::time::Duration;

use super::*;

/// Alice and Bob have their homes in different cells, and their messages expire after 5 s.
fn timed() -> TwoCells {
    let mut two = TwoCells::new();
    two.send("alice", "bob", "this stays");
    let conversation = direct("alice", "bob");
    let set = client(user("alice"), SetTimer::new(conversation, Ttl::try_from(5_000).ok()));
    assert_eq!(two.home(conversation.home()).apply(set), Reply::Done);
    two.deliver(0);
    two
}

fn wait(two: &mut TwoCells, seconds: u64) {
    two.cells.iter_mut().for_each(|cell| cell.wait(Duration::from_secs(seconds)));
}

fn is_stored(two: &mut TwoCells, text: &str) -> bool {
    let has = |(_, row): &(Vec<u8>, Vec<u8>)| row.windows(text.len()).any(|part| part == text.as_bytes());
    two.cells.iter_mut().any(|cell| cell.dump().iter().any(has))
}

#[test]
fn a_message_expires_in_the_mailboxes_of_both_cells() {
    let mut two = timed();
    two.send("alice", "bob", "secret");
    two.deliver(1);
    wait(&mut two, 5);
    for cell in &mut two.cells {
        assert_eq!(cell.state.next_expiry(), Some(START.plus(Duration::from_secs(5))));
        cell.apply(Command::RemoveExpired);
    }
    assert!(!is_stored(&mut two, "secret"));
    for id in ["alice", "bob"] {
        assert_eq!(two.home(user(id).placement()).mailbox(id)[3], "4: message 2 (deleted)");
    }
}

#[test]
fn a_message_that_expires_in_transit_arrives_without_its_body() {
    let mut two = timed();
    two.send("alice", "bob", "secret");
    let (home, other) = if two.cells[0].state.backlog_len() > 0 { (0, 1) } else { (1, 0) };
    let (_, batch) = pending_batch(&two.cells[home].state);
    wait(&mut two, 5);
    two.cells[other].apply(batch);
    let effects = two.cells[other].take_effects();
    assert!(effects.iter().any(|effect| effect.ends_with("4: message 2 (deleted)")), "{effects:?}");
    two.deliver(0);
    two.cells[home].apply(Command::RemoveExpired);
    assert!(!is_stored(&mut two, "secret"));
}

#[test]
fn a_message_expires_in_the_cell_that_its_range_has_moved_to() {
    let mut two = timed();
    two.send("alice", "bob", "secret");
    two.deliver(0);
    let range = two.cells[0].state.ranges()[0].0.to_string();
    let moved = two.move_range(&range, 0, |two| {
        wait(two, 2);
        two.send("bob", "alice", "a second one");
    });
    assert_eq!(moved, Reply::Installed);
    assert_eq!(two.cells[0].state.next_expiry(), None, "what is left of a range ends nowhere");
    let has_expiry =
        |(cell, ms): (usize, u64)| two.cells[cell].state.has_expiry_by(START.plus(Duration::from_millis(ms)));
    assert_eq!([(0, 9_000), (1, 4_999), (1, 5_000)].map(has_expiry), [false, false, true]);
    two.deliver(0);
    two.forget_all(0);
    for (seconds, left) in [(3, true), (2, false)] {
        wait(&mut two, seconds);
        two.cells[1].apply(Command::RemoveExpired);
        assert!(!is_stored(&mut two, "secret"));
        assert_eq!(is_stored(&mut two, "a second one"), left);
    }
    assert_eq!(two.cells[1].messages("alice", "bob"), ["1 this stays", "2 (deleted)", "3 (deleted)"]);
}

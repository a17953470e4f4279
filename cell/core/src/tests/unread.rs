//! What counts as unread, in a conversation and in the total.

use std::time::Duration;

use cell_types::{ConversationId, Cseq, Timestamp, Ttl};

use super::test_cell::*;
use crate::record::*;

/// The total, and each conversation's count, most recently active first.
fn unread(cell: &TestCell, of: &str) -> (u64, Vec<u64>) {
    let page = cell.state.conversations(&user(of), None, 10, 9_999).unwrap().unwrap();
    (page.unread, page.conversations.iter().map(|conversation| conversation.unread).collect())
}

fn delete(cell: &mut TestCell, conversation: ConversationId, cseq: u64) {
    cell.apply(client(user("alice"), Amend::new(conversation, Cseq::new(cseq), AmendKind::Delete)));
}

#[test]
fn deleted_hidden_and_cleared_messages_are_each_subtracted_once() {
    let (mut cell, conversation) = (TestCell::at_newest_level(), direct("alice", "bob"));
    cell.send_many("alice", "bob", 100);
    (1..=100).step_by(2).for_each(|cseq| delete(&mut cell, conversation, cseq));
    for cseq in [99, 100] {
        cell.apply(client(user("bob"), Hide::new(conversation, Cseq::new(cseq))));
    }
    assert_eq!(unread(&cell, "bob"), (49, vec![49]));
    cell.apply(client(user("bob"), Clear::new(conversation, Cseq::new(10))));
    cell.replace_by_snapshot();
    assert_eq!(unread(&cell, "bob"), (44, vec![44]));
    cell.read("bob", "alice", 90);
    assert_eq!(unread(&cell, "bob"), (4, vec![4]));
}

#[test]
fn a_message_stops_counting_when_it_expires() {
    let (mut cell, conversation) = (TestCell::at_newest_level(), direct("alice", "bob"));
    cell.send("alice", "bob", "stays");
    cell.apply(client(user("alice"), SetTimer::new(conversation, Ttl::try_from(60_000).ok())));
    cell.send_many("alice", "bob", 40);
    cell.wait(Duration::from_secs(30));
    cell.send("alice", "bob", "later");
    assert_eq!(unread(&cell, "bob").0, 42);
    cell.wait(Duration::from_secs(31));
    cell.send("carl", "dora", "time passes");
    assert_eq!(unread(&cell, "bob").0, 2);
}

#[test]
fn the_total_covers_every_conversation_that_is_not_muted() {
    let mut cell = TestCell::at_newest_level();
    (0..300).for_each(|number| _ = cell.send(&format!("u{number}"), "bob", "hello"));
    cell.send_many("alice", "bob", 5);
    let mute_until = Some(Timestamp::MAX);
    cell.apply(client(user("bob"), Arrange { mute_until, ..Arrange::new(direct("alice", "bob")) }));
    let (total, each) = unread(&cell, "bob");
    assert_eq!((total, each[0]), (300, 5));
}

#[test]
fn below_level_3_a_deletion_changes_no_count() {
    let mut cell = TestCell::new();
    cell.send_many("alice", "bob", 2);
    delete(&mut cell, direct("alice", "bob"), 2);
    assert_eq!(unread(&cell, "bob").0, 2);
}

//! Numbering, deduplication and ordering of sends.

use super::*;
use crate::Command;
use crate::mailboxes::row::outbox::{Outbox, OutboxKey};
use crate::tests::test_cell::*;

#[test]
fn a_message_is_numbered_stored_and_put_into_both_mailboxes() {
    let mut cell = TestCell::new();
    assert_eq!(sent(1), cell.send("alice", "bob", "hello"));
    assert_eq!(
        cell.take_effects(),
        [
            "alice 1: conversation with bob",
            "alice 2: message 1 hello",
            "bob 1: conversation with alice",
            "bob 2: message 1 hello"
        ]
    );
    assert_eq!(sent(2), cell.send("bob", "alice", "hi"));
    assert_eq!(cell.take_effects(), ["alice 3: message 2 hi", "bob 3: message 2 hi"]);
    assert_eq!(cell.messages("alice", "bob"), ["1 hello", "2 hi"]);
}

#[test]
fn a_message_has_the_log_time_which_never_goes_back() {
    let mut cell = TestCell::new();
    cell.wait(DAY);
    cell.send("alice", "bob", "one");
    let later = cell.state.log_time();
    let send = Command::from(cell.message("alice", "bob", "two"));
    let batch = crate::Batch { stamp: START, commands: vec![send] };
    let replies = cell.state.apply(position(9), &batch, &mut Vec::new()).unwrap();
    assert!(matches!(replies[..], [Reply::Sent { ts, .. }] if ts == later));
}

#[test]
fn a_retried_send_is_answered_again_but_stored_once() {
    let mut cell = TestCell::new();
    let send = cell.message("alice", "bob", "hello");
    let Reply::Sent { ts: first, .. } = cell.apply(Command::from(send.clone())) else { panic!() };
    cell.take_effects();
    cell.wait(DAY);
    let again = cell.apply(Command::from(send));
    assert!(matches!(again, Reply::Sent { ts, again: true, .. } if ts == first));
    assert!(cell.take_effects().is_empty());
    assert_eq!(cell.messages("alice", "bob"), ["1 hello"]);
}

#[test]
fn addressing_by_user_or_by_conversation_is_equivalent() {
    let mut cell = TestCell::new();
    let mut send = cell.message("alice", "bob", "hello");
    assert_eq!(sent(1), cell.apply(Command::from(send.clone())));
    send.to = Recipient::Conversation(direct("alice", "bob"));
    assert_eq!(sent_again(1), cell.apply(Command::from(send)));
}

#[test]
fn deduplication_precedes_the_after_check_and_refuses_another_body() {
    let mut cell = TestCell::new();
    let mut send = cell.message("alice", "bob", "hello");
    cell.apply(Command::from(send.clone()));
    send.after = Some(cell.message("alice", "bob", "never sent").mid);
    assert_eq!(sent_again(1), cell.apply(Command::from(send.clone())));
    send.body = body("hullo");
    assert_eq!(cell.apply(Command::from(send)), rejected(Rejection::MidReuse));
}

#[test]
fn a_mid_is_scoped_to_its_sender_and_conversation() {
    let mut cell = TestCell::new();
    let alices = cell.message("alice", "bob", "from alice");
    let bobs = Sending { mid: alices.mid, ..cell.message("bob", "alice", "from bob") };
    let elsewhere = Sending { mid: alices.mid, ..cell.message("alice", "carol", "elsewhere") };
    assert_eq!(sent(1), cell.apply(Command::from(alices)));
    assert_eq!(sent(2), cell.apply(Command::from(bobs)));
    assert_eq!(sent(1), cell.apply(Command::from(elsewhere)));
}

#[test]
fn a_message_with_a_missing_predecessor_is_refused_creates_nothing_and_leaves_its_mid_free() {
    let mut cell = TestCell::new();
    let (first, second) = (cell.message("alice", "bob", "one"), cell.message("alice", "bob", "two"));
    let second = Sending { after: Some(first.mid), ..second };
    let nothing = cell.dump();
    assert_eq!(cell.apply(Command::from(second.clone())), rejected(Rejection::OutOfOrder));
    let bare = |rows: Vec<(Vec<u8>, Vec<u8>)>| rows.into_iter().filter(|(key, _)| key[0] == 1).collect::<Vec<_>>();
    assert_eq!(bare(cell.dump()), bare(nothing));
    assert_eq!(sent(1), cell.apply(Command::from(first)));
    assert_eq!(sent(2), cell.apply(Command::from(second)));
}

#[test]
fn after_means_the_senders_own_message() {
    let mut cell = TestCell::new();
    let first = cell.message("alice", "bob", "one");
    let reply = Sending { after: Some(first.mid), ..cell.message("bob", "alice", "two") };
    cell.apply(Command::from(first));
    assert_eq!(cell.apply(Command::from(reply)), rejected(Rejection::OutOfOrder));
}

#[test]
fn a_conversation_does_not_exist_for_non_members() {
    let mut cell = TestCell::new();
    let intruder =
        Sending { to: Recipient::Conversation(direct("alice", "bob")), ..cell.message("carol", "bob", "let me in") };
    assert_eq!(cell.apply(Command::from(intruder.clone())), rejected(Rejection::NoSuchConversation));
    cell.send("alice", "bob", "hello");
    assert_eq!(cell.apply(Command::from(intruder)), rejected(Rejection::NoSuchConversation));
    assert_eq!(cell.messages("alice", "bob"), ["1 hello"]);
}

#[test]
fn a_chat_with_oneself_has_one_member_and_one_mailbox_entry_per_message() {
    let mut cell = TestCell::new();
    assert_eq!(sent(1), cell.send("alice", "alice", "note"));
    assert_eq!(cell.take_effects(), ["alice 1: conversation with alice", "alice 2: message 1 note"]);
}

#[test]
fn a_send_raises_ones_own_read_without_an_event() {
    let mut cell = TestCell::new();
    cell.send("alice", "bob", "hello");
    cell.take_effects();
    assert_eq!(cell.read("alice", "bob", 1), Reply::Done);
    assert!(cell.take_effects().is_empty());
}

#[test]
fn a_cell_refuses_keys_that_it_does_not_own() {
    let home = direct("alice", "bob").home();
    let (at_home, elsewhere) = if home == user("alice").placement() { ("alice", "bob") } else { ("bob", "alice") };
    let mut cell = TestCell::owning(&[elsewhere]);
    assert_eq!(cell.send("alice", "bob", "hello"), rejected(Rejection::NotOwner));
    let mut cell = TestCell::owning(&[at_home]);
    assert_eq!(sent(1), cell.send("alice", "bob", "hello"));
    assert_eq!(cell.mailbox(at_home).len(), 2);
    assert_eq!(cell.mailbox(elsewhere).len(), 0);
}

#[test]
fn the_outbox_records_a_remote_members_position() {
    let home = direct("alice", "bob").home();
    let (at_home, elsewhere) = if home == user("alice").placement() { ("alice", "bob") } else { ("bob", "alice") };
    let mut cell = TestCell::owning(&[at_home]);
    cell.send("alice", "bob", "one");
    cell.send("bob", "alice", "two");
    let key = OutboxKey { conversation: direct("alice", "bob"), member: user(elsewhere).key() };
    let outbox = cell.state.tables.outboxes.get(&key).unwrap().unwrap();
    assert_eq!(*outbox, Outbox { acked: Eseq::ZERO });
}

#[test]
fn commands_are_rejected_before_bootstrap() {
    let mut cell = TestCell::empty();
    assert_eq!(cell.send("alice", "bob", "hello"), rejected(Rejection::NotBootstrapped));
}

//! A user's own settings reach the user's home exactly once, and converge to the latest version.

use super::*;
use crate::record::*;

impl TwoCells {
    fn block(&mut self, by: &str, other: &str, on: bool) {
        let block = client(user(by), Block::new(user(other), on));
        assert_eq!(self.home(direct(by, other).home()).apply(block), Reply::Done);
    }

    fn hide(&mut self, by: &str, other: &str, cseq: u64) {
        let conversation = direct(by, other);
        let hide = client(user(by), Hide::new(conversation, Cseq::new(cseq)));
        assert_eq!(self.home(conversation.home()).apply(hide), Reply::Done);
    }

    fn mailbox(&mut self, id: &str) -> Vec<String> {
        self.home(user(id).placement()).mailbox(id)
    }
}

#[test]
fn a_user_in_another_cell_sees_their_own_block_before_and_after_the_first_message() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    two.block(far, near, true);
    two.deliver(1);
    assert_eq!(two.mailbox(far), [format!("1: {near} is blocked")]);
    assert_eq!(two.send(near, far, "hello"), rejected(Rejection::Blocked));
    assert_eq!(sent(1), two.send(far, near, "it is me who writes"));
    two.deliver(0);
    let expected = [
        format!("2: conversation with {near}"),
        format!("3: {near} is blocked"),
        "4: message 1 it is me who writes".to_owned(),
    ];
    assert_eq!(two.mailbox(far)[1..], expected);
    assert_eq!(two.mailbox(near), [format!("1: conversation with {far}"), "2: message 1 it is me who writes".into()]);
}

#[test]
fn the_latest_update_wins_whenever_earlier_ones_arrive() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let home = direct(near, far).home();
    two.block(far, near, true);
    let (_, first) = pending_batch(&two.home(home).state);
    two.block(far, near, false);
    let (_, second) = pending_batch(&two.home(home).state);
    two.block(far, near, true);
    two.deliver(0);
    let expected = two.mailbox(far);
    for late in [first, second] {
        two.home(user(far).placement()).apply(late);
    }
    assert_eq!(two.mailbox(far), expected);
    assert_eq!(expected, [format!("1: {near} is blocked")]);
}

#[test]
fn the_ack_of_an_earlier_update_does_not_cover_a_later_one() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let home = direct(near, far).home();
    two.block(far, near, true);
    let (keys, batch) = pending_batch(&two.home(home).state);
    let Reply::Delivered(acks) = two.home(user(far).placement()).apply(batch) else { panic!("not taken") };
    let [DeliveryAck::Upto(upto)] = acks[..] else { panic!("{acks:?}") };
    two.block(far, near, false);
    two.home(home).apply(AckDeliveries { acked: vec![(keys[0].clone(), upto)] });
    two.deliver(0);
    assert_eq!(two.mailbox(far), [format!("1: {near} is blocked"), format!("2: {near} may write")]);
}

#[test]
fn a_message_that_was_hidden_before_it_arrived_arrives_without_its_body() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    two.send(near, far, "one");
    two.send(near, far, "two");
    let home = two.home(direct(near, far).home());
    // The settings update is delivered before the events.
    let events = home.state.backlog_keys(None, 9);
    let reader = client(user(far), Hide::new(direct(near, far), Cseq::new(2)));
    home.apply(reader);
    let (keys, batch) = pending_batch(&home.state);
    let records = keys.iter().zip(batch.records).filter(|(key, _)| !events.contains(key)).map(|(_, record)| record);
    let ahead = ApplyDeliveries { contents: batch.contents, records: records.collect() };
    assert_eq!(ahead.records.len(), 1);
    two.home(user(far).placement()).apply(ahead);
    two.deliver(0);
    let expected = ["1: 2 is hidden", "3: message 1 one", "4: message 2 (hidden)"];
    let mailbox = two.mailbox(far);
    assert_eq!([&mailbox[0], &mailbox[2], &mailbox[3]], expected);
}

#[test]
fn many_hidden_messages_come_in_parts_and_each_once() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    for _ in 0..14 {
        two.home(direct(near, far).home()).send_many(near, far, 50);
        two.deliver(0);
    }
    for cseq in (1..=700).rev() {
        two.hide(far, near, cseq);
    }
    two.deliver(2);
    let entries = two.mailbox(far).into_iter().skip(701).map(|entry| entry.split_once(": ").unwrap().1.to_owned());
    assert_eq!(entries.collect::<Vec<_>>(), (1..=700).map(|cseq| format!("{cseq} is hidden")).collect::<Vec<_>>());
}

#[test]
fn settings_move_with_the_conversation_and_with_the_user() {
    for range in 0..2 {
        let mut two = TwoCells::new();
        let (near, far) = users_in_different_cells(&two);
        two.send(near, far, "one");
        two.deliver(0);
        let moved = halves()[range].clone();
        let installed = two.move_range(&moved, range, |two| {
            two.block(far, near, true);
            two.hide(far, near, 1);
        });
        assert_eq!(installed, Reply::Installed);
        two.forget_all(range);
        two.deliver(0);
        let mailbox = two.mailbox(far);
        assert_eq!(
            mailbox[1..],
            ["2: message 1 (hidden)".into(), format!("3: {near} is blocked"), "4: 1 is hidden".into()]
        );
        // The new home has not generated any message IDs yet.
        two.home(direct(near, far).home()).message(near, far, "never sent");
        assert_eq!(two.send(near, far, "two"), rejected(Rejection::Blocked));
        assert_eq!(two.home(direct(near, far).home()).messages(far, near), ["1 (hidden)"]);
        let left = two.cells[range].dump().into_iter().filter(|(key, _)| key[0] == 1).count();
        assert_eq!(left, 0, "rows are left behind");
    }
}

#[test]
fn settings_that_a_recovered_cell_has_lost_are_reverted() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let home = direct(near, far).home();
    two.send(near, far, "one");
    two.block(far, near, true);
    two.deliver(0);
    let entries = two.home(home).log.len();
    two.send(far, near, "lost");
    two.block(far, near, false);
    two.hide(far, near, 1);
    two.hide(far, near, 2);
    two.deliver(0);
    two.start_restore(home, entries);
    two.finish_restore();
    assert_eq!(two.mailbox(far).last(), Some(&format!("9: {near} is blocked")));
    assert_eq!(two.send(near, far, "again"), rejected(Rejection::Blocked));
    two.block(far, near, false);
    assert_eq!(sent(2), two.send(near, far, "another second one"));
    two.deliver(0);
    let mailbox = two.mailbox(far);
    assert!(mailbox.contains(&"10: message 2 another second one".to_owned()), "{mailbox:?}");
}

#[test]
fn a_number_that_a_recovered_cell_reuses_is_not_hidden() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let home = direct(near, far).home();
    two.send(near, far, "one");
    let entries = two.home(home).log.len();
    two.send(near, far, "lost");
    two.hide(far, near, 1);
    two.hide(far, near, 2);
    two.deliver(0);
    two.start_restore(home, entries);
    two.send(near, far, "another second one");
    two.deliver(0);
    assert_eq!(two.mailbox(far).last().unwrap(), "6: message 2 another second one");
}

#[test]
fn a_block_that_a_recovered_cell_has_lost_can_still_be_lifted() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let home = direct(near, far).home();
    let entries = two.home(home).log.len();
    two.block(far, near, true);
    two.deliver(0);
    two.start_restore(home, entries);
    two.home(home).wait(DAY);
    two.block(far, near, false);
    two.deliver(0);
    assert_eq!(two.mailbox(far), [format!("1: {near} is blocked"), format!("2: {near} may write")]);
}

#[test]
fn a_repeated_block_reaches_the_users_recovered_home() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    two.send(near, far, "one");
    two.deliver(0);
    let entries = two.home(user(far).placement()).log.len();
    two.block(far, near, true);
    two.deliver(0);
    two.start_restore(user(far).placement(), entries);
    assert_eq!(two.mailbox(far).len(), 2);
    two.block(far, near, true);
    two.deliver(0);
    assert_eq!(two.mailbox(far).last(), Some(&format!("3: {near} is blocked")));
}

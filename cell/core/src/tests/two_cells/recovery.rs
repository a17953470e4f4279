//! The effect on members in another cell when a cell recovers without its last log entries.

use super::*;
use crate::record::*;

#[test]
fn members_elsewhere_forget_what_a_recovered_cell_has_lost() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    two.send(near, far, "one");
    two.send(near, far, "two");
    two.deliver(0);
    let entries = two.home(direct(near, far).home()).log.len();
    two.send(near, far, "lost");
    two.send(near, far, "lost as well");
    two.deliver(0);
    two.start_restore(direct(near, far).home(), entries);

    let reader = two.home(user(far).placement());
    reader.take_effects();
    assert!(matches!(reader.open(far, Some((1, 5))), SessionStart::Resumed { .. }), "nothing contradicts it yet");
    two.send(near, far, "three");
    two.deliver(1);
    let reader = two.home(user(far).placement());
    let expected = [format!("{far} starts over"), format!("{far} 6: message 3 three")];
    assert_eq!(reader.take_effects(), expected, "once, though the first answer was lost");
    let SessionStart::Fresh { reason: why, snapshot, .. } = reader.open(far, Some((1, 5))) else { panic!("resumed") };
    let shown = &snapshot.conversations[0];
    let bodies = shown.last.iter().map(|message| message.body.clone().unwrap());
    assert_eq!((why, shown.head), (FreshReason::Epoch, Cseq::new(3)));
    assert_eq!(bodies.collect::<Vec<_>>(), ["one", "two", "three"].map(body));
}

#[test]
fn members_elsewhere_see_the_current_timer_and_not_a_lost_one() {
    for (kept, lost) in [(0, 60_000), (60_000, 0), (60_000, 5_000)] {
        let mut two = TwoCells::new();
        let (near, far) = users_in_different_cells(&two);
        let conversation = direct(near, far);
        let set = |millis| client(user(near), SetTimer::new(conversation, Ttl::try_from(millis).ok()));
        two.send(near, far, "one");
        two.home(conversation.home()).apply(set(kept));
        let entries = two.home(conversation.home()).log.len();
        two.home(conversation.home()).apply(set(lost));
        two.deliver(0);
        two.start_restore(conversation.home(), entries);
        two.finish_restore();
        let SessionStart::Fresh { snapshot, .. } = two.home(user(far).placement()).open(far, None) else { panic!() };
        assert_eq!(Action::from(SetTimer::new(conversation, snapshot.conversations[0].ttl)), set(kept).action);
    }
}

#[test]
fn members_elsewhere_notice_nothing_where_nothing_was_lost() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    two.send(near, far, "one");
    let entries = two.home(direct(near, far).home()).log.len();
    two.deliver(0);
    two.start_restore(direct(near, far).home(), entries);
    two.deliver(0);
    let reader = two.home(user(far).placement());
    reader.take_effects();
    two.send(near, far, "two");
    two.deliver(0);
    assert_eq!(two.home(user(far).placement()).take_effects(), [format!("{far} 3: message 2 two")]);
}

#[test]
fn a_recovered_cell_receives_its_lost_deliveries_again() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    two.send(near, far, "one");
    two.deliver(0);
    let entries = two.home(user(far).placement()).log.len();
    two.send(near, far, "two");
    two.deliver(0);
    two.start_restore(user(far).placement(), entries);
    two.send(near, far, "three");
    two.deliver(0);
    let mailbox = two.home(user(far).placement()).mailbox(far);
    assert_eq!(mailbox[1..], ["2: message 1 one", "3: message 2 two", "4: message 3 three"]);
}

#[test]
fn a_completely_lost_conversation_restarts_for_members_elsewhere() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let entries = two.home(direct(near, far).home()).log.len();
    two.send(near, far, "lost");
    two.send(near, far, "lost as well");
    two.deliver(0);
    two.start_restore(direct(near, far).home(), entries);
    two.home(user(far).placement()).take_effects();
    two.send(near, far, "one");
    two.deliver(1);
    let expected =
        [format!("{far} starts over"), format!("{far} 4: conversation with {near}"), format!("{far} 5: message 1 one")];
    assert_eq!(two.home(user(far).placement()).take_effects(), expected);
}

#[test]
fn a_second_recovery_distinguishes_a_recreated_conversation_from_the_lost_one() {
    for was_delivered in [true, false] {
        let mut two = TwoCells::new();
        let (near, far) = users_in_different_cells(&two);
        let home = direct(near, far).home();
        let entries = two.home(home).log.len();
        two.send(near, far, "lost");
        two.deliver(0);
        two.start_restore(home, entries);
        two.send(near, far, "one");
        if was_delivered {
            two.deliver(0);
        }
        two.start_restore(home, usize::MAX);
        two.home(user(far).placement()).take_effects();
        two.send(near, far, "two");
        two.deliver(0);
        let effects = two.home(user(far).placement()).take_effects();
        let introduced = format!("3: conversation with {near}");
        let all = ["starts over", &introduced, "4: message 1 one", "5: message 2 two"]
            .map(|effect| format!("{far} {effect}"));
        assert_eq!(effects, all[if was_delivered { 3 } else { 0 }..]);
    }
}

/// Delivers only the read receipt, as if the events were delayed.
fn deliver_read_receipt(two: &mut TwoCells, id: ConversationId, to: &str) -> u64 {
    deliver_chosen(two, id, to, |record| matches!(record, DeliveryKind::Read { .. }))
}

/// Delivers one record, and returns the acknowledged position.
fn deliver_chosen(two: &mut TwoCells, id: ConversationId, to: &str, predicate: impl Fn(&DeliveryKind) -> bool) -> u64 {
    let (keys, batch) = pending_batch(&two.home(id.home()).state);
    let is_chosen = |(_, record): &(BacklogKey, DeliveryRecord)| record.to == user(to) && predicate(&record.kind);
    let (keys, records): (Vec<_>, Vec<_>) = keys.into_iter().zip(batch.records).filter(is_chosen).unzip();
    let Reply::Delivered(acks) = two.home(user(to).placement()).apply(ApplyDeliveries { records, ..batch }) else {
        panic!("not taken")
    };
    let ([key], [DeliveryAck::Upto(upto)]) = (&keys[..], &acks[..]) else { panic!("{acks:?}") };
    two.home(id.home()).apply(AckDeliveries { acked: vec![(key.clone(), *upto)] });
    *upto
}

/// The head and the read watermark that a new device sees.
fn shown(two: &mut TwoCells, to: &str) -> (u64, u64) {
    let SessionStart::Fresh { snapshot, .. } = two.home(user(to).placement()).open(to, None) else { panic!("resumed") };
    (snapshot.conversations[0].head.get(), snapshot.conversations[0].read.get())
}

#[test]
fn a_receipt_that_overtakes_a_rewind_is_not_discarded_by_it() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let id = direct(near, far);
    two.send(near, far, "one");
    let entries = two.home(id.home()).log.len();
    two.send(near, far, "lost");
    two.deliver(0);
    two.start_restore(id.home(), entries);
    two.send(near, far, "two");
    two.home(id.home()).read(far, near, 2);
    deliver_read_receipt(&mut two, id, far);
    two.deliver(0);
    assert_eq!(shown(&mut two, far), (2, 2));
}

/// Creates Alice's large group and delivers it to all members. Also returns a member whose home is the other cell.
fn large_group(two: &mut TwoCells) -> (ConversationId, String) {
    let (maker, mid) = (user("alice"), MessageId::from_u128(1));
    let id = ConversationId::group(&maker, mid);
    let users: Vec<_> = (0..300).map(|number| user(&format!("m{number}"))).collect();
    let far = users.iter().find(|user| !two.home(id.home()).state.owns(user.placement())).unwrap().to_string();
    two.home(id.home()).apply(client(maker, MakeGroup::new(mid, "trip".to_owned(), GroupHistory::All, users)));
    two.deliver(0);
    (id, far)
}

#[test]
fn the_senders_read_receipt_in_a_large_group_survives_a_rewind() {
    let mut two = TwoCells::new();
    let (id, far) = large_group(&mut two);
    let entries = two.home(id.home()).log.len();
    two.send_to_group(id, "alice", "lost");
    two.send_to_group(id, "alice", "lost as well");
    two.deliver(0);
    two.start_restore(id.home(), entries);
    two.send_to_group(id, &far, "own");
    deliver_read_receipt(&mut two, id, &far);
    two.deliver(0);
    assert_eq!(shown(&mut two, &far), (1, 1));
}

#[test]
fn a_read_receipt_that_overtook_a_lost_message_is_lost_with_it() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let id = direct(near, far);
    two.send(near, far, "one");
    two.deliver(0);
    let entries = two.home(id.home()).log.len();
    two.send(near, far, "lost");
    two.home(id.home()).read(far, near, 2);
    deliver_read_receipt(&mut two, id, far);
    two.start_restore(id.home(), entries);
    two.finish_restore();
    two.send(near, far, "unread");
    two.deliver(0);
    assert_eq!(shown(&mut two, far), (2, 1));
}

#[test]
fn a_group_is_listed_again_although_the_delivery_that_rewinds_it_has_only_old_events() {
    let mut two = TwoCells::new();
    let (maker, mid, users) = (user("alice"), MessageId::from_u128(1), ["bob", "carol", "dave"].map(user).to_vec());
    let id = ConversationId::group(&maker, mid);
    two.home(id.home()).apply(client(maker, MakeGroup::new(mid, "trip".to_owned(), GroupHistory::All, users)));
    (0..3).for_each(|_| drop(two.send_to_group(id, "alice", &"long".repeat(200))));
    let entries = two.home(id.home()).log.len();
    two.send_to_group(id, "alice", "lost");
    two.deliver(0);
    two.start_restore(id.home(), entries);
    // The restored outbox starts at the first event, and a delivery record holds about 1,000 bytes.
    two.deliver(0);
    for name in ["alice", "bob", "carol", "dave"] {
        assert_eq!(shown(&mut two, name).0, 3, "{name}");
    }
}

#[test]
fn a_delivery_receipt_for_a_lost_conversation_neither_blocks_the_restore_nor_stays() {
    for acks_first in [true, false] {
        let mut two = TwoCells::new();
        let (near, far) = users_in_different_cells(&two);
        two.send(near, far, "lost");
        two.deliver(0);
        two.start_restore(direct(near, far).home(), 0);
        if acks_first {
            two.home(user(far).placement()).ack(far, "phone", 2);
        }
        two.finish_restore();
        two.home(user(far).placement()).ack(far, "phone", 2);
        assert_eq!(two.cells.each_ref().map(|cell| cell.state.backlog_len()), [0, 0]);
    }
}

#[test]
fn a_former_members_receipt_does_not_wait_for_heads() {
    let mut two = TwoCells::new();
    let (id, far) = large_group(&mut two);
    two.send_to_group(id, &far, "bye");
    two.home(id.home()).apply(members(&far, id, MemberChange::Leave, &[&far]));
    // The mailbox first reports its position, and then accepts the event of leaving.
    for eseq in [1, 3] {
        assert_eq!(deliver_chosen(&mut two, id, &far, |record| matches!(record, DeliveryKind::Events { .. })), eseq);
    }
    two.start_restore(id.home(), usize::MAX);
    two.send_to_group(id, "alice", "it goes on");
    assert_eq!(deliver_read_receipt(&mut two, id, &far), 1);
}

#[test]
fn a_receipt_does_not_wait_when_no_event_is_pending() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let home = direct(near, far).home();
    two.send(near, far, "one");
    two.deliver(0);
    two.start_restore(home, usize::MAX);
    two.home(home).read(far, near, 1);
    two.deliver(0);
    assert_eq!(shown(&mut two, far), (1, 1));
}

#[test]
fn a_delivery_from_before_a_recovery_is_refused_after_it() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let home = direct(near, far).home();
    two.send(near, far, "one");
    two.deliver(0);
    let entries = two.home(home).log.len();
    two.send(near, far, "lost");
    two.send(near, far, "lost as well");
    let (_, late) = pending_batch(&two.home(home).state);
    two.start_restore(home, entries);
    two.send(near, far, "two");
    two.deliver(0);
    let reader = two.home(user(far).placement());
    reader.apply(late);
    assert_eq!(reader.mailbox(far)[1..], ["2: message 1 one", "3: message 2 two"]);
}

#[test]
fn a_head_does_not_overtake_what_waits_for_a_member_who_has_moved_to_the_group() {
    let mut two = TwoCells::new();
    let (id, far) = large_group(&mut two);
    two.home(id.home()).apply(members("alice", id, MemberChange::Role, &[&far]));
    let from = usize::from(two.cells[0].state.owns(id.home()));
    assert_eq!(two.move_range(&halves()[from], from, |_| {}), Reply::Installed);
    two.deliver(0);
    let mailbox = two.home(user(&far).placement()).mailbox(&far);
    assert!(mailbox.iter().any(|entry| entry.contains(": Role")), "{mailbox:?}");
}

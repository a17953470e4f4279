//! Imports within one cell.

use std::time::Duration;

use cell_types::{ConversationId, Cseq, Eseq, MemberChange, Ttl};

use crate::cell::stored::Setting;
use crate::messages::view::HistoryPage;
use crate::record::*;
use crate::tests::import::{appended, batch, imported_into};
use crate::tests::test_cell::*;
use crate::{Rejection, Reply};

type Change = fn(&mut Import);

fn outcome(cell: &mut TestCell, import: Import) -> ImportOutcome {
    match cell.apply(import) {
        Reply::Import(outcome) => outcome,
        other => panic!("{other:?}"),
    }
}

fn unread(cell: &TestCell, who: &str) -> u64 {
    cell.state.unread_total(user(who).key()).unwrap()
}

#[test]
fn a_batch_is_stored_as_given_and_members_get_one_head_that_is_read() {
    let mut cell = TestCell::at_newest_level();
    let mut import = batch("alice", "bob", 0..3);
    let reaction = (user("bob"), "👍".parse().unwrap());
    (import.messages[2].re, import.messages[2].reactions) = (Some(Cseq::new(2)), vec![reaction.clone(); 2]);

    assert_eq!(cell.apply(import.clone()), appended(3));

    let stored = cell.page("bob", "alice", HistoryPage::Since(Eseq::ZERO), 9).messages;
    let seen: Vec<_> = stored.iter().map(|message| (message.ts, message.mid, message.re)).collect();
    assert_eq!(seen, Vec::from_iter(import.messages.iter().map(|message| (message.ts, None, message.re))));
    assert_eq!(stored[2].reactions, [reaction]);
    assert_eq!(cell.mailbox("bob"), ["1: conversation with alice", "2: head 3", "3: bob read 3", "4: alice read 3"]);
    assert_eq!(unread(&cell, "bob"), 0);
    assert_eq!(sent(4), cell.send("alice", "bob", "live"));
    assert_eq!((cell.mailbox("bob")[4].as_str(), unread(&cell, "bob")), ("5: message 4 live", 1));
}

#[test]
fn a_repeat_changes_nothing_regardless_of_its_boundaries_and_later_events() {
    let mut cell = TestCell::at_newest_level();
    cell.apply(batch("alice", "bob", 0..20));
    cell.apply(batch("alice", "bob", 20..40));
    let (by, conversation) = (user("alice"), direct("alice", "bob"));
    cell.apply(client(by, Amend::new(conversation, Cseq::new(1), AmendKind::Delete)));
    cell.send("bob", "alice", "live");
    let mailbox = cell.mailbox("bob");

    for range in [0..20, 20..40, 0..40, 15..17] {
        assert_eq!(outcome(&mut cell, batch("alice", "bob", range)), ImportOutcome::Repeated { head: Cseq::new(41) });
    }
    assert_eq!(cell.mailbox("bob"), mailbox);
    assert_eq!(outcome(&mut cell, batch("alice", "bob", 41..42)), ImportOutcome::Live { head: Cseq::new(41) });
}

#[test]
fn any_difference_from_what_is_stored_is_a_conflict_even_if_it_is_also_invalid() {
    let mut cell = TestCell::at_newest_level();
    cell.apply(batch("alice", "bob", 0..2));
    let changes: [Change; 7] = [
        |import| import.messages[1].body = body("other"),
        |import| import.messages[1].sender = user("mallory"),
        |import| import.messages[1].ts = START.plus(DAY),
        |import| import.messages[1].re = Some(Cseq::new(1)),
        |import| import.messages[1].reactions = vec![(user("bob"), "x".parse().unwrap())],
        |import| import.messages.push(import.messages[1].clone()),
        |import| import.after = Cseq::new(u64::MAX),
    ];
    for change in changes {
        let mut import = batch("alice", "bob", 0..2);
        change(&mut import);
        assert_eq!(outcome(&mut cell, import), ImportOutcome::Misplaced { head: Cseq::new(2) });
    }
}

#[test]
fn one_invalid_message_refuses_its_batch_and_creates_no_conversation() {
    let mut cell = TestCell::at_newest_level();
    let changes: [(Change, Violation); 7] = [
        (|it| it.messages[1].ts = it.messages[0].ts.minus(Duration::from_millis(1)), Violation::Decreasing),
        (|it| it.messages[1].ts = START.plus(DAY), Violation::Future),
        (|it| it.messages[1].sender = user("carol"), Violation::Sender),
        (|it| it.messages[1].reactions = vec![(user("carol"), "x".parse().unwrap())], Violation::Reactor),
        (|it| it.messages[1].re = Some(Cseq::new(2)), Violation::Reply),
        (|it| it.messages[1].re = Some(Cseq::ZERO), Violation::Reply),
        (|it| it.messages[1].reactions = vec![(user("bob"), "x".parse().unwrap()); 33], Violation::TooManyReactions),
    ];
    for (change, violation) in changes {
        let mut import = batch("alice", "bob", 0..2);
        change(&mut import);
        assert_eq!(outcome(&mut cell, import), ImportOutcome::Invalid { index: 1, violation });
    }
    let mut old = batch("alice", "bob", 0..1);
    old.messages[0].ts = START.minus(1_827 * DAY);
    assert!(matches!(outcome(&mut cell, old), ImportOutcome::Invalid { violation: Violation::BeyondRetention(_), .. }));
    assert_eq!(
        cell.apply(Import { users: None, ..batch("alice", "bob", 0..1) }),
        rejected(Rejection::NoSuchConversation)
    );
    assert_eq!(cell.mailbox("bob"), [""; 0]);
}

#[test]
fn time_does_not_decrease_across_batches_and_former_members_cannot_be_senders() {
    let mut cell = TestCell::at_newest_level();
    let id = cell.group_of(3);
    cell.apply(imported_into(id, "u1", 0..2));
    let earlier = Import { after: Cseq::new(2), ..imported_into(id, "u1", 0..1) };
    assert_eq!(outcome(&mut cell, earlier), ImportOutcome::Invalid { index: 0, violation: Violation::Decreasing });
    cell.apply(members("alice", id, MemberChange::Remove, &["u1"]));
    let former = outcome(&mut cell, imported_into(id, "u1", 2..3));
    assert_eq!(former, ImportOutcome::Invalid { index: 0, violation: Violation::Sender });
    assert_eq!(outcome(&mut cell, imported_into(id, "u1", 0..2)), ImportOutcome::Repeated { head: Cseq::new(2) });
}

#[test]
fn a_blocked_sender_is_refused() {
    let mut cell = TestCell::at_newest_level();
    cell.apply(client(user("bob"), Block::new(user("alice"), true)));
    assert_eq!(cell.apply(batch("alice", "bob", 0..1)), rejected(Rejection::Blocked));
}

#[test]
fn every_member_has_read_them_and_no_timer_applies() {
    let mut cell = TestCell::at_newest_level();
    let id = cell.group_of(3);
    cell.apply(client(user("alice"), SetTimer::new(id, Ttl::try_from(60_000).ok())));
    cell.apply(imported_into(id, "u1", 0..2));
    assert_eq!(history(&cell, id).iter().map(|message| message.exp).collect::<Vec<_>>(), [None, None]);
    assert_eq!(cell.state.receipts(&user("alice"), id, Cseq::new(2), None).unwrap().unwrap().items.len(), 3);
}

fn history(cell: &TestCell, id: ConversationId) -> Vec<crate::mailboxes::stored::Message> {
    cell.state.history(&user("alice"), id, HistoryPage::Newest, 100, usize::MAX).unwrap().unwrap().messages
}

#[test]
fn sweeps_keep_them_past_the_deduplication_window_and_retention_removes_them() {
    let mut cell = TestCell::at_newest_level();
    cell.set(Setting::GroupKeepMillis(u64::try_from((100 * DAY).as_millis()).unwrap()));
    let id = cell.group_of(3);
    cell.apply(imported_into(id, "u1", 0..32));
    cell.send_to_group(id, "u2", "live");
    cell.wait(40 * DAY);
    cell.sweep();
    assert_eq!(outcome(&mut cell, imported_into(id, "u1", 0..32)), ImportOutcome::Repeated { head: Cseq::new(33) });

    cell.wait(55 * DAY);
    cell.sweep();
    assert_eq!(history(&cell, id).len(), 1);
    assert_eq!(outcome(&mut cell, imported_into(id, "u1", 0..32)), ImportOutcome::Live { head: Cseq::new(33) });
}

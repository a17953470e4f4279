//! Restrictions and the leader's verdicts: neither changes the answer to a repeat.

use cell_types::*;

use crate::messages::view::HistoryPage;
use crate::record::*;
use crate::tests::test_cell::*;
use crate::{Command, Rejection, Reply, Screening};

fn with_verdict(change: &Change, verdict: Verdict) -> Change {
    Change { verdict, ..change.clone() }
}

fn edit(by: &str, mid: u128, text: &str) -> Change {
    let change = AmendKind::Edit { mid: MessageId::from_u128(mid), body: body(text) };
    client(user(by), Amend::new(direct("alice", "bob"), Cseq::new(1), change))
}

fn is_denied(reply: &Reply) -> bool {
    matches!(reply, Reply::Rejected(Rejection::Denied(_)))
}

#[test]
fn a_refused_message_is_not_stored_and_a_repeat_keeps_its_answer() {
    let mut cell = TestCell::at_newest_level();
    let send = Change::from(cell.message("bob", "alice", "darn"));
    let permitted = Screening::Permitted { users: Some(vec![user("alice"), user("bob")]) };
    assert_eq!(cell.state.screen(&send).unwrap(), permitted);
    assert_eq!(cell.apply(with_verdict(&send, Verdict::Refuse)), rejected(Rejection::Vetoed));
    assert_eq!(cell.state.describe(send.conversation().unwrap()).unwrap(), Err(Rejection::NoSuchConversation));
    assert_eq!(sent(1), cell.apply(with_verdict(&send, Verdict::Replace(body("d**n")))));
    assert_eq!(cell.state.screen(&send).unwrap(), Screening::Repeat);
    for verdict in [Verdict::Refuse, Verdict::Allow, Verdict::Replace(body("other"))] {
        assert_eq!(sent_again(1), cell.apply(with_verdict(&send, verdict)));
    }
    assert_eq!(cell.messages("alice", "bob"), ["1 d**n"]);

    let change = edit("bob", 9, "heck");
    assert_eq!(cell.apply(with_verdict(&change, Verdict::Refuse)), rejected(Rejection::Vetoed));
    for verdict in [Verdict::Replace(body("h**k")), Verdict::Refuse, Verdict::Allow] {
        assert_eq!(cell.apply(with_verdict(&change, verdict)), Reply::Amended { revision: 1 });
    }
    assert_eq!(cell.messages("alice", "bob"), ["1 h**k"]);
    let foreign = edit("alice", 10, "mine");
    assert_eq!(cell.state.screen(&foreign).unwrap(), Screening::Refused(Rejection::NotTheSender));
}

#[test]
fn without_the_permission_only_an_existing_direct_conversation_takes_messages() {
    let mut cell = TestCell::at_newest_level();
    let send = Change::from(cell.message("alice", "bob", "hi"));
    let send = Change { must_exist: true, ..send };
    // A block makes the conversation's row, which must not count.
    cell.apply(client(user("alice"), Block::new(user("bob"), true)));
    assert!(is_denied(&cell.apply(send.clone())));
    cell.apply(backend(OpenDirect::new((user("alice"), user("bob")))));
    assert_eq!(sent(1), cell.apply(send));
}

#[test]
fn an_accepted_group_and_addition_are_finished_whatever_the_later_verdict() {
    let mut cell = TestCell::at_newest_level();
    let (maker, mid, history) = (user("alice"), MessageId::from_u128(1), GroupHistory::Join);
    let make = client(maker, MakeGroup::new(mid, "a".into(), history, vec![]));
    let id = make.conversation().unwrap();
    let made = Reply::Created { conversation: id };
    let replies =
        [Verdict::Refuse, Verdict::Allow, Verdict::Refuse].map(|verdict| cell.apply(with_verdict(&make, verdict)));
    assert_eq!(replies, [rejected(Rejection::Vetoed), made.clone(), made]);

    let users = (0..20).map(|n| user(&format!("u{n}"))).collect();
    let first = Membership { mid: Some(mid), users, ..members("alice", id, MemberChange::Add, &[]) };
    let [first, second] = [0, 1].map(|part| Change::from(Membership { part, ..first.clone() }));
    assert_eq!(cell.apply(with_verdict(&first, Verdict::Refuse)), rejected(Rejection::Vetoed));
    assert_eq!(cell.apply(with_verdict(&first, Verdict::Allow)), Reply::Done);
    assert_eq!(cell.state.screen(&first).unwrap(), Screening::Repeat);
    assert_eq!(cell.apply(with_verdict(&second, Verdict::Refuse)), Reply::Done);
    assert_eq!(cell.state.describe(id).unwrap().unwrap().members, Some(21));
}

#[test]
fn restrictions_stop_clients_but_neither_repeats_nor_the_backend() {
    for (frozen, silenced) in [(true, Vec::new()), (false, vec![user("alice")])] {
        let (mut cell, conversation) = (TestCell::at_newest_level(), direct("alice", "bob"));
        let first = Command::from(cell.message("alice", "bob", "one"));
        cell.apply(first.clone());
        cell.apply(edit("alice", 8, "uno"));
        cell.apply(backend(Restrict::new(conversation, frozen, silenced)));
        let react = AmendKind::React { reaction: "👍".parse().unwrap(), on: true };
        assert!(is_denied(&cell.send("alice", "bob", "two")));
        assert!(is_denied(&cell.apply(edit("alice", 9, "eins"))));
        assert!(is_denied(&cell.apply(client(user("alice"), Amend::new(conversation, Cseq::new(1), react.clone())))));
        assert_eq!(sent_again(1), cell.apply(first));
        assert_eq!(cell.apply(edit("alice", 8, "uno")), Reply::Amended { revision: 1 });
        let for_alice = cell.message("alice", "bob", "two");
        assert_eq!(sent(2), cell.apply(for_alice.by_backend()));
        let react = Change::new(Actor::Backend(Some(user("alice"))), Amend::new(conversation, Cseq::new(1), react));
        assert_eq!(cell.apply(react), Reply::Amended { revision: 1 });
        assert_eq!(is_denied(&cell.send("bob", "alice", "three")), frozen);
        cell.apply(backend(Restrict::new(conversation, false, Vec::new())));
        assert!(matches!(cell.send("alice", "bob", "free"), Reply::Sent { .. }));
    }
}

#[test]
fn only_the_backend_edits_a_system_message_and_it_sees_what_members_hide() {
    let (mut cell, conversation, cseq) = (TestCell::at_newest_level(), direct("alice", "bob"), Cseq::new(1));
    cell.apply(backend(OpenDirect::new((user("alice"), user("bob")))));
    let send = Sending { to: Recipient::Conversation(conversation), ..cell.message("alice", "bob", "paid") };
    cell.apply(send.clone().by_system());
    assert_eq!(cell.apply(Command::from(send.clone())), rejected(Rejection::MidReuse));
    assert!(is_denied(&cell.apply(edit("alice", 9, "unpaid"))));
    let change = AmendKind::Edit { mid: MessageId::from_u128(9), body: body("refunded") };
    assert_eq!(
        cell.apply(Change::new(Actor::Backend(None), Amend::new(conversation, cseq, change))),
        Reply::Amended { revision: 1 }
    );
    for by in ["alice", "bob"].map(user) {
        cell.apply(client(by, Hide::new(conversation, cseq)));
    }
    let page = cell.state.retained_history(conversation, HistoryPage::Newest, 9, usize::MAX).unwrap().unwrap();
    assert_eq!((&page.messages[0].body, page.messages[0].flags.system), (&Some(body("refunded")), true));
    cell.apply(client(user("bob"), Block::new(user("alice"), true)));
    let blocked = Sending { mid: MessageId::from_u128(77), ..send }.by_backend();
    assert_eq!(cell.apply(blocked), rejected(Rejection::Blocked));
}

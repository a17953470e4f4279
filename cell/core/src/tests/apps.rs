//! What applications need of a conversation and only the passage of time or many users shows, and the golden vectors of those features.

use crate::tests::changes::*;
use cell_types::rules::Joining;
use cell_types::{
    Attributes, ConversationId, Cseq, Eseq, MemberChange, MessageId, PlacementKey, ReportReason, RulesChange,
};

use super::test_cell::{DAY, TestCell, members, rejected, user};
use crate::messages::row::unlisted::UnlistedKey;
use crate::record::*;
use crate::{CatalogPosition, Command, Rejection, Reply};

/// An open group whose owner has sent one message.
fn room(cell: &mut TestCell) -> ConversationId {
    let conversation = cell.group_of(1);
    let update = Update::new(conversation, MessageId::from_u128(99));
    let rules = RulesChange { join: Some(Joining::Open), ..RulesChange::default() };
    assert_eq!(cell.apply(backend(Update { attributes: Attributes { tags: None, rules }, ..update })), Reply::Done);
    cell.send_to_group(conversation, "alice", "first");
    conversation
}

fn join(conversation: ConversationId, name: &str) -> Command {
    client(user(name), Join::new(conversation)).into()
}

fn react(conversation: ConversationId, name: &str, on: bool) -> Command {
    let change = AmendKind::React { reaction: "👍".parse().unwrap(), on };
    Command::from(client(user(name), Amend::new(conversation, Cseq::new(1), change)))
}

#[test]
fn past_members_do_not_fill_a_group() {
    let mut cell = TestCell::at_newest_level();
    let id = room(&mut cell);
    let visit = |name: &str, end| {
        let by = if end == MemberChange::Remove { "alice" } else { name };
        vec![join(id, name), Command::from(Membership { mid: None, ..members(by, id, end, &[name]) })]
    };
    for number in 0..20_300 {
        let end = if number == 9_000 { MemberChange::Remove } else { MemberChange::Leave };
        assert_eq!(cell.try_apply(visit(&format!("visitor{number}"), end)).unwrap(), [Reply::Done, Reply::Done]);
        cell.effects.clear();
    }
    assert!(cell.state.tables.group(id).unwrap().unwrap().members.len() < 4_700);
    assert_eq!(cell.apply(join(id, "visitor9000")), rejected(Rejection::Denied("you were removed from this group")));
    assert_eq!(cell.apply(join(id, "visitor9001")), Reply::Done);
    assert_eq!(
        cell.mailbox("visitor9001").iter().filter(|entry| entry.ends_with("Add visitor9001 by visitor9001")).count(),
        2
    );
}

#[test]
fn reactions_beyond_the_list_are_counted_once_for_each_user() {
    let mut cell = TestCell::at_newest_level();
    let id = room(&mut cell);
    let history = RulesChange { history: Some(cell_types::GroupHistory::All), ..RulesChange::default() };
    let update = Update::new(id, MessageId::from_u128(98));
    cell.apply(backend(Update { attributes: Attributes { tags: None, rules: history }, ..update }));
    for number in 0..260 {
        let name = format!("fan{number}");
        cell.try_apply(vec![join(id, &name), react(id, &name, true), react(id, &name, true)]).unwrap();
    }
    let counts = |cell: &TestCell| {
        let message = cell.state.retained_message(id, Cseq::new(1)).unwrap().unwrap();
        (message.reactions.len(), message.flags.extras().unlisted[0].1)
    };
    assert_eq!(counts(&cell), (256, 4));
    // The place that becomes free in the list does not let a counted user react again.
    cell.try_apply(vec![react(id, "fan0", false), react(id, "fan259", true), react(id, "fan258", false)]).unwrap();
    assert_eq!(counts(&cell), (255, 3));
    cell.apply(Command::from(EraseConversation::new(user("fan257"), id, Cseq::ZERO)));
    assert_eq!(counts(&cell), (255, 2));
    cell.apply(Command::from(client(user("alice"), Amend::new(id, Cseq::new(1), AmendKind::Delete))));
    let (first, last) = UnlistedKey::between(id, Cseq::ZERO, Cseq::new(9));
    assert_eq!(cell.state.tables.unlisted.range(first, last).unwrap().count(), 0);
}

#[test]
fn a_report_goes_30_days_after_its_resolution_and_after_180_at_the_latest() {
    let mut cell = TestCell::at_newest_level();
    let conversation = room(&mut cell);
    for reason in [ReportReason::Spam, ReportReason::Abuse] {
        cell.apply(client(user("alice"), Report::new(conversation, Cseq::new(1), reason)));
    }
    let listed = |cell: &TestCell, are_resolved| {
        cell.state.reports(are_resolved, CatalogPosition::before(PlacementKey::new(0)), 9).unwrap().unwrap().items
    };
    let report = listed(&cell, false)[0].eseq;
    assert_eq!(cell.apply(backend(Resolve::new(conversation, report, None))), Reply::Done);
    cell.checkpoint();
    cell.replace_by_snapshot();
    for (days, expected) in [(29, (1, 1)), (2, (1, 0)), (148, (1, 0)), (2, (0, 0))] {
        cell.wait(days * DAY);
        cell.apply(Command::RemoveExpired);
        assert_eq!((listed(&cell, false).len(), listed(&cell, true).len()), expected);
    }
}

#[test]
fn an_erasure_removes_a_reporters_comment_and_the_reports_of_an_author() {
    let mut cell = TestCell::at_newest_level();
    cell.send("alice", "bob", "insult");
    let conversation = super::test_cell::direct("alice", "bob");
    let report = Report::new(conversation, Cseq::new(1), ReportReason::Abuse);
    cell.apply(client(user("bob"), Report { comment: Some("again".to_owned()), ..report }));
    let mut comment_after = |erased| {
        cell.apply(Command::from(EraseConversation::new(user(erased), conversation, Cseq::ZERO)));
        cell.state.report(conversation, Eseq::new(2)).unwrap().map(|view| view.report.comment)
    };
    assert_eq!(
        ["carol", "bob", "alice"].map(&mut comment_after),
        [Ok(Some("again".to_owned())), Ok(None), Err(Rejection::NoSuchReport)]
    );
}

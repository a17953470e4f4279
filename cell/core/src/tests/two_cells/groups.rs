//! What a group's members see as they join, leave and rejoin, and as the group grows, in its home cell and in another.

mod former;
mod lagging;

use super::*;
use crate::mailboxes::stored::MailboxKind;
use crate::mailboxes::summary::ConversationSummary;
use crate::mailboxes::view::MailboxPage;
use crate::record::*;

/// Some of them have the same home cell as Alice's group, and some do not.
const OTHERS: [&str; 3] = ["bob", "carol", "dave"];

struct Fixture {
    two: TwoCells,
    id: ConversationId,
}

impl Fixture {
    /// A group whose only member is Alice.
    fn new(history: GroupHistory) -> Self {
        Self::among(TwoCells::new(), history)
    }

    fn among(two: TwoCells, history: GroupHistory) -> Self {
        let (maker, mid) = (user("alice"), MessageId::from_u128(1));
        let mut fixture = Self { two, id: ConversationId::group(&maker, mid) };
        fixture.apply(client(maker, MakeGroup::new(mid, "trip".to_owned(), history, Vec::new())));
        fixture
    }

    fn apply(&mut self, command: impl Into<Command>) {
        let reply = self.two.home(self.id.home()).apply(command);
        assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
    }

    fn send(&mut self, text: &str) {
        let message = self.two.home(self.id.home()).message("alice", "alice", text);
        self.apply(Command::from(Sending { to: Recipient::Conversation(self.id), ..message }));
    }

    fn change(&mut self, change: MemberChange) {
        self.apply(members("alice", self.id, change, &OTHERS));
    }

    /// The group in a user's list, after all deliveries.
    fn listed(&mut self, name: &str) -> ConversationSummary {
        self.two.deliver(1);
        let page = self.two.home(user(name).placement()).state.conversations(&user(name), None, 1, usize::MAX);
        page.unwrap().unwrap().conversations.remove(0)
    }

    fn amend(&mut self, cseq: u64, change: AmendKind) {
        self.apply(client(user("alice"), Amend::new(self.id, Cseq::new(cseq), change)));
    }

    fn edit(&mut self, cseq: u64, text: &str) {
        let mid = self.two.home(self.id.home()).message("alice", "alice", text).mid;
        self.amend(cseq, AmendKind::Edit { mid, body: body(text) });
    }

    fn react(&mut self, cseq: u64) {
        self.amend(cseq, AmendKind::React { reaction: "👍".parse().unwrap(), on: true });
    }

    /// The message-related entries of a replay, after all deliveries.
    fn replayed(&mut self, name: &str) -> Vec<String> {
        self.two.deliver(1);
        let mailbox = self.two.home(user(name).placement()).mailbox(name);
        let entries = mailbox.iter().map(|entry| entry.split_once(": ").unwrap().1.to_owned());
        entries.filter(|entry| !entry.starts_with("group") && !entry.ends_with("by alice")).collect()
    }

    /// Makes the group a large one.
    fn grow(&mut self) {
        let users = (0..256).map(|number| user(&format!("m{number}"))).collect();
        let mut next = Some(Membership { users, ..members("alice", self.id, MemberChange::Add, &[]) });
        while let Some(part) = next {
            self.apply(part.clone());
            next = part.next_part();
        }
    }
}

#[test]
fn messages_from_before_joining_are_not_unread() {
    for history in [GroupHistory::Join, GroupHistory::All] {
        let mut fixture = Fixture::new(history);
        let positions =
            |fixture: &mut Fixture| OTHERS.map(|name| fixture.listed(name)).map(|of| (of.head.get(), of.read.get()));
        (0..5).for_each(|_| fixture.send("before"));
        fixture.change(MemberChange::Add);
        assert_eq!(positions(&mut fixture), [(5, 5); 3]);
        fixture.send("after");
        assert_eq!(positions(&mut fixture), [(6, 5); 3]);
        fixture.send("on its way while they go and come back");
        fixture.change(MemberChange::Remove);
        fixture.send("meanwhile");
        fixture.change(MemberChange::Add);
        assert_eq!(positions(&mut fixture), [(8, 8); 3]);
    }
}

#[test]
fn only_members_who_may_see_a_message_receive_its_changes() {
    let all = ["1 is new now", "alice put 👍 on 1", "2 is gone", "message 3 after", "alice put 👍 on 3"];
    for (history, expected) in [(GroupHistory::Join, &all[3..]), (GroupHistory::All, &all[..])] {
        let mut fixture = Fixture::new(history);
        (0..2).for_each(|_| fixture.send("before"));
        fixture.change(MemberChange::Add);
        fixture.edit(1, "new");
        fixture.react(1);
        fixture.amend(2, AmendKind::Delete);
        fixture.two.deliver(1);
        fixture.send("after");
        fixture.react(3);
        for name in OTHERS {
            assert_eq!(fixture.replayed(name), expected, "{name}");
        }
    }
}

#[test]
fn a_rejoined_member_receives_only_deletions_of_earlier_messages() {
    let mut fixture = Fixture::new(GroupHistory::Join);
    fixture.change(MemberChange::Add);
    ["one", "two"].iter().for_each(|text| fixture.send(text));
    fixture.two.deliver(0);
    fixture.react(1);
    fixture.change(MemberChange::Remove);
    fixture.send("meanwhile");
    fixture.change(MemberChange::Add);
    fixture.edit(1, "new");
    (2..=3).for_each(|cseq| fixture.amend(cseq, AmendKind::Delete));
    for name in OTHERS {
        assert_eq!(fixture.replayed(name), ["message 1 one", "message 2 (deleted)", "alice put 👍 on 1", "2 is gone"]);
    }
}

#[test]
fn a_rejoined_members_list_shows_no_earlier_message() {
    let mut fixture = Fixture::new(GroupHistory::Join);
    fixture.change(MemberChange::Add);
    fixture.send("secret");
    fixture.two.deliver(0);
    fixture.change(MemberChange::Remove);
    fixture.amend(1, AmendKind::Delete);
    fixture.change(MemberChange::Add);
    fixture.send("back");
    for name in OTHERS {
        let last: Vec<_> = fixture.listed(name).last.into_iter().map(|message| message.body).collect();
        assert_eq!(last, [Some(body("back"))], "{name}");
    }
}

#[test]
fn a_group_that_became_large_replays_its_earlier_messages_as_heads() {
    let mut fixture = Fixture::new(GroupHistory::Join);
    fixture.change(MemberChange::Add);
    ["secret", "old", "mistake"].iter().for_each(|text| fixture.send(text));
    fixture.edit(1, "secret too");
    fixture.react(2);
    fixture.amend(3, AmendKind::Delete);
    fixture.two.deliver(0);
    fixture.grow();
    fixture.amend(1, AmendKind::Delete);
    fixture.edit(2, "new");
    let after = ["1 is gone", "head 3", "3 is gone", "head 3"];
    for name in OTHERS {
        assert_eq!(fixture.replayed(name), [&["head 3"; 3][..], &after].concat(), "{name}");
        assert_eq!(fixture.listed(name).last, [], "{name}");
    }
}

#[test]
fn what_a_group_deletes_before_its_first_head_is_not_listed() {
    let mut fixture = Fixture::new(GroupHistory::Join);
    fixture.change(MemberChange::Add);
    fixture.send("secret");
    fixture.two.deliver(0);
    fixture.grow();
    fixture.amend(1, AmendKind::Delete);
    let state = &fixture.two.home(fixture.id.home()).state;
    let near = OTHERS.map(user).into_iter().find(|other| state.owns(other.placement())).unwrap();
    let page = state.conversations(&near, None, 1, usize::MAX);
    let last = page.unwrap().unwrap().conversations.remove(0).last;
    assert_eq!(last.iter().map(|message| message.body.is_some()).collect::<Vec<_>>(), [false]);
}

#[test]
fn messages_that_cannot_be_fetched_from_a_large_group_stay_in_the_mailbox() {
    let mut fixture = Fixture::new(GroupHistory::Join);
    fixture.change(MemberChange::Add);
    fixture.send("one");
    fixture.change(MemberChange::Remove);
    fixture.change(MemberChange::Add);
    fixture.send("two");
    fixture.two.deliver(0);
    fixture.grow();
    for name in OTHERS {
        assert_eq!(fixture.replayed(name), ["message 1 one", "head 2", "head 2"], "{name}");
    }
    fixture.change(MemberChange::Remove);
    for name in OTHERS {
        assert_eq!(fixture.replayed(name)[..2], ["message 1 one", "message 2 two"], "{name}");
    }
}

#[test]
fn messages_in_transit_reach_a_former_member_although_the_group_becomes_large() {
    for rejoins in [false, true] {
        let mut fixture = Fixture::new(GroupHistory::Join);
        fixture.change(MemberChange::Add);
        fixture.send("one");
        fixture.change(MemberChange::Remove);
        fixture.grow();
        if rejoins {
            fixture.change(MemberChange::Add);
        }
        for name in OTHERS {
            assert_eq!(fixture.replayed(name).first().map(String::as_str), Some("message 1 one"), "{name}");
        }
    }
}

#[test]
fn a_long_message_of_an_earlier_membership_comes_after_its_introduction() {
    let mut fixture = Fixture::new(GroupHistory::Join);
    fixture.change(MemberChange::Add);
    fixture.send(&"long".repeat(300));
    fixture.change(MemberChange::Remove);
    fixture.send("meanwhile");
    fixture.change(MemberChange::Add);
    fixture.two.deliver(1);
    for name in OTHERS {
        let state = &fixture.two.home(user(name).placement()).state;
        let Ok(MailboxPage::Entries(first)) = state.mailbox(&user(name), Useq::ZERO, 1, usize::MAX) else { panic!() };
        assert!(matches!(first[0].1.kind, MailboxKind::Group { head: Cseq::ZERO, .. }), "{name}: {first:?}");
    }
}

#[test]
fn a_rejoined_member_gets_the_member_count_of_that_time() {
    let mut fixture = Fixture::new(GroupHistory::Join);
    fixture.change(MemberChange::Add);
    fixture.two.deliver(0);
    fixture.change(MemberChange::Remove);
    fixture.change(MemberChange::Add);
    for name in OTHERS {
        assert!(
            matches!(fixture.listed(name).with, crate::mailboxes::summary::Counterpart::Group { members: 4, .. }),
            "{name}"
        );
    }
}

#[test]
fn later_deletions_are_applied_silently_for_former_members() {
    for has_arrived in [true, false] {
        let mut fixture = Fixture::new(GroupHistory::Join);
        fixture.change(MemberChange::Add);
        ["secret", "stays"].iter().for_each(|text| fixture.send(text));
        fixture.change(MemberChange::Remove);
        if has_arrived {
            fixture.two.deliver(0);
        }
        fixture.amend(1, AmendKind::Delete);
        for name in OTHERS {
            assert_eq!(fixture.replayed(name), ["message 1 (deleted)", "message 2 stays"], "{name}");
        }
    }
}

#[test]
fn a_body_that_arrived_only_with_an_edit_is_withdrawn_too() {
    let mut fixture = Fixture::new(GroupHistory::All);
    fixture.send("before");
    fixture.change(MemberChange::Add);
    fixture.edit(1, "secret");
    fixture.change(MemberChange::Remove);
    fixture.two.deliver(0);
    fixture.amend(1, AmendKind::Delete);
    for name in OTHERS {
        assert_eq!(fixture.replayed(name), ["1 is gone"], "{name}");
    }
}

#[test]
fn a_former_member_of_a_large_group_sees_no_deleted_body() {
    let mut fixture = Fixture::new(GroupHistory::Join);
    fixture.change(MemberChange::Add);
    ["one", "two", "stays"].iter().for_each(|text| fixture.send(text));
    fixture.two.deliver(0);
    // This deletion is still in transit when the group grows.
    fixture.amend(1, AmendKind::Delete);
    fixture.grow();
    fixture.amend(2, AmendKind::Delete);
    fixture.change(MemberChange::Remove);
    for name in OTHERS {
        assert_eq!(
            fixture.replayed(name)[..3],
            ["message 1 (deleted)", "message 2 (deleted)", "message 3 stays"],
            "{name}"
        );
    }
}

#[test]
fn messages_that_a_large_group_never_delivered_are_not_recalled() {
    let mut fixture = Fixture::new(GroupHistory::All);
    fixture.grow();
    fixture.send("in a crowd");
    let leave = |name: &str| members("alice", fixture.id, MemberChange::Remove, &[name]);
    let leaving: Vec<_> = (0..8).map(|number| leave(&format!("m{number}"))).collect();
    leaving.into_iter().for_each(|change| fixture.apply(change));
    fixture.send("among fewer");
    fixture.two.deliver(0);
    (1..=2).for_each(|cseq| fixture.amend(cseq, AmendKind::Delete));
    assert_eq!(fixture.two.home(fixture.id.home()).state.backlog_len(), 1, "its heads");
}

#[test]
fn pending_edits_carry_a_long_body_once_per_membership() {
    [false, true].into_iter().for_each(edit_while_members_wait);
}

fn edit_while_members_wait(grows: bool) {
    let (mut fixture, long) = (Fixture::new(GroupHistory::All), "x".repeat(2_000));
    fixture.change(MemberChange::Add);
    fixture.send("first");
    fixture.two.deliver(1);
    (0..100).for_each(|number| fixture.edit(1, &format!("{number}")));
    if grows {
        // A former member does not receive this edit.
        fixture.grow();
        fixture.edit(1, "in a big group");
    }
    fixture.change(MemberChange::Remove);
    fixture.edit(1, &long);
    let copies = OTHERS.map(|name| fixture.replayed(name).iter().filter(|entry| entry.contains(&long)).count());
    assert_eq!(copies.iter().max(), Some(&2), "in the message, and in one edit: {copies:?}");
}

#[test]
fn short_events_of_long_messages_on_disk_go_a_few_at_a_time() {
    let (mut fixture, long) = (Fixture::new(GroupHistory::All), "x".repeat(65_000));
    fixture.change(MemberChange::Add);
    (0..32).for_each(|_| fixture.send(&long));
    fixture.two.deliver(1);
    (0..40).for_each(|number| fixture.edit(1 + number % 2 * 16, &format!("{number}")));
    let home = fixture.two.home(fixture.id.home());
    (0..2).for_each(|_| home.checkpoint());
    let (key, mut reader) = (home.state.backlog_keys(None, 1).remove(0), BacklogReader::default());
    let pending = home.state.pending_delivery(&key, usize::MAX, &mut reader).unwrap().unwrap();
    assert!(matches!(pending.kind, PendingKind::Events { events, .. } if events.len() < 6) && reader.has_read_enough());
    for name in OTHERS {
        assert_eq!(fixture.replayed(name).len(), 32 + 40, "{name}");
    }
}

#[test]
fn a_withdrawal_waits_for_a_body_in_transit() {
    let mut fixture = Fixture::new(GroupHistory::Join);
    fixture.change(MemberChange::Add);
    fixture.send("secret");
    fixture.change(MemberChange::Remove);
    let (_, late) = pending_batch(&fixture.two.home(fixture.id.home()).state);
    fixture.amend(1, AmendKind::Delete);
    let (keys, mut early) = pending_batch(&fixture.two.home(fixture.id.home()).state);
    let is_withdrawal = |record: &DeliveryRecord| matches!(record.kind, DeliveryKind::Withdrawn { .. });
    let keys: Vec<_> =
        keys.into_iter().zip(&early.records).filter(|(_, it)| is_withdrawal(it)).map(|it| it.0).collect();
    early.records.retain(is_withdrawal);
    let elsewhere = fixture.two.home(early.records[0].to.placement());
    let Reply::Delivered(acks) = elsewhere.apply(early) else { panic!("not taken") };
    elsewhere.apply(late);
    let upto = |ack| if let DeliveryAck::Upto(upto) = ack { upto } else { panic!("elsewhere") };
    fixture.apply(AckDeliveries { acked: keys.into_iter().zip(acks.into_iter().map(upto)).collect() });
    for name in OTHERS {
        assert_eq!(fixture.replayed(name), ["message 1 (deleted)"], "{name}");
    }
}

#[test]
fn more_deletions_than_one_record_holds_all_arrive() {
    let mut fixture = Fixture::new(GroupHistory::Join);
    fixture.change(MemberChange::Add);
    for _ in 0..150 {
        fixture.send("secret");
        fixture.two.deliver(0);
    }
    fixture.change(MemberChange::Remove);
    (1..=149).for_each(|cseq| fixture.amend(cseq, AmendKind::Delete));
    (0..1_100).for_each(|_| fixture.send("far between"));
    fixture.amend(150, AmendKind::Delete);
    for name in OTHERS {
        let deleted: Vec<_> = (1..=150).map(|cseq| format!("message {cseq} (deleted)")).collect();
        assert_eq!(fixture.replayed(name), deleted, "{name}");
    }
}

#[test]
fn a_number_that_a_recovered_group_reuses_is_not_withdrawn() {
    let mut fixture = Fixture::new(GroupHistory::Join);
    fixture.change(MemberChange::Add);
    ["one", "two"].iter().for_each(|text| fixture.send(text));
    fixture.change(MemberChange::Remove);
    fixture.two.deliver(0);
    let entries = fixture.two.home(fixture.id.home()).log.len();
    fixture.send("lost");
    // The withdrawal names all that was deleted between these two.
    [1, 3, 2].into_iter().for_each(|cseq| fixture.amend(cseq, AmendKind::Delete));
    fixture.two.deliver(0);
    fixture.two.start_restore(fixture.id.home(), entries);
    fixture.change(MemberChange::Add);
    fixture.send("another third one");
    for name in OTHERS {
        assert_eq!(fixture.replayed(name).last().unwrap(), "message 3 another third one", "{name}");
    }
}

#[test]
fn a_message_sent_during_a_round_reaches_all_members() {
    let mut cell = TestCell::new();
    let conversation = cell.group_of(1_500);
    cell.apply(BroadcastHead { conversation });
    cell.send_to_group(conversation, "alice", "between two parts");
    (0..3).for_each(|_| drop(cell.apply(BroadcastHead { conversation })));
    for name in (1..1_500).map(|n| format!("u{n}")) {
        assert!(cell.mailbox(&name).last().is_some_and(|last| last.ends_with("head 1")), "{name}");
    }
}

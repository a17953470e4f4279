//! What a group's members see as they join, leave and rejoin, and as the group grows, in its home cell and in another.

mod former;
mod lagging;

use super::*;
use crate::stored::MailboxKind;
use crate::view::{ConversationSummary, MailboxPage};

/// Some of them have the same home cell as Alice's group, and some do not.
const OTHERS: [&str; 3] = ["bob", "carol", "dave"];

struct Trip {
    two: Two,
    id: ConversationId,
}

impl Trip {
    /// A group whose only member is Alice.
    fn new(history: GroupHistory) -> Self {
        Self::among(Two::new(), history)
    }

    fn among(two: Two, history: GroupHistory) -> Self {
        let (maker, mid) = (user("alice"), MessageId::from_u128(1));
        let mut trip = Self { two, id: ConversationId::group(&maker, mid) };
        trip.apply(MakeGroup { maker, mid, name: "trip".to_owned(), history, users: Vec::new() });
        trip
    }

    fn apply(&mut self, command: impl Into<Command>) {
        let reply = self.two.home(self.id.home()).apply(command);
        assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
    }

    fn say(&mut self, text: &str) {
        let message = self.two.home(self.id.home()).message("alice", "alice", text);
        self.apply(Command::Send(SendMessage { to: Recipient::Conversation(self.id), ..message }));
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
        self.apply(Amend { by: user("alice"), conversation: self.id, cseq: Cseq::new(cseq), change });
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
        let mut next = Some(ChangeMembers { users, ..members("alice", self.id, MemberChange::Add, &[]) });
        while let Some(part) = next {
            self.apply(part.clone());
            next = part.next_part();
        }
    }
}

#[test]
fn what_was_said_before_one_came_is_not_unread() {
    for history in [GroupHistory::Join, GroupHistory::All] {
        let mut trip = Trip::new(history);
        let marks = |trip: &mut Trip| OTHERS.map(|name| trip.listed(name)).map(|of| (of.head.get(), of.read.get()));
        (0..5).for_each(|_| trip.say("before"));
        trip.change(MemberChange::Add);
        assert_eq!(marks(&mut trip), [(5, 5); 3]);
        trip.say("after");
        assert_eq!(marks(&mut trip), [(6, 5); 3]);
        trip.say("on its way while they go and come back");
        trip.change(MemberChange::Remove);
        trip.say("meanwhile");
        trip.change(MemberChange::Add);
        assert_eq!(marks(&mut trip), [(8, 8); 3]);
    }
}

#[test]
fn only_who_may_see_a_message_hears_what_becomes_of_it() {
    let all = ["1 is new now", "alice put 👍 on 1", "2 is gone", "message 3 after", "alice put 👍 on 3"];
    for (history, heard) in [(GroupHistory::Join, &all[3..]), (GroupHistory::All, &all[..])] {
        let mut trip = Trip::new(history);
        (0..2).for_each(|_| trip.say("before"));
        trip.change(MemberChange::Add);
        trip.edit(1, "new");
        trip.react(1);
        trip.amend(2, AmendKind::Delete);
        trip.two.deliver(1);
        trip.say("after");
        trip.react(3);
        for name in OTHERS {
            assert_eq!(trip.replayed(name), heard, "{name}");
        }
    }
}

#[test]
fn who_comes_back_hears_only_of_deletions_of_what_they_got_before() {
    let mut trip = Trip::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    ["one", "two"].iter().for_each(|text| trip.say(text));
    trip.two.deliver(0);
    trip.react(1);
    trip.change(MemberChange::Remove);
    trip.say("meanwhile");
    trip.change(MemberChange::Add);
    trip.edit(1, "new");
    (2..=3).for_each(|cseq| trip.amend(cseq, AmendKind::Delete));
    for name in OTHERS {
        assert_eq!(trip.replayed(name), ["message 1 one", "message 2 (deleted)", "alice put 👍 on 1", "2 is gone"]);
    }
}

#[test]
fn who_comes_back_is_listed_nothing_from_before() {
    let mut trip = Trip::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    trip.say("secret");
    trip.two.deliver(0);
    trip.change(MemberChange::Remove);
    trip.amend(1, AmendKind::Delete);
    trip.change(MemberChange::Add);
    trip.say("back");
    for name in OTHERS {
        let last: Vec<_> = trip.listed(name).last.into_iter().map(|message| message.body).collect();
        assert_eq!(last, [Some(body("back"))], "{name}");
    }
}

#[test]
fn a_group_that_has_grown_big_tells_of_its_earlier_messages_by_heads() {
    let mut trip = Trip::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    ["secret", "old", "mistake"].iter().for_each(|text| trip.say(text));
    trip.edit(1, "secret too");
    trip.react(2);
    trip.amend(3, AmendKind::Delete);
    trip.two.deliver(0);
    trip.grow();
    trip.amend(1, AmendKind::Delete);
    trip.edit(2, "new");
    let after = ["1 is gone", "head 3", "3 is gone", "head 3"];
    for name in OTHERS {
        assert_eq!(trip.replayed(name), [&["head 3"; 3][..], &after].concat(), "{name}");
        assert_eq!(trip.listed(name).last, [], "{name}");
    }
}

#[test]
fn what_a_group_deletes_before_its_first_head_is_not_listed() {
    let mut trip = Trip::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    trip.say("secret");
    trip.two.deliver(0);
    trip.grow();
    trip.amend(1, AmendKind::Delete);
    let state = &trip.two.home(trip.id.home()).state;
    let near = OTHERS.map(user).into_iter().find(|other| state.owns(other.placement())).unwrap();
    let page = state.conversations(&near, None, 1, usize::MAX);
    let last = page.unwrap().unwrap().conversations.remove(0).last;
    assert_eq!(last.iter().map(|message| message.body.is_some()).collect::<Vec<_>>(), [false]);
}

#[test]
fn what_one_cannot_ask_a_big_group_for_stays_in_the_mailbox() {
    let mut trip = Trip::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    trip.say("one");
    trip.change(MemberChange::Remove);
    trip.change(MemberChange::Add);
    trip.say("two");
    trip.two.deliver(0);
    trip.grow();
    for name in OTHERS {
        assert_eq!(trip.replayed(name), ["message 1 one", "head 2", "head 2"], "{name}");
    }
    trip.change(MemberChange::Remove);
    for name in OTHERS {
        assert_eq!(trip.replayed(name)[..2], ["message 1 one", "message 2 two"], "{name}");
    }
}

#[test]
fn what_was_on_its_way_to_somebody_who_left_arrives_though_the_group_grows_big() {
    for comes_back in [false, true] {
        let mut trip = Trip::new(GroupHistory::Join);
        trip.change(MemberChange::Add);
        trip.say("one");
        trip.change(MemberChange::Remove);
        trip.grow();
        if comes_back {
            trip.change(MemberChange::Add);
        }
        for name in OTHERS {
            assert_eq!(trip.replayed(name).first().map(String::as_str), Some("message 1 one"), "{name}");
        }
    }
}

#[test]
fn a_long_message_of_an_earlier_stay_comes_after_its_introduction() {
    let mut trip = Trip::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    trip.say(&"long".repeat(300));
    trip.change(MemberChange::Remove);
    trip.say("meanwhile");
    trip.change(MemberChange::Add);
    trip.two.deliver(1);
    for name in OTHERS {
        let state = &trip.two.home(user(name).placement()).state;
        let Ok(MailboxPage::Entries(first)) = state.mailbox(&user(name), Useq::ZERO, 1, usize::MAX) else { panic!() };
        assert!(matches!(first[0].1.kind, MailboxKind::Group { head: Cseq::ZERO, .. }), "{name}: {first:?}");
    }
}

#[test]
fn who_comes_back_counts_the_members_of_that_time() {
    let mut trip = Trip::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    trip.two.deliver(0);
    trip.change(MemberChange::Remove);
    trip.change(MemberChange::Add);
    for name in OTHERS {
        assert!(matches!(trip.listed(name).with, crate::view::With::Group { members: 4, .. }), "{name}");
    }
}

#[test]
fn who_has_left_is_not_shown_what_was_deleted_afterwards_and_hears_nothing_of_it() {
    for has_arrived in [true, false] {
        let mut trip = Trip::new(GroupHistory::Join);
        trip.change(MemberChange::Add);
        ["secret", "stays"].iter().for_each(|text| trip.say(text));
        trip.change(MemberChange::Remove);
        if has_arrived {
            trip.two.deliver(0);
        }
        trip.amend(1, AmendKind::Delete);
        for name in OTHERS {
            assert_eq!(trip.replayed(name), ["message 1 (deleted)", "message 2 stays"], "{name}");
        }
    }
}

#[test]
fn who_got_a_body_only_by_its_edit_loses_it_too() {
    let mut trip = Trip::new(GroupHistory::All);
    trip.say("before");
    trip.change(MemberChange::Add);
    trip.edit(1, "secret");
    trip.change(MemberChange::Remove);
    trip.two.deliver(0);
    trip.amend(1, AmendKind::Delete);
    for name in OTHERS {
        assert_eq!(trip.replayed(name), ["1 is gone"], "{name}");
    }
}

#[test]
fn who_leaves_a_big_group_is_not_shown_what_it_deleted_by_heads() {
    let mut trip = Trip::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    ["one", "two", "stays"].iter().for_each(|text| trip.say(text));
    trip.two.deliver(0);
    // This deletion is still in transit when the group grows.
    trip.amend(1, AmendKind::Delete);
    trip.grow();
    trip.amend(2, AmendKind::Delete);
    trip.change(MemberChange::Remove);
    for name in OTHERS {
        assert_eq!(
            trip.replayed(name)[..3],
            ["message 1 (deleted)", "message 2 (deleted)", "message 3 stays"],
            "{name}"
        );
    }
}

#[test]
fn what_a_big_group_never_gave_to_mailboxes_is_recalled_from_none() {
    let mut trip = Trip::new(GroupHistory::All);
    trip.grow();
    trip.say("in a crowd");
    let leave = |name: &str| members("alice", trip.id, MemberChange::Remove, &[name]);
    let leaving: Vec<_> = (0..8).map(|number| leave(&format!("m{number}"))).collect();
    leaving.into_iter().for_each(|change| trip.apply(change));
    trip.say("among fewer");
    trip.two.deliver(0);
    (1..=2).for_each(|cseq| trip.amend(cseq, AmendKind::Delete));
    assert_eq!(trip.two.home(trip.id.home()).state.due_len(), 1, "its heads");
}

#[test]
fn edits_that_wait_bring_a_long_body_once_for_each_stay() {
    [false, true].into_iter().for_each(edit_while_members_wait);
}

fn edit_while_members_wait(grows: bool) {
    let (mut trip, long) = (Trip::new(GroupHistory::All), "x".repeat(2_000));
    trip.change(MemberChange::Add);
    trip.say("first");
    trip.two.deliver(1);
    (0..100).for_each(|number| trip.edit(1, &format!("{number}")));
    if grows {
        // A former member does not receive this edit.
        trip.grow();
        trip.edit(1, "in a big group");
    }
    trip.change(MemberChange::Remove);
    trip.edit(1, &long);
    let copies = OTHERS.map(|name| trip.replayed(name).iter().filter(|entry| entry.contains(&long)).count());
    assert_eq!(copies.iter().max(), Some(&2), "in the message, and in one edit: {copies:?}");
}

#[test]
fn short_events_of_long_messages_on_disk_go_a_few_at_a_time() {
    let (mut trip, long) = (Trip::new(GroupHistory::All), "x".repeat(65_000));
    trip.change(MemberChange::Add);
    (0..32).for_each(|_| trip.say(&long));
    trip.two.deliver(1);
    (0..40).for_each(|number| trip.edit(1 + number % 2 * 16, &format!("{number}")));
    let home = trip.two.home(trip.id.home());
    (0..2).for_each(|_| home.checkpoint());
    let (key, mut look) = (home.state.due_keys(None, 1).remove(0), DueLook::default());
    let due = home.state.due(&key, usize::MAX, &mut look).unwrap().unwrap();
    assert!(matches!(due.what, DueKind::Events { events, .. } if events.len() < 6) && look.has_read_enough());
    for name in OTHERS {
        assert_eq!(trip.replayed(name).len(), 32 + 40, "{name}");
    }
}

#[test]
fn a_withdrawal_waits_for_a_body_that_is_on_its_way() {
    let mut trip = Trip::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    trip.say("secret");
    trip.change(MemberChange::Remove);
    let (_, late) = pack(&trip.two.home(trip.id.home()).state);
    trip.amend(1, AmendKind::Delete);
    let (keys, mut early) = pack(&trip.two.home(trip.id.home()).state);
    let is_withdrawal = |parcel: &Parcel| matches!(parcel.what, ParcelKind::Withdrawn { .. });
    let keys: Vec<_> =
        keys.into_iter().zip(&early.parcels).filter(|(_, it)| is_withdrawal(it)).map(|it| it.0).collect();
    early.parcels.retain(is_withdrawal);
    let elsewhere = trip.two.home(early.parcels[0].to.placement());
    let Reply::Taken(receipts) = elsewhere.apply(early) else { panic!("not taken") };
    elsewhere.apply(late);
    let upto = |receipt| if let Receipt::Upto(upto) = receipt { upto } else { panic!("elsewhere") };
    trip.apply(SettleParcels { taken: keys.into_iter().zip(receipts.into_iter().map(upto)).collect() });
    for name in OTHERS {
        assert_eq!(trip.replayed(name), ["message 1 (deleted)"], "{name}");
    }
}

#[test]
fn more_deletions_than_one_parcel_holds_all_arrive() {
    let mut trip = Trip::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    for _ in 0..150 {
        trip.say("secret");
        trip.two.deliver(0);
    }
    trip.change(MemberChange::Remove);
    (1..=149).for_each(|cseq| trip.amend(cseq, AmendKind::Delete));
    (0..1_100).for_each(|_| trip.say("far between"));
    trip.amend(150, AmendKind::Delete);
    for name in OTHERS {
        let deleted: Vec<_> = (1..=150).map(|cseq| format!("message {cseq} (deleted)")).collect();
        assert_eq!(trip.replayed(name), deleted, "{name}");
    }
}

#[test]
fn a_number_that_a_recovered_group_gives_again_is_not_withdrawn() {
    let mut trip = Trip::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    ["one", "two"].iter().for_each(|text| trip.say(text));
    trip.change(MemberChange::Remove);
    trip.two.deliver(0);
    let entries = trip.two.home(trip.id.home()).log.len();
    trip.say("lost");
    // The withdrawal names all that was deleted between these two.
    [1, 3, 2].into_iter().for_each(|cseq| trip.amend(cseq, AmendKind::Delete));
    trip.two.deliver(0);
    trip.two.start_restore(trip.id.home(), entries);
    trip.change(MemberChange::Add);
    trip.say("another third one");
    for name in OTHERS {
        assert_eq!(trip.replayed(name).last().unwrap(), "message 3 another third one", "{name}");
    }
}

#[test]
fn what_is_said_in_the_middle_of_a_round_is_told_to_everybody() {
    let mut cell = TestCell::new();
    let conversation = cell.group_of(1_500);
    cell.apply(TellHead { conversation });
    cell.say(conversation, "alice", "between two parts");
    (0..3).for_each(|_| drop(cell.apply(TellHead { conversation })));
    for name in (1..1_500).map(|n| format!("u{n}")) {
        assert!(cell.mailbox(&name).last().is_some_and(|last| last.ends_with("head 1")), "{name}");
    }
}

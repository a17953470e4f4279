//! What members of a group are shown as they come, go and come back, and as the group grows: at its home and elsewhere.

use super::*;
use crate::view::ConversationSummary;

/// Some of them are at home where alice's group is, and some are not.
const OTHERS: [&str; 3] = ["bob", "carol", "dave"];

struct Trip {
    two: Two,
    id: ConversationId,
}

impl Trip {
    /// Alice alone.
    fn new(history: GroupHistory) -> Self {
        let (maker, mid) = (user("alice"), MessageId::from_u128(1));
        let mut trip = Self { two: Two::new(), id: ConversationId::group(&maker, mid) };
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

    /// The group in somebody's list, once everything has arrived.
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

    /// What a replay tells of messages, once everything has arrived.
    fn replayed(&mut self, name: &str) -> Vec<String> {
        self.two.deliver(1);
        let mailbox = self.two.home(user(name).placement()).mailbox(name);
        let entries = mailbox.iter().map(|entry| entry.split_once(": ").unwrap().1.to_owned());
        entries.filter(|entry| !entry.starts_with("group") && !entry.ends_with("by alice")).collect()
    }

    /// Makes it a big one.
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
    for name in OTHERS {
        assert_eq!(trip.replayed(name), [&["head 3"; 5][..], &["3 is gone", "head 3"]].concat(), "{name}");
        assert_eq!(trip.listed(name).last, [], "{name}");
    }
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

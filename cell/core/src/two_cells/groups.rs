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

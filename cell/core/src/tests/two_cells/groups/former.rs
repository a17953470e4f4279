//! What a former member of a large group receives, and can fetch.

use crate::record::*;
use std::time::Duration;

use cell_types::Eseq;

use super::*;
use crate::messages::view::HistoryPage;
use crate::tests::two_cells::erasing::erase;

impl Fixture {
    /// A large group with one message from before the others joined.
    fn large(history: GroupHistory) -> Self {
        let mut trip = Self::new(history);
        trip.grow();
        trip.send("before");
        trip.change(MemberChange::Add);
        trip.two.deliver(0);
        trip
    }

    fn history(&mut self, name: &str, page: HistoryPage) -> Result<crate::messages::view::History, Rejection> {
        self.two.home(self.id.home()).state.history(&user(name), self.id, page, 2, usize::MAX).unwrap()
    }

    /// The number, text and reaction count of all messages that a user fetches page by page.
    fn fetched(&mut self, name: &str) -> Result<Vec<String>, Rejection> {
        let (mut since, mut all) = (Eseq::ZERO, Vec::new());
        loop {
            let page = self.history(name, HistoryPage::Since(since))?;
            for message in &page.messages {
                let text = message.body.as_ref().map_or("-".into(), |body| String::from_utf8_lossy(body.as_bytes()));
                all.push(format!("{} {} {}", message.cseq, text.trim_matches('"'), message.reactions.len()));
            }
            if !page.more_after {
                return Ok(all);
            }
            since = page.eseq;
        }
    }
}

#[test]
fn a_former_member_gets_a_head_and_can_fetch_only_the_messages_of_the_membership() {
    for history in [GroupHistory::Join, GroupHistory::All] {
        let mut trip = Fixture::large(history);
        ["two", "three", "four"].iter().for_each(|text| trip.send(text));
        let admin = Some(cell_types::MemberRole::Admin);
        trip.apply(Membership { role: admin, ..members("alice", trip.id, MemberChange::Role, &["bob"]) });
        trip.change(MemberChange::Remove);
        trip.send("after");
        for name in OTHERS {
            assert_eq!(trip.replayed(name).last().map(String::as_str), Some("head 4"), "{name}");
            assert_eq!(trip.fetched(name).unwrap(), ["2 two 0", "3 three 0", "4 four 0"], "{name}");
            assert_eq!(trip.history(name, HistoryPage::Newest).unwrap_err(), Rejection::NoSuchConversation);
        }
        assert_eq!(trip.fetched("stranger"), Err(Rejection::NoSuchConversation));
    }
}

#[test]
fn a_former_member_sees_no_later_edit_or_reaction_and_no_deleted_body() {
    let mut trip = Fixture::large(GroupHistory::Join);
    (2..=5).for_each(|_| trip.send("said"));
    trip.edit(2, "in time");
    trip.react(2);
    trip.change(MemberChange::Remove);
    trip.edit(3, "secret");
    trip.react(4);
    trip.amend(5, AmendKind::Delete);
    let once = |trip: &mut Fixture| Vec::from_iter(std::collections::BTreeSet::from_iter(trip.fetched("bob").unwrap()));
    assert_eq!(once(&mut trip), ["2 in time 1", "4 said 0", "5 - 0"]);
    (0..1_024).for_each(|_| trip.send("more than is looked through"));
    assert_eq!(once(&mut trip), ["4 said 0", "5 - 0"]);
}

#[test]
fn a_past_membership_is_readable_as_long_as_a_mailbox_and_not_after_an_erasure() {
    let mut trip = Fixture::large(GroupHistory::All);
    trip.send("said");
    trip.change(MemberChange::Remove);
    trip.two.deliver(0);
    erase(&mut trip.two, "carol");
    assert_eq!(trip.fetched("carol"), Ok(Vec::new()));
    for (days, fetched) in [(29, Ok(vec!["2 said 0".to_owned()])), (2, Err(Rejection::NoSuchConversation))] {
        trip.two.home(trip.id.home()).wait(Duration::from_secs(days * 24 * 3600));
        trip.send("later");
        assert_eq!(trip.fetched("bob"), fetched);
    }
}

#[test]
fn a_member_who_leaves_before_the_first_message_learns_of_no_later_one() {
    let mut trip = Fixture::new(GroupHistory::All);
    trip.grow();
    trip.change(MemberChange::Add);
    trip.change(MemberChange::Remove);
    trip.send("after");
    for name in OTHERS {
        assert!(trip.replayed(name).iter().all(|entry| entry == "head 0"), "{name}");
    }
}

#[test]
fn a_former_member_of_a_small_group_can_fetch_nothing() {
    let mut trip = Fixture::new(GroupHistory::All);
    trip.change(MemberChange::Add);
    trip.send("in their mailboxes");
    trip.change(MemberChange::Remove);
    assert_eq!(trip.fetched("bob"), Err(Rejection::NoSuchConversation));
}

#[test]
fn a_group_that_does_not_exist_has_no_former_members() {
    let mut trip = Fixture::new(GroupHistory::All);
    trip.id = ConversationId::group(&user("alice"), MessageId::from_u128(2));
    assert_eq!(trip.fetched("bob"), Err(Rejection::NoSuchConversation));
}

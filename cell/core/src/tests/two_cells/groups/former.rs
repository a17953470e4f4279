//! What a former member of a large group receives, and can fetch.

use std::time::Duration;

use cell_types::Eseq;

use super::super::erasing::erase;
use super::*;
use crate::view::HistoryPage;

impl Trip {
    /// A large group with one message from before the others joined.
    fn crowded(history: GroupHistory) -> Self {
        let mut trip = Self::new(history);
        trip.grow();
        trip.say("before");
        trip.change(MemberChange::Add);
        trip.two.deliver(0);
        trip
    }

    fn ask(&mut self, name: &str, page: HistoryPage) -> Result<crate::view::History, Rejection> {
        self.two.home(self.id.home()).state.history(&user(name), self.id, page, 2, usize::MAX).unwrap()
    }

    /// The number, text and reaction count of all messages that a user fetches page by page.
    fn fetched(&mut self, name: &str) -> Result<Vec<String>, Rejection> {
        let (mut since, mut all) = (Eseq::ZERO, Vec::new());
        loop {
            let page = self.ask(name, HistoryPage::Since(since))?;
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
fn who_goes_is_told_of_the_messages_of_their_stay_and_can_fetch_those_alone() {
    for history in [GroupHistory::Join, GroupHistory::All] {
        let mut trip = Trip::crowded(history);
        ["two", "three", "four"].iter().for_each(|text| trip.say(text));
        let admin = Some(cell_types::MemberRole::Admin);
        trip.apply(ChangeMembers { role: admin, ..members("alice", trip.id, MemberChange::Role, &["bob"]) });
        trip.change(MemberChange::Remove);
        trip.say("after");
        for name in OTHERS {
            assert_eq!(trip.replayed(name).last().map(String::as_str), Some("head 4"), "{name}");
            assert_eq!(trip.fetched(name).unwrap(), ["2 two 0", "3 three 0", "4 four 0"], "{name}");
            assert_eq!(trip.ask(name, HistoryPage::Newest).unwrap_err(), Rejection::NoSuchConversation);
        }
        assert_eq!(trip.fetched("stranger"), Err(Rejection::NoSuchConversation));
    }
}

#[test]
fn who_has_gone_sees_no_later_edit_or_reaction_and_no_deleted_body() {
    let mut trip = Trip::crowded(GroupHistory::Join);
    (2..=5).for_each(|_| trip.say("said"));
    trip.edit(2, "in time");
    trip.react(2);
    trip.change(MemberChange::Remove);
    trip.edit(3, "secret");
    trip.react(4);
    trip.amend(5, AmendKind::Delete);
    let once = |trip: &mut Trip| Vec::from_iter(std::collections::BTreeSet::from_iter(trip.fetched("bob").unwrap()));
    assert_eq!(once(&mut trip), ["2 in time 1", "4 said 0", "5 - 0"]);
    (0..1_024).for_each(|_| trip.say("more than is looked through"));
    assert_eq!(once(&mut trip), ["4 said 0", "5 - 0"]);
}

#[test]
fn a_stay_is_shown_for_as_long_as_a_mailbox_would_and_not_after_an_erasure() {
    let mut trip = Trip::crowded(GroupHistory::All);
    trip.say("said");
    trip.change(MemberChange::Remove);
    trip.two.deliver(0);
    erase(&mut trip.two, "carol");
    assert_eq!(trip.fetched("carol"), Ok(Vec::new()));
    for (days, fetched) in [(29, Ok(vec!["2 said 0".to_owned()])), (2, Err(Rejection::NoSuchConversation))] {
        trip.two.home(trip.id.home()).wait(Duration::from_secs(days * 24 * 3600));
        trip.say("later");
        assert_eq!(trip.fetched("bob"), fetched);
    }
}

#[test]
fn who_goes_before_anything_was_said_is_not_told_of_what_came_later() {
    let mut trip = Trip::new(GroupHistory::All);
    trip.grow();
    trip.change(MemberChange::Add);
    trip.change(MemberChange::Remove);
    trip.say("after");
    for name in OTHERS {
        assert!(trip.replayed(name).iter().all(|told| told == "head 0"), "{name}");
    }
}

#[test]
fn a_small_group_gives_nothing_to_who_has_gone() {
    let mut trip = Trip::new(GroupHistory::All);
    trip.change(MemberChange::Add);
    trip.say("in their mailboxes");
    trip.change(MemberChange::Remove);
    assert_eq!(trip.fetched("bob"), Err(Rejection::NoSuchConversation));
}

#[test]
fn nobody_has_gone_from_a_group_that_was_never_made() {
    let mut trip = Trip::new(GroupHistory::All);
    trip.id = ConversationId::group(&user("alice"), MessageId::from_u128(2));
    assert_eq!(trip.fetched("bob"), Err(Rejection::NoSuchConversation));
}

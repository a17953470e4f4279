//! Members whose deliveries are delayed get the same entries as members in the group's home cell.

use super::*;
use crate::tests::two_cells::retention::{age, mailbox, short};

impl Fixture {
    /// Each member's mailbox without its numbers, after all deliveries.
    fn mailboxes(&mut self) -> [Vec<String>; 3] {
        self.two.deliver(1);
        OTHERS.map(|name| mailbox(&mut self.two, name))
    }
}

#[test]
fn events_of_a_small_group_arrive_although_it_has_become_large() {
    let mut trip = Fixture::new(GroupHistory::Join);
    trip.change(MemberChange::Add);
    trip.two.deliver(0);
    trip.send("one");
    trip.amend(1, AmendKind::Delete);
    trip.apply(members("alice", trip.id, MemberChange::Add, &["erin"]));
    trip.grow();
    for mailbox in trip.mailboxes() {
        let entries: Vec<_> = mailbox.iter().skip_while(|entry| *entry != "1 is gone").collect();
        let added = entries.iter().filter(|entry| entry.starts_with("Add")).count();
        assert_eq!(added, 256 - 4, "all who came after the first four, up to the limit: {mailbox:?}");
        assert_eq!([entries[1], entries[entries.len() - 1]], ["Add erin by alice", "head 1"]);
    }
    for name in OTHERS {
        assert!(
            matches!(trip.listed(name).with, crate::mailboxes::summary::Counterpart::Group { members: 261, .. }),
            "{name}"
        );
    }
}

#[test]
fn a_membership_without_a_message_is_introduced_as_of_its_time() {
    let mut trip = Fixture::new(GroupHistory::Join);
    trip.send("before");
    for count in [0, 2] {
        trip.change(MemberChange::Add);
        (0..count).for_each(|_| trip.send("for them"));
        trip.change(MemberChange::Remove);
    }
    trip.send("meanwhile");
    trip.change(MemberChange::Add);
    for mailbox in trip.mailboxes() {
        let heads: Vec<_> = mailbox.iter().filter_map(|entry| Some(entry.split_once(" after ")?.1)).collect();
        assert_eq!(heads, ["1", "1", "4"], "{mailbox:?}");
    }
}

#[test]
fn members_are_counted_as_of_now_when_retention_has_left_nothing_of_the_small_time() {
    let mut trip = Fixture::among(short(), GroupHistory::Join);
    trip.change(MemberChange::Add);
    for number in 4..256 {
        trip.apply(members("alice", trip.id, MemberChange::Add, &[&format!("m{number}")]));
    }
    trip.two.deliver(0);
    (0..200).for_each(|_| trip.send("old"));
    trip.apply(members("alice", trip.id, MemberChange::Add, &["erin", "frank"]));
    age(&mut trip.two);
    for name in OTHERS {
        assert!(
            matches!(trip.listed(name).with, crate::mailboxes::summary::Counterpart::Group { members: 258, .. }),
            "{name}"
        );
    }
}

//! Events that retention removes before their delivery to another cell, and moves after retention.

use crate::record::*;
use std::time::Duration;

use super::*;
use crate::cell::stored::Setting;
use crate::messages::view::HistoryPage;

const KEEP: Duration = Duration::from_secs(40 * 24 * 60 * 60);

/// Two cells with a retention of 40 days.
pub(super) fn short() -> TwoCells {
    let mut two = TwoCells::new();
    for cell in &mut two.cells {
        let millis = u64::try_from(KEEP.as_millis()).unwrap();
        assert_eq!(cell.set(Setting::DirectKeepMillis(millis)), Reply::Done);
        assert_eq!(cell.set(Setting::GroupKeepMillis(millis)), Reply::Done);
    }
    two
}

/// Advances time past retention, and sweeps.
pub(super) fn age(two: &mut TwoCells) {
    for cell in &mut two.cells {
        cell.wait(KEEP + DAY);
        cell.sweep();
    }
}

pub(super) fn mailbox(two: &mut TwoCells, id: &str) -> Vec<String> {
    let mailbox = two.home(user(id).placement()).mailbox(id);
    mailbox.iter().map(|entry| entry.split_once(": ").unwrap().1.to_owned()).collect()
}

/// The user whose home is not the conversation's home.
fn remote_user(one: &'static str, other: &'static str) -> &'static str {
    if direct(one, other).home() == user(one).placement() { other } else { one }
}

#[test]
fn a_member_whose_home_was_unavailable_gets_the_retained_messages() {
    let mut two = short();
    for n in 0..70 {
        two.send("alice", "bob", &format!("old {n}"));
    }
    age(&mut two);
    two.send("bob", "alice", "new");
    two.deliver(1);
    let entries = mailbox(&mut two, remote_user("alice", "bob"));
    assert!(entries[0].starts_with("conversation with"), "{entries:?}");
    assert_eq!(entries.last().unwrap(), "message 71 new");
    assert!(!entries.iter().any(|entry| entry.contains("old")), "{entries:?}");
}

#[test]
fn a_member_whose_home_was_unavailable_gets_the_head_of_an_idle_conversation() {
    for count in [5, 64] {
        let mut two = short();
        for _ in 0..count {
            two.send("alice", "bob", "old");
        }
        age(&mut two);
        two.deliver(1);
        let entries = mailbox(&mut two, remote_user("alice", "bob"));
        assert!(entries.len() == 2 && !entries[1].contains("old"), "{entries:?}");
        two.send("alice", "bob", "new");
        two.deliver(0);
        assert_eq!(mailbox(&mut two, remote_user("alice", "bob"))[2], format!("message {} new", count + 1));
    }
}

#[test]
fn membership_changes_are_delivered_however_old_they_are() {
    let mut two = short();
    let (maker, mid, history) = (user("alice"), MessageId::from_u128(1), GroupHistory::All);
    let id = ConversationId::group(&maker, mid);
    let users = ["bob", "carol", "dave"].map(user).to_vec();
    two.home(id.home()).apply(client(maker, MakeGroup::new(mid, "trip".to_owned(), history, users)));
    two.deliver(0);
    two.send_to_group(id, "alice", "old");
    for removed in ["carol", "dave", "bob"] {
        two.home(id.home()).apply(members("alice", id, MemberChange::Remove, &[removed]));
        for _ in 0..70 {
            two.send_to_group(id, "alice", "old");
        }
    }
    age(&mut two);
    two.deliver(1);
    let home = two.home(id.home()).state.ranges()[0].0;
    let remote = ["bob", "carol", "dave"].into_iter().filter(|member| !home.contains(user(member).placement()));
    let remote: Vec<_> = remote.collect();
    assert!(!remote.is_empty());
    for removed in remote {
        let entries = mailbox(&mut two, removed);
        assert_eq!(entries.last().unwrap(), &format!("Remove {removed} by alice"), "{entries:?}");
    }
}

#[test]
fn a_range_moves_without_its_removed_messages() {
    let mut two = short();
    for _ in 0..7 {
        (0..10).for_each(|_| drop(two.send("alice", "bob", "old")));
        two.deliver(0);
    }
    age(&mut two);
    two.send("alice", "bob", "new");
    let from = usize::from(two.cells[1].state.owns(direct("alice", "bob").home()));
    let range = two.cells[from].state.ranges()[0].0.to_string();
    assert_eq!(two.move_range(&range, from, |two| drop(two.send("bob", "alice", "newer"))), Reply::Installed);
    two.forget_all(from);
    two.deliver(0);
    let target = &mut two.cells[1 - from];
    target.sweep();
    let page = target.page("alice", "bob", HistoryPage::Newest, 9);
    assert_eq!(page.messages.iter().map(|message| message.cseq.get()).collect::<Vec<_>>(), [71, 72]);
    assert!(!page.more_before);
}

//! Joining and leaving, roles, retries and large groups, in one cell.

use cell_types::{Cseq, GroupHistory};

use cell_types::Eseq;

use super::*;
use crate::mailboxes::summary::Counterpart;
use crate::messages::view::HistoryPage;
use crate::record::*;
use crate::tests::test_cell::*;

/// Creates Alice's group with Bob.
fn group(cell: &mut TestCell) -> ConversationId {
    let (maker, mid) = (user("alice"), MessageId::from_u128(1));
    let (name, history, users) = ("trip".to_owned(), GroupHistory::Join, vec![user("bob")]);
    let Reply::Created { conversation } = cell.apply(client(maker, MakeGroup::new(mid, name, history, users))) else {
        panic!()
    };
    cell.take_effects();
    conversation
}

fn change(cell: &mut TestCell, id: ConversationId, by: &str, change: MemberChange, of: &str) -> Reply {
    cell.apply(members(by, id, change, &[of]))
}

fn sorted_effects(cell: &mut TestCell) -> Vec<String> {
    let mut effects = cell.take_effects();
    effects.sort();
    effects
}

#[test]
fn a_new_member_gets_an_introduction_and_sees_later_messages() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    assert_eq!(sent(1), cell.send_to_group(id, "alice", "before"));
    cell.take_effects();
    assert_eq!(change(&mut cell, id, "alice", MemberChange::Add, "carol"), Reply::Done);
    let expected = ["alice 3: Add carol by alice", "bob 3: Add carol by alice"];
    assert_eq!(
        sorted_effects(&mut cell),
        [&expected[..], &["carol 1: group trip of 3 after 1", "carol 2: Add carol by alice"]].concat()
    );
    assert_eq!(sent(2), cell.send_to_group(id, "bob", "after"));
    assert_eq!(
        sorted_effects(&mut cell),
        ["alice 4: message 2 after", "bob 4: message 2 after", "carol 3: message 2 after"]
    );
    let page = cell.state.history(&user("carol"), id, HistoryPage::Newest, 9, 9_999).unwrap().unwrap();
    assert_eq!(page.messages.iter().map(|message| message.cseq.get()).collect::<Vec<_>>(), [2]);
    assert!(!page.more_before);
}

#[test]
fn a_new_member_of_an_idle_group_sees_no_messages_on_any_page() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    let pages = [HistoryPage::Newest, HistoryPage::Before(Cseq::new(9)), HistoryPage::After(Cseq::ZERO)];
    let pages = [&pages[..], &[HistoryPage::Around(Cseq::new(1)), HistoryPage::Since(Eseq::ZERO)]].concat();
    let shown = |cell: &TestCell, who| {
        let page = |page| cell.state.history(&user(who), id, page, 9, 9_999).unwrap().unwrap().messages.len();
        pages.iter().map(|request| page(*request)).collect::<Vec<_>>()
    };
    assert_eq!(shown(&cell, "bob"), [0; 5], "nobody has said anything");
    cell.send_to_group(id, "alice", "before");
    change(&mut cell, id, "alice", MemberChange::Add, "carol");
    assert_eq!(shown(&cell, "carol"), [0; 5]);
}

#[test]
fn a_removal_is_the_members_last_event_and_the_member_can_rejoin() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    assert_eq!(sorted_effects(&mut cell), ["alice 2: Remove bob by alice", "bob 2: Remove bob by alice"]);
    assert_eq!(cell.send_to_group(id, "bob", "let me in"), rejected(Rejection::NoSuchConversation));
    cell.send_to_group(id, "alice", "quiet here");
    assert_eq!(sorted_effects(&mut cell), ["alice 3: message 1 quiet here"]);
    change(&mut cell, id, "alice", MemberChange::Add, "bob");
    cell.send_to_group(id, "bob", "back");
    let bob: Vec<_> = sorted_effects(&mut cell).into_iter().filter(|line| line.starts_with("bob")).collect();
    assert_eq!(bob, ["bob 3: group trip of 2 after 1", "bob 4: Add bob by alice", "bob 5: message 2 back"]);
}

#[test]
fn roles_restrict_membership_changes() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    let forbidden = rejected(Rejection::RoleForbids);
    assert_eq!(change(&mut cell, id, "bob", MemberChange::Add, "carol"), forbidden);
    assert_eq!(change(&mut cell, id, "dave", MemberChange::Add, "carol"), rejected(Rejection::NoSuchConversation));
    assert_eq!(change(&mut cell, id, "alice", MemberChange::Role, "bob"), Reply::Done);
    assert_eq!(change(&mut cell, id, "bob", MemberChange::Add, "carol"), Reply::Done);
    assert_eq!(change(&mut cell, id, "bob", MemberChange::Remove, "alice"), forbidden, "nobody removes the owner");
    assert_eq!(change(&mut cell, id, "bob", MemberChange::Role, "carol"), forbidden);
    cell.take_effects();
    assert_eq!(change(&mut cell, id, "alice", MemberChange::Leave, "alice"), Reply::Done);
    let bob: Vec<_> = sorted_effects(&mut cell).into_iter().filter(|line| line.starts_with("bob")).collect();
    assert_eq!(bob, ["bob 4: Leave alice by alice", "bob 5: Role bob by alice"], "the admin inherits the group");
}

#[test]
fn leaving_is_idempotent_but_a_removed_user_cannot_leave() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    for _ in 0..50 {
        assert_eq!(change(&mut cell, id, "alice", MemberChange::Remove, "bob"), Reply::Done);
        assert_eq!(change(&mut cell, id, "bob", MemberChange::Leave, "bob"), rejected(Rejection::NoSuchConversation));
        assert_eq!(change(&mut cell, id, "alice", MemberChange::Add, "bob"), Reply::Done);
    }
    assert_eq!([(); 2].map(|()| change(&mut cell, id, "bob", MemberChange::Leave, "bob")), [Reply::Done, Reply::Done]);
}

#[test]
fn a_user_who_is_named_twice_counts_once() {
    let mut cell = TestCell::new();
    let id = cell.group_of(MEMBERS_MAX - 1);
    let mut add = |users| cell.apply(members("alice", id, MemberChange::Add, users));
    assert_eq!(add(&["bob", "carol"]), rejected(Rejection::LimitReached("members per group")));
    assert_eq!(add(&["bob", "bob"]), Reply::Done);
}

/// A change for `count` users with a common name prefix, and with its own `mid`.
fn many(by: &str, id: ConversationId, change: MemberChange, (name, count): (&str, u128)) -> Membership {
    let users = (1..=count).map(|n| user(&format!("{name}{n}"))).collect();
    Membership { mid: Some(MessageId::from_u128(1_000 + count)), users, ..members(by, id, change, &[]) }
}

#[test]
fn interleaved_adds_do_not_exceed_the_limit_together() {
    let mut cell = TestCell::new();
    let id = cell.group_of(MEMBERS_MAX - 280);
    let [one, other, few] =
        [("a", 256), ("b", 200), ("c", 16)].map(|users| many("alice", id, MemberChange::Add, users));
    assert_eq!(cell.apply(one.clone()), Reply::Done);
    assert_eq!(cell.apply(other.clone()), rejected(Rejection::GroupBusy));
    cell.wait(DAY);
    assert_eq!(cell.apply(few), Reply::Done, "no places are kept for one that was broken off");
    assert_eq!(cell.apply(one.next_part().unwrap()), Reply::Done);
    assert_eq!(cell.apply(other), rejected(Rejection::GroupBusy), "until it goes on");
}

#[test]
fn an_empty_change_reserves_no_capacity() {
    let mut cell = TestCell::new();
    let id = cell.group_of(MEMBERS_MAX - 1);
    assert_eq!(cell.apply(many("alice", id, MemberChange::Add, ("a", 0))), Reply::Done);
    assert_eq!(cell.apply(many("alice", id, MemberChange::Add, ("a", 1))), Reply::Done);
}

#[test]
fn among_members_who_joined_together_the_lowest_id_inherits() {
    let mut cell = TestCell::new();
    let id = cell.group_of(9);
    change(&mut cell, id, "alice", MemberChange::Add, "bob");
    for (owner, successor) in [("alice", "u1"), ("u1", "u2"), ("u2", "u3")] {
        cell.take_effects();
        change(&mut cell, id, owner, MemberChange::Leave, owner);
        let effects = effects_of(&mut cell, "bob");
        assert!(effects[1].ends_with(&format!("Role {successor} by {owner}")), "{effects:?}");
    }
}

#[test]
fn the_first_user_added_to_an_empty_group_owns_it() {
    let mut cell = TestCell::new();
    let id = cell.group_of(1);
    let users = [vec![user("alice"); 16], vec![user("bob"), user("carol")]].concat();
    let add = Membership { users, ..many("alice", id, MemberChange::Add, ("", 0)) };
    assert_eq!(cell.apply(add.clone()), Reply::Done);
    change(&mut cell, id, "alice", MemberChange::Leave, "alice");
    assert_eq!(cell.apply(add.next_part().unwrap()), Reply::Done);
    assert_eq!(change(&mut cell, id, "carol", MemberChange::Add, "dave"), rejected(Rejection::RoleForbids));
    assert_eq!(change(&mut cell, id, "bob", MemberChange::Role, "carol"), Reply::Done);
}

#[test]
fn a_current_member_at_the_rejoin_limit_may_still_be_named() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    for _ in 1..PERIODS_MAX {
        change(&mut cell, id, "alice", MemberChange::Remove, "bob");
        change(&mut cell, id, "alice", MemberChange::Add, "bob");
    }
    assert_eq!(cell.apply(members("alice", id, MemberChange::Add, &["bob", "carol"])), Reply::Done);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    assert!(matches!(change(&mut cell, id, "alice", MemberChange::Add, "bob"), Reply::Rejected(_)));
}

#[test]
fn a_member_who_becomes_owner_between_two_parts_is_not_removed() {
    let mut cell = TestCell::new();
    let id = cell.group_of(18);
    change(&mut cell, id, "alice", MemberChange::Add, "bob");
    change(&mut cell, id, "alice", MemberChange::Role, "bob");
    let first = many("bob", id, MemberChange::Remove, ("u", 17));
    assert_eq!(cell.apply(first.clone()), Reply::Done);
    change(&mut cell, id, "alice", MemberChange::Role, "u17");
    change(&mut cell, id, "alice", MemberChange::Leave, "alice");
    assert_eq!(cell.apply(first.next_part().unwrap()), Reply::Done);
    let left = cell.state.members(&user("bob"), id, None).unwrap().unwrap().items;
    assert!(left.contains(&(user("u17"), MemberRole::Owner)), "{left:?}");
}

#[test]
fn a_demoted_admin_cannot_add_members() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    change(&mut cell, id, "alice", MemberChange::Role, "bob");
    let demote = Membership { role: Some(MemberRole::Member), ..members("alice", id, MemberChange::Role, &["bob"]) };
    assert_eq!(cell.apply(demote), Reply::Done);
    assert_eq!(change(&mut cell, id, "bob", MemberChange::Add, "carol"), rejected(Rejection::RoleForbids));
}

#[test]
fn a_message_itself_goes_to_256_members_and_not_to_257() {
    let get_it = |members| {
        let mut cell = TestCell::new();
        let id = cell.group_of(members);
        cell.send_to_group(id, "alice", "hello");
        sorted_effects(&mut cell).iter().filter(|line| line.ends_with("hello")).count()
    };
    assert_eq!([256, 257].map(get_it), [256, 0]);
}

#[test]
fn the_largest_row_of_a_group_fits_an_entry() {
    let (mut group, late) = (Group::new(String::new(), GroupHistory::Join, 0), Eseq::new(1 << 32));
    group.add(&user("alice"), MemberRole::Owner, (late, Cseq::ZERO));
    for n in 2..PAST_AND_PRESENT_MAX {
        group.add(&user(&format!("{n:0128}")), MemberRole::Member, (late, Cseq::new(1 << 32)));
    }
    let others = group.members.iter_mut().filter(|member| member.role == MemberRole::Member);
    others.for_each(|member| member.periods = vec![(late, Some(late)); TOTAL_PERIODS_MAX / PAST_AND_PRESENT_MAX]);
    let back: Vec<_> = (2..12).map(|n| format!("{n:0128}")).collect();
    let back: Vec<_> = back.iter().map(String::as_str).collect();
    let mut cell = TestCell::new();
    let id = cell.group_of(1);
    let add = |users: &[&str]| {
        check_room(
            &cell.state.tables,
            &group,
            &ChangeMembers::new(id, None, MemberChange::Add, users.iter().map(|name| user(name)).collect()),
        )
        .unwrap()
        .is_ok()
    };
    assert_eq!([add(&back[1..]), add(&back)], [true, false]);
    assert!(postcard::to_vec(&group).unwrap().len() < 4_500_000);
}

#[test]
fn a_role_for_a_non_member_is_refused_with_a_clear_message() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    let Reply::Rejected(why) = change(&mut cell, id, "alice", MemberChange::Role, "dave") else { panic!() };
    assert_eq!(why.to_string(), "that user is not a member of the group");
    let stranger = change(&mut cell, id, "dave", MemberChange::Role, "carol");
    assert_eq!(stranger, rejected(Rejection::NoSuchConversation), "a stranger learns nothing");
}

#[test]
fn a_change_is_done_once_under_its_mid() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    let mid = Some(MessageId::from_u128(9));
    let add = |of: &str| {
        let (by, users) = (user("alice"), vec![user(of)]);
        Membership { by, conversation: id, mid, change: MemberChange::Add, users, part: 0, role: None }
    };
    assert_eq!(cell.apply(add("carol")), Reply::Done);
    change(&mut cell, id, "alice", MemberChange::Remove, "carol");
    cell.take_effects();
    assert_eq!(cell.apply(add("carol")), Reply::Done);
    assert!(cell.take_effects().is_empty(), "she stays out");
    assert_eq!(cell.apply(add("dave")), rejected(Rejection::MidReuse));
}

#[test]
fn a_repeat_is_known_after_255_later_changes_of_many_parts() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    let all: Vec<_> = (0..64).map(|n| format!("u{n}")).collect();
    let all: Vec<_> = all.iter().map(String::as_str).collect();
    let apply = |cell: &mut TestCell, change, mid| {
        let first = Membership { mid: Some(MessageId::from_u128(mid)), ..members("alice", id, change, &all) };
        for part in std::iter::successors(Some(first), |part| part.clone().next_part()) {
            assert_eq!(cell.apply(part), Reply::Done);
        }
    };
    apply(&mut cell, MemberChange::Add, 1_000);
    (1..=255).for_each(|mid| apply(&mut cell, MemberChange::Remove, 1_000 + mid));
    apply(&mut cell, MemberChange::Add, 1_000);
    assert_eq!(cell.state.members(&user("alice"), id, None).unwrap().unwrap().items.len(), 2);
}

#[test]
fn a_change_of_many_is_refused_or_accepted_as_a_whole() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    let count = |cell: &TestCell| cell.state.members(&user("alice"), id, None).unwrap().unwrap().items.len();

    change(&mut cell, id, "alice", MemberChange::Role, "bob");
    let first = many("bob", id, MemberChange::Add, ("u", 40));
    assert_eq!(cell.apply(first.clone()), Reply::Done);
    assert_eq!(count(&cell), 2 + 16);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    let second = first.next_part().unwrap();
    assert_eq!(cell.apply(second.clone()), Reply::Done, "it was accepted while bob was there");
    assert_eq!(cell.apply(second.clone()), Reply::Done, "a repeat");
    let third = second.next_part().unwrap();
    assert_eq!(cell.apply(third.clone()), Reply::Done);
    assert_eq!((count(&cell), third.next_part()), (1 + 40, None));

    for admin in ["u39", "u40"] {
        change(&mut cell, id, "alice", MemberChange::Role, admin);
    }
    let removed = many("u40", id, MemberChange::Remove, ("u", 39));
    assert_eq!(cell.apply(removed), rejected(Rejection::RoleForbids), "the last of them is an admin, too");
    assert_eq!(count(&cell), 1 + 40);
}

#[test]
fn a_change_that_was_refused_half_way_is_checked_again() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    change(&mut cell, id, "alice", MemberChange::Role, "bob");
    // Another change in progress temporarily occupies the ID of its second part.
    let beside = many("bob", id, MemberChange::Add, ("u", 32));
    let mid = MessageId::from_u128(
        RequestHash::of(&beside.by, &ChangeMembers::new(id, beside.mid, beside.change, beside.users.clone()))
            .whole()
            .as_u128()
            .wrapping_sub(1 << 64),
    );
    let kept = Membership { mid: Some(mid), ..many("bob", id, MemberChange::Add, ("friend", 32)) };
    for first in [&kept, &beside] {
        assert_eq!(cell.apply(first.clone()), Reply::Done);
    }
    assert_eq!(cell.apply(kept.clone().next_part().unwrap()), rejected(Rejection::MidReuse));
    assert_eq!(cell.apply(beside.next_part().unwrap()), Reply::Done);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    assert_eq!(cell.apply(kept.next_part().unwrap()), rejected(Rejection::NoSuchConversation));
}

/// Makes Bob an admin, and returns the first of the two parts of his change.
fn bob_adds_himself_last(cell: &mut TestCell) -> (ConversationId, Membership) {
    let id = group(cell);
    change(cell, id, "alice", MemberChange::Role, "bob");
    let all: Vec<_> = (0..16).map(|n| format!("u{n}")).chain(["bob".to_owned()]).collect();
    let all: Vec<_> = all.iter().map(String::as_str).collect();
    (id, Membership { mid: Some(MessageId::from_u128(9)), ..members("bob", id, MemberChange::Add, &all) })
}

#[test]
fn a_former_admin_cannot_rejoin_with_the_id_of_a_part() {
    let mut cell = TestCell::new();
    let (id, first) = bob_adds_himself_last(&mut cell);
    assert_eq!([cell.apply(first.clone()), cell.apply(first.clone().next_part().unwrap())], [Reply::Done, Reply::Done]);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    let forged = Membership { mid: first.mid.map(|mid| part_of(mid, 1)), ..first };
    assert_eq!(cell.apply(forged.clone()), rejected(Rejection::MidReuse));
    assert_eq!(cell.apply(forged.next_part().unwrap()), rejected(Rejection::NoSuchConversation));
}

#[test]
fn an_admin_who_is_removed_between_two_parts_stays_out() {
    let mut cell = TestCell::new();
    let (id, first) = bob_adds_himself_last(&mut cell);
    assert_eq!(cell.apply(first.clone()), Reply::Done);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    assert_eq!(cell.apply(first.next_part().unwrap()), Reply::Done);
    assert_eq!(cell.state.mailboxes_for(&user("bob"), id).unwrap(), None);
}

#[test]
fn an_interrupted_change_is_checked_again_after_a_timeout() {
    let mut cell = TestCell::new();
    let (id, first) = bob_adds_himself_last(&mut cell);
    assert_eq!(cell.apply(first.clone()), Reply::Done);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    cell.wait(DAY);
    assert_eq!(cell.apply(first.clone()), Reply::Done, "a repeat");
    assert_eq!(cell.apply(first.next_part().unwrap()), rejected(Rejection::NoSuchConversation));
}

/// Creates a large group of Alice, Bob and 300 others.
fn large_group(cell: &mut TestCell) -> ConversationId {
    let users: Vec<_> = (0..300).map(|n| user(&format!("u{n}"))).chain([user("bob")]).collect();
    let (maker, mid) = (user("alice"), MessageId::from_u128(1));
    let make = client(maker, MakeGroup::new(mid, "town".to_owned(), GroupHistory::All, users));
    let Reply::Created { conversation: id } = cell.apply(make) else { panic!() };
    broadcast(cell, id);
    cell.take_effects();
    id
}

#[test]
fn a_member_who_just_left_a_large_group_is_not_counted() {
    let mut cell = TestCell::new();
    let id = large_group(&mut cell);
    change(&mut cell, id, "alice", MemberChange::Remove, "u7");
    broadcast(&mut cell, id);
    let page = cell.state.conversations(&user("bob"), None, 9, 9_999).unwrap().unwrap();
    assert_eq!(page.conversations[0].with, Counterpart::Group { name: "town".to_owned(), members: 301 });
}

#[test]
fn the_senders_list_covers_a_large_group_message_before_the_broadcast() {
    let mut cell = TestCell::new();
    let id = large_group(&mut cell);
    cell.send_to_group(id, "bob", "one");
    let page = cell.state.conversations(&user("bob"), None, 9, 9_999).unwrap().unwrap();
    assert_eq!((page.conversations[0].head.get(), page.conversations[0].read.get()), (1, 1));
}

#[test]
fn pages_list_each_member_once_although_others_join() {
    let mut cell = TestCell::new();
    let id = large_group(&mut cell);
    let first = cell.state.members(&user("alice"), id, None).unwrap().unwrap();
    for n in 0..10 {
        assert_eq!(change(&mut cell, id, "alice", MemberChange::Add, &format!("new{n}")), Reply::Done);
    }
    let rest = cell.state.members(&user("alice"), id, first.next).unwrap().unwrap();
    let named = first.items.iter().chain(&rest.items).filter(|(user, _)| !user.as_str().starts_with("new"));
    assert_eq!((named.clone().count(), named.map(|(user, _)| user).collect::<BTreeSet<_>>().len()), (302, 302));
}

#[test]
fn members_of_a_large_group_receive_its_head() {
    let mut cell = TestCell::new();
    let id = large_group(&mut cell);
    cell.send_to_group(id, "alice", "one");
    cell.send_to_group(id, "bob", "two");
    assert_eq!(sorted_effects(&mut cell), ["a big group grew", "alice 3: alice read 1", "bob 3: bob read 2"]);
    broadcast(&mut cell, id);
    cell.apply(crate::record::BroadcastHead { conversation: id });
    assert_eq!(effects_of(&mut cell, "bob"), ["bob 4: head 2"]);

    change(&mut cell, id, "alice", MemberChange::Role, "bob");
    broadcast(&mut cell, id);
    cell.take_effects();
    cell.send_to_group(id, "alice", "three");
    change(&mut cell, id, "alice", MemberChange::Leave, "alice");
    assert_eq!(effects_of(&mut cell, "bob"), ["bob 6: head 3", "bob 7: Role bob by alice"], "whom it concerns");
    let page = cell.state.conversations(&user("bob"), None, 9, 9_999).unwrap().unwrap();
    assert_eq!(page.conversations[0].with, Counterpart::Group { name: "town".to_owned(), members: 301 });
    assert_eq!((page.conversations[0].head.get(), page.conversations[0].read.get()), (3, 2));
}

/// Broadcasts the head as the leader does, until all members are notified.
fn broadcast(cell: &mut TestCell, id: ConversationId) {
    while !cell.state.backlog_keys(None, 1).is_empty() {
        cell.apply(crate::record::BroadcastHead { conversation: id });
    }
}

fn effects_of(cell: &mut TestCell, who: &str) -> Vec<String> {
    sorted_effects(cell).into_iter().filter(|line| line.starts_with(who)).collect()
}

#[test]
fn from_the_second_level_on_the_owner_can_transfer_ownership_and_becomes_an_admin() {
    let mut cell = TestCell::new();
    let id = cell.group_of(3);
    let transfer = |by, to| Membership { role: Some(MemberRole::Owner), ..members(by, id, MemberChange::Role, &[to]) };
    assert_eq!(cell.apply(transfer("alice", "u1")), rejected(Rejection::RoleForbids), "as release 0.1.0 applies it");
    cell.apply(crate::record::Activate { level: Level::PINS });
    assert_eq!(cell.apply(transfer("u2", "u1")), rejected(Rejection::RoleForbids));

    assert_eq!(cell.apply(transfer("alice", "u1")), Reply::Done);

    assert_eq!(cell.mailbox("u2")[1..], ["2: Role u1 by alice", "3: Role alice by alice"]);
    let group = cell.state.tables.group(id).unwrap().unwrap();
    let roles = ["alice", "u1", "u2"].map(|name| group.member(user(name).key()).unwrap().role);
    assert_eq!(roles, [MemberRole::Admin, MemberRole::Owner, MemberRole::Member]);
}

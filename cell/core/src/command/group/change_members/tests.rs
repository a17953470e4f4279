//! Joining and leaving, roles, retries and large groups, in one cell.

use cell_types::{Cseq, GroupHistory};

use super::*;
use crate::record::MakeGroup;
use crate::tests::test_cell::*;
use crate::view::{HistoryPage, With};

/// Creates Alice's group with Bob.
fn group(cell: &mut TestCell) -> ConversationId {
    let (maker, mid) = (user("alice"), MessageId::from_u128(1));
    let (name, history, users) = ("trip".to_owned(), GroupHistory::Join, vec![user("bob")]);
    let Reply::Made { conversation } = cell.apply(MakeGroup { maker, mid, name, history, users }) else { panic!() };
    cell.take_effects();
    conversation
}

fn change(cell: &mut TestCell, id: ConversationId, by: &str, change: MemberChange, of: &str) -> Reply {
    cell.apply(members(by, id, change, &[of]))
}

fn heard(cell: &mut TestCell) -> Vec<String> {
    let mut heard = cell.take_effects();
    heard.sort();
    heard
}

#[test]
fn whoever_comes_is_introduced_and_sees_what_is_said_from_then_on() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    assert_eq!(sent(1), cell.say(id, "alice", "before"));
    cell.take_effects();
    assert_eq!(change(&mut cell, id, "alice", MemberChange::Add, "carol"), Reply::Done);
    let news = ["alice 3: Add carol by alice", "bob 3: Add carol by alice"];
    assert_eq!(
        heard(&mut cell),
        [&news[..], &["carol 1: group trip of 3 after 1", "carol 2: Add carol by alice"]].concat()
    );
    assert_eq!(sent(2), cell.say(id, "bob", "after"));
    assert_eq!(heard(&mut cell), ["alice 4: message 2 after", "bob 4: message 2 after", "carol 3: message 2 after"]);
    let page = cell.state.history(&user("carol"), id, HistoryPage::Newest, 9, 9_999).unwrap().unwrap();
    assert_eq!(page.messages.iter().map(|message| message.cseq.get()).collect::<Vec<_>>(), [2]);
    assert!(!page.more_before);
}

#[test]
fn whoever_comes_into_silence_sees_nothing_whatever_is_asked_for() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    let pages = [HistoryPage::Newest, HistoryPage::Before(Cseq::new(9)), HistoryPage::After(Cseq::ZERO)];
    let pages = [&pages[..], &[HistoryPage::Around(Cseq::new(1)), HistoryPage::Since(Eseq::ZERO)]].concat();
    let shown = |cell: &TestCell, who| {
        let page = |page| cell.state.history(&user(who), id, page, 9, 9_999).unwrap().unwrap().messages.len();
        pages.iter().map(|asked| page(*asked)).collect::<Vec<_>>()
    };
    assert_eq!(shown(&cell, "bob"), [0; 5], "nobody has said anything");
    cell.say(id, "alice", "before");
    change(&mut cell, id, "alice", MemberChange::Add, "carol");
    assert_eq!(shown(&cell, "carol"), [0; 5]);
}

#[test]
fn whoever_goes_hears_it_last_and_may_come_back() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    assert_eq!(heard(&mut cell), ["alice 2: Remove bob by alice", "bob 2: Remove bob by alice"]);
    assert_eq!(cell.say(id, "bob", "let me in"), rejected(Rejection::NoSuchConversation));
    cell.say(id, "alice", "quiet here");
    assert_eq!(heard(&mut cell), ["alice 3: message 1 quiet here"]);
    change(&mut cell, id, "alice", MemberChange::Add, "bob");
    cell.say(id, "bob", "back");
    let bob: Vec<_> = heard(&mut cell).into_iter().filter(|line| line.starts_with("bob")).collect();
    assert_eq!(bob, ["bob 3: group trip of 2 after 1", "bob 4: Add bob by alice", "bob 5: message 2 back"]);
}

#[test]
fn roles_say_who_may_change_what() {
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
    let bob: Vec<_> = heard(&mut cell).into_iter().filter(|line| line.starts_with("bob")).collect();
    assert_eq!(bob, ["bob 4: Leave alice by alice", "bob 5: Role bob by alice"], "the admin inherits the group");
}

#[test]
fn who_has_left_may_say_so_again_and_who_was_removed_is_a_stranger() {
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
fn a_user_who_is_named_twice_takes_one_place() {
    let mut cell = TestCell::new();
    let id = cell.group_of(MEMBERS_MAX - 1);
    let mut add = |users| cell.apply(members("alice", id, MemberChange::Add, users));
    assert_eq!(add(&["bob", "carol"]), rejected(Rejection::LimitReached("members per group")));
    assert_eq!(add(&["bob", "bob"]), Reply::Done);
}

/// A change for `count` users with a common name prefix, and with its own `mid`.
fn many(by: &str, id: ConversationId, change: MemberChange, (name, count): (&str, u128)) -> ChangeMembers {
    let users = (1..=count).map(|n| user(&format!("{name}{n}"))).collect();
    ChangeMembers { mid: Some(MessageId::from_u128(1_000 + count)), users, ..members(by, id, change, &[]) }
}

#[test]
fn adds_whose_parts_take_turns_do_not_pass_the_limit_together() {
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
fn a_change_of_nobody_keeps_no_places() {
    let mut cell = TestCell::new();
    let id = cell.group_of(MEMBERS_MAX - 1);
    assert_eq!(cell.apply(many("alice", id, MemberChange::Add, ("a", 0))), Reply::Done);
    assert_eq!(cell.apply(many("alice", id, MemberChange::Add, ("a", 1))), Reply::Done);
}

#[test]
fn of_those_who_came_together_the_first_by_name_inherits() {
    let mut cell = TestCell::new();
    let id = cell.group_of(9);
    change(&mut cell, id, "alice", MemberChange::Add, "bob");
    for (owner, heir) in [("alice", "u1"), ("u1", "u2"), ("u2", "u3")] {
        cell.take_effects();
        change(&mut cell, id, owner, MemberChange::Leave, owner);
        let heard = heard_by(&mut cell, "bob");
        assert!(heard[1].ends_with(&format!("Role {heir} by {owner}")), "{heard:?}");
    }
}

#[test]
fn who_is_added_after_everybody_has_left_owns_the_group() {
    let mut cell = TestCell::new();
    let id = cell.group_of(1);
    let users = [vec![user("alice"); 16], vec![user("bob"), user("carol")]].concat();
    let add = ChangeMembers { users, ..many("alice", id, MemberChange::Add, ("", 0)) };
    assert_eq!(cell.apply(add.clone()), Reply::Done);
    change(&mut cell, id, "alice", MemberChange::Leave, "alice");
    assert_eq!(cell.apply(add.next_part().unwrap()), Reply::Done);
    assert_eq!(change(&mut cell, id, "carol", MemberChange::Add, "dave"), rejected(Rejection::RoleForbids));
    assert_eq!(change(&mut cell, id, "bob", MemberChange::Role, "carol"), Reply::Done);
}

#[test]
fn who_cannot_come_back_any_more_may_be_named_while_they_are_there() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    for _ in 1..STAYS_MAX {
        change(&mut cell, id, "alice", MemberChange::Remove, "bob");
        change(&mut cell, id, "alice", MemberChange::Add, "bob");
    }
    assert_eq!(cell.apply(members("alice", id, MemberChange::Add, &["bob", "carol"])), Reply::Done);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    assert!(matches!(change(&mut cell, id, "alice", MemberChange::Add, "bob"), Reply::Rejected(_)));
}

#[test]
fn who_inherits_a_group_between_two_parts_is_not_removed() {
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
fn an_admin_who_is_made_a_member_again_adds_nobody() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    change(&mut cell, id, "alice", MemberChange::Role, "bob");
    let demote = ChangeMembers { role: Some(MemberRole::Member), ..members("alice", id, MemberChange::Role, &["bob"]) };
    assert_eq!(cell.apply(demote), Reply::Done);
    assert_eq!(change(&mut cell, id, "bob", MemberChange::Add, "carol"), rejected(Rejection::RoleForbids));
}

#[test]
fn a_message_itself_goes_to_256_members_and_not_to_257() {
    let get_it = |members| {
        let mut cell = TestCell::new();
        let id = cell.group_of(members);
        cell.say(id, "alice", "hello");
        heard(&mut cell).iter().filter(|line| line.ends_with("hello")).count()
    };
    assert_eq!([256, 257].map(get_it), [256, 0]);
}

#[test]
fn the_largest_row_of_a_group_fits_an_entry() {
    let (mut group, late) = (Group::new(String::new(), GroupHistory::Join, 0), Eseq::new(1 << 32));
    group.enter(&user("alice"), MemberRole::Owner, (late, Cseq::ZERO));
    for n in 2..KNOWN_MAX {
        group.enter(&user(&format!("{n:0128}")), MemberRole::Member, (late, Cseq::new(1 << 32)));
    }
    let others = group.members.iter_mut().filter(|member| member.role == MemberRole::Member);
    others.for_each(|member| member.stays = vec![(late, Some(late)); STAYS_IN_ALL_MAX / KNOWN_MAX]);
    let back: Vec<_> = (2..12).map(|n| format!("{n:0128}")).collect();
    let back: Vec<_> = back.iter().map(String::as_str).collect();
    let add = |users| {
        check(
            &group,
            (&members("alice", ConversationId::FIRST, MemberChange::Add, users), Actor::Client),
            START,
            Level::INITIAL,
        )
        .is_ok()
    };
    assert_eq!([add(&back[1..]), add(&back)], [true, false]);
    assert!(postcard::to_stdvec(&group).unwrap().len() < 4_500_000);
}

#[test]
fn a_role_for_a_stranger_is_refused_in_words_that_say_so() {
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
        ChangeMembers { by, conversation: id, mid, change: MemberChange::Add, users, part: 0, role: None }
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
        let first = ChangeMembers { mid: Some(MessageId::from_u128(mid)), ..members("alice", id, change, &all) };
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
fn a_change_that_was_refused_half_way_is_judged_anew() {
    let mut cell = TestCell::new();
    let id = group(&mut cell);
    change(&mut cell, id, "alice", MemberChange::Role, "bob");
    // Another change in progress temporarily occupies the ID of its second part.
    let beside = many("bob", id, MemberChange::Add, ("u", 32));
    let mid = MessageId::from_u128(Asked::of(&beside).whole().as_u128().wrapping_sub(1 << 64));
    let kept = ChangeMembers { mid: Some(mid), ..many("bob", id, MemberChange::Add, ("friend", 32)) };
    for first in [&kept, &beside] {
        assert_eq!(cell.apply(first.clone()), Reply::Done);
    }
    assert_eq!(cell.apply(kept.clone().next_part().unwrap()), rejected(Rejection::MidReuse));
    assert_eq!(cell.apply(beside.next_part().unwrap()), Reply::Done);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    assert_eq!(cell.apply(kept.next_part().unwrap()), rejected(Rejection::NoSuchConversation));
}

/// Makes Bob an admin, and returns the first of the two parts of his change.
fn bob_adds_himself_last(cell: &mut TestCell) -> (ConversationId, ChangeMembers) {
    let id = group(cell);
    change(cell, id, "alice", MemberChange::Role, "bob");
    let all: Vec<_> = (0..16).map(|n| format!("u{n}")).chain(["bob".to_owned()]).collect();
    let all: Vec<_> = all.iter().map(String::as_str).collect();
    (id, ChangeMembers { mid: Some(MessageId::from_u128(9)), ..members("bob", id, MemberChange::Add, &all) })
}

#[test]
fn a_former_admin_does_not_come_back_under_the_name_of_a_part() {
    let mut cell = TestCell::new();
    let (id, first) = bob_adds_himself_last(&mut cell);
    assert_eq!([cell.apply(first.clone()), cell.apply(first.clone().next_part().unwrap())], [Reply::Done, Reply::Done]);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    let forged = ChangeMembers { mid: first.mid.map(|mid| part_of(mid, 1)), ..first };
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
fn a_change_that_was_broken_off_is_judged_anew_after_a_while() {
    let mut cell = TestCell::new();
    let (id, first) = bob_adds_himself_last(&mut cell);
    assert_eq!(cell.apply(first.clone()), Reply::Done);
    change(&mut cell, id, "alice", MemberChange::Remove, "bob");
    cell.wait(DAY);
    assert_eq!(cell.apply(first.clone()), Reply::Done, "a repeat");
    assert_eq!(cell.apply(first.next_part().unwrap()), rejected(Rejection::NoSuchConversation));
}

/// Creates a large group of Alice, Bob and 300 others.
fn town(cell: &mut TestCell) -> ConversationId {
    let users: Vec<_> = (0..300).map(|n| user(&format!("u{n}"))).chain([user("bob")]).collect();
    let (maker, mid) = (user("alice"), MessageId::from_u128(1));
    let make = MakeGroup { maker, mid, name: "town".to_owned(), history: GroupHistory::All, users };
    let Reply::Made { conversation: id } = cell.apply(make) else { panic!() };
    tell(cell, id);
    cell.take_effects();
    id
}

#[test]
fn who_has_just_left_a_big_group_is_not_counted() {
    let mut cell = TestCell::new();
    let id = town(&mut cell);
    change(&mut cell, id, "alice", MemberChange::Remove, "u7");
    tell(&mut cell, id);
    let page = cell.state.conversations(&user("bob"), None, 9, 9_999).unwrap().unwrap();
    assert_eq!(page.conversations[0].with, With::Group { name: "town".to_owned(), members: 301 });
}

#[test]
fn ones_own_message_to_a_big_group_is_within_its_head_before_that_is_told() {
    let mut cell = TestCell::new();
    let id = town(&mut cell);
    cell.say(id, "bob", "one");
    let page = cell.state.conversations(&user("bob"), None, 9, 9_999).unwrap().unwrap();
    assert_eq!((page.conversations[0].head.get(), page.conversations[0].read.get()), (1, 1));
}

#[test]
fn pages_name_who_stays_once_whoever_comes_between_them() {
    let mut cell = TestCell::new();
    let id = town(&mut cell);
    let first = cell.state.members(&user("alice"), id, None).unwrap().unwrap();
    for n in 0..10 {
        assert_eq!(change(&mut cell, id, "alice", MemberChange::Add, &format!("new{n}")), Reply::Done);
    }
    let rest = cell.state.members(&user("alice"), id, first.next).unwrap().unwrap();
    let named = first.items.iter().chain(&rest.items).filter(|(user, _)| !user.as_str().starts_with("new"));
    assert_eq!((named.clone().count(), named.map(|(user, _)| user).collect::<BTreeSet<_>>().len()), (302, 302));
}

#[test]
fn members_of_a_big_group_are_told_how_far_it_is() {
    let mut cell = TestCell::new();
    let id = town(&mut cell);
    cell.say(id, "alice", "one");
    cell.say(id, "bob", "two");
    assert_eq!(heard(&mut cell), ["a big group grew", "alice 3: alice read 1", "bob 3: bob read 2"]);
    tell(&mut cell, id);
    cell.apply(crate::record::TellHead { conversation: id });
    assert_eq!(heard_by(&mut cell, "bob"), ["bob 4: head 2"]);

    change(&mut cell, id, "alice", MemberChange::Role, "bob");
    tell(&mut cell, id);
    cell.take_effects();
    cell.say(id, "alice", "three");
    change(&mut cell, id, "alice", MemberChange::Leave, "alice");
    assert_eq!(heard_by(&mut cell, "bob"), ["bob 6: head 3", "bob 7: Role bob by alice"], "whom it concerns");
    let page = cell.state.conversations(&user("bob"), None, 9, 9_999).unwrap().unwrap();
    assert_eq!(page.conversations[0].with, With::Group { name: "town".to_owned(), members: 301 });
    assert_eq!((page.conversations[0].head.get(), page.conversations[0].read.get()), (3, 2));
}

/// Broadcasts the head as the leader does, until all members are notified.
fn tell(cell: &mut TestCell, id: ConversationId) {
    while !cell.state.due_keys(None, 1).is_empty() {
        cell.apply(crate::record::TellHead { conversation: id });
    }
}

fn heard_by(cell: &mut TestCell, who: &str) -> Vec<String> {
    heard(cell).into_iter().filter(|line| line.starts_with(who)).collect()
}

#[test]
fn from_the_second_level_on_the_owner_can_transfer_ownership_and_becomes_an_admin() {
    let mut cell = TestCell::new();
    let id = cell.group_of(3);
    let transfer =
        |by, to| ChangeMembers { role: Some(MemberRole::Owner), ..members(by, id, MemberChange::Role, &[to]) };
    assert_eq!(cell.apply(transfer("alice", "u1")), rejected(Rejection::RoleForbids), "as release 0.1.0 applies it");
    cell.apply(crate::record::Activate { level: Level::PINS });
    assert_eq!(cell.apply(transfer("u2", "u1")), rejected(Rejection::RoleForbids));

    assert_eq!(cell.apply(transfer("alice", "u1")), Reply::Done);

    assert_eq!(cell.mailbox("u2")[1..], ["2: Role u1 by alice", "3: Role alice by alice"]);
    let group = cell.state.tables.group(id).unwrap().unwrap();
    let roles = ["alice", "u1", "u2"].map(|name| group.member(user(name).key()).unwrap().role);
    assert_eq!(roles, [MemberRole::Admin, MemberRole::Owner, MemberRole::Member]);
}

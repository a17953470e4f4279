//! Who is in a group, and what they may do there: each change is an event in its order.

use std::collections::BTreeSet;
use std::sync::Arc;

use cell_types::{ConversationId, Eseq, MemberChange, MemberRole, UserId};
use xxhash_rust::xxh3::xxh3_64;

use super::fan_out::{Happened, adds_to_backlog, give_group, is_big, lacks_room};
use super::recall::recall_waiting;
use crate::record::ChangeMembers;
use crate::row::{Change, ChangeKey, Event, EventBlock, EventBlockKey, Group, GroupKey};
use crate::tables::{Tables, expect_row};
use crate::view::{MailboxEntry, MailboxKind};
use crate::{Effect, Error, Rejection, Reply};

/// Users in a group.
const MEMBERS_MAX: usize = 10_000;

/// With those who have left: they keep a place in the row, so that nothing is taken twice when they come back.
const KNOWN_MAX: usize = 20_000;

/// What somebody's coming and going takes of the row: past it the user cannot come back.
const STAYS_MAX: usize = 32;

/// Of all users together: with the longest ids the row then has 4.5 MB at most, and a move can take it in one entry.
const STAYS_IN_ALL_MAX: usize = 100_000;

/// Somebody who is there already is not added again, and so on: what is so already is no event.
pub(super) fn change_members(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    change: &ChangeMembers,
) -> Result<Reply, Error> {
    let id = change.conversation;
    if let Err(rejection) = tables.check_owner(id.home()) {
        return Ok(Reply::Rejected(rejection));
    }
    let Some(group) = tables.groups.get(&GroupKey(id))? else {
        return Ok(Reply::Rejected(Rejection::NoSuchConversation));
    };
    let asked = postcard::to_stdvec(&(change.change, &change.users)).expect("writing to memory cannot fail");
    let asked = xxh3_64(&asked);
    let known = |part| change.mid.and_then(|mid| group.change(part_of(mid, part)));
    // A repeat of what was done is answered alike, whatever has changed since. A part is done if a later one is.
    if let Some(before) = known(change.part).or_else(|| (change.part + 1..change.parts()).find_map(known)) {
        return Ok(if before == asked { Reply::Done } else { Reply::Rejected(Rejection::MidReuse) });
    }
    let asker = change.by.key();
    if change.change == MemberChange::Leave && group.known(asker).is_some_and(|member| !member.is_in()) {
        // Asked again.
        return Ok(Reply::Done);
    }
    // The first part was accepted for all: who asked may have left since.
    let is_accepted = change.part > 0 && known(0) == Some(asked);
    if !is_accepted && let Err(rejection) = check(&group, change) {
        return Ok(Reply::Rejected(rejection));
    }
    if !is_accepted && tables.due.is_full() && is_too_much(tables, &group, change)? {
        return Ok(Reply::Rejected(Rejection::Backlog));
    }
    drop(group);
    if let Some(mid) = change.mid {
        let before = (change.part > 1).then(|| part_of(mid, change.part - 1));
        let group = expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?;
        group.remember(part_of(mid, change.part), asked, before);
    }
    for user in change.of_part() {
        apply(tables, effects, id, change, user)?;
    }
    Ok(Reply::Done)
}

/// Whether it would add to a backlog that is full. Who goes is never refused.
fn is_too_much(tables: &Tables, group: &Group, change: &ChangeMembers) -> Result<bool, Error> {
    let (id, named) = (change.conversation, change.users.iter().map(UserId::key));
    let new: Vec<_> = named.filter(|key| group.member(*key).is_none()).collect();
    match change.change {
        MemberChange::Add => Ok(!new.is_empty() && (lacks_room(tables, id, new)? || adds_to_backlog(tables, id)?)),
        MemberChange::Role => adds_to_backlog(tables, id),
        MemberChange::Remove | MemberChange::Leave => Ok(false),
    }
}

/// Each part of a change has a name of its own.
fn part_of(mid: cell_types::MessageId, part: u32) -> cell_types::MessageId {
    cell_types::MessageId::from_u128(mid.as_u128().wrapping_add(u128::from(part) << 64))
}

/// Whether the one who asks may, for the users of all parts.
fn check(group: &Group, change: &ChangeMembers) -> Result<(), Rejection> {
    let asker = group.member(change.by.key()).ok_or(Rejection::NoSuchConversation)?;
    let role_of = |user: &UserId| group.member(user.key()).map(|member| member.role);
    let named: BTreeSet<&UserId> = change.users.iter().collect();
    let count = |is_meant: &dyn Fn(&UserId) -> bool| named.iter().filter(|user| is_meant(user)).count();
    match change.change {
        MemberChange::Leave => Ok(()),
        MemberChange::Add => {
            let comes_back_too_often =
                |user: &UserId| group.known(user.key()).is_some_and(|known| known.stays.len() >= STAYS_MAX);
            let coming = count(&|user| group.member(user.key()).is_none());
            if asker.role < MemberRole::Admin {
                Err(Rejection::RoleForbids)
            } else if group.present().count() + coming > MEMBERS_MAX
                || group.members.iter().map(|member| member.stays.len()).sum::<usize>() + coming > STAYS_IN_ALL_MAX
                || group.members.len() + count(&|user| group.known(user.key()).is_none()) > KNOWN_MAX
                || change.users.iter().any(comes_back_too_often)
            {
                Err(Rejection::LimitReached("members of a group"))
            } else {
                Ok(())
            }
        }
        // Nobody touches the owner, and admins only ordinary members.
        MemberChange::Remove => {
            let is_above = change.users.iter().any(|user| role_of(user) >= Some(asker.role));
            if asker.role < MemberRole::Admin || is_above { Err(Rejection::RoleForbids) } else { Ok(()) }
        }
        MemberChange::Role => {
            let is_known = change.users.iter().all(|user| role_of(user).is_some());
            let gives_a_role = matches!(change.role, Some(MemberRole::Member | MemberRole::Admin));
            let is_own = change.users.contains(&change.by);
            match (is_known, asker.role == MemberRole::Owner && gives_a_role && !is_own) {
                (false, _) => Err(Rejection::NoSuchMember),
                (true, false) => Err(Rejection::RoleForbids),
                (true, true) => Ok(()),
            }
        }
    }
}

fn apply(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    change: &ChangeMembers,
    user: &UserId,
) -> Result<(), Error> {
    let (eseq, head) = {
        let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
        (conversation.eseq.next(), conversation.head)
    };
    let group = expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?;
    let key = user.key();
    let mut heir = None;
    let role = match change.change {
        MemberChange::Add if !group.enter(user, MemberRole::Member, (eseq, head)) => return Ok(()),
        MemberChange::Add => Some(MemberRole::Member),
        MemberChange::Role => {
            let Some(member) = group.member_mut(key).filter(|member| Some(member.role) != change.role) else {
                return Ok(());
            };
            member.role = change.role.unwrap_or(member.role);
            change.role
        }
        MemberChange::Remove | MemberChange::Leave => {
            let Some(member) = group.member_mut(key) else { return Ok(()) };
            let was_owner = member.role == MemberRole::Owner;
            if let Some(stay) = member.stays.last_mut() {
                stay.1 = Some(eseq);
            }
            heir = if was_owner { heir_of(group) } else { None };
            None
        }
    };
    if !group.is_big && is_big(group.present().count()) {
        group.is_big = true;
        recall_waiting(tables, id)?;
    }
    let (kind, by, ts) = (change.change, change.by.clone(), tables.position.log_time);
    record(tables, effects, id, Change { user: user.clone(), change: kind, role, by, ts })?;
    // The owner's role goes to the one who is there longest, admins first.
    if let Some(heir) = heir {
        let group = expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?;
        if let Some(member) = group.member_mut(heir.key()) {
            member.role = MemberRole::Owner;
        }
        let (role, by) = (Some(MemberRole::Owner), user.clone());
        record(tables, effects, id, Change { user: heir, change: MemberChange::Role, role, by, ts })?;
    }
    Ok(())
}

fn heir_of(group: &Group) -> Option<UserId> {
    let since = |member: &crate::row::GroupMember| member.stays.last().map_or(Eseq::ZERO, |(from, _)| *from);
    let next = group.present().min_by_key(|member| (std::cmp::Reverse(member.role), since(member), member.key));
    next.map(|member| member.user.clone())
}

/// Gives the change its number, and tells whom it concerns.
fn record(tables: &mut Tables, effects: &mut Vec<Effect>, id: ConversationId, change: Change) -> Result<(), Error> {
    let conversation = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    let eseq = conversation.eseq.next();
    conversation.eseq = eseq;
    let lineage = conversation.lineage;
    push_event(tables, id, eseq, Event::Change)?;
    let entry = &Arc::new(MailboxEntry { at: tables.position.log_time, kind: shown(id, &change) });
    let concerned = change.user.key();
    tables.changes_of_members.insert_new(ChangeKey { conversation: id, eseq }, change);
    let group = expect_row(tables.groups.get(&GroupKey(id))?, "group")?;
    give_group(tables, effects, &Happened { conversation: id, lineage, eseq, entry }, &group, Some(concerned))
}

pub(crate) fn shown(conversation: ConversationId, change: &Change) -> MailboxKind {
    let Change { user, change, role, by, ts } = change.clone();
    MailboxKind::Member { conversation, user, change, role, by, ts }
}

pub(super) fn push_event(tables: &mut Tables, id: ConversationId, eseq: Eseq, event: Event) -> Result<(), Error> {
    let key = EventBlockKey::of(id, eseq);
    if EventBlockKey::begins_with(eseq) {
        tables.events.insert_new(key, EventBlock { events: vec![event] });
    } else {
        expect_row(tables.events.get_mut(&key)?, "event")?.events.push(event);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use cell_types::{Cseq, GroupHistory, MessageId};

    use super::*;
    use crate::record::{MakeGroup, Recipient, SendMessage};
    use crate::test_cell::*;
    use crate::view::{HistoryPage, With};

    /// Alice's group with bob.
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

    fn say(cell: &mut TestCell, id: ConversationId, from: &str, text: &str) -> Reply {
        let message = SendMessage { to: Recipient::Conversation(id), ..cell.message(from, from, text) };
        cell.apply(crate::Command::Send(message))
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
        assert_eq!(sent(1), say(&mut cell, id, "alice", "before"));
        cell.take_effects();
        assert_eq!(change(&mut cell, id, "alice", MemberChange::Add, "carol"), Reply::Done);
        let news = ["alice 3: Add carol by alice", "bob 3: Add carol by alice"];
        assert_eq!(
            heard(&mut cell),
            [&news[..], &["carol 1: group trip of 3 after 1", "carol 2: Add carol by alice"]].concat()
        );
        assert_eq!(sent(2), say(&mut cell, id, "bob", "after"));
        assert_eq!(
            heard(&mut cell),
            ["alice 4: message 2 after", "bob 4: message 2 after", "carol 3: message 2 after"]
        );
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
        say(&mut cell, id, "alice", "before");
        change(&mut cell, id, "alice", MemberChange::Add, "carol");
        assert_eq!(shown(&cell, "carol"), [0; 5]);
    }

    #[test]
    fn whoever_goes_hears_it_last_and_may_come_back() {
        let mut cell = TestCell::new();
        let id = group(&mut cell);
        change(&mut cell, id, "alice", MemberChange::Remove, "bob");
        assert_eq!(heard(&mut cell), ["alice 2: Remove bob by alice", "bob 2: Remove bob by alice"]);
        assert_eq!(say(&mut cell, id, "bob", "let me in"), rejected(Rejection::NoSuchConversation));
        say(&mut cell, id, "alice", "quiet here");
        assert_eq!(heard(&mut cell), ["alice 3: message 1 quiet here"]);
        change(&mut cell, id, "alice", MemberChange::Add, "bob");
        say(&mut cell, id, "bob", "back");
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
    fn a_user_who_is_named_twice_takes_one_place() {
        let mut cell = TestCell::new();
        let id = cell.group_of(MEMBERS_MAX - 1);
        let mut add = |users| cell.apply(members("alice", id, MemberChange::Add, users));
        assert_eq!(add(&["bob", "carol"]), rejected(Rejection::LimitReached("members of a group")));
        assert_eq!(add(&["bob", "bob"]), Reply::Done);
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
        let add = |users| check(&group, &members("alice", ConversationId::FIRST, MemberChange::Add, users)).is_ok();
        assert_eq!([add(&back[1..]), add(&back)], [true, false]);
        assert!(postcard::to_stdvec(&group).unwrap().len() < 4_500_000);
    }

    #[test]
    fn a_role_for_a_stranger_is_refused_in_words_that_say_so() {
        let mut cell = TestCell::new();
        let id = group(&mut cell);
        let Reply::Rejected(why) = change(&mut cell, id, "alice", MemberChange::Role, "dave") else { panic!() };
        assert_eq!(why.to_string(), "the named user is no member of the group");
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
        let all: Vec<_> = (0..40).map(|n| format!("u{n}")).collect();
        let all: Vec<_> = all.iter().map(String::as_str).collect();
        let many = |change, by: &str, mid| ChangeMembers { mid, ..members(by, id, change, &all) };
        let mid = |number| Some(MessageId::from_u128(number));
        let count = |cell: &TestCell| cell.state.members(&user("alice"), id, None).unwrap().unwrap().items.len();

        change(&mut cell, id, "alice", MemberChange::Role, "bob");
        let first = many(MemberChange::Add, "bob", mid(9));
        assert_eq!(cell.apply(first.clone()), Reply::Done);
        assert_eq!(count(&cell), 2 + 16);
        change(&mut cell, id, "alice", MemberChange::Remove, "bob");
        let second = first.next_part().unwrap();
        assert_eq!(cell.apply(second.clone()), Reply::Done, "it was accepted while bob was there");
        assert_eq!(cell.apply(second.clone()), Reply::Done, "a repeat");
        let third = second.next_part().unwrap();
        assert_eq!(cell.apply(third.clone()), Reply::Done);
        assert_eq!((count(&cell), third.next_part()), (1 + 40, None));

        for admin in ["u0", "u39"] {
            change(&mut cell, id, "alice", MemberChange::Role, admin);
        }
        let removed = many(MemberChange::Remove, "u0", mid(10));
        assert_eq!(cell.apply(removed), rejected(Rejection::RoleForbids), "the last of them is an admin, too");
        assert_eq!(count(&cell), 1 + 40);
    }

    /// Of alice, bob and 300 others.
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
        say(&mut cell, id, "alice", "one");
        say(&mut cell, id, "bob", "two");
        assert_eq!(heard(&mut cell), ["a big group grew", "alice 3: alice read 1", "bob 3: bob read 2"]);
        tell(&mut cell, id);
        cell.apply(crate::record::TellHead { conversation: id });
        assert_eq!(heard_by(&mut cell, "bob"), ["bob 4: head 2"]);

        change(&mut cell, id, "alice", MemberChange::Role, "bob");
        tell(&mut cell, id);
        cell.take_effects();
        say(&mut cell, id, "alice", "three");
        change(&mut cell, id, "alice", MemberChange::Leave, "alice");
        assert_eq!(heard_by(&mut cell, "bob"), ["bob 6: head 3", "bob 7: Role bob by alice"], "whom it concerns");
        let page = cell.state.conversations(&user("bob"), None, 9, 9_999).unwrap().unwrap();
        assert_eq!(page.conversations[0].with, With::Group { name: "town".to_owned(), members: 301 });
        assert_eq!((page.conversations[0].head.get(), page.conversations[0].read.get()), (3, 2));
    }

    /// As the leader does, until everybody knows.
    fn tell(cell: &mut TestCell, id: ConversationId) {
        while !cell.state.due_keys(None, 1).is_empty() {
            cell.apply(crate::record::TellHead { conversation: id });
        }
    }

    fn heard_by(cell: &mut TestCell, who: &str) -> Vec<String> {
        heard(cell).into_iter().filter(|line| line.starts_with(who)).collect()
    }
}

//! Finding a user's conversations after the user's home has lost them.

use super::erasing::{erase_from, holds, overview};
use super::*;
use crate::ConversationOverview;
use crate::mailboxes::summary::Counterpart;
use crate::record::*;

/// Searches as the administration tools do.
pub(super) fn search(two: &mut TwoCells, who: &str) -> Vec<ConversationOverview> {
    let (mut all, mut next) = (Vec::new(), Some(ConversationId::FIRST));
    while let Some(from) = next {
        let found = two.home(from.home()).state.find_conversations(&user(who), from).unwrap().unwrap();
        next = found.next;
        assert!(next.is_none_or(|next| next > from));
        all.extend(found.conversations);
    }
    all
}

fn ids(found: &[ConversationOverview]) -> Vec<ConversationId> {
    found.iter().map(|known| known.id).collect()
}

fn group(two: &mut TwoCells, number: u128, with: &str) -> ConversationId {
    let (maker, mid, users) = (user("bob"), MessageId::from_u128(number), vec![user(with)]);
    let id = ConversationId::group(&maker, mid);
    two.home(id.home()).apply(client(maker, MakeGroup::new(mid, "trip".to_owned(), GroupHistory::All, users)));
    id
}

#[test]
fn a_search_finds_exactly_what_a_healthy_home_knows() {
    let mut two = TwoCells::new();
    for number in 0..20 {
        let peer = format!("u{number}");
        two.send("alice", &peer, "hello");
        two.send(&peer, "alice", "hello");
        two.send(&peer, "bob", "hello");
        let id = group(&mut two, number, if number % 2 == 0 { "alice" } else { "carol" });
        two.send_to_group(id, "bob", "hello");
        if number == 10 {
            two.cells.iter_mut().for_each(TestCell::checkpoint);
        }
    }
    for (by, whom) in [("alice", "dave"), ("eve", "alice")] {
        two.home(direct(by, whom).home()).apply(client(user(by), Block::new(user(whom), true)));
    }
    two.deliver(0);
    let known = overview(&mut two, "alice").conversations;
    assert_eq!(known.len(), 31);
    assert_eq!(search(&mut two, "alice"), known);
}

#[test]
fn what_a_recovered_home_has_lost_is_found_and_erased() {
    let mut two = TwoCells::new();
    let home = user("alice").placement();
    let entries = two.home(home).log.len();
    // Conversations that are lost with her cell cannot be erased. Their messages stay in other mailboxes until they are
    // trimmed.
    let survives = |two: &mut TwoCells, id: ConversationId| !two.home(home).state.owns(id.home());
    for number in 0..16 {
        let peer = format!("u{number}");
        if survives(&mut two, direct("alice", &peer)) {
            two.send("alice", &peer, "a secret of alice");
        }
        let id = group(&mut two, number, "alice");
        if !survives(&mut two, id) {
            continue;
        }
        two.send_to_group(id, "alice", "a secret of alice");
        two.send_to_group(id, "bob", "kept");
        if number % 2 == 0 {
            two.home(id.home()).apply(members("alice", id, MemberChange::Leave, &["alice"]));
            two.send_to_group(id, "bob", "kept");
        }
    }
    two.deliver(0);
    two.start_restore(home, entries);
    two.deliver(0);
    assert!(overview(&mut two, "alice").conversations.is_empty() && holds(&mut two, "a secret of alice"));

    let found = search(&mut two, "alice");
    let left: Vec<_> = found.iter().filter(|known| known.with.is_none()).collect();
    assert!(!left.is_empty() && left.iter().all(|known| known.head.get() <= 2), "{left:?}");
    assert!(found.iter().any(|known| matches!(known.with, Some(Counterpart::Group { members: 2, .. }))));
    assert_eq!(erase_from(&mut two, "alice", ids(&found)).0 as usize, found.len());
    two.deliver(0);
    two.cells.iter_mut().for_each(TestCell::sweep);
    assert!(!holds(&mut two, "a secret of alice") && holds(&mut two, "kept"));
    assert!(search(&mut two, "alice").iter().all(|known| known.with.is_none()));
}

#[test]
fn only_the_owner_of_a_range_searches_it() {
    let two = TwoCells::new();
    let refusals = two
        .cells
        .iter()
        .filter_map(|cell| cell.state.find_conversations(&user("alice"), ConversationId::FIRST).unwrap().err());
    assert_eq!(refusals.collect::<Vec<_>>(), [Rejection::NotOwner]);
}

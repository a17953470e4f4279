//! Erasing a user's data in all cells, while other users continue.

use super::*;
use crate::record::*;
use crate::{Erased, UserOverview};

/// Erases as the administration tools do. Returns the numbers of erased messages and reactions.
pub(super) fn erase(two: &mut TwoCells, who: &str) -> (u32, u32) {
    let id = user(who);
    let (mut conversations, mut next) = (Vec::new(), Some(PlacementKey::new(0)));
    while let Some(from) = next {
        let undelivered;
        (undelivered, next) = two.home(from).state.undelivered(&id, from).unwrap().unwrap();
        conversations.extend(undelivered);
    }
    conversations.extend(overview(two, who).conversations.iter().map(|known| known.id));
    erase_from(two, who, conversations)
}

pub(super) fn erase_from(two: &mut TwoCells, who: &str, conversations: Vec<ConversationId>) -> (u32, u32) {
    let (id, mut erased) = (user(who), (0, 0));
    let home = id.placement();
    for conversation in conversations {
        let mut after = Cseq::ZERO;
        let upto = loop {
            let erase = EraseConversation::new(id.clone(), conversation, after);
            let Reply::Erased(Erased { next, messages, reactions, upto }) = two.home(conversation.home()).apply(erase)
            else {
                panic!("not erased")
            };
            erased = (erased.0 + messages, erased.1 + reactions);
            match next {
                Some(next) => after = next,
                None => break upto,
            }
        };
        assert_eq!(two.home(home).apply(ForgetConversation { user: id.clone(), conversation, upto }), Reply::Done);
    }
    while two.home(home).apply(EraseUser::new(id.clone())) == Reply::InProgress {}
    erased
}

pub(super) fn overview(two: &mut TwoCells, who: &str) -> UserOverview {
    two.home(user(who).placement()).state.user_overview(&user(who), None).unwrap().unwrap()
}

fn mailbox(two: &mut TwoCells, who: &str) -> Vec<String> {
    let entries = two.home(user(who).placement()).mailbox(who);
    entries.iter().map(|entry| entry.split_once(": ").unwrap().1.to_owned()).collect()
}

pub(super) fn holds(two: &mut TwoCells, text: &str) -> bool {
    let mut rows = two.cells.iter_mut().flat_map(TestCell::dump);
    rows.any(|(_, row)| row.windows(text.len()).any(|part| part == text.as_bytes()))
}

fn react(two: &mut TwoCells, by: &str, with: &str, on: u64) {
    let change = AmendKind::React { reaction: "👍".parse().unwrap(), on: true };
    let (by, conversation, cseq) = (user(by), direct(by, with), Cseq::new(on));
    two.home(conversation.home()).apply(client(by, Amend::new(conversation, cseq, change)));
}

#[test]
fn undelivered_conversations_are_erased_too() {
    let mut two = TwoCells::new();
    (0..8).for_each(|n| drop(two.send("alice", &format!("u{n}"), "a secret of alice")));
    assert!(overview(&mut two, "alice").conversations.len() < 8);
    assert_eq!(erase(&mut two, "alice"), (8, 0));
    two.deliver(0);
    assert_eq!(overview(&mut two, "alice").conversations, []);
    assert!(!holds(&mut two, "a secret of alice"));
}

#[test]
fn the_users_messages_are_erased_for_all_and_other_messages_stay() {
    let mut two = TwoCells::new();
    two.home(user("alice").placement()).ack("alice", "phone", 0);
    for peer in ["bob", "carol", "dave"] {
        two.send("alice", peer, "a secret of alice");
        two.send(peer, "alice", "kept");
        react(&mut two, "alice", peer, 2);
    }
    two.deliver(0);
    assert_eq!(erase(&mut two, "alice"), (3, 3));
    two.deliver(1);
    for peer in ["bob", "carol", "dave"] {
        let home = two.home(direct("alice", peer).home());
        assert_eq!(home.messages(peer, "alice"), ["1 (deleted)", "2 kept"]);
        assert!(
            home.page(peer, "alice", crate::messages::view::HistoryPage::Newest, 9).messages[1].reactions.is_empty()
        );
        assert_eq!(home.messages("alice", peer), [""; 0]);
    }
    two.cells.iter_mut().for_each(TestCell::sweep);
    assert!(!holds(&mut two, "a secret of alice") && holds(&mut two, "kept"));
    let UserOverview { devices, conversations, next, .. } = overview(&mut two, "alice");
    assert!(devices.is_empty() && conversations.is_empty() && next.is_none());
    assert_eq!(erase(&mut two, "alice"), (0, 0), "again");
}

#[test]
fn a_long_absent_device_of_an_erased_user_resynchronizes_too() {
    let mut two = TwoCells::new();
    two.send("bob", "alice", "old");
    two.deliver(0);
    let home = two.home(user("alice").placement());
    home.wait(31 * DAY);
    home.sweep();
    erase(&mut two, "alice");
    let opened = two.home(user("alice").placement()).open("alice", Some((1, 2)));
    assert!(matches!(opened, SessionStart::Fresh { reason: FreshReason::Epoch, .. }), "{opened:?}");
}

#[test]
fn a_user_who_signs_up_again_starts_empty_and_gets_no_old_data() {
    for is_delivered in [true, false] {
        let mut two = TwoCells::new();
        two.send("bob", "alice", "old");
        two.deliver(0);
        two.send("bob", "alice", "on its way");
        if is_delivered {
            two.deliver(0);
        }
        erase(&mut two, "alice");
        let conversation = direct("alice", "bob");
        let change = AmendKind::Edit { mid: MessageId::from_u128(99), body: body("older") };
        two.home(conversation.home()).apply(client(user("bob"), Amend::new(conversation, Cseq::new(1), change)));
        react(&mut two, "bob", "alice", 2);
        two.deliver(1);
        assert_eq!(mailbox(&mut two, "alice"), [""; 0]);
        let home = two.home(user("alice").placement());
        let SessionStart::Fresh { reason: why, snapshot, at, .. } = home.open("alice", Some((1, 1))) else {
            panic!("resumed")
        };
        assert_eq!((why, snapshot.conversations.len()), (FreshReason::Epoch, 0), "no cursor from before fits");

        two.send("bob", "alice", "new");
        two.deliver(1);
        assert_eq!(mailbox(&mut two, "alice"), ["conversation with bob", "message 3 new"]);
        let home = two.home(user("alice").placement());
        assert_eq!(home.mailbox("alice")[0].split(':').next().unwrap(), at.next().to_string());
        let page = home.state.conversations(&user("alice"), None, 9, 9_999).unwrap().unwrap();
        let shown = &page.conversations[0];
        assert_eq!((shown.head.get(), shown.read.get(), shown.last.len()), (3, 2, 1), "one is unread");
        assert_eq!(two.home(conversation.home()).messages("alice", "bob"), ["3 new"]);
        react(&mut two, "bob", "alice", 3);
        two.deliver(0);
        assert_eq!(mailbox(&mut two, "alice").last().unwrap(), "bob put 👍 on 3");
    }
}

#[test]
fn receipts_wait_for_messages_in_transit() {
    let mut two = TwoCells::new();
    two.send("alice", "bob", "old");
    two.deliver(0);
    erase(&mut two, "alice");
    two.deliver(0);
    two.send("alice", "bob", "new");
    two.home(direct("alice", "bob").home()).read("bob", "alice", 2);
    two.deliver(1);
    assert_eq!(mailbox(&mut two, "alice"), ["conversation with bob", "message 2 new", "bob read 2"]);
}

#[test]
fn an_erasure_leaves_groups_and_covers_former_groups_too() {
    for has_left in [false, true] {
        let mut two = TwoCells::new();
        let (maker, mid, users) = (user("alice"), MessageId::from_u128(7), vec![user("bob"), user("carol")]);
        let conversation = ConversationId::group(&maker, mid);
        let home = two.home(conversation.home());
        home.apply(client(maker, MakeGroup::new(mid, "trip".to_owned(), GroupHistory::All, users)));
        for from in ["bob", "alice"] {
            home.send_to_group(conversation, from, "hi");
        }
        if has_left {
            home.apply(members("bob", conversation, MemberChange::Leave, &["bob"]));
        }
        two.deliver(0);
        assert_eq!(erase(&mut two, "bob"), (1, 0));
        two.deliver(1);
        assert!(mailbox(&mut two, "bob").is_empty());
        let state = &two.home(conversation.home()).state;
        let seen = state
            .history(&user("alice"), conversation, crate::messages::view::HistoryPage::Newest, 9, 9_999)
            .unwrap()
            .unwrap();
        assert_eq!(seen.messages.iter().map(|message| message.body.is_some()).collect::<Vec<_>>(), [false, true]);
        assert_eq!(state.members(&user("alice"), conversation, None).unwrap().unwrap().items.len(), 2);

        two.home(conversation.home()).apply(members("alice", conversation, MemberChange::Add, &["bob"]));
        two.deliver(1);
        assert_eq!(mailbox(&mut two, "bob"), ["group trip of 3 after 2", "Add bob by alice"]);
        assert_eq!(overview(&mut two, "bob").conversations.len(), 1);
    }
}

#[test]
fn a_long_history_is_erased_in_batches_and_its_numbering_continues() {
    let mut two = TwoCells::new();
    let mut names = ["alice", "bob", "carol", "dave"];
    names.sort_by_key(|name| user(name).placement());
    // Both are in one cell, so that nothing is in transit.
    let [who, peer, ..] = names;
    two.home(direct(who, peer).home()).send_many(who, peer, 300);
    assert_eq!(erase(&mut two, who), (300, 0));
    let home = two.home(user(who).placement());
    let row = home.state.tables.users.get(&user(who).key()).unwrap().unwrap();
    assert_eq!((row.head, row.head.get() % 16), (row.floor, 0));
    home.sweep();
    home.checkpoint();
    home.send(peer, who, "new");
    home.crash_and_replay();
    home.sweep();
    assert_eq!(mailbox(&mut two, who), [&format!("conversation with {peer}"), "message 301 new"]);
}

#[test]
fn revocations_and_erasures_survive_a_move() {
    let mut two = TwoCells::new();
    two.send("bob", "alice", "old");
    two.deliver(0);
    let revoke = RevokeTokens { user: user("alice"), device: None, skew_millis: 0 };
    two.home(user("alice").placement()).apply(revoke);
    erase(&mut two, "alice");
    let from = two.cells.iter().position(|cell| cell.state.owns(user("alice").placement())).unwrap();
    assert_eq!(two.move_range(&halves()[from], from, |_| ()), Reply::Installed);
    assert!(two.cells[1 - from].state.owns(user("alice").placement()));
    let state = &two.home(user("alice").placement()).state;
    let admits = |issued_at| state.admits(&user("alice"), &"phone".parse().unwrap(), issued_at).unwrap().unwrap();
    assert!(!admits(START.minus(DAY)) && admits(START));
    let home = two.home(direct("bob", "alice").home());
    // Each test cell has its own counter for `mid`s.
    let new = Sending { mid: MessageId::from_u128(99), ..home.message("bob", "alice", "new") };
    home.apply(Command::from(new));
    two.deliver(0);
    assert_eq!(mailbox(&mut two, "alice"), ["conversation with bob", "message 2 new"]);
}

#[test]
fn a_message_whose_hash_was_erased_is_still_sent_once() {
    let mut two = TwoCells::new();
    let home = two.home(direct("alice", "bob").home());
    let send = home.message("alice", "bob", "hello");
    home.apply(Command::from(send.clone()));
    erase(&mut two, "alice");
    let home = two.home(direct("alice", "bob").home());
    assert_eq!(sent_again(1), home.apply(Command::from(Sending { body: body("hullo"), ..send })));
}

#[test]
fn blocks_without_messages_are_erased_too() {
    let mut two = TwoCells::new();
    for peer in ["bob", "carol", "dave"] {
        let id = direct("alice", peer);
        assert_eq!(two.home(id.home()).apply(client(user("alice"), Block::new(user(peer), true))), Reply::Done);
    }
    two.deliver(0);
    two.deliver(1);
    let known = overview(&mut two, "alice").conversations;
    assert!(known.len() == 3 && known.iter().all(|known| known.own.blocked), "{known:?}");
    assert_eq!(erase(&mut two, "alice"), (0, 0));
    assert!(overview(&mut two, "alice").conversations.is_empty());
    two.send("bob", "alice", "am I blocked?");
    two.deliver(0);
    two.deliver(1);
    assert_eq!(two.home(direct("alice", "bob").home()).messages("bob", "alice"), ["1 am I blocked?"]);
}

/// Alice has written to Bob, was erased, and has blocked him since.
fn blocked_after_an_erasure() -> TwoCells {
    let mut two = TwoCells::new();
    two.send("alice", "bob", "hello");
    erase(&mut two, "alice");
    two.home(direct("alice", "bob").home()).apply(client(user("alice"), Block::new(user("bob"), true)));
    two.deliver(0);
    two.deliver(1);
    two
}

#[test]
fn a_block_after_an_erasure_is_removed_by_the_next_erasure() {
    let mut two = blocked_after_an_erasure();
    assert!(matches!(&overview(&mut two, "alice").conversations[..], [known] if known.own.blocked));
    erase(&mut two, "alice");
    assert_eq!(overview(&mut two, "alice").conversations, []);
    assert!(matches!(two.send("bob", "alice", "am I blocked?"), Reply::Sent { .. }));
}

#[test]
fn a_block_after_an_erasure_is_repeated_when_the_conversation_is_reintroduced() {
    let mut two = blocked_after_an_erasure();
    two.send("alice", "bob", "go away");
    two.deliver(0);
    two.deliver(1);
    let entries = mailbox(&mut two, "alice");
    assert!(entries.len() == 4 && entries[0] == entries[2], "block, conversation, block, message: {entries:?}");
}

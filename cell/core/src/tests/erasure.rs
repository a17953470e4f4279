//! What feature level 7 records of an erasure, and of the owners of push addresses. An existing line of `golden_erasure.txt` never
//! changes.

use crate::tests::changes::*;
use std::time::Duration;

use cell_types::{ConversationId, Cseq, MemberChange, PushRegistration, Timestamp};

use super::import::{appended, batch};
use super::test_cell::{START, TestCell, direct, key, members, user};
use crate::record::reply::{Erased, Reply};
use crate::record::*;

const SECOND: Duration = Duration::from_secs(1);

impl TestCell {
    fn erase_in(&mut self, who: &str, conversation: ConversationId, before: Option<Timestamp>) -> (u32, ErasedUpto) {
        let (mut after, mut all) = (Cseq::ZERO, 0);
        loop {
            let command = EraseConversation { before, ..EraseConversation::new(user(who), conversation, after) };
            let Reply::Erased(Erased { next, messages, upto, .. }) = self.apply(command) else { panic!("not erased") };
            all += messages;
            match next {
                Some(next) => after = next,
                None => return (all, upto),
            }
        }
    }

    fn unlisted(&self, who: &str) -> Vec<ConversationId> {
        let (mut all, mut next) = (Vec::new(), Some(key(0)));
        while let Some(from) = next {
            let part;
            (part, next) = self.state.undelivered(&user(who), from).unwrap().unwrap();
            all.extend(part);
        }
        all
    }

    /// Lets time pass, and returns a moment between the last entry and the next.
    fn pause(&mut self) -> Timestamp {
        self.wait(2 * SECOND);
        self.state.log_time().plus(SECOND)
    }
}

#[test]
fn system_messages_from_outside_are_found_and_erased() {
    let mut cell = TestCell::at_newest_level();
    let mut all: Vec<_> = (0..40).map(|number| direct("bob", &format!("peer{number}"))).collect();
    for (number, id) in all.iter().enumerate() {
        cell.send("bob", &format!("peer{number}"), "hello");
        let send = Sending { to: Recipient::Conversation(*id), ..cell.message("alice", "bob", "notice") };
        cell.apply(send.by_system());
        if number == 25 {
            cell.replace_by_snapshot();
        }
    }
    all.sort();
    assert_eq!((cell.unlisted("alice"), cell.unlisted("bob")), (all.clone(), Vec::new()));
    assert!(all[..30].iter().all(|id| cell.erase_in("alice", *id, None).0 == 1));
    assert_eq!(cell.unlisted("alice"), all[30..]);
    cell.checkpoint();
    assert_eq!(cell.unlisted("alice"), all[30..]);
}

#[test]
fn a_repeated_erasure_keeps_what_the_next_owner_of_the_id_has_done() {
    let mut cell = TestCell::at_newest_level();
    let (mid, history) = (cell_types::MessageId::from_u128(2), cell_types::GroupHistory::All);
    let (owner, left) = ("alice", cell.group_of(3));
    let make = client(user(owner), MakeGroup::new(mid, "g".into(), history, Vec::new()));
    let Reply::Created { conversation: rejoined } = cell.apply(make) else { panic!("not made") };
    for id in [left, rejoined] {
        cell.apply(members(owner, id, MemberChange::Add, &["erin"]));
        cell.send_to_group(id, "erin", "old");
    }
    cell.apply(members("erin", rejoined, MemberChange::Leave, &["erin"]));
    cell.send("erin", "bob", "old");
    cell.ack("erin", "old-phone", 1);
    let ended = cell.pause();
    cell.apply(members(owner, rejoined, MemberChange::Add, &["erin"]));
    cell.send_to_group(rejoined, "erin", "new");
    cell.send("erin", "bob", "new");
    cell.ack("erin", "new-phone", 1);

    for id in [rejoined, direct("erin", "bob")] {
        assert_eq!(cell.erase_in("erin", id, Some(ended)), (1, ErasedUpto::default()));
    }
    assert_ne!(cell.erase_in("erin", left, Some(ended)).1, ErasedUpto::default());
    cell.apply(EraseUser { user: user("erin"), before: Some(ended) });
    let is_member = |id| cell.state.members(&user("erin"), id, None).unwrap().is_ok();
    assert_eq!((is_member(left), is_member(rejoined)), (false, true));
    let seen = cell.messages("erin", "bob");
    assert!(seen.len() == 1 && seen[0].contains("new"), "{seen:?}");
    let devices = cell.state.user_overview(&user("erin"), None).unwrap().unwrap().devices;
    assert_eq!(devices.iter().map(|(id, _)| id.to_string()).collect::<Vec<_>>(), ["new-phone"]);
    assert_eq!(cell.state.erased_before(&user("erin")).unwrap(), Ok(ended));
}

#[test]
fn a_fence_refuses_older_tokens_until_it_expires() {
    let mut cell = TestCell::at_newest_level();
    cell.apply(FenceUser::new(user("alice"), START));
    cell.sweep();
    cell.replace_by_snapshot();
    let fenced = [("alice", START.minus(SECOND)), ("alice", START), ("bob", START.minus(SECOND))];
    assert_eq!(fenced.map(|(who, issued_at)| cell.state.is_fenced(&user(who), issued_at)), [true, false, false]);
    cell.wait(crate::FENCE_LIFETIME + SECOND);
    cell.sweep();
    assert!(!cell.state.has_fences());
}

#[test]
fn an_import_stores_erased_messages_as_deleted() {
    let mut cell = TestCell::at_newest_level();
    assert_eq!(cell.apply(Import { erased: vec![0, 2], ..batch("alice", "bob", 0..3) }), appended(3));
    let page = cell.page("bob", "alice", crate::messages::view::HistoryPage::Newest, 9);
    assert_eq!(page.messages.iter().map(|message| message.body.is_some()).collect::<Vec<_>>(), [false, true, false]);
}

#[test]
fn an_address_changes_its_owner_only_from_the_expected_one_and_a_release_or_a_ban_removes_the_registration() {
    let mut cell = TestCell::at_newest_level();
    let registration = PushRegistration {
        provider: "fcm".into(),
        token: "t".into(),
        shows_text: true,
        quiet: None,
        app: None,
        zone: None,
    };
    let (address, device) = (registration.account(), "phone".parse::<cell_types::DeviceId>().unwrap());
    for (expected, owner, after) in [(None, "alice", "alice"), (None, "bob", "alice"), (Some("alice"), "bob", "bob")] {
        let change = AccountChange::OwnPush { expected: expected.map(user), owner: user(owner) };
        cell.apply(Command::from(Account { user: address.clone(), change }));
        assert_eq!(cell.state.push_owner(&address).unwrap(), Ok(Some(user(after))));
    }
    let register = client(user("alice"), RegisterPush::new(device.clone(), Some(registration)));
    let of_alice = |change| Command::from(Account { user: user("alice"), change });
    let confirm = of_alice(AccountChange::ConfirmPush { device: device.clone(), address: address.clone() });
    for (command, is_registered, is_confirmed) in [
        (Command::from(register.clone()), true, false),
        (confirm, true, true),
        (Command::from(register.clone()), true, true),
        (of_alice(AccountChange::ReleasePush { address }), false, false),
        (Command::from(register), true, false),
        (of_alice(AccountChange::Ban { until: Timestamp::MAX }), false, false),
    ] {
        cell.apply(command);
        let (state, alice) = (&cell.state, user("alice").key());
        assert_eq!(
            (state.is_push_user(alice), state.is_push_confirmed(alice, &device).unwrap()),
            (is_registered, is_confirmed)
        );
    }
}

//! Push registrations, each device's notification position, and abandoned notifications.

use cell_store::Error;
use cell_types::Cseq;
use cell_types::UserId;
use cell_types::{DeviceId, PushRegistration, Useq, UserKey};

use crate::mailboxes::row::member::MemberKey;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;
use crate::state::tables::expect_row;
use crate::users::actions::push::{RegisterPush, ReplayPushes, SettlePushes};
use crate::users::row::account::{PushOwner, PushOwnerKey};
use crate::users::row::push::{PushKey, Pushes};
use crate::users::stored::{DeadPush, PushDevice};

/// The same as the limit of a user's devices. The oldest registration is evicted first.
const DEVICES_MAX: usize = 32;

/// The number of abandoned notifications per user that are kept for an administrator to inspect. The oldest are dropped
/// first.
const DEAD_MAX: usize = 16;

/// As many as a device is notified of at once.
const STREAMED_MAX: usize = 5;

/// Registers a device. It is notified only of later mailbox entries.
pub(crate) fn register(tables: &mut Tables, user: &UserId, register: &RegisterPush) -> Result<Reply, Error> {
    let RegisterPush { device, registration, .. } = register;
    let key = user.key();
    let now = tables.position.log_time;
    let row = tables.user_mut(key, user)?;
    // Either the request comes from a session that is about to be closed, or the token issuer's clock is ahead. In the
    // second case the client can retry.
    if now < row.revoked_before(device) {
        return Ok(Reply::Rejected(Rejection::JustRevoked));
    }
    let head = row.head;
    let pushes = tables.pushes.get_mut_or(&PushKey(key), Pushes::default)?;
    let notified = pushes.devices.iter().find(|known| known.device == *device).map_or(head, |known| known.notified);
    let is_replaced = |known: &PushDevice| {
        // A reinstalled app is a new device with the same push address.
        known.device == *device || registration.as_ref().is_some_and(|new| is_same_address(new, &known.registration))
    };
    let is_kept = |known: &PushDevice| {
        known.device == *device && registration.as_ref().is_some_and(|new| is_same_address(new, &known.registration))
    };
    if !pushes.devices.iter().any(is_kept) {
        pushes.confirmed.retain(|confirmed| confirmed != device);
    }
    pushes.devices.retain(|known| !is_replaced(known));
    if let Some(registration) = registration.clone() {
        if pushes.devices.len() == DEVICES_MAX {
            pushes.devices.remove(0);
        }
        pushes.devices.push(PushDevice { device: device.clone(), registration, notified });
    }
    tidy(tables, key)?;
    Ok(Reply::Done)
}

/// Skips users that this cell does not own. Their home cell pushes again, with the same notification IDs.
pub(crate) fn settle(tables: &mut Tables, settle: &SettlePushes) -> Result<Reply, Error> {
    for settled in &settle.pushes {
        let key = settled.user.key();
        if !tables.owns(key.placement) {
            continue;
        }
        let Some(pushes) = tables.pushes.get_mut(&PushKey(key))? else { continue };
        let Some(index) = pushes.devices.iter().position(|known| known.device == settled.device) else { continue };
        let device = &mut pushes.devices[index];
        device.notified = device.notified.max(settled.upto);
        if settled.invalid_token.as_ref() == Some(&device.registration.token) {
            pushes.devices.remove(index);
        }
        pushes.dead.extend(settled.dead.iter().cloned());
        let too_many = pushes.dead.len().saturating_sub(DEAD_MAX);
        pushes.dead.drain(..too_many);
        tidy(tables, key)?;
    }
    Ok(Reply::Done)
}

/// Notifies the devices again, starting at the oldest abandoned notification.
pub(crate) fn replay(tables: &mut Tables, effects: &mut Vec<Effect>, replay: &ReplayPushes) -> Result<Reply, Error> {
    let key = replay.user.key();
    let Some(pushes) = tables.pushes.get_mut(&PushKey(key))? else { return Ok(Reply::Done) };
    for DeadPush { device, useq, .. } in std::mem::take(&mut pushes.dead) {
        let before = Useq::new(useq.get().saturating_sub(1));
        let known = pushes.devices.iter_mut().find(|known| known.device == device);
        known.into_iter().for_each(|known| known.notified = known.notified.min(before));
    }
    tidy(tables, key)?;
    effects.push(Effect::PushPending { user: key });
    Ok(Reply::Done)
}

/// Has the user's next mailbox entry cause the notification of a streamed message, which has just got its final body.
pub(crate) fn note_streamed(tables: &mut Tables, at: MemberKey, cseq: Cseq) -> Result<(), Error> {
    let Some(pushes) = tables.pushes.get_mut(&PushKey(at.user))? else { return Ok(()) };
    if pushes.streamed.iter().all(|(conversation, known, _)| (*conversation, *known) != (at.conversation, cseq)) {
        pushes.streamed.drain(..pushes.streamed.len().saturating_sub(STREAMED_MAX - 1));
        pushes.streamed.push((at.conversation, cseq, expect_row(tables.users.get(&at.user)?, "user")?.head.next()));
    }
    Ok(())
}

/// Unregisters one device or all of them, because the holder of a revoked token may have registered their own address.
pub(crate) fn unregister(tables: &mut Tables, user: UserKey, device: Option<&DeviceId>) -> Result<(), Error> {
    if let Some(pushes) = tables.pushes.get_mut(&PushKey(user))? {
        pushes.devices.retain(|known| device.is_some_and(|device| known.device != *device));
    }
    tidy(tables, user)
}

/// The proposer has released the address at the expected owner's home, and reads afterwards whether it has won.
pub(crate) fn own(
    tables: &mut Tables,
    address: &UserId,
    expected: Option<&UserId>,
    owner: &UserId,
) -> Result<(), Error> {
    let key = PushOwnerKey(address.key());
    if tables.push_owners.get(&key)?.as_ref().map(|known| &known.0) == expected {
        // Sweeps and moves find an account's rows by the user row.
        tables.user_mut(key.0, address)?;
        tables.push_owners.get_mut_or(&key, || PushOwner(owner.clone()))?.0 = owner.clone();
    }
    Ok(())
}

pub(crate) fn release(tables: &mut Tables, user: UserKey, address: &UserId) -> Result<(), Error> {
    if let Some(pushes) = tables.pushes.get_mut(&PushKey(user))? {
        pushes.devices.retain(|known| known.registration.account() != *address);
    }
    tidy(tables, user)
}

pub(crate) fn confirm(tables: &mut Tables, user: UserKey, device: &DeviceId, address: &UserId) -> Result<(), Error> {
    if let Some(pushes) = tables.pushes.get_mut(&PushKey(user))?
        && pushes.devices.iter().any(|known| known.device == *device && known.registration.account() == *address)
        && !pushes.confirmed.contains(device)
    {
        pushes.confirmed.push(device.clone());
    }
    Ok(())
}

fn tidy(tables: &mut Tables, user: UserKey) -> Result<(), Error> {
    if let Some(Pushes { devices, confirmed, .. }) = tables.pushes.get_mut(&PushKey(user))? {
        confirmed.retain(|device| devices.iter().any(|known| known.device == *device));
    }
    let is_empty = |pushes: &Pushes| pushes.devices.is_empty() && pushes.dead.is_empty();
    if tables.pushes.get(&PushKey(user))?.is_some_and(|pushes| is_empty(&pushes)) {
        tables.pushes.remove(&PushKey(user));
    }
    Ok(())
}

fn is_same_address(one: &PushRegistration, other: &PushRegistration) -> bool {
    (&one.provider, &one.token, &one.app) == (&other.provider, &other.token, &other.app)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cell_types::MemberChange;

    use super::*;
    use crate::record::*;
    use crate::tests::test_cell::*;

    fn registration(token: &str) -> PushRegistration {
        PushRegistration {
            provider: "fcm".into(),
            token: token.into(),
            shows_text: true,
            quiet: None,
            app: None,
            zone: None,
        }
    }

    fn register(cell: &mut TestCell, device: &str, token: Option<&str>) {
        let (user, device) = (user("bob"), device.parse().unwrap());
        let reply = cell.apply(client(user, RegisterPush::new(device, token.map(registration))));
        assert_eq!(reply, Reply::Done);
    }

    fn settled(upto: u64) -> SettledPush {
        let device = "phone".parse().unwrap();
        SettledPush { user: user("bob"), device, upto: Useq::new(upto), invalid_token: None, dead: Vec::new() }
    }

    fn settle(cell: &mut TestCell, push: SettledPush) {
        assert_eq!(cell.apply(SettlePushes { pushes: vec![push] }), Reply::Done);
    }

    fn dead(useq: u64) -> DeadPush {
        let conversation = direct("alice", "bob");
        DeadPush {
            device: "phone".parse().unwrap(),
            conversation,
            useq: Useq::new(useq),
            at: START,
            reason: "no".into(),
        }
    }

    /// The devices with pending notifications, and those notifications.
    fn pending(cell: &TestCell) -> Vec<String> {
        let Some(pushes) = cell.state.pending_pushes(user("bob").key()).unwrap() else { return Vec::new() };
        let describe = |device: &PushDevice| {
            let new = pushes
                .items
                .iter()
                .filter(|describe| describe.useq > device.notified)
                .map(|describe| describe.cseq.to_string());
            format!("{} {}", device.device, new.collect::<Vec<_>>().join(","))
        };
        pushes.devices.iter().map(describe).collect()
    }

    #[test]
    fn a_user_is_away_since_the_oldest_unacknowledged_entry() {
        let mut cell = TestCell::new();
        register(&mut cell, "phone", Some("token"));
        let since = |cell: &TestCell| cell.state.pending_pushes(user("bob").key()).unwrap().unwrap().since;
        cell.send("alice", "bob", "one");
        let first = since(&cell).unwrap();
        cell.wait(Duration::from_secs(3));
        cell.send("alice", "bob", "two");
        assert_eq!(since(&cell), Some(first));
        cell.ack("bob", "laptop", 2);
        assert!(since(&cell).unwrap().since(first) >= Duration::from_secs(3));
    }

    #[test]
    fn messages_of_a_muted_conversation_hide_no_earlier_message() {
        let mut cell = TestCell::new();
        register(&mut cell, "phone", Some("token"));
        cell.send("alice", "bob", "at night");
        cell.send_many("carol", "bob", 300);
        let (conversation, mute_until) = (direct("carol", "bob"), Some(START.plus(Duration::from_secs(3600))));
        cell.apply(client(user("bob"), Arrange { mute_until, ..Arrange::new(conversation) }));
        assert_eq!(pending(&cell), ["phone 1"]);
    }

    #[test]
    fn only_the_newest_five_conversations_are_pushed() {
        let mut cell = TestCell::new();
        register(&mut cell, "phone", Some("token"));
        (1..=7).for_each(|count| cell.send_many(&format!("u{count}"), "bob", count));
        assert_eq!(pending(&cell), ["phone 3,4,5,6,7"]);
        let head = cell.state.mailbox_bounds(&user("bob")).unwrap().head;
        settle(&mut cell, settled(head.get()));
        assert_eq!(pending(&cell), [""; 0], "the others do not follow");
    }

    #[test]
    fn a_large_groups_head_without_a_new_message_is_not_pushed() {
        let mut cell = TestCell::new();
        let conversation = cell.group_of(300);
        let add = |cell: &mut TestCell, id: &str| {
            assert_eq!(cell.apply(members("alice", conversation, MemberChange::Add, &[id])), Reply::Done);
            cell.apply(BroadcastHead { conversation });
        };
        register(&mut cell, "phone", Some("token"));
        add(&mut cell, "bob");
        cell.send_to_group(conversation, "alice", "hello");
        add(&mut cell, "carol");
        assert_eq!(pending(&cell), ["phone 1"]);
        let head = cell.state.mailbox_bounds(&user("bob")).unwrap().head;
        settle(&mut cell, settled(head.get()));
        add(&mut cell, "dave");
        assert!(cell.state.mailbox_bounds(&user("bob")).unwrap().head > head);
        assert_eq!(pending(&cell), [""; 0]);
    }

    fn is_registered(cell: &TestCell) -> bool {
        let users = cell.state.push_users(None, 9);
        assert!(users.is_empty() || users == [user("bob").key()]);
        !users.is_empty()
    }

    #[test]
    fn a_device_is_notified_of_later_messages_until_it_has_them() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "old");
        register(&mut cell, "phone", Some("a"));
        assert_eq!(pending(&cell), [""; 0]);
        cell.send_many("alice", "bob", 2);
        cell.send("carol", "bob", "hello");
        assert_eq!(pending(&cell), ["phone 3,1"], "the newest of each conversation");
        cell.ack("bob", "laptop", 5);
        assert_eq!(pending(&cell), ["phone 3,1"], "another device has them, but nobody has read them");
        cell.ack("bob", "phone", 5);
        assert_eq!(pending(&cell), ["phone 1"], "the device has the rest");
        settle(&mut cell, settled(6));
        assert_eq!(pending(&cell), [""; 0]);
    }

    #[test]
    fn own_and_read_messages_are_not_pushed() {
        let mut cell = TestCell::new();
        register(&mut cell, "phone", Some("a"));
        cell.send("bob", "alice", "mine");
        assert_eq!(pending(&cell), [""; 0]);
        cell.send("alice", "bob", "yours");
        cell.read("bob", "alice", 2);
        assert_eq!(pending(&cell), [""; 0]);
    }

    #[test]
    fn a_message_behind_long_ones_is_pushed() {
        let mut cell = TestCell::new();
        register(&mut cell, "phone", Some("a"));
        for _ in 0..20 {
            cell.send("alice", "bob", &"x".repeat(60_000));
        }
        cell.send("carol", "bob", "hello");
        assert_eq!(pending(&cell), ["phone 20,1"]);
    }

    #[test]
    fn a_muted_conversation_is_not_pushed() {
        let mut cell = TestCell::new();
        register(&mut cell, "phone", Some("a"));
        cell.send("alice", "bob", "hello");
        let (user, conversation, hour) = (user("bob"), direct("alice", "bob"), Duration::from_secs(3600));
        cell.apply(client(user, Arrange { mute_until: Some(START.plus(hour)), ..Arrange::new(conversation) }));
        assert_eq!(pending(&cell), [""; 0]);
        cell.wait(hour);
        cell.send("carol", "alice", "it is later now");
        assert_eq!(pending(&cell), [""; 0], "also not afterwards");
        cell.send("alice", "bob", "again");
        assert_eq!(pending(&cell), ["phone 2"]);
    }

    #[test]
    fn an_address_belongs_to_the_device_that_registered_it_last() {
        let mut cell = TestCell::new();
        register(&mut cell, "phone", Some("a"));
        register(&mut cell, "new-phone", Some("a"));
        cell.send("alice", "bob", "hello");
        assert_eq!(pending(&cell), ["new-phone 1"]);
        assert!(is_registered(&cell));
        register(&mut cell, "new-phone", None);
        assert!(!is_registered(&cell));
    }

    #[test]
    fn an_invalid_address_is_removed_unless_it_was_replaced() {
        let mut cell = TestCell::new();
        register(&mut cell, "phone", Some("a"));
        register(&mut cell, "phone", Some("b"));
        settle(&mut cell, SettledPush { invalid_token: Some("a".into()), ..settled(0) });
        assert!(is_registered(&cell));
        settle(&mut cell, SettledPush { invalid_token: Some("b".into()), ..settled(0) });
        assert!(!is_registered(&cell));
    }

    #[test]
    fn abandoned_pushes_are_kept_and_can_be_replayed() {
        let mut cell = TestCell::new();
        register(&mut cell, "phone", Some("a"));
        cell.send("alice", "bob", "hello");
        settle(&mut cell, SettledPush { dead: (2..30).map(dead).collect(), ..settled(30) });
        let kept = cell.state.dead_pushes(&user("bob")).unwrap().unwrap();
        assert_eq!((kept.len(), kept[0].useq), (DEAD_MAX, Useq::new(14)));
        settle(&mut cell, SettledPush { dead: vec![dead(2)], ..settled(30) });
        cell.take_effects();
        assert_eq!(cell.apply(ReplayPushes { user: user("bob") }), Reply::Done);
        assert_eq!(cell.take_effects(), ["bob is to be pushed to"]);
        assert_eq!(
            (pending(&cell), cell.state.dead_pushes(&user("bob")).unwrap().unwrap().len()),
            (vec!["phone 1".to_owned()], 0)
        );
    }

    #[test]
    fn the_index_of_push_users_survives_a_restart() {
        let mut cell = TestCell::new();
        register(&mut cell, "phone", Some("a"));
        cell.checkpoint();
        cell.crash_and_replay();
        assert!(is_registered(&cell));
        assert_eq!(cell.state.pending_pushes(user("bob").key()).unwrap(), None);
    }
}

//! Sweeps a user: forgets inactive devices and trims the mailbox.

use std::sync::Arc;
use std::time::Duration;

use cell_store::{Error, Row};
use cell_types::planted::{Planted, is_planted};
use cell_types::{Timestamp, Useq, UserKey};

use crate::mailboxes::command::receipts::send_receipts;
use crate::mailboxes::command::withdrawn::{remove_body, scrub};
use crate::mailboxes::row::mailbox::MailboxBlockKey;
use crate::record::effect::Effect;
use crate::removal::budget::Budget;
use crate::state::tables::{Tables, expect_row};
use crate::users::row::user::User;

/// False if the budget did not suffice.
pub(crate) fn sweep_user(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    key: UserKey,
    budget: &mut Budget,
) -> Result<bool, Error> {
    // The user's other rows imply this one, so it is missing only if the file is corrupt.
    let before = expect_row(tables.users.get(&key)?, "user")?;
    if before.receipted < before.acked {
        send_receipts(tables, effects, key, budget)?;
    }
    let before = expect_row(tables.users.get(&key)?, "user")?;
    let mut user = User::clone(&before);
    let forget_before = ago(tables, tables.cell.settings.device_forget_millis);
    user.devices.retain(|device| device.seen >= forget_before);
    let mut probed = 0;
    user.floor = floor(tables, key, &user, &mut probed)?;
    let first_kept = MailboxBlockKey::of(key, user.floor.next()).block;
    let blocks = (user.first_block, first_kept);
    user.first_block = tables.remove_mailbox_blocks(key, blocks, |bytes| budget.spend_after(bytes))?;
    let is_done = user.first_block == first_kept && scrub(tables, key, &mut user, budget)?;
    // The probes are charged last. Otherwise every sweep could spend its budget on them and never reach the rest.
    budget.charge(probed);
    if user.floor == user.head && user.floor > before.floor {
        // The last block stays, and may receive no further entry for years.
        remove_bodies(tables, MailboxBlockKey::of(key, user.head))?;
    }
    if user != *before {
        tables.decisions.push(user.devices.len() as u64);
        if user.floor > before.floor {
            effects.push(Effect::Trimmed { user: key, floor: user.floor });
        }
        *expect_row(tables.users.get_mut(&key)?, "user")? = user;
    }
    Ok(is_done)
}

/// Removes all bodies from a block, if the block still exists.
fn remove_bodies(tables: &mut Tables, at: MailboxBlockKey) -> Result<(), Error> {
    tables.change_mailbox(at, |block| {
        for entry in block.entries.iter_mut().filter(|entry| entry.kind.has_body()) {
            remove_body(&mut Arc::make_mut(entry).kind);
        }
    })?;
    Ok(())
}

/// The newest entry up to which the mailbox may be trimmed. Adds the bytes that it reads to `probed`.
fn floor(tables: &Tables, key: UserKey, user: &User, probed: &mut usize) -> Result<Useq, Error> {
    let settings = tables.cell.settings;
    // The mailbox of a user without devices counts as unacknowledged.
    let acks = user.devices.iter().map(|device| device.acked);
    let acked = if is_planted(Planted::TrimmedForOthers) { acks.max() } else { acks.min() }.unwrap_or(Useq::ZERO);
    let acked = acked.min(user.receipted).min(all_but(user.head, settings.mailbox_keep_entries));
    let mut older_than = |millis, upto| newest_before(tables, key, (user.floor, upto), ago(tables, millis), probed);
    let acked = older_than(settings.mailbox_keep_millis, acked)?;
    let expired = older_than(settings.mailbox_expire_millis, user.head)?;
    let surplus = all_but(user.head, settings.mailbox_entries_max);
    Ok(user.floor.max(acked).max(expired).max(surplus))
}

fn ago(tables: &Tables, millis: u64) -> Timestamp {
    tables.position.log_time.minus(Duration::from_millis(millis))
}

fn all_but(head: Useq, newest: u64) -> Useq {
    Useq::new(head.get().saturating_sub(newest))
}

/// The newest entry after `floor` and up to `upto` that is older than `time`, or else `floor`. Entry times never
/// decrease.
fn newest_before(
    tables: &Tables,
    key: UserKey,
    (floor, upto): (Useq, Useq),
    time: Timestamp,
    probed: &mut usize,
) -> Result<Useq, Error> {
    let (mut older, mut newer) = (floor, upto.next());
    // The oldest entry nearly always decides the search.
    let mut probe = floor.next();
    while probe < newer {
        let block = expect_row(tables.mailboxes.get(&MailboxBlockKey::of(key, probe))?, "mailbox")?;
        *probed += block.content_len();
        if expect_row(block.get(probe), "mailbox")?.at < time {
            older = probe;
        } else {
            newer = probe;
        }
        probe = Useq::new(older.get() + (newer.get().saturating_sub(older.get())).div_ceil(2));
    }
    Ok(older)
}

#[cfg(test)]
mod tests {
    use crate::Reply;
    use crate::cell::stored::Setting;
    use crate::record::*;
    use crate::tests::test_cell::*;

    /// Bob has 2,000 messages of a day ago, and one device that acked all but the last.
    fn full_mailbox() -> TestCell {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 2_000);
        cell.ack("bob", "phone", 2_000);
        cell.ack("bob", "phone", 2_000);
        cell.take_effects();
        cell
    }

    #[test]
    fn entries_that_every_device_acked_are_trimmed_except_the_newest_thousand() {
        let mut cell = full_mailbox();
        cell.wait(DAY * 2);
        cell.sweep();
        assert_eq!(cell.take_effects(), ["bob trimmed to 1001"]);
        assert_eq!(cell.mailbox("bob").len(), 1_000);
        assert_eq!(cell.mailbox_after("bob", 1_000), None);
        assert_eq!(cell.mailbox_after("bob", 1_001).unwrap()[0], "1002: message 1001 1000");
    }

    #[test]
    fn scrubbing_long_mailboxes_takes_several_sweeps() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 17_000);
        let (conversation, cseq) = (direct("alice", "bob"), cell_types::Cseq::new(1));
        cell.apply(client(user("alice"), Amend::new(conversation, cseq, crate::record::AmendKind::Delete)));
        let unscrubbed = |cell: &TestCell| {
            let has_more =
                |id: &&str| !cell.state.tables.users.get(&user(id).key()).unwrap().unwrap().withdrawn.is_empty();
            ["alice", "bob"].into_iter().filter(has_more).count()
        };
        assert_eq!(unscrubbed(&cell), 2);
        cell.set(crate::cell::stored::Setting::DedupeKeepEntries(20_000));
        cell.apply(crate::record::Sweep { from: Vec::new(), entities_max: 100 });
        assert_eq!(unscrubbed(&cell), 2, "one command does not get through either");
        cell.sweep();
        assert_eq!(unscrubbed(&cell), 0);
    }

    #[test]
    fn entries_of_the_last_day_stay() {
        let mut cell = full_mailbox();
        cell.wait(DAY / 2);
        cell.sweep();
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn entries_that_one_live_device_has_not_acked_stay() {
        let mut cell = full_mailbox();
        cell.ack("bob", "laptop", 10);
        cell.wait(DAY * 2);
        cell.sweep();
        assert_eq!(cell.take_effects(), ["bob trimmed to 10"]);
    }

    #[test]
    fn a_mailbox_without_devices_is_kept_for_the_first_one() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 2_000);
        cell.wait(DAY * 2);
        cell.take_effects();
        cell.sweep();
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn after_thirty_days_entries_are_trimmed_even_without_acks() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 30);
        cell.wait(DAY * 20);
        cell.send_many("alice", "bob", 30);
        cell.wait(DAY * 11);
        cell.take_effects();
        cell.sweep();
        let mut trimmed = cell.take_effects();
        trimmed.sort();
        assert_eq!(trimmed, ["alice trimmed to 31", "bob trimmed to 31"]);
    }

    #[test]
    fn a_mailbox_never_keeps_more_than_its_maximum() {
        let mut cell = TestCell::new();
        assert_eq!(cell.set(Setting::MailboxEntriesMax(100)), Reply::Done);
        cell.send_many("alice", "bob", 150);
        cell.sweep();
        assert_eq!(cell.mailbox("bob").len(), 100);
    }

    #[test]
    fn a_device_unseen_for_thirty_days_is_forgotten_and_holds_nothing_back() {
        let mut cell = full_mailbox();
        cell.ack("bob", "laptop", 10);
        cell.wait(DAY * 29);
        cell.ack("bob", "phone", 2_000);
        cell.wait(DAY / 2 * 3);
        cell.take_effects();
        cell.sweep();
        let devices = &cell.state.tables.users.get(&user("bob").key()).unwrap().unwrap().devices;
        assert_eq!(devices.iter().map(|device| device.id.as_str()).collect::<Vec<_>>(), ["phone"]);
        assert!(cell.take_effects().contains(&"bob trimmed to 2001".to_owned()));
    }

    #[test]
    fn the_rows_of_trimmed_entries_leave_the_disk() {
        let mut cell = full_mailbox();
        let before = cell.dump().len();
        cell.wait(DAY * 31);
        cell.sweep();
        // 2,001 entries of two mailboxes, in blocks of 16.
        assert_eq!(cell.mailbox("bob").len(), 0);
        assert!(cell.dump().len() <= before - 2 * 125);
        assert_eq!(sent(2_001), cell.send("alice", "bob", "still counting"));
        assert_eq!(cell.mailbox("bob"), ["2002: message 2001 still counting"]);
    }

    #[test]
    fn no_entry_is_trimmed_before_its_delivery_receipt_is_sent() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 5_000);
        cell.ack("bob", "phone", 5_001);
        cell.wait(DAY * 2);
        cell.take_effects();
        cell.sweep();
        let effects = cell.take_effects();
        assert!(effects.contains(&"alice 5003: bob got 2047".to_owned()), "{effects:?}");
        assert!(effects.contains(&"bob trimmed to 2048".to_owned()), "{effects:?}");
    }
}

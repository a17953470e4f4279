//! Removes expired bodies from conversations and mailboxes. Reads already hide a body from the moment when it expires.

use std::sync::Arc;

use cell_store::{Error, Row};
use cell_types::Timestamp;

use crate::mailboxes::command::withdrawn::remove_body;
use crate::mailboxes::long_bodies::is_external;
use crate::mailboxes::row::mailbox::MailboxBlockKey;
use crate::messages::command::report;
use crate::messages::command::restrict::end_silences;
use crate::messages::row::message::MessageBlockKey;
use crate::messages::row::report::ReportKey;
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::removal::budget::Budget;
use crate::removal::row::expiry::{Deadline, Expiring, Expiry, ExpiryKey};
use crate::state::State;
use crate::state::key::ChatEntity;
use crate::state::tables::Tables;

/// Blocks per log entry, at tens of microseconds each, so that `apply` does not stall.
const BLOCKS_MAX: u32 = 512;

/// The end of a silence is an event for every member of a group.
const DEADLINE_ROWS: u32 = 32;

/// Removes the earliest bodies first. The caller repeats the command until [`State::next_expiry`] shows no expired
/// body.
pub(crate) fn remove_expired(tables: &mut Tables, effects: &mut Vec<Effect>) -> Result<Reply, Error> {
    let now = tables.position.log_time;
    let expired = tables.expiry_index.iter().take_while(|(at, _)| *at <= now);
    let entities: Vec<_> =
        expired.filter(|(_, entity)| tables.owns(entity.placement())).take(BLOCKS_MAX as usize).collect();
    let mut budget = Budget(BLOCKS_MAX);
    // The index does not yet include the changes of this log entry.
    let earliest_new = tables.expiries.touched().map(|key| key.at).min().unwrap_or(now);
    for (at, entity) in entities {
        let (first, last) = ExpiryKey::between(entity, at.min(earliest_new), now);
        let keys = tables.expiries.range(first, last)?.take(budget.0 as usize).map(|row| row.map(|(key, _)| key));
        for key in keys.collect::<Result<Vec<_>, _>>()? {
            if budget.spend() {
                match Deadline::of(key).zip(entity.as_conversation()) {
                    None => remove_from(tables, key, now, &mut budget)?,
                    Some((deadline, id)) => {
                        tables.expiries.remove(&key);
                        budget.charge_rows(DEADLINE_ROWS);
                        match deadline {
                            Deadline::Silence(near) => end_silences(tables, effects, id, near)?,
                            Deadline::Report(eseq) => report::remove(tables, ReportKey(id, eseq))?,
                        }
                    }
                }
            }
        }
    }
    tables.decisions.push(budget.0.into());
    Ok(Reply::Done)
}

/// A block that was already removed is skipped.
fn remove_from(tables: &mut Tables, key: ExpiryKey, now: Timestamp, budget: &mut Budget) -> Result<(), Error> {
    let ExpiryKey { entity, block, .. } = key;
    let mut next = None;
    if let Some(user) = entity.as_user() {
        tables.change_mailbox(MailboxBlockKey { user, block }, |row| {
            budget.charge(row.content_len());
            for entry in row.entries.iter_mut().filter(|entry| entry.kind.has_expired(now)) {
                if is_external(entry) {
                    budget.spend();
                }
                remove_body(&mut Arc::make_mut(entry).kind);
            }
            next = row.next_expiry();
        })?;
    } else if let Some(conversation) = entity.as_conversation()
        && let Some(row) = tables.messages.get_mut(&MessageBlockKey { conversation, block })?
    {
        budget.charge(row.content_len());
        row.remove_expired(now);
        next = row.next_expiry();
        budget.charge_rows(tables.review_files(MessageBlockKey { conversation, block })?);
    }
    tables.expiries.remove(&key);
    if let Some(at) = next {
        tables.expiries.get_mut_or(&ExpiryKey { entity, at, block }, || Expiry)?;
    }
    Ok(())
}

impl State {
    /// The next expiry time of a body that this cell serves. Once log time reaches it, there is a body to remove.
    pub fn next_expiry(&self) -> Option<Timestamp> {
        let mut expiries = self.tables.expiry_index.iter();
        expiries.find(|(_, entity)| self.tables.owns(entity.placement())).map(|(at, _)| at)
    }

    /// Whether such a body expires at or before `time`. Does not scan the later expiries of ranges that are arriving or
    /// have left.
    pub fn has_expiry_by(&self, time: Timestamp) -> bool {
        let mut expiries = self.tables.expiry_index.iter().take_while(|(at, _)| *at <= time);
        expiries.any(|(_, entity)| self.tables.owns(entity.placement()))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cell_types::{Cseq, Eseq, MessageId, Ttl};

    use super::*;
    use crate::mailboxes::view::SessionStart;
    use crate::messages::view::HistoryPage;
    use crate::record::*;
    use crate::tests::test_cell::*;
    use crate::{Command, Rejection};

    const SECOND: Duration = Duration::from_secs(1);

    /// A cell in which Alice and Bob's messages expire after this many seconds.
    fn timed(seconds: u64) -> TestCell {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "this stays");
        set(&mut cell, seconds);
        cell
    }

    fn set(cell: &mut TestCell, seconds: u64) {
        let conversation = direct("alice", "bob");
        cell.apply(client(user("bob"), SetTimer::new(conversation, Ttl::try_from(seconds * 1_000).ok())));
    }

    /// Everything that Bob can read of the conversation, through any query.
    fn shown(cell: &TestCell) -> String {
        let SessionStart::Fresh { snapshot, .. } = cell.open("bob", None) else { panic!("resumed") };
        let (id, last) = (user("bob"), Cseq::new(u64::MAX));
        let pages = [HistoryPage::Newest, HistoryPage::Since(Eseq::ZERO), HistoryPage::Around(last)];
        let pages = pages.map(|page| cell.state.history(&id, direct("alice", "bob"), page, 99, 99_999).unwrap());
        format!("{snapshot:?} {pages:?} {:?}", cell.mailbox("bob"))
    }

    fn is_stored(cell: &mut TestCell, text: &str) -> bool {
        cell.dump().iter().any(|(_, row)| row.windows(text.len()).any(|part| part == text.as_bytes()))
    }

    #[test]
    fn an_expired_body_is_never_shown_and_its_number_stays() {
        let mut cell = timed(5);
        cell.send("alice", "bob", "secret");
        cell.wait(SECOND * 5 - Duration::from_millis(1));
        cell.ack("bob", "phone", 1);
        assert_eq!(shown(&cell).matches("secret").count(), 5);
        cell.wait(Duration::from_millis(1));
        cell.ack("bob", "phone", 2);
        assert!(!shown(&cell).contains("secret"));
        assert_eq!(cell.messages("alice", "bob"), ["1 this stays", "2 (deleted)"]);
        assert!(is_stored(&mut cell, "secret"), "it is hidden, not gone");
        cell.apply(Command::RemoveExpired);
        assert!(!is_stored(&mut cell, "secret"));
        assert!(is_stored(&mut cell, "this stays"));
        assert_eq!((cell.messages("alice", "bob").len(), cell.state.next_expiry()), (2, None));
    }

    #[test]
    fn each_body_expires_on_time_however_the_timer_changes() {
        let mut cell = timed(60);
        cell.send("alice", "bob", "long");
        set(&mut cell, 5);
        cell.send("alice", "bob", "short");
        set(&mut cell, 30);
        cell.send("alice", "bob", "middle");
        let mut left = Vec::new();
        for _ in 0..3 {
            let next = cell.state.next_expiry().unwrap();
            cell.wait(next.since(cell.state.log_time()));
            cell.apply(Command::RemoveExpired);
            left.push((
                next.since(START).as_secs(),
                ["long", "short", "middle"].map(|text| is_stored(&mut cell, text)),
            ));
        }
        assert_eq!(left, [(5, [true, false, true]), (30, [true, false, false]), (60, [false; 3])]);
        assert_eq!(cell.state.next_expiry(), None);
    }

    #[test]
    fn expiry_is_the_same_on_every_replica_regardless_of_checkpoints() {
        let mut cell = timed(5);
        cell.send_many("alice", "bob", 20);
        cell.checkpoint();
        cell.wait(SECOND * 3);
        cell.send("bob", "alice", "later");
        cell.crash_and_replay();
        cell.wait(SECOND * 2);
        cell.apply(Command::RemoveExpired);
        let mut other = TestCell::empty();
        for (at, batch) in &cell.log {
            other.state.apply(*at, batch, &mut Vec::new()).unwrap();
        }
        assert_eq!((other.state.digest(), shown(&other)), (cell.state.digest(), shown(&cell)));
        assert_eq!(other.state.next_expiry(), Some(START.plus(SECOND * 8)));
        assert_eq!(other.dump(), cell.dump());
        // The next leader opens its state file and continues.
        cell.crash_and_replay();
        assert_eq!(cell.state.next_expiry(), Some(START.plus(SECOND * 8)));
        cell.wait(SECOND * 3);
        cell.apply(Command::RemoveExpired);
        assert!(!is_stored(&mut cell, "later"));
    }

    #[test]
    fn a_retried_send_is_deduplicated_after_the_message_has_expired() {
        let mut cell = timed(5);
        let send = cell.message("alice", "bob", "secret");
        cell.apply(Command::from(send.clone()));
        for _ in 0..2 {
            cell.wait(SECOND * 5);
            assert_eq!(sent_again(2), cell.apply(Command::from(send.clone())));
            cell.apply(Command::RemoveExpired);
        }
    }

    #[test]
    fn an_edit_does_not_prolong_a_message() {
        let mut cell = timed(5);
        cell.send("alice", "bob", "secrte");
        cell.wait(SECOND * 4);
        let edit = |mid: u128, text: &str| {
            let change = AmendKind::Edit { mid: MessageId::from_u128(mid), body: body(text) };
            client(user("alice"), Amend::new(direct("alice", "bob"), Cseq::new(2), change))
        };
        assert_eq!(cell.apply(edit(7, "secret")), Reply::Amended { revision: 1 });
        cell.wait(SECOND);
        assert_eq!(cell.apply(edit(8, "again")), rejected(Rejection::NoSuchMessage));
        assert!(!shown(&cell).contains("secret"), "{}", shown(&cell));
        cell.apply(Command::RemoveExpired);
        assert!(!is_stored(&mut cell, "secret"));
    }

    #[test]
    fn a_large_removal_takes_several_entries() {
        let mut cell = timed(5);
        cell.send_many("alice", "bob", 16 * BLOCKS_MAX as u64);
        cell.wait(SECOND * 5);
        let mut entries = 0;
        while cell.state.next_expiry().is_some() {
            cell.apply(Command::RemoveExpired);
            entries += 1;
        }
        assert!((3..=5).contains(&entries), "{entries}");
    }
}

//! Replicated settings. They affect outcomes, so a log entry changes them, at the same position on every replica.

use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use crate::cell::stored::Setting;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;

const MINUTE_MILLIS: u64 = 60 * 1_000;
const YEAR_MILLIS: u64 = 365 * 24 * 60 * MINUTE_MILLIS;

const KEEP_ENTRIES: RangeInclusive<u64> = Setting::KEEP_ENTRIES_MIN..=1_000_000;
/// Up to a year. With zero, only acks decide what is trimmed.
const KEEP_MILLIS: RangeInclusive<u64> = 0..=YEAR_MILLIS;
/// A minute at least, so that nothing expires between two heartbeats of a device.
const EXPIRE_MILLIS: RangeInclusive<u64> = MINUTE_MILLIS..=10 * YEAR_MILLIS;
/// A gigabyte of small messages for one user.
const ENTRIES_MAX: RangeInclusive<u64> = 16..=1_000_000;
/// A client resends pipelined messages, whose predecessors must still be in the deduplication table.
const DEDUPE_ENTRIES: RangeInclusive<u64> = 64..=1_000_000;
/// Longer than the deduplication window, because deduplication reads the stored messages.
const HISTORY_MILLIS: RangeInclusive<u64> = 40 * 24 * 60 * MINUTE_MILLIS..=u64::MAX;

pub(crate) fn change_setting(tables: &mut Tables, effects: &mut Vec<Effect>, setting: Setting) -> Reply {
    let settings = &mut tables.cell.settings;
    let before = *settings;
    let (value, field, bounds) = match setting {
        Setting::Voters(voters) => {
            if !is_voter_count(voters) {
                return Reply::Rejected(Rejection::BadSetting);
            }
            settings.voters = voters;
            return changed(before != *settings, effects);
        }
        Setting::MailboxKeepEntries(value) => (value, &mut settings.mailbox_keep_entries, KEEP_ENTRIES),
        Setting::MailboxKeepMillis(value) => (value, &mut settings.mailbox_keep_millis, KEEP_MILLIS),
        Setting::MailboxExpireMillis(value) => (value, &mut settings.mailbox_expire_millis, EXPIRE_MILLIS),
        Setting::MailboxEntriesMax(value) => (value, &mut settings.mailbox_entries_max, ENTRIES_MAX),
        Setting::DeviceForgetMillis(value) => (value, &mut settings.device_forget_millis, EXPIRE_MILLIS),
        Setting::DedupeKeepMillis(value) => (value, &mut settings.dedupe_keep_millis, EXPIRE_MILLIS),
        Setting::DedupeKeepEntries(value) => (value, &mut settings.dedupe_keep_entries, DEDUPE_ENTRIES),
        Setting::DirectKeepMillis(value) => (value, &mut settings.direct_keep_millis, HISTORY_MILLIS),
        Setting::GroupKeepMillis(value) => (value, &mut settings.group_keep_millis, HISTORY_MILLIS),
    };
    if !bounds.contains(&value) {
        return Reply::Rejected(Rejection::BadSetting);
    }
    *field = value;
    changed(before != *settings, effects)
}

/// Existing backlog rows are kept, even if they exceed the new limit.
pub(crate) fn limit_backlog(tables: &mut Tables, rows: NonZeroU32) -> Reply {
    tables.cell.backlog_max = Some(rows);
    tables.backlog.set_limit(Some(rows));
    Reply::Done
}

/// An even number of voters survives no more losses than one fewer, and more than five make every commit slower.
pub(crate) fn is_voter_count(voters: u32) -> bool {
    matches!(voters, 1 | 3 | 5)
}

fn changed(is_changed: bool, effects: &mut Vec<Effect>) -> Reply {
    if is_changed {
        effects.push(Effect::CellChanged);
    }
    Reply::Done
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::test_cell::*;

    #[test]
    fn a_valid_setting_is_applied_and_reported_once() {
        let mut cell = TestCell::new();
        assert_eq!(cell.set(Setting::MailboxKeepEntries(500)), Reply::Done);
        assert_eq!(cell.set(Setting::MailboxKeepEntries(500)), Reply::Done);
        assert_eq!(cell.take_effects(), ["cell changed"]);
        assert_eq!(cell.state.settings().mailbox_keep_entries, 500);
    }

    #[test]
    fn a_setting_out_of_its_bounds_is_refused() {
        let mut cell = TestCell::new();
        let before = cell.state.settings();
        for setting in [Setting::Voters(2), Setting::DedupeKeepEntries(0), Setting::MailboxKeepMillis(u64::MAX)] {
            assert_eq!(cell.set(setting), rejected(Rejection::BadSetting));
        }
        assert_eq!(cell.state.settings(), before);
    }
}

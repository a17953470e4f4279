//! Counts a user's unread messages. Deleted, expired and hidden ones do not count.
//!
//! The members of a large group receive only its head, so its count is an upper bound.

use cell_types::{Useq, UserKey};

use crate::row::{ActivityKey, Member, MemberKey, SettingsView, SettingsViewKey};
use crate::tables::expect_row;
use crate::{Error, State};

/// The total covers this many of the most recently active conversations, which takes about ten milliseconds.
const COUNTED_MAX: usize = 10_000;

impl State {
    /// The total of the conversations that are not muted.
    pub(crate) fn unread_total(&self, user: UserKey) -> Result<u64, Error> {
        let (first, last) = (ActivityKey::new(user, Useq::new(u64::MAX)), ActivityKey::new(user, Useq::ZERO));
        let mut total = 0;
        for row in self.tables.activity.range(first, last)?.take(COUNTED_MAX) {
            let conversation = *row?.1;
            let member = expect_row(self.tables.members.get(&MemberKey { user, conversation })?, "member")?;
            if member.read >= member.head {
                continue;
            }
            let at = SettingsViewKey { user, conversation };
            let view = if member.has_settings_view { self.tables.settings_views.get(&at)? } else { None };
            if view.as_ref().is_none_or(|view| view.mute_until <= self.log_time()) {
                total += self.unread(&member, view.as_deref());
            }
        }
        Ok(total)
    }

    /// The count of one conversation, whether it is muted or not.
    pub(crate) fn unread(&self, member: &Member, view: Option<&SettingsView>) -> u64 {
        member.uncounted.unread(member.read, member.head, view.map(|view| &view.hidden), self.log_time())
    }
}

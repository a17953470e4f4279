//! Counts a user's unread messages. Deleted, expired and hidden ones do not count.

use std::collections::VecDeque;
use std::sync::Mutex;

use cell_store::Error;
use cell_types::{ListFilter, Useq, UserKey};

use crate::mailboxes::row::member::{Member, MemberKey};
use crate::state::State;
use crate::state::tables::{Tables, expect_row};
use crate::users::row::member_settings::SettingsView;

/// The total covers this many of the most recently active conversations that are unread, which takes about ten milliseconds.
const COUNTED_MAX: usize = 10_000;

/// The users whose paging is remembered.
const PAGING_MAX: usize = 32;

/// A total changes only with the mailbox, or with time. The last field is a second of log time.
type Counted = (UserKey, ListFilter, Option<Useq>, u64);

/// The totals of recent pages. Counting again for each page of a list would take quadratic time.
#[derive(Default)]
pub(crate) struct PagedTotals(Mutex<VecDeque<(Counted, u64)>>);

impl State {
    /// [`Self::unread_matching`] for a later page. It may miss the end of a timer or a mute for up to a second.
    pub(crate) fn unread_while_paging(&self, user: UserKey, filter: &ListFilter) -> Result<u64, Error> {
        let head = self.tables.users.get(&user)?.map(|row| row.head);
        let counted = (user, filter.clone(), head, self.log_time().as_millis() / 1_000);
        let mut totals = self.paged_totals.0.lock().expect("no panic happens under this lock");
        if let Some((_, total)) = totals.iter().find(|(known, _)| *known == counted) {
            return Ok(*total);
        }
        let total = self.unread_matching(user, filter)?;
        totals.push_front((counted, total));
        totals.truncate(PAGING_MAX);
        Ok(total)
    }

    /// The total of the conversations that are not muted.
    pub(crate) fn unread_total(&self, user: UserKey) -> Result<u64, Error> {
        self.unread_matching(user, &ListFilter::default())
    }

    /// The same for those that match a filter.
    pub(crate) fn unread_matching(&self, user: UserKey, filter: &ListFilter) -> Result<u64, Error> {
        let (tables, filter, mut total) = (&self.tables, ListFilter { unread: true, ..filter.clone() }, 0);
        for row in tables.candidates(user, &filter, Useq::ZERO..=Useq::new(u64::MAX))?.take(COUNTED_MAX) {
            let at = MemberKey { user, conversation: row?.1 };
            let member = expect_row(tables.members.get(&at)?, "member")?;
            let view = tables.settings_view(at, &member)?;
            let is_muted = view.as_ref().is_some_and(|view| view.mute_until > self.log_time());
            if !is_muted && tables.matches(at, &member, view.as_deref(), &filter) {
                total += tables.unread(&member, view.as_deref());
            }
        }
        Ok(total)
    }
}

impl Tables {
    /// The count of one conversation, whether it is muted or not.
    pub(crate) fn unread(&self, member: &Member, view: Option<&SettingsView>) -> u64 {
        member.uncounted.unread(member.read, member.head, view.map(|view| &view.hidden), self.position.log_time)
    }
}

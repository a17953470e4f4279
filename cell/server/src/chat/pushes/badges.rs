//! Tracks the unread count on each offline device's icon, so that it can be lowered when its user reads elsewhere. It
//! performs no I/O.

use std::collections::HashMap;
use std::time::Duration;

use cell_core::mailboxes::MailboxKind;
use cell_types::{DeviceId, Notice, UserKey};
use tokio::time::Instant;

use super::check_queue::CheckQueue;

/// A user who reads several conversations in a row causes one update.
const DEBOUNCE: Duration = Duration::from_secs(2);

/// The most users that are checked in one round, and the most updates in flight.
const UPDATES_MAX: usize = 256;

/// The most devices whose count is tracked. Beyond that, all are dropped. A device whose count is unknown gets an
/// update that it may not need.
const KNOWN_MAX: usize = 200_000;

#[derive(Debug, Default)]
pub(super) struct Badges {
    waiting: CheckQueue,
    shown: HashMap<(UserKey, DeviceId), u64>,
    in_flight: usize,
}

/// Whether a new mailbox entry can lower its user's count. A `Message` can too, if it is the user's own reply, but
/// clients mark a conversation as read when they show it.
pub(crate) fn may_lower_unread(entry: &MailboxKind) -> bool {
    use cell_core::mailboxes::Amendment::Deleted;
    matches!(
        entry,
        MailboxKind::Read { .. }
            | MailboxKind::Amended { amendment: Deleted, .. }
            | MailboxKind::Hidden { .. }
            | MailboxKind::Arranged { .. }
            | MailboxKind::Marked { .. }
            | MailboxKind::Summary { is_new: false, .. }
            | MailboxKind::Notice(Notice::Clear { .. })
    )
}

impl Badges {
    pub(super) fn schedule(&mut self, user: UserKey, now: Instant) {
        self.waiting.schedule(user, now + DEBOUNCE);
    }

    /// The users to check now.
    pub(super) fn take(&mut self, now: Instant, has_device: impl Fn(UserKey) -> bool) -> Vec<UserKey> {
        self.waiting.take(now, UPDATES_MAX.saturating_sub(self.in_flight), has_device).0
    }

    /// Records that a push has sent this count to a device.
    pub(super) fn record_shown(&mut self, user: UserKey, device: &DeviceId, unread: u64) {
        if self.shown.len() >= KNOWN_MAX {
            self.shown.clear();
        }
        self.shown.insert((user, device.clone()), unread);
    }

    /// Whether the device needs an update to this count. The update is then in flight until [`Self::end_lowering`].
    pub(super) fn begin_lowering(&mut self, user: UserKey, device: &DeviceId, unread: u64) -> bool {
        let is_needed = self.shown.get(&(user, device.clone())).is_none_or(|shown| *shown > unread);
        if is_needed {
            self.record_shown(user, device, unread);
            self.in_flight += 1;
        }
        is_needed
    }

    /// The update may have begun before the state was reset.
    pub(super) fn end_lowering(&mut self) {
        self.in_flight = self.in_flight.saturating_sub(1);
    }
}

#[cfg(test)]
mod tests {
    use cell_types::UserId;

    use super::*;

    #[test]
    fn a_device_is_updated_once_for_each_lower_count() {
        let (mut badges, user, phone) =
            (Badges::default(), "bob".parse::<UserId>().unwrap().key(), "phone".parse().unwrap());
        badges.record_shown(user, &phone, 3);
        assert_eq!(
            [3, 4, 1, 1, 0].map(|unread| badges.begin_lowering(user, &phone, unread)),
            [false, false, true, false, true]
        );
    }
}

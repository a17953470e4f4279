//! Reading a mailbox after a cursor.

use std::sync::Arc;
use std::time::Duration;

use cell_store::Error;
use cell_types::{ConversationKind, DeviceId, Useq, UserId, UserKey};

use crate::groups::row::group::GroupViewKey;
use crate::mailboxes::command::withdrawn::{remove_body, withhold};
use crate::mailboxes::row::mailbox::MailboxBlockKey;
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::stored::{Amendment, MailboxEntry, MailboxKind};
use crate::mailboxes::view::{MailboxBounds, MailboxPage};
use crate::messages::query::frame_size::entry_bytes;
use crate::state::State;
use crate::state::tables::expect_row;

impl State {
    /// The bounds of a user's mailbox, and its devices' acks. An unknown user has an empty mailbox.
    pub fn mailbox_bounds(&self, user: &UserId) -> Result<MailboxBounds, Error> {
        let row = self.tables.users.get(&user.key())?;
        Ok(row.map_or_else(MailboxBounds::default, |row| MailboxBounds {
            floor: row.floor,
            head: row.head,
            devices: row.devices.iter().map(|device| (device.id.clone(), device.acked)).collect(),
        }))
    }

    /// Whether this ack is redundant: it is stored, its receipts are sent, and its device was seen `within` this time.
    pub fn has_ack(&self, user: &UserId, device: &DeviceId, upto: Useq, within: Duration) -> Result<bool, Error> {
        let Some(row) = self.tables.users.get(&user.key())? else { return Ok(false) };
        let known = row.devices.iter().find(|known| known.id == *device);
        Ok(row.receipted >= row.acked
            && known.is_some_and(|known| known.acked >= upto && self.log_time() <= known.seen.plus(within)))
    }

    /// The entries after `after`, limited to `entries_max` and about `bytes_max`, but at least one if there is any.
    pub fn mailbox(
        &self,
        user: &UserId,
        after: Useq,
        entries_max: usize,
        bytes_max: usize,
    ) -> Result<MailboxPage, Error> {
        self.mailbox_of(user.key(), after, entries_max, bytes_max)
    }

    /// The same for a caller that kept the key.
    pub fn mailbox_of(
        &self,
        key: UserKey,
        after: Useq,
        entries_max: usize,
        bytes_max: usize,
    ) -> Result<MailboxPage, Error> {
        // A range that is moving, or has moved, may be incomplete.
        let user = if self.tables.owns(key.placement) { self.tables.users.get(&key)? } else { None };
        let Some(user) = user else { return Ok(MailboxPage::Entries(Vec::new())) };
        if after < user.floor {
            return Ok(MailboxPage::Trimmed);
        }
        let mut entries = Vec::new();
        let mut bytes = 0;
        let mut next = after.next();
        while next <= user.head {
            let block = expect_row(self.tables.mailboxes.get(&MailboxBlockKey::of(key, next))?, "mailbox")?;
            expect_row(block.get(next), "mailbox")?;
            for (useq, entry) in block.from(next) {
                let mut entry = self.tables.with_long_body(key, useq, entry)?;
                if matches!(entry.kind, MailboxKind::Summary { .. })
                    && let MailboxKind::Summary { summary, .. } = &mut Arc::make_mut(&mut entry).kind
                {
                    summary.labels = self.tables.labels_of(MemberKey { user: key, conversation: summary.id })?;
                }
                bytes += entry_bytes(&entry.kind);
                if entries.len() == entries_max || (bytes > bytes_max && !entries.is_empty()) {
                    return Ok(MailboxPage::Entries(entries));
                }
                if let Some(withdrawn) = user.withdrawn(&entry.kind) {
                    withhold(&mut Arc::make_mut(&mut entry).kind, withdrawn);
                } else if entry.kind.has_expired(self.tables.position.log_time) {
                    remove_body(&mut Arc::make_mut(&mut entry).kind);
                }
                if let Some(kind) = self.head_instead(key, useq, &entry.kind)? {
                    entry = Arc::new(MailboxEntry { at: entry.at, kind });
                }
                entries.push((useq, entry));
                next = useq.next();
            }
        }
        Ok(MailboxPage::Entries(entries))
    }

    /// Replaces a message from before the group became large with a head, which makes the client fetch it. The mailbox
    /// receives no later edits or deletions of it. The stored entry stays, for a member who leaves and then cannot
    /// fetch.
    fn head_instead(&self, user: UserKey, useq: Useq, kind: &MailboxKind) -> Result<Option<MailboxKind>, Error> {
        let conversation = match *kind {
            MailboxKind::Amended { amendment: Amendment::Deleted, .. } => return Ok(None),
            MailboxKind::Message { conversation, .. } | MailboxKind::Amended { conversation, .. } => conversation,
            _ => return Ok(None),
        };
        if conversation.kind() == ConversationKind::Direct {
            return Ok(None);
        }
        let view = self.tables.group_views.get(&GroupViewKey { user, conversation })?;
        let head = view.filter(|view| useq > view.rejoined_after).and_then(|view| view.first_head);
        Ok(head.map(|(cseq, eseq)| MailboxKind::Head { conversation, cseq, eseq }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::test_cell::*;

    fn numbers(page: MailboxPage) -> Vec<u64> {
        let MailboxPage::Entries(entries) = page else { panic!("trimmed") };
        entries.iter().map(|(useq, _)| useq.get()).collect()
    }

    #[test]
    fn a_page_starts_after_the_cursor_and_is_limited_by_count_or_bytes() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 40);
        let page = |after, entries, bytes| {
            numbers(cell.state.mailbox(&user("bob"), Useq::new(after), entries, bytes).unwrap())
        };
        assert_eq!(page(0, 100, usize::MAX), (1..=41).collect::<Vec<_>>());
        assert_eq!(page(14, 5, usize::MAX), [15, 16, 17, 18, 19]);
        assert_eq!(page(14, 5, 0), [15], "one at least");
        assert_eq!(page(14, 5, 600), [15, 16]);
        assert_eq!(page(41, 5, usize::MAX), [0; 0]);
        assert_eq!(page(99, 5, usize::MAX), [0; 0]);
    }

    #[test]
    fn the_same_entries_are_read_from_memory_and_from_disk() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 40);
        let live = cell.mailbox("bob");
        cell.checkpoint();
        cell.checkpoint();
        assert_eq!(cell.state.stats().rows_clean, 0);
        assert_eq!(cell.mailbox("bob"), live);
    }
}

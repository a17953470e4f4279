//! Records every entry of each user's mailbox during the run, because the final state lacks the trimmed entries.

use std::collections::BTreeMap;

use cell_core::State;
use cell_core::mailboxes::MailboxPage;
use cell_core::mailboxes::{MailboxEntry, MailboxKind};
use cell_types::UserId;

use super::truth::{Mailbox, PAGE_BYTES, PAGE_LEN};

#[derive(Debug, Default)]
pub(super) struct MailboxHistory(BTreeMap<UserId, Mailbox>);

impl MailboxHistory {
    /// Reads the entries after the last recorded one. A replica that does not own the mailbox returns none.
    pub(super) fn catch_up(&mut self, state: &State, user: &UserId) {
        let known = self.0.entry(user.clone()).or_default();
        // A replica whose disk has just failed cannot be read, and exits by itself.
        while let Ok(page) = state.mailbox(user, known.head(), PAGE_LEN, PAGE_BYTES) {
            match page {
                MailboxPage::Entries(entries) if entries.is_empty() => return,
                MailboxPage::Entries(entries) => known.entries.extend(entries),
                // All running replicas were lagging for so long that entries were trimmed before they could be
                // recorded.
                MailboxPage::Trimmed => {
                    let Ok(bounds) = state.mailbox_bounds(user) else { return };
                    *known = Mailbox { floor: bounds.floor, entries: Vec::new() };
                }
            }
        }
    }

    /// Returns the current mailbox, preceded by the entries that were trimmed from it.
    ///
    /// # Errors
    /// If an entry differs from the recorded one.
    pub(super) fn complete(&self, user: &UserId, now: Mailbox) -> Result<Mailbox, String> {
        let Some(known) = self.0.get(user).filter(|known| known.head() >= now.floor) else { return Ok(now) };
        for (useq, entry) in &now.entries {
            if let Ok(at) = known.entries.binary_search_by_key(useq, |(known, _)| *known)
                && !is_same(&known.entries[at].1, entry)
            {
                return Err(format!("{}'s entry {useq} was {:?} and is {entry:?}", user.as_str(), known.entries[at].1));
            }
        }
        let older = known.entries.iter().filter(|(useq, _)| *useq <= now.floor).cloned();
        let entries: Vec<_> = older.chain(now.entries).collect();
        let floor = known.floor.min(now.floor);
        Ok(Mailbox { floor, entries })
    }
}

/// Compares two entries, allowing for a later edit or deletion, which also changes the message in the mailbox.
fn is_same(one: &MailboxEntry, other: &MailboxEntry) -> bool {
    let identity = |entry: &MailboxEntry| match &entry.kind {
        MailboxKind::Message { conversation, message } => Some((*conversation, message.cseq, Some(message.ts))),
        // Once the reader has hidden a message, an edit of it reads as a `Hidden` entry.
        MailboxKind::Amended { conversation, cseq, .. } | MailboxKind::Hidden { conversation, cseq } => {
            Some((*conversation, *cseq, None))
        }
        _ => None,
    };
    // Entries from before a group became large read as a `Head` for as long as the user is a member.
    let stands_for = |head: &MailboxEntry, entry: &MailboxEntry| match head.kind {
        MailboxKind::Head { conversation, cseq, .. } => {
            identity(entry).is_some_and(|(of, number, _)| of == conversation && number <= cseq)
        }
        _ => false,
    };
    // A summary reads with the labels that the conversation has now.
    let stored = |entry: &MailboxEntry| {
        let mut kind = entry.kind.clone();
        if let MailboxKind::Summary { summary, .. } = &mut kind {
            summary.labels = Default::default();
        }
        kind
    };
    let is_alike =
        if identity(one).is_some() { identity(one) == identity(other) } else { stored(one) == stored(other) };
    one.at == other.at && (is_alike || stands_for(one, other) || stands_for(other, one))
}

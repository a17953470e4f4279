//! How a device's session starts: from its cursor if that can be honoured, else from a snapshot.

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::{Audience, Cursor, ListFilter, Useq, UserId};

use crate::mailboxes::view::{FreshReason, SessionStart};
use crate::record::reply::Rejection;
use crate::state::State;

/// Conversations per snapshot: enough for the first screen. The client requests the rest.
const SNAPSHOT_CONVERSATIONS: usize = 20;

/// The limit of message bytes in a snapshot, which keeps the whole frame under 1 MiB.
const SNAPSHOT_BYTES_MAX: usize = 900 * 1024;

impl State {
    /// Decides whether a session resumes after the cursor. If not, returns the reason and a snapshot.
    pub fn open_session(
        &self,
        user: &UserId,
        cursor: Option<Cursor>,
    ) -> Result<Result<SessionStart, Rejection>, Error> {
        let key = user.key();
        if let Err(rejection) = self.tables.check_owner(key.placement) {
            return Ok(Err(rejection));
        }
        // A user never seen before exists, with an empty mailbox.
        let row = self.tables.users.get(&key)?;
        let shown_to = row.as_ref().map_or(Audience::default(), |row| row.shown_to);
        let first = || (self.tables.cell.first_ep(key.placement), Useq::ZERO, Useq::ZERO);
        let (ep, head, floor) = row.map_or_else(first, |row| (row.ep, row.head, row.floor));
        let ep = self.tables.cell.visible_ep(key.placement, ep);
        let reason = match cursor {
            None => FreshReason::New,
            Some(cursor) if cursor.ep != ep => FreshReason::Epoch,
            Some(cursor) if cursor.useq > head => FreshReason::Ahead,
            Some(cursor) if cursor.useq < floor => FreshReason::Trimmed,
            Some(_) => return Ok(Ok(SessionStart::Resumed { ep, head })),
        };
        let after = is_planted(Planted::SnapshotPassesOver).then_some(head);
        let snapshot =
            self.conversation_page(key, &ListFilter::default(), after, SNAPSHOT_CONVERSATIONS, SNAPSHOT_BYTES_MAX)?;
        Ok(Ok(SessionStart::Fresh { ep, head, reason, snapshot, at: head, shown_to }))
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{ConversationId, HistoryEpoch};

    use super::*;
    use crate::tests::test_cell::*;

    const RESUMED: fn(u64) -> SessionStart =
        |head| SessionStart::Resumed { ep: HistoryEpoch::new(1), head: Useq::new(head) };

    fn reason(opening: SessionStart) -> (FreshReason, u64) {
        let SessionStart::Fresh { reason, at, head, .. } = opening else { panic!("resumed") };
        assert_eq!(at, head);
        (reason, at.get())
    }

    #[test]
    fn a_cursor_that_the_mailbox_covers_resumes() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 5);
        assert_eq!(cell.open("bob", Some((1, 0))), RESUMED(6));
        assert_eq!(cell.open("bob", Some((1, 6))), RESUMED(6));
    }

    #[test]
    fn a_user_never_seen_before_exists_with_an_empty_mailbox() {
        let cell = TestCell::new();
        assert_eq!(cell.open("carol", Some((1, 0))), RESUMED(0));
        assert_eq!(reason(cell.open("carol", None)), (FreshReason::New, 0));
        assert_eq!(reason(cell.open("carol", Some((1, 1)))), (FreshReason::Ahead, 0));
    }

    #[test]
    fn an_unusable_cursor_gets_a_reason_and_a_snapshot() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 5);
        assert_eq!(reason(cell.open("bob", None)), (FreshReason::New, 6));
        assert_eq!(reason(cell.open("bob", Some((2, 3)))), (FreshReason::Epoch, 6));
        assert_eq!(reason(cell.open("bob", Some((1, 7)))), (FreshReason::Ahead, 6));
        cell.wait(DAY * 31);
        cell.sweep();
        assert_eq!(reason(cell.open("bob", Some((1, 5)))), (FreshReason::Trimmed, 6));
        assert_eq!(cell.open("bob", Some((1, 6))), RESUMED(6));
    }

    #[test]
    fn a_cell_that_does_not_own_the_user_refuses() {
        let cell = TestCell::owning(&["alice"]);
        assert_eq!(cell.state.open_session(&user("bob"), None).unwrap(), Err(Rejection::NotOwner));
        assert_eq!(TestCell::empty().state.open_session(&user("bob"), None).unwrap(), Err(Rejection::NotBootstrapped));
    }

    #[test]
    fn a_snapshot_holds_twenty_conversations_and_stays_under_a_frame() {
        let mut cell = TestCell::new();
        let long = "x".repeat(64 * 1024);
        for n in 0..22 {
            cell.send(&format!("peer{n}"), "bob", "short");
            cell.send(&format!("peer{n}"), "bob", &long);
        }
        let SessionStart::Fresh { snapshot, .. } = cell.open("bob", None) else { panic!("resumed") };
        assert_eq!(snapshot.conversations.len(), 20);
        assert_eq!(snapshot.conversations[0].id, ConversationId::direct(&user("bob"), &user("peer21")));
        assert!(snapshot.next.is_some());
        let bodies = snapshot.conversations.iter().flat_map(|summary| &summary.last);
        let bytes: usize = bodies.map(|message| message.body.as_ref().unwrap().as_bytes().len()).sum();
        assert!((512 * 1024..SNAPSHOT_BYTES_MAX).contains(&bytes), "{bytes}");
    }
}

//! Refuses and closes the sessions of banned users and of revoked tokens.

use std::sync::Arc;

use cell_core::Admission;
use cell_gateway::home::{FromHome, Open, SessionId};
use cell_types::{DeviceId, Timestamp, UserKey};

use super::reply_sink::ReplySink;
use super::scheduler::READ;
use super::sessions::Sessions;
use super::subscription::Subscription;
use super::table::Table;

impl Sessions {
    /// The admission according to this replica's state. `None` if it does not currently serve the user.
    pub(super) fn admission(&self, open: &Open) -> Option<Admission> {
        let now = self.leader.replica.time();
        self.leader.replica.query(|state| state.admission(&open.user, &open.device, open.issued_at, now))?.ok()
    }

    /// Refuses a session only after a linearizable read, because a ban or an erasure may be over. In that case the
    /// gateway retries. The session never enters the table, so its user does not appear to be online.
    pub(super) async fn confirm_refusal(self: Arc<Self>, sink: Arc<dyn ReplySink>, open: Open) {
        let turn = self.scheduler.turn(&open.user, READ).await;
        let is_confirmed = turn.is_ok() && self.leader.confirm().await.is_ok();
        let admission = if is_confirmed { self.admission(&open) } else { None };
        let refusal = admission.and_then(|admission| refusal(admission, open.session));
        sink.push(refusal.unwrap_or(FromHome::RetryLater { session: open.session }));
    }
}

/// The message for a session that is not admitted.
pub(super) fn refusal(admission: Admission, session: SessionId) -> Option<FromHome> {
    match admission {
        Admission::Admitted => None,
        Admission::Revoked | Admission::Erasing => Some(FromHome::Revoked { session }),
        Admission::Banned => Some(FromHome::Banned { session }),
    }
}

/// Closes the sessions of a user, or of one device, whose token was issued before `before`.
pub(super) fn close_revoked(table: &mut Table, user: &UserKey, device: Option<&DeviceId>, before: Timestamp) {
    let is_revoked =
        |session: &Subscription| session.issued_at < before && device.is_none_or(|device| session.device == *device);
    close(table, user, is_revoked, |session| FromHome::Revoked { session });
}

pub(super) fn close_banned(table: &mut Table, user: &UserKey) {
    close(table, user, |_| true, |session| FromHome::Banned { session });
}

fn close(
    table: &mut Table,
    user: &UserKey,
    should_close: impl Fn(&Subscription) -> bool,
    why: fn(SessionId) -> FromHome,
) {
    let mut session_keys = Vec::new();
    table.for_user(user, |session_key, session| session_keys.extend(should_close(session).then_some(session_key)));
    for session_key in session_keys {
        if let Some(removed) = table.remove(session_key) {
            removed.sink.push(why(session_key.1));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chat::home::reply_sink::LinkId;
    use crate::chat::home::subscription::tests::subscription;

    /// The sessions that remain of a phone's and a laptop's, whose tokens were issued at 10 and at 20.
    fn remaining(device: Option<&str>, before: u64) -> Vec<u64> {
        let mut table = Table::default();
        for (session, device, issued_at) in [(1, "phone", 10), (2, "laptop", 20)] {
            table.insert((LinkId(1), SessionId(session)), subscription(device, issued_at));
        }
        let user = subscription("phone", 0).key;
        let device = device.map(|device| device.parse().unwrap());
        close_revoked(&mut table, &user, device.as_ref(), Timestamp::from_millis(before));
        let mut remaining = Vec::new();
        table.for_user(&user, |(_, session), _| remaining.push(session.0));
        remaining
    }

    #[test]
    fn sessions_end_that_were_opened_with_a_revoked_token() {
        assert_eq!(remaining(None, 10), [1, 2]);
        assert_eq!(remaining(None, 20), [2]);
        assert_eq!(remaining(None, 21), [0; 0]);
        assert_eq!(remaining(Some("phone"), 21), [2]);
        assert_eq!(remaining(Some("tablet"), 21), [1, 2]);
    }
}

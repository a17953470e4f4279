//! Sessions whose tokens were revoked: none is opened, and those that are open end.

use cell_gateway::home::{FromHome, Open};
use cell_types::{DeviceId, Timestamp, UserKey};

use super::service::Home;
use super::table::{Place, Table};

impl Home {
    /// Whether the session's token counts, as far as this replica knows; `None` if it does not serve the user now. What was revoked once
    /// stays so.
    pub(super) fn admits(&self, open: &Open) -> Option<bool> {
        self.replica.query(|state| state.admits(&open.user, &open.device, open.issued_at))?.ok()
    }

    /// Ends this opening; a later one of the same session has its own answer.
    pub(super) fn refuse_revoked(&self, place: Place, attempt: u32) {
        let mut inner = self.lock();
        if inner.table.get_mut(place).is_some_and(|now| now.attempt == attempt) {
            end(&mut inner.table, place);
        }
    }
}

/// Ends the sessions of a user, or of one device, that were opened with a token from before.
pub(super) fn end_revoked(table: &mut Table, user: &UserKey, device: Option<&DeviceId>, before: Timestamp) {
    let mut revoked = Vec::new();
    table.for_user(user, |place, session| {
        if session.issued_at < before && device.is_none_or(|device| session.device == *device) {
            revoked.push(place);
        }
    });
    revoked.into_iter().for_each(|place| end(table, place));
}

fn end(table: &mut Table, place: Place) {
    if let Some(gone) = table.remove(place) {
        gone.outlet.push(FromHome::Revoked { session: place.1 });
    }
}

#[cfg(test)]
mod tests {
    use cell_gateway::home::SessionId;

    use super::*;
    use crate::home::outlet::LinkId;
    use crate::home::subscription::tests::subscription;

    /// Sessions that are left of a phone's and a laptop's, whose tokens were issued at 10 and at 20.
    fn left(device: Option<&str>, before: u64) -> Vec<u64> {
        let mut table = Table::default();
        for (session, device, issued_at) in [(1, "phone", 10), (2, "laptop", 20)] {
            table.enter((LinkId(1), SessionId(session)), subscription(device, issued_at));
        }
        let user = subscription("phone", 0).key;
        let device = device.map(|device| device.parse().unwrap());
        end_revoked(&mut table, &user, device.as_ref(), Timestamp::from_millis(before));
        let mut left = Vec::new();
        table.for_user(&user, |(_, session), _| left.push(session.0));
        left
    }

    #[test]
    fn sessions_end_that_were_opened_with_a_revoked_token() {
        assert_eq!(left(None, 10), [1, 2]);
        assert_eq!(left(None, 20), [2]);
        assert_eq!(left(None, 21), [0; 0]);
        assert_eq!(left(Some("phone"), 21), [2]);
        assert_eq!(left(Some("tablet"), 21), [1, 2]);
    }
}

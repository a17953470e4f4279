//! The users whom a user has blocked, at that user's home.

use cell_store::Error;
use cell_types::{ConversationId, UserId};

use crate::record::reply::Rejection;
use crate::state::State;
use crate::users::row::member_settings::SettingsViewKey;

/// The conversations with settings that one page scans, in about ten milliseconds.
const SCANNED_MAX: usize = 16_384;

/// A page of blocked users, in no particular order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockedUsers {
    pub users: Vec<UserId>,
    /// Where the next page begins.
    pub next: Option<ConversationId>,
}

impl State {
    pub fn blocked_users(
        &self,
        user: &UserId,
        from: Option<ConversationId>,
        limit: usize,
    ) -> Result<Result<BlockedUsers, Rejection>, Error> {
        self.at_home(user, |user| {
            let (key, mut users) = (|conversation| SettingsViewKey { user, conversation }, Vec::new());
            let views = self
                .tables
                .settings_views
                .range(key(from.unwrap_or(ConversationId::FIRST)), key(ConversationId::LAST))?;
            for (scanned, row) in views.enumerate() {
                let (key, view) = row?;
                if scanned == SCANNED_MAX || (users.len() == limit && view.blocked.is_some()) {
                    return Ok(BlockedUsers { users, next: Some(key.conversation) });
                }
                users.extend(view.blocked.clone());
            }
            Ok(BlockedUsers { users, next: None })
        })
    }
}

//! Which clients the backend has forbidden to write in a conversation.

use cell_store::postcard_row;
use cell_types::{ConversationId, UserId};
use cell_types::{Timestamp, UserKey};
use serde::{Deserialize, Serialize};

use crate::state::key::{conversation_key, per_member_key};

/// The row exists while [`super::conversation::Conversation::is_restricted`] is set.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Restrictions {
    pub(crate) frozen: bool,
    pub(crate) silenced: Vec<UserId>,
}
postcard_row!(Restrictions, "restrictions", items: silenced);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RestrictionsKey(pub(crate) ConversationId);
conversation_key!(RestrictionsKey, kind: 31, is_due: false);

/// What holds back one user's clients in a conversation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Conduct {
    pub(crate) silenced_until: Timestamp,
    /// The user's last message in slow mode.
    pub(crate) sent_at: Timestamp,
    /// The user was removed from an open room without being a member.
    #[serde(skip)]
    pub(crate) is_barred: bool,
}

postcard_row!(Conduct, "conduct", added: [is_barred in 2]);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ConductKey {
    pub(crate) conversation: ConversationId,
    pub(crate) member: UserKey,
}

per_member_key!(ConductKey, kind: 51, is_due: false);

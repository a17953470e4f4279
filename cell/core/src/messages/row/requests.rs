//! The answers to a user's recent writes, by `mid`.

use cell_store::postcard_row;
use cell_types::{ConversationId, MessageId, UserKey};
use serde::{Deserialize, Serialize};

use crate::state::key::{member_key, per_member_key};

/// The protocol promises this many.
const REQUESTS_MAX: usize = 256;

/// Oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Requests {
    answered: Vec<Answered>,
}
postcard_row!(Requests, "requests");

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Answered {
    pub(crate) mid: MessageId,
    /// The hash of the arguments.
    pub(crate) hash: [u8; 8],
    /// The message's revision in the answer to a reaction.
    pub(crate) revision: Option<u32>,
}

impl Requests {
    pub(crate) fn find(&self, mid: MessageId) -> Option<Answered> {
        self.answered.iter().copied().find(|answered| answered.mid == mid)
    }

    pub(crate) fn remember(&mut self, answered: Answered) {
        if self.answered.len() == REQUESTS_MAX {
            self.answered.remove(0);
        }
        self.answered.push(answered);
    }
}

/// For the writes that the conversation's home executes. The backend's are under [`UserKey::FIRST`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RequestsKey {
    pub(crate) conversation: ConversationId,
    pub(crate) member: UserKey,
}
per_member_key!(RequestsKey, kind: 43, is_due: false);

/// For the writes that the user's home executes. Those that name no conversation are under [`ConversationId::FIRST`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct OwnRequestsKey {
    pub(crate) user: UserKey,
    pub(crate) conversation: ConversationId,
}
member_key!(OwnRequestsKey, kind: 40, is_due: false);

//! The delivery position of a member whose home is another cell.

use cell_store::postcard_row;
use cell_types::{ConversationId, Eseq, UserKey};
use serde::{Deserialize, Serialize};

use crate::state::key::per_member_key;

/// One row per remote member, at the conversation's home.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Outbox {
    /// That member's mailbox has every event up to this one.
    pub(crate) acked: Eseq,
}
postcard_row!(Outbox, "outbox");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct OutboxKey {
    pub(crate) conversation: ConversationId,
    pub(crate) member: UserKey,
}

per_member_key!(OutboxKey, kind: 20, is_due: true);

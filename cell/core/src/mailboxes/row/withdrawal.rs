//! Deletions that must reach a member's home although the member does not receive them as events.

use cell_store::postcard_row;
use cell_types::{ConversationId, Eseq, UserKey};
use serde::{Deserialize, Serialize};

use crate::state::key::per_member_key;

/// Stored at a group's home, at most once for each past or present member. The deletions are read from the log at
/// delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Withdrawal {
    /// The deletions are among the events after this one.
    pub(crate) after: Eseq,
    /// The last event that may be one of the deletions.
    pub(crate) upto: Eseq,
}
postcard_row!(Withdrawal, "withdrawal");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct WithdrawalKey {
    pub(crate) conversation: ConversationId,
    pub(crate) member: UserKey,
}

per_member_key!(WithdrawalKey, kind: 28, is_due: true);

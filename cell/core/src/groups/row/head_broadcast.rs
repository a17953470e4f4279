//! The progress of broadcasting a large group's head to its members.

use cell_store::postcard_row;
use cell_types::{ConversationId, Eseq, UserKey};
use serde::{Deserialize, Serialize};

use crate::state::key::conversation_key;

/// A broadcast visits the members in key order, a part in each log entry. It repeats these rounds until there is no new
/// event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HeadBroadcast {
    /// The members who were notified in this round know of every event up to this one.
    pub(crate) notified: Eseq,
    /// The members before this key were notified.
    pub(crate) next: UserKey,
}
postcard_row!(HeadBroadcast, "heads due");

impl HeadBroadcast {
    /// A round in which no member is notified yet.
    pub(crate) const NEW: Self = Self { notified: Eseq::ZERO, next: UserKey::FIRST };
}

/// Sorts next to the group's own rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct HeadBroadcastKey(pub(crate) ConversationId);
conversation_key!(HeadBroadcastKey, kind: 24, is_due: true);

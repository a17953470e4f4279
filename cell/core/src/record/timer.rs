//! The time to live of a conversation's messages. The command runs at the conversation's home.

use cell_types::{ConversationId, Ttl, UserId};
use serde::{Deserialize, Serialize};

/// Sets the time after which later messages expire. With `None`, they do not expire. Idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetTimer {
    pub by: UserId,
    pub conversation: ConversationId,
    pub ttl: Option<Ttl>,
}

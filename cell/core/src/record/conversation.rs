//! Commands that change a conversation's pins and name. They run at the conversation's home.

use cell_types::{ConversationId, Cseq, MessageId, UserId};
use serde::{Deserialize, Serialize};

/// Pins or unpins a message. Idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    pub by: UserId,
    pub conversation: ConversationId,
    pub cseq: Cseq,
    pub on: bool,
}

/// Renames a group, once for each `mid`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rename {
    pub by: UserId,
    pub conversation: ConversationId,
    pub mid: MessageId,
    pub name: String,
}

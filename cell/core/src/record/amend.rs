//! Changes to an existing message. They run at the conversation's home.

use cell_types::{Body, ConversationId, Cseq, MessageId, Reaction, UserId};
use serde::{Deserialize, Serialize};

/// Edits a message, deletes it, or changes a reaction. Idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amend {
    pub by: UserId,
    pub conversation: ConversationId,
    pub cseq: Cseq,
    pub change: AmendKind,
}

/// The requested change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AmendKind {
    /// Only the sender may edit. The `mid` identifies the edit, so a retry that arrives after a later edit does not
    /// undo that one.
    Edit {
        mid: MessageId,
        body: Body,
    },
    /// The sender or an admin of the group may delete.
    Delete,
    React {
        reaction: Reaction,
        on: bool,
    },
}

impl AmendKind {
    pub fn body(&self) -> Option<&Body> {
        if let Self::Edit { body, .. } = self { Some(body) } else { None }
    }
}

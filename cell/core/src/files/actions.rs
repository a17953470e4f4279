//! The commands for attachments, except a send with files. They run at the conversation's home.

use cell_types::{ConversationId, FileContent, FileId, FileName, MessageId, UserId};
use serde::{Deserialize, Serialize};

use crate::messages::actions::Recipient;
use crate::record::action::action;

action! {
    /// Reserves a file for a user who may send to the conversation.
    pub struct ReserveFile {
        to: Recipient,
        /// The idempotency key, which is the same in each retry.
        request: MessageId,
        name: FileName,
        size: u64;
    }
}

impl ReserveFile {
    pub fn file(&self, uploader: &UserId) -> (ConversationId, FileId) {
        let conversation = self.to.conversation(uploader);
        (conversation, FileId::reserved_by(uploader, conversation, self.request))
    }
}

action! {
    /// Discards a file if the actor's user has reserved it and not attached it.
    pub struct ReleaseFile {
        conversation: ConversationId,
        file: FileId;
    }
}

/// The bytes of a file are in the store. The first upload counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompleteFile {
    pub conversation: ConversationId,
    pub file: FileId,
    pub content: FileContent,
}

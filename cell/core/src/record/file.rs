//! The commands for attachments, except a send with files. They run at the conversation's home.

use cell_types::{ConversationId, FileContent, FileId, FileName, MessageId, UserId};
use serde::{Deserialize, Serialize};

use super::{Command, Import, Recipient};

/// Each command is idempotent. Variants are only appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileCommand {
    Reserve(ReserveFile),
    /// The bytes are in the store. The first upload counts.
    Complete {
        conversation: ConversationId,
        file: FileId,
        content: FileContent,
    },
    /// An import with one list of files for each message.
    Import(Import, Vec<Vec<FileId>>),
    /// Proposed by the leader: the bytes of these discarded files are deleted from the store.
    Forget(Vec<(ConversationId, FileId)>),
    /// Discards a file if this user has reserved it and not attached it.
    Release {
        uploader: UserId,
        conversation: ConversationId,
        file: FileId,
    },
}

/// Reserves a file for a user who may send to the conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReserveFile {
    pub uploader: UserId,
    pub to: Recipient,
    /// The idempotency key, which is the same in each retry.
    pub request: MessageId,
    pub name: FileName,
    pub size: u64,
    pub by: Requester,
}

/// The party whose permissions apply to a reservation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Requester {
    Backend,
    /// See [`super::Moderated::may_start_direct`].
    Client {
        may_start_direct: bool,
    },
}

impl ReserveFile {
    pub fn conversation(&self) -> ConversationId {
        self.to.conversation(&self.uploader)
    }

    pub fn file(&self) -> FileId {
        FileId::reserved_by(&self.uploader, self.conversation(), self.request)
    }
}

impl FileCommand {
    /// `None` if it is about several.
    pub(crate) fn conversation(&self) -> Option<ConversationId> {
        match self {
            Self::Reserve(reserve) => Some(reserve.conversation()),
            Self::Complete { conversation, .. }
            | Self::Release { conversation, .. }
            | Self::Import(Import { conversation, .. }, _) => Some(*conversation),
            Self::Forget(_) => None,
        }
    }
}

impl From<FileCommand> for Command {
    fn from(command: FileCommand) -> Self {
        Self::File(Box::new(command))
    }
}

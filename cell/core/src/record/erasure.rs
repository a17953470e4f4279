//! The commands that enforce an erasure.

use cell_types::{ConversationId, FileId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::{Command, EraseConversation, EraseUser, Import};

/// Variants are only appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErasureCommand {
    /// For every cell: its leader refuses writes of this user whose token was issued before this time.
    Fence(UserId, Timestamp),
    /// Repeats a step of an erasure that ended at this time. What is newer belongs to the ID's next owner, and stays.
    RepeatInConversation(EraseConversation, Timestamp),
    RepeatAtHome(EraseUser, Timestamp),
    /// An import with the files of each message or none, in which the messages at these indexes are stored as deleted.
    Import(Import, Vec<Vec<FileId>>, Vec<usize>),
    /// A step in a conversation, or with a time its repetition, that hides the data in sealed blocks instead of reading them.
    WithoutSealed(EraseConversation, Option<Timestamp>),
}

impl ErasureCommand {
    pub(crate) fn conversation(&self) -> Option<ConversationId> {
        match self {
            Self::RepeatInConversation(erase, _) | Self::WithoutSealed(erase, _) => Some(erase.conversation),
            Self::Import(import, ..) => Some(import.conversation),
            Self::Fence(..) | Self::RepeatAtHome(..) => None,
        }
    }
}

impl From<ErasureCommand> for Command {
    fn from(command: ErasureCommand) -> Self {
        Self::Erasure(Box::new(command))
    }
}

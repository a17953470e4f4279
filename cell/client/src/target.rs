//! The recipient of a message.

use cell_protocol::Target;
use cell_types::{ConversationId, UserId};
use serde::{Deserialize, Serialize};

/// A user (meaning the direct conversation with them) or a conversation. Sends stay in order only if they name their
/// target in the same way.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SendTarget {
    #[serde(rename = "user")]
    User(UserId),
    #[serde(rename = "conv")]
    Conversation(ConversationId),
}

impl SendTarget {
    /// Whether a message from `sender` to this target goes into this conversation.
    pub(crate) fn is(&self, conversation: ConversationId, sender: &UserId) -> bool {
        match self {
            Self::User(user) => ConversationId::direct(sender, user) == conversation,
            Self::Conversation(named) => *named == conversation,
        }
    }
}

impl From<UserId> for SendTarget {
    fn from(user: UserId) -> Self {
        Self::User(user)
    }
}

impl From<ConversationId> for SendTarget {
    fn from(conversation: ConversationId) -> Self {
        Self::Conversation(conversation)
    }
}

impl From<SendTarget> for Target {
    fn from(target: SendTarget) -> Self {
        match target {
            SendTarget::User(user) => Self::User(user),
            SendTarget::Conversation(conversation) => Self::Conversation(Ok(conversation)),
        }
    }
}

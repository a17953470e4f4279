//! The actions on a user's own settings: blocks, hidden messages, mute, archive and presence.

use cell_types::{Audience, ConversationId, Cseq, Notify, Tag, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::messages::hidden::HiddenMessages;
use crate::record::action::action;

action! {
    /// Blocks or unblocks `user` in their direct conversation, which need not exist yet. Runs at its home.
    pub struct Block {
        user: UserId,
        on: bool;
    }
}

action! {
    /// Hides a message for one member. Runs at the conversation's home.
    pub struct Hide {
        conversation: ConversationId,
        cseq: Cseq;
    }
}

action! {
    /// Hides all messages up to `upto` for one member. Runs at the conversation's home.
    pub struct Clear {
        conversation: ConversationId,
        upto: Cseq;
    }
}

action! {
    /// Mutes, archives or marks a conversation for one member. Runs at the user's home. `None` leaves a setting unchanged.
    pub struct Arrange {
        conversation: ConversationId;
        /// Zero unmutes the conversation.
        1 mute_until: Option<Timestamp>,
        2 archived: Option<bool>,
        3 marked: Option<bool>,
        4 notify: Option<Notify>,
    }
}

action! {
    /// Reads a user's conversations, a part in each log entry. Runs at the user's home.
    pub struct ReadAll {
        tag: Option<Tag>;
    }
}

action! {
    /// Sets who may see a user's presence. Runs at the user's home.
    pub struct ShowPresence {
        to: Audience;
    }
}

/// One version of the settings that a conversation's home stores for one member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsUpdate {
    /// The version, which increases with each change.
    pub changed: Timestamp,
    /// The other user of a direct conversation. In a group, the member.
    pub with: UserId,
    /// Whether the member has blocked the other user.
    pub blocks: bool,
    pub hidden: HiddenMessages,
}

/// Asks which of these users block `user`. It changes nothing. Runs at the home of their direct conversations with that
/// user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindBlockers {
    pub user: UserId,
    pub among: Vec<UserId>,
}
